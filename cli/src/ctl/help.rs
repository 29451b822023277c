//! `kapacitorctl help`

use super::session::{Failure, Session};
use super::{Arguments, Command, family, named, no_command, usage};

pub(super) const HELP: Command = Command {
    name: "help",
    arguments: "[command]",
    summary: "Print the list of commands, or the help for one.",
    more: "",
    flags: &[],
    run,
};

fn run(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    let text = match named(&given.rest) {
        Some((command, _)) => command.usage(),
        None if given.rest.is_empty() => usage(),
        None if given.rest.len() == 1 && !family(&given.rest[0]).is_empty() => {
            let word = &given.rest[0];
            format!(
                "Usage: kapacitorctl [options] {word} command [arguments]\n\nCommands:\n\n{}",
                family(word)
            )
        }
        None => return Err(Failure::Failed(no_command(&given.rest))),
    };

    // The user asked for this text, so it goes to standard output.
    Ok(session.out.write_all(text.as_bytes())?)
}
