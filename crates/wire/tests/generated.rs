//! Checks that `src/generated/` matches the protos in `proto/`; `UPDATE_EXPECT=1` regenerates it.
//!
//! The generated code is checked in, so that building Quorate needs no generator.

use std::error::Error;
use std::fs;
use std::path::Path;

use tonic_prost_build::{Builder, Config};

fn configure(out: &Path) -> Builder {
    tonic_prost_build::configure()
        .out_dir(out)
        .disable_comments(["."])
        .codec_path("crate::SmallBuffers")
}

/// Generates the code for all protos in `out`. Needs no `protoc`.
fn generate(out: &Path) -> Result<(), Box<dyn Error>> {
    let protos = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../proto");
    // Without comments: the protos have them.
    let mut plain = Config::new();
    plain.disable_comments(["."]);
    // Otherwise every message to a node would be as large as an assignment.
    plain.boxed(".quorate.v1.NodeDown.message.replica_directive");
    let service = protox::compile(["quorate/v1/service.proto"], [&protos])?;
    configure(out).compile_fds_with_config(service, plain)?;
    // The JSON gateway needs the descriptors of etcd's messages.
    let mut compiler = protox::Compiler::new([&protos])?;
    compiler
        .include_imports(true)
        .open_files(["etcd/v3election.proto", "etcd/v3lock.proto"])?;
    fs::write(out.join("etcd.fds"), compiler.encode_file_descriptor_set())?;
    // Fields of type `Bytes` are slices of the received frame, or share the state's memory.
    let mut shared = Config::new();
    shared.disable_comments(["."]).bytes(["."]);
    configure(out).compile_fds_with_config(compiler.file_descriptor_set(), shared)?;
    Ok(())
}

#[test]
fn generated_code_follows_the_protos() -> Result<(), Box<dyn Error>> {
    let kept = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/generated");
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        return generate(&kept);
    }
    let made = tempfile::tempdir()?;
    generate(made.path())?;
    let names = |folder: &Path| -> Result<Vec<_>, std::io::Error> {
        let mut names: Vec<_> = fs::read_dir(folder)?
            .map(|entry| Ok(entry?.file_name()))
            .collect::<Result<_, std::io::Error>>()?;
        names.sort();
        Ok(names)
    };
    assert_eq!(names(&kept)?, names(made.path())?);
    for name in names(&kept)? {
        assert!(
            fs::read(kept.join(&name))? == fs::read(made.path().join(&name))?,
            "{name:?} differs from what the protos give: run this test with UPDATE_EXPECT=1"
        );
    }
    Ok(())
}
