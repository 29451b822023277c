//! Completion for `kapacitorctl`: the words of commands, and options.

use super::help::HELP;
use super::{COMMANDS, JSON, MAIN_FLAGS, named};
use crate::complete::Line;
use std::io::{self, Write};

/// Prints the possible completions of the line.
pub(super) fn complete(line: &str, out: &mut dyn Write) -> io::Result<()> {
    let Some(line) = Line::read(line, MAIN_FLAGS) else { return Ok(()) };
    let given = &line.main.rest;
    match named(given) {
        Some((command, _)) if line.is_flag() => line.offer_flags(out, &[command.flags, &[JSON]].concat()),
        Some((command, _)) if command.name != HELP.name => Ok(()),
        None if line.is_flag() && given.is_empty() => line.offer_flags(out, MAIN_FLAGS),
        found => {
            let given = &given[found.map_or(0, |(_, words)| words)..];
            let names = COMMANDS.iter().map(|command| command.name.split(' ').collect::<Vec<_>>());
            let mut next: Vec<_> = names
                .filter(|name| {
                    name.len() > given.len() && given.iter().zip(name).all(|(word, part)| word == part)
                })
                .map(|name| name[given.len()].to_owned())
                .collect();

            // `member` begins several commands.
            next.dedup();
            line.offer(out, next)
        }
    }
}
