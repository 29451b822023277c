//! `kapacitor watch` and `logs`: the server's log as it is written.

use std::collections::BTreeMap;
use std::io::Read;

use super::{Command, switch};
use crate::session::{Failure, Session};
use gofmt::flags;

pub(super) const WATCH: Command = Command {
    name: "watch",
    summary: "Watch logs for a task.",
    usage: "Usage: kapacitor watch <task ID> [<tag>=<value>...]

	Print what the server logs about a task from now on, until the server stops.

	Only lines with all the tags are printed:

		$ kapacitor watch my_task
		$ kapacitor watch my_task node=log5
		$ kapacitor watch my_task lvl=error

	In a cluster these are the lines of all members; member=<name> selects one.
",
    flags: &[],
    run: watch,
};

pub(super) const LOGS: Command = Command {
    name: "logs",
    summary: "Follow arbitrary Kapacitor logs.",
    usage: "Usage: kapacitor logs [<tag>=<value>...]

	Print what the server logs from now on, until the server stops.

	Only lines with all the tags are printed. A plus sign adds the levels above:

		$ kapacitor logs service=http lvl=error
		$ kapacitor logs lvl=info+

	In a cluster these are the lines of all members; member=<name> selects one.
",
    flags: &[],
    run: |session, args| follow(session, BTreeMap::new(), &flags::parse(&[], args)?.rest),
};

fn watch(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let args = flags::parse(&[], args)?.rest;
    let [task, tags @ ..] = args.as_slice() else {
        return Err(Failure::Failed("must provide task ID.".to_owned()));
    };
    if switch::matching(session, task)?.is_empty() {
        writeln!(session.err, "waiting for the first line of a task with this ID")?;
    }
    follow(session, BTreeMap::from([("task", task.as_str())]), tags)
}

fn follow<'a>(
    session: &mut Session<'_>,
    mut tags: BTreeMap<&'a str, &'a str>,
    more: &'a [String],
) -> Result<(), Failure> {
    for tag in more {
        let pair = tag.split_once('=');
        let (key, value) = pair.ok_or_else(|| Failure::Failed(format!("bad keyvalue pair: '{tag}'")))?;
        tags.insert(key, value);
    }

    let mut lines = session.client.logs(tags)?;
    let mut buffer = [0; 8 << 10];
    loop {
        let read = lines.read(&mut buffer);
        let count = read.map_err(|error| Failure::Failed(format!("failed to retrieve logs: {error}")))?;
        if count == 0 {
            return Ok(());
        }
        session.out.write_all(&buffer[..count])?;
        session.out.flush()?;
    }
}
