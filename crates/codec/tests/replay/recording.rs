//! The files of recorded logs: a postcard list of recordings, compressed with zstd.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

/// The hashes of a log's results, in order, by the name of the part.
pub(crate) type Hashes = BTreeMap<String, Vec<u16>>;

#[derive(Serialize, Deserialize)]
pub(crate) struct Recording {
    /// The world and the seed.
    pub(crate) name: String,
    pub(crate) steps: Vec<Step>,
    pub(crate) hashes: Hashes,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Step {
    /// An encoded log entry.
    Entry(Vec<u8>),
    /// The cluster is restored from the state that it had at `index`.
    Restore { index: u64, ttl_ms_longest: u64 },
}

pub(crate) fn read(file: &Path) -> Vec<Recording> {
    let bytes = zstd::decode_all(std::fs::File::open(file).unwrap()).unwrap();
    postcard::from_bytes(&bytes).unwrap()
}

pub(crate) fn write(file: &Path, recordings: &[Recording]) {
    let bytes = postcard::to_allocvec(recordings).unwrap();
    std::fs::write(file, zstd::encode_all(&bytes[..], 19).unwrap()).unwrap();
}

/// Parses what the `capture_logs` examples of the simulator and the fuzzer write.
pub(crate) fn parse_capture(text: &str) -> Vec<Step> {
    let parse_line = |line: &str| match line.split(' ').collect::<Vec<_>>()[..] {
        ["entry", hex] => {
            let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
            Step::Entry((0..hex.len()).step_by(2).map(byte).collect())
        }
        ["restore", index, ttl_ms] => Step::Restore {
            index: index.parse().unwrap(),
            ttl_ms_longest: ttl_ms.parse().unwrap(),
        },
        _ => panic!("unknown line: {line}"),
    };
    text.lines().map(parse_line).collect()
}
