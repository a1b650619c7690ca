//! The files that releases have written. `tests/released/README.md` says what they contain.

use std::fs;
use std::path::Path;

/// Copies a folder of `tests/released`, and decompresses its log segments.
pub(crate) fn copy_released(name: &str, to: &Path) {
    let all = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released");
    unpack(&all.join(name), to);
}

fn unpack(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for file in fs::read_dir(from).unwrap() {
        let file = file.unwrap();
        let (from, to) = (file.path(), to.join(file.file_name()));
        if from.is_dir() {
            unpack(&from, &to);
        } else if from.to_str().unwrap().ends_with(".seg.zst") {
            let bytes = zstd::decode_all(fs::File::open(from).unwrap()).unwrap();
            fs::write(to.with_extension(""), bytes).unwrap();
        } else {
            fs::copy(from, to).unwrap();
        }
    }
}
