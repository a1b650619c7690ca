//! `quorate redis fence`: writes out the module that the program carries.

use std::path::PathBuf;

use crate::context::Context;
use crate::files;

const MODULE: &[u8] = include_bytes!(env!("FENCE_MODULE"));

#[derive(Clone, Debug, clap::Args)]
pub(super) struct FenceArgs {
    /// Where to write it. Redis must be able to read the file.
    #[arg(default_value = "/usr/lib/quorate/libquorate_fence.so")]
    file: PathBuf,
}

impl FenceArgs {
    pub(super) fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let mut path = std::path::absolute(&self.file)?;
        if path.is_dir() {
            path.push(quorate_fence::FILE_NAME);
        }
        // Redis runs as another user, and has to pass the directories that this creates.
        rustix::process::umask(rustix::fs::Mode::WGRP | rustix::fs::Mode::WOTH);
        // Redis refuses a module that is not executable.
        files::write(&path, MODULE, 0o755).map_err(|failure| {
            failure.with_hint("run it as root, or name another file: `quorate redis fence FILE`")
        })?;
        crate::output::note("add this line to `redis.conf`, and restart Redis:");
        let line = format!("loadmodule {path:?}");
        context.done(&serde_json::json!({ "file": path }), &line)
    }
}
