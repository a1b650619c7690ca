//! Keeps the replication id and offset in the append-only file, so that restarted copies can be
//! compared (docs/internals/failover.md#positions-in-append-only-files).
//!
//! A marker is a `PING` with a text, after the writes of a turn of the event loop. So it shares
//! their fate, the file loads without the module, and no key is added.

use std::ffi::CString;
use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use crate::api::Server;
use crate::{now, seal};

const PREFIX: &str = "quorate-position ";
/// Reading the offset takes some microseconds. So a saturated server does it only at this interval,
/// and any other in each turn.
const INTERVAL_NS: i64 = 1_000_000;
const BURST_NS: i64 = 1_000 * INTERVAL_NS;
const SETTING_AGE_MAX_NS: i64 = 100_000_000;
/// How far from the end of the files a marker is looked for.
const WINDOW_BYTES: usize = 64 << 20;

#[derive(Clone, PartialEq, Eq)]
struct Marker {
    history: String,
    offset: u64,
    /// Otherwise the offset may be too low.
    is_exact: bool,
    /// Whether a primary wrote it, which sends no write anywhere before that is in the file.
    is_synced: bool,
    /// The last marker of the history before, since no agent may have heard of this one.
    before: Option<(String, u64)>,
}

impl Marker {
    fn text(&self) -> String {
        let (exact, synced) = (u8::from(self.is_exact), u8::from(self.is_synced));
        let before = self.before.as_ref();
        let before = before.map(|(history, offset)| format!(" {history} {offset}"));
        let (history, offset, before) = (&self.history, self.offset, before.unwrap_or_default());
        format!("{history} {offset} {exact} {synced}{before}")
    }

    fn parse(text: &str) -> Option<Self> {
        let words: Vec<_> = text.split(' ').collect();
        let [history, offset, exact, synced, before @ ..] = &words[..] else {
            return None;
        };
        let before = match before {
            [history, offset, ..] => Some(((*history).to_owned(), offset.parse().ok()?)),
            _ => None,
        };
        Some(Self {
            history: (*history).to_owned(),
            offset: offset.parse().ok()?,
            is_exact: *exact == "1",
            is_synced: *synced == "1",
            before,
        })
    }
}

pub(crate) struct Markers {
    /// What the data has reached, if that is known.
    last: Option<Marker>,
    /// Whether the newest file has `last`.
    is_written: bool,
    /// Whether `last` is from the file, and nothing has happened to the data since.
    is_loaded: bool,
    /// Each read of the offset moves this on by the interval. Reads stop while it is a burst ahead.
    read_until: i64,
    /// Whether `appendfsync` is `always`, and when that was read.
    is_always: (bool, i64),
}

impl Markers {
    pub(crate) const fn new() -> Self {
        Self {
            last: None,
            is_written: false,
            is_loaded: false,
            read_until: 0,
            is_always: (false, 0),
        }
    }

    /// Starts from the files that the server has just loaded.
    pub(crate) fn of_files(server: &Server) -> Self {
        Self {
            last: last_in_files(server),
            is_loaded: true,
            ..Self::new()
        }
    }

    /// What the loaded files had reached, for `INFO`.
    pub(crate) fn loaded(&self) -> Option<CString> {
        CString::new(self.last.as_ref().filter(|_| self.is_loaded)?.text()).ok()
    }

    /// The last marker, for `INFO`. None is added while writes are paused, as during a shutdown.
    pub(crate) fn last(&self, server: &Server) -> Option<CString> {
        CString::new(self.last.as_ref().filter(|_| server.appends())?.text()).ok()
    }

    /// The history of the data, how far its append-only file has got, and its offset in the stream.
    /// `None` if the file's markers are of an earlier history, or somebody has replaced the file.
    pub(crate) fn ends(&self, server: &Server) -> Option<(String, u64, u64)> {
        let (filed, (history, offset)) = (last_in_files(server)?, server.position()?);
        let last = self.last.as_ref()?;
        if filed.history != last.history || filed.offset < last.offset {
            return None;
        }
        match filed.history == history {
            true => Some((history, filed.offset, offset)),
            false => (self.is_loaded).then_some((filed.history, filed.offset, filed.offset)),
        }
    }

    pub(crate) fn on_flush(&mut self) {
        self.is_loaded = false;
    }

    /// A rewrite begins a new file when it starts its child.
    pub(crate) fn on_child(&mut self) {
        self.is_written = false;
    }

    /// The marker to append in this turn, if any. Clears `has_commands` once those are covered.
    pub(crate) fn next(&mut self, server: &Server, has_commands: &mut bool) -> Option<CString> {
        let takes_writes = server.is_primary() && seal::is_open() || server.is_linked();
        self.is_loaded &= !takes_writes;
        if !server.appends() {
            self.disown_file(server);
            return None;
        }
        if server.is_paused() {
            return None;
        }
        let now = now();
        if *has_commands && self.read_until < now + BURST_NS {
            self.read_until = self.read_until.max(now) + INTERVAL_NS;
            self.update(server, takes_writes, now);
            *has_commands = false;
        }
        // After unread writes, the old marker would pass for the end of the data.
        if *has_commands || std::mem::replace(&mut self.is_written, true) {
            return None;
        }
        CString::new(format!("{PREFIX}{}", self.last.as_ref()?.text())).ok()
    }

