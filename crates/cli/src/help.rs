//! What `--help` has besides clap's own text: commands by task, and examples.

#[cfg(test)]
mod conventions;
#[cfg(test)]
mod reference;

use crate::args::GROUPS;

/// How many of its subcommands' examples a command shows if it has none of its own.
const BORROWED_MAX: usize = 3;

/// The examples of a command and of its subcommands. Each is a comment and a command line.
fn examples_below(path: &str) -> impl Iterator<Item = &'static str> {
    // The file opens with a paragraph about itself.
    let all = include_str!("help/examples.txt").trim_end().split("\n\n");
    all.skip(1).filter(move |example| calls(example, path))
}

/// Whether an example runs this command, such as `quorate group`, or a subcommand of it.
fn calls(example: &str, path: &str) -> bool {
    let mut lines = example.lines().filter_map(|line| line.strip_prefix(path));
    lines.any(|rest| rest.is_empty() || rest.starts_with(' '))
}

/// The examples that run this command itself.
fn own_examples(command: &clap::Command, path: &str) -> Vec<&'static str> {
    let is_own = |example: &&str| {
        let mut names = command.get_subcommands().map(clap::Command::get_name);
        !names.any(|name| calls(example, &format!("{path} {name}")))
    };
    examples_below(path).filter(is_own).collect()
}

/// Ends the help of each command with its examples.
pub(crate) fn with_examples(command: clap::Command) -> clap::Command {
    add_examples(command, "quorate")
}

fn add_examples(command: clap::Command, path: &str) -> clap::Command {
    let mut examples = own_examples(&command, path);
    if examples.is_empty() {
        examples.extend(examples_below(path).take(BORROWED_MAX));
    }
    let mut text = (command.get_after_help()).map_or_else(String::new, |own| format!("{own}\n\n"));
    text += "Examples:";
    for line in examples.iter().flat_map(|example| example.lines()) {
        text.extend(["\n  ", line]);
    }
    command.after_help(text).mut_subcommands(|subcommand| {
        let path = format!("{path} {}", subcommand.get_name());
        add_examples(subcommand, &path)
    })
}

/// Lists the commands by task. clap has headings only for flags.
pub(crate) fn grouped(command: clap::Command) -> clap::Command {
    let (heading, literal) = (
        *command.get_styles().get_header(),
        *command.get_styles().get_literal(),
    );
    let mut text = "{about}\n\n{usage-heading} {usage}\n".to_owned();
    for (title, names) in GROUPS {
        text += &format!("\n{heading}{title}:{heading:#}\n");
        for name in *names {
            let about = command
                .find_subcommand(name)
                .and_then(clap::Command::get_about);
            text += &format!(
                "  {literal}{name:17}{literal:#}{}\n",
                about.expect("a test checks the names")
            );
        }
    }
    command.help_template(format!(
        "{text}\n{heading}Options:{heading:#}\n{{options}}{{after-help}}"
    ))
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_command_is_in_one_group() {
        for command in crate::args::command()
            .get_subcommands()
            .filter(|it| !it.is_hide_set())
        {
            let name = command.get_name();
            assert_eq!(
                super::GROUPS
                    .iter()
                    .filter(|it| it.1.contains(&name))
                    .count(),
                1,
                "{name}"
            );
        }
    }
}
