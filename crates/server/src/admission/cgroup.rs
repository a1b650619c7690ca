//! How much memory the cgroups of this process leave to it, or else its host.

use std::path::{Path, PathBuf};

use crate::metrics::resident_bytes;

/// Version 1 of cgroups writes "no limit" as a number above this.
pub(crate) const UNLIMITED: u64 = 1 << 60;

/// The names that differ between the two versions of cgroups.
struct Names {
    mount: &'static str,
    limit: &'static str,
    /// The lines of `memory.stat` for what the kernel cannot reclaim without swap.
    held: [&'static str; 2],
}

const VERSION_1: Names = Names {
    mount: "memory",
    limit: "memory.limit_in_bytes",
    held: ["total_rss", "total_shmem"],
};
const VERSION_2: Names = Names {
    mount: "",
    limit: "memory.max",
    held: ["anon", "shmem"],
};

struct Limited {
    folder: PathBuf,
    limit: u64,
    names: &'static Names,
}

impl Limited {
    fn held_bytes(&self) -> u64 {
        let stat = std::fs::read_to_string(self.folder.join("memory.stat")).unwrap_or_default();
        let lines = stat.lines().filter_map(|it| it.split_once(' '));
        let held = lines.filter(|it| self.names.held.contains(&it.0));
        held.filter_map(|it| it.1.parse::<u64>().ok()).sum()
    }
}

/// This process's cgroup and its ancestors, as far as they have a memory limit.
pub(crate) struct Cgroups(Vec<Limited>);

impl Cgroups {
    pub(crate) fn find() -> Self {
        let own = std::fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        Self::below(Path::new("/sys/fs/cgroup"), &own)
    }

    fn below(root: &Path, own: &str) -> Self {
        Self(own.lines().flat_map(|it| limited(root, it)).collect())
    }

    /// The lowest limit, less what other processes hold of it. Without one, the host's memory is
    /// the limit.
    pub(crate) fn limit(&self) -> Option<u64> {
        let own_bytes = || resident_bytes().unwrap_or(0);
        self.limit_for(own_bytes).or_else(|| {
            let available = available_bytes(&std::fs::read_to_string("/proc/meminfo").ok()?)?;
            Some(available + own_bytes())
        })
    }

    fn limit_for(&self, own_bytes: impl Fn() -> u64) -> Option<u64> {
        let left = |cgroup: &Limited| {
            // This process may grow or shrink between the readings.
            let (before, held) = (own_bytes(), cgroup.held_bytes());
            let others = held.saturating_sub(before.max(own_bytes()));
            cgroup.limit.saturating_sub(others)
        };
        self.0.iter().map(left).min()
    }
}

/// What the host can give without swapping.
fn available_bytes(meminfo: &str) -> Option<u64> {
    let line = meminfo
        .lines()
        .find_map(|it| it.strip_prefix("MemAvailable:"))?;
    let kib: u64 = line.split_whitespace().next()?.parse().ok()?;
    Some(kib << 10)
}

/// The memory that this process may use.
pub(crate) fn cgroup_limit() -> Option<u64> {
    Cgroups::find().limit()
}

/// A container may see only the top of its path, so missing files are no error.
fn limited(root: &Path, line: &str) -> Vec<Limited> {
    let mut fields = line.splitn(3, ':').skip(1);
    let names = match fields.next() {
        Some("") => &VERSION_2,
        Some("memory") => &VERSION_1,
        _ => return Vec::new(),
    };
    let read = |path: &Path| {
        let folder = root.join(names.mount).join(path);
        let text = std::fs::read_to_string(folder.join(names.limit)).ok()?;
        let limit = text.trim().parse().ok().filter(|it| *it < UNLIMITED)?;
        Some(Limited {
            folder,
            limit,
            names,
        })
    };
    let path = Path::new(fields.next().unwrap_or("").trim_start_matches('/'));
    path.ancestors().filter_map(read).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tree(files: &[(&str, &str)]) -> tempfile::TempDir {
        let root = tempfile::tempdir().unwrap();
        for (file, text) in files {
            let path = root.path().join(file);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        root
    }

    #[test]
    fn the_lowest_limit_on_the_way_to_the_root_counts_in_both_versions() {
        let root = tree(&[
            ("pod/memory.max", "1000\n"),
            ("pod/server/memory.max", "max\n"),
            ("memory/memory.limit_in_bytes", "2000\n"),
            ("memory/a/memory.limit_in_bytes", "9223372036854771712\n"),
        ]);
        let limit = |own| Cgroups::below(root.path(), own).limit_for(|| 0);
        assert_eq!(limit("0::/pod/server\n"), Some(1_000));
        assert_eq!(limit("5:cpu:/pod\n4:memory:/a/hidden\n0::/\n"), Some(2_000));
        assert_eq!(limit("0::/other\n"), None);
    }

    #[test]
    fn without_a_limit_the_host_is_the_limit() {
        let meminfo = "MemTotal:  900 kB\nMemFree:  1 kB\nMemAvailable:   3 kB\n";
        assert_eq!(available_bytes(meminfo), Some(3_072));
        assert!(Cgroups(Vec::new()).limit().is_some());
    }

    #[test]
    fn other_processes_lower_a_limit_but_cached_files_do_not() {
        let root = tree(&[
            ("node/memory.max", "9000\n"),
            ("node/memory.stat", "anon 8400\nfile 500\nshmem 100\n"),
            ("node/pod/memory.max", "1000\n"),
            ("node/pod/memory.stat", "anon 250\nfile 700\nanon_thp 200\n"),
            ("memory/memory.limit_in_bytes", "2000\n"),
            (
                "memory/memory.stat",
                "rss 1\ntotal_rss 800\ntotal_cache 900\n",
            ),
        ]);
        let limit = |own| Cgroups::below(root.path(), own).limit_for(|| 300);
        assert_eq!(limit("0::/node/pod\n"), Some(800));
        assert_eq!(limit("4:memory:/\n"), Some(1_500));
    }
}
