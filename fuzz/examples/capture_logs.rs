//! Writes logs of random commands, as input for the recorder in `crates/codec/tests/replay/`.
//!
//! Usage: `capture_logs FOLDER SEED...` writes one file `fuzz-SEED.log` for each seed.

use std::path::PathBuf;

use quorate_codec::{decode_entry, encode_entry};
use quorate_fuzz::coord_apply::log_of;

/// Enough for the most commands that one input may hold.
const INPUT_BYTES: usize = 4_096;

fn main() -> std::io::Result<()> {
    let mut arguments = std::env::args().skip(1);
    let folder = PathBuf::from(
        arguments
            .next()
            .expect("usage: capture_logs FOLDER SEED..."),
    );
    std::fs::create_dir_all(&folder)?;
    for seed in arguments {
        let mut input = [0; INPUT_BYTES];
        let mut hasher = blake3::Hasher::new();
        hasher.update(seed.as_bytes());
        hasher.finalize_xof().fill(&mut input);
        let mut log = String::new();
        for bytes in log_of(&input).iter().map(encode_entry) {
            // A raise to an unknown level is never in a real log.
            if decode_entry(&bytes).is_ok() {
                let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
                log += &format!("entry {hex}\n");
            }
        }
        std::fs::write(folder.join(format!("fuzz-{seed}.log")), log)?;
    }
    Ok(())
}