    /// The file of a primary that stops appending would still claim to have all its writes. So it
    /// gets one more marker, before any later write is sent anywhere.
    fn disown_file(&mut self, server: &Server) -> Option<()> {
        let last = (self.last.as_mut()).filter(|last| last.is_synced && server.is_primary())?;
        last.is_synced = false;
        // Somebody may have replaced the file, so only its own position is repeated.
        let last = Marker {
            is_synced: false,
            ..last_in_files(server)?
        };
        let (text, newest) = (format!("{PREFIX}{}", last.text()), files(server)?.pop()?);
        let command = format!("*2\r\n$4\r\nPING\r\n${}\r\n{text}\r\n", text.len());
        let mut file = File::options().append(true).open(newest).ok()?;
        file.write_all(command.as_bytes()).ok()
    }

    fn update(&mut self, server: &Server, takes_writes: bool, now: i64) {
        let Some((history, offset)) = server.position() else {
            return;
        };
        let before = match &self.last {
            Some(last) if last.history == history => last.before.clone(),
            // A restart and the saving of a tail give the same data a new id.
            _ if !takes_writes => return,
            last => last.as_ref().map(|it| (it.history.clone(), it.offset)),
        };
        if now >= self.is_always.1 + SETTING_AGE_MAX_NS {
            let policy = server.setting(c"appendfsync");
            self.is_always = (policy.as_deref() == Some("always"), now);
        }
        let next = Some(Marker {
            history,
            offset,
            is_exact: true,
            is_synced: server.is_primary() && self.is_always.0,
            before,
        });
        self.is_written &= next == self.last;
        self.last = next;
    }
}

/// The manifest's files with commands, the oldest first.
fn files(server: &Server) -> Option<Vec<PathBuf>> {
    let [directory, name] = [c"appenddirname", c"appendfilename"].map(|it| server.setting(it));
    let directory = Path::new(directory.as_deref().unwrap_or("appendonlydir"));
    let name = name.as_deref().unwrap_or("appendonly.aof");
    let manifest = std::fs::read_to_string(directory.join(format!("{name}.manifest"))).ok()?;
    let path = |line: &str| {
        let (name, _) = line.strip_prefix("file ")?.rsplit_once(" seq ")?;
        Some(directory.join(name.trim_matches('"')))
    };
    let lines = manifest.lines().filter(|line| line.contains(" type i"));
    lines.map(path).collect()
}

/// The last marker in the files, moved on by the commands that follow it.
fn last_in_files(server: &Server) -> Option<Marker> {
    let (needle, mut bytes) = (format!("\r\n{PREFIX}"), Vec::new());
    for path in files(server)?.into_iter().rev() {
        bytes = [end_of(&path, WINDOW_BYTES - bytes.len())?, bytes].concat();
        let mut windows = bytes.windows(needle.len());
        if let Some(at) = windows.rposition(|it| it == needle.as_bytes()) {
            let mut rest = &bytes[at + needle.len()..];
            let mut marker = Marker::parse(take_line(&mut rest)?)?;
            let later = replicated_bytes(rest)?;
            marker.offset += later;
            marker.is_exact &= later == 0;
            return Some(marker);
        }
    }
    None
}

fn end_of(path: &Path, bytes_max: usize) -> Option<Vec<u8>> {
    let (mut file, mut bytes) = (File::open(path).ok()?, Vec::new());
    let start = file.metadata().ok()?.len().saturating_sub(bytes_max as u64);
    file.seek(SeekFrom::Start(start)).ok()?;
    file.take(bytes_max as u64).read_to_end(&mut bytes).ok()?;
    Some(bytes)
}

fn take_line<'a>(bytes: &mut &'a [u8]) -> Option<&'a str> {
    let end = bytes.windows(2).position(|it| it == b"\r\n")?;
    let line = str::from_utf8(&bytes[..end]).ok();
    *bytes = &bytes[end + 2..];
    line
}

/// How many bytes of these commands the replication stream has too. `None` if they are no commands.
fn replicated_bytes(mut rest: &[u8]) -> Option<u64> {
    let mut sum = 0;
    while !rest.is_empty() {
        let (length_before, line) = (rest.len(), take_line(&mut rest)?);
        if line.starts_with('#') {
            continue;
        }
        let mut is_select = false;
        for at in 0..line.strip_prefix('*')?.parse().ok()? {
            let length = take_line(&mut rest)?.strip_prefix('$')?.parse().ok()?;
            let (word, later) = rest.split_at_checked(length)?;
            is_select |= at == 0_u64 && word.eq_ignore_ascii_case(b"SELECT");
            rest = later.strip_prefix(b"\r\n")?;
        }
        if !is_select {
            sum += (length_before - rest.len()) as u64;
        }
    }
    Some(sum)
}
