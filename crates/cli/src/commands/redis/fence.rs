//! `quorate redis fence`: writes out the module that the program carries.

use std::path::{Path, PathBuf};

use crate::context::Context;
use crate::exit::Failure;
use crate::files;

const MODULE: &[u8] = include_bytes!(env!("FENCE_MODULE"));

#[derive(Clone, Debug, clap::Args)]
pub(super) struct FenceArgs {
    /// Where to write it. Redis must be able to read the file.
    #[arg(default_value = "/usr/lib/quorate/libquorate_fence.so")]
    file: PathBuf,
}

/// Redis refuses a module that is not executable.
pub(crate) fn write_module(path: &Path) -> Result<(), Failure> {
    files::write(path, MODULE, 0o755)
}

impl FenceArgs {
    pub(super) fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let mut path = std::path::absolute(&self.file)?;
        if path.is_dir() {
            path.push(quorate_fence::FILE_NAME);
        }
        // Redis runs as another user, and has to pass the directories that this creates.
        rustix::process::umask(rustix::fs::Mode::WGRP | rustix::fs::Mode::WOTH);
        write_module(&path).map_err(|failure| {
            failure.with_hint("run it as root, or name another file: `quorate redis fence FILE`")
        })?;
        crate::output::note("add this line to `redis.conf`, and restart Redis:");
        let line = format!("loadmodule {path:?}");
        context.done(&serde_json::json!({ "file": path }), &line)
    }
}
