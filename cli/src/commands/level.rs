//! `kapacitor level`: how much the server logs.

use super::Command;
use crate::session::{Failure, Session};

pub(super) const LEVEL: Command = Command {
    name: "level",
    summary: "Sets the logging level on the kapacitord server.",
    usage: "Usage: kapacitor level (debug|info|error)

	Set the server's log level until it restarts. In a cluster, only the member that receives the request
	changes its level.
",
    flags: &[],
    run,
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let [level] = args else {
        return Err(Failure::Arguments("Must pass a log level".to_owned()));
    };
    Ok(session.client.set_log_level(level)?)
}
