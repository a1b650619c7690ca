//! Lists the commands in `--help` by task. clap has headings only for flags.

use crate::args::GROUPS;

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
