//! What a new volume may contain although nobody has stored anything on it.

/// How file systems, filers and desktops begin the names of their own entries: `.snapshot`, `.zfs`,
/// `.DS_Store`, `#recycle`, `@eaDir`, `~snapshot`, `$RECYCLE.BIN`. No file of ours begins so.
const PREFIXES: [char; 5] = ['.', '#', '@', '~', '$'];
const NAMES: [&str; 9] = [
    "lost+found",
    "aquota.user",
    "aquota.group",
    "aquota.project",
    "quota.user",
    "quota.group",
    "System Volume Information",
    "desktop.ini",
    "Thumbs.db",
];

/// Whether an entry of a directory belongs to its volume. A directory with only such entries counts
/// as empty, and they are left alone.
#[must_use]
pub fn belongs_to_volume(name: &str) -> bool {
    name.starts_with(PREFIXES) || NAMES.contains(&name)
}
