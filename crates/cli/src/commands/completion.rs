//! `quorate completion SHELL`.

use clap_complete::Shell;

use crate::{args, output};

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct CompletionArgs {
    /// The shell.
    #[arg(value_enum)]
    shell: Shell,
}

impl CompletionArgs {
    pub(crate) fn run(&self) -> anyhow::Result<u8> {
        let mut script = Vec::new();
        clap_complete::generate(
            self.shell,
            &mut visible(&args::command()),
            "quorate",
            &mut script,
        );
        output::print(&String::from_utf8(script)?)?;
        Ok(0)
    }
}

/// The command line without its hidden parts, which the generators would include.
fn visible(command: &clap::Command) -> clap::Command {
    let shown: Vec<clap::Command> = command
        .get_subcommands()
        .filter(|sub| !sub.is_hide_set())
        .cloned()
        .collect();
    let flags: Vec<clap::Arg> = command
        .get_arguments()
        .filter(|arg| !arg.is_hide_set())
        .cloned()
        .collect();
    clap::Command::new("quorate")
        .about(command.get_about().cloned().unwrap_or_default())
        .after_help(command.get_after_help().cloned().unwrap_or_default())
        .version(env!("CARGO_PKG_VERSION"))
        .args(flags)
        .subcommands(shown)
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ManArgs {
    /// Output directory.
    directory: std::path::PathBuf,
}

impl ManArgs {
    pub(crate) fn run(&self) -> anyhow::Result<u8> {
        std::fs::create_dir_all(&self.directory)?;
        let command = crate::help::with_examples(visible(&args::command()));
        clap_mangen::generate_to(command, &self.directory)?;
        Ok(0)
    }
}
