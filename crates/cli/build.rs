//! Builds the fence for the program to carry, since `cargo install` installs only programs.
//!
//! Stable cargo cannot hand a dependency's shared library to a build, so this runs cargo again.

use std::path::PathBuf;
use std::process::Command;

fn variable(name: &str) -> String {
    std::env::var(name).expect("cargo sets it for build scripts")
}

fn main() {
    let (target, directory) = (variable("TARGET"), variable("OUT_DIR"));
    let status = Command::new(variable("CARGO"))
        .args(["build", "--release", "--locked", "--target", &target])
        .args(["--manifest-path", "../fence/Cargo.toml"])
        // The outer build holds the locks of the usual directories.
        .env("CARGO_TARGET_DIR", &directory)
        .env("CARGO_BUILD_BUILD_DIR", &directory)
        .env("CARGO_PROFILE_RELEASE_DEBUG", "false")
        .env("CARGO_PROFILE_RELEASE_STRIP", "debuginfo")
        // Redis loads it, so the program's flags, such as static linking, do not apply.
        .env("CARGO_ENCODED_RUSTFLAGS", "-Ctarget-feature=-crt-static")
        .env_remove("RUSTC_WORKSPACE_WRAPPER")
        .status();
    let is_built = status.expect("cargo runs").success();
    assert!(is_built, "cannot build the fence");
    let module = PathBuf::from_iter([&directory, &target, "release/libquorate_fence.so"]);
    println!("cargo::rustc-env=FENCE_MODULE={}", module.display());
    println!("cargo::rerun-if-changed=../fence");
    println!("cargo::rerun-if-changed=../../Cargo.lock");
}
