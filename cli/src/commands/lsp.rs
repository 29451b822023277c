//! `kapacitor lsp`: the language server, which editors start.

use std::io::ErrorKind;

use super::Command;
use crate::language_server::serve;
use crate::session::{Failure, Session};
use gofmt::flags::{self, Flag, Kind};

const FLAGS: &[Flag] = &[Flag {
    name: "stdio",
    kind: Kind::Switch,
    doc: "Has no effect. Some editors pass it to every server.",
}];

pub(super) const LSP: Command = Command {
    name: "lsp",
    summary: "Run the TICKscript language server.",
    usage: "Usage: kapacitor lsp

	Serve the Language Server Protocol over standard input and output. Editors start this command automatically:
	docs/manual/rules/editors.md explains how to set them up.
",
    flags: FLAGS,
    run,
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let parsed = flags::parse(FLAGS, args)?;
    if let Some(extra) = parsed.rest.first() {
        return Err(Failure::Arguments(format!("unexpected argument {extra}")));
    }

    let input = session.surroundings.stdin.as_ref().and_then(|input| input.try_clone().ok());
    let input = input.ok_or_else(|| Failure::Failed("there is no standard input".to_owned()))?;
    match serve(input, session.out) {
        Ok(true) => Ok(()),
        Ok(false) => Err(Failure::Differs),
        Err(error) if error.kind() == ErrorKind::InvalidData => {
            Err(Failure::Failed(format!("the editor violated the protocol: {error}")))
        }
        Err(error) => Err(error.into()),
    }
}
