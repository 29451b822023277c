//! `kapacitor replay`: runs a task over a recording, and shows what it would have sent.

use api_types::{Effects, NewReplay, Replay};
use serde::Serialize;

use super::record::{needed, only_flags};
use super::{Command, jobs};
use crate::client::decode;
use crate::go;
use crate::session::{Failure, Session};
use gofmt::flags::{Flag, Kind, ParsedFlags};

/// Effects that are printed.
const SHOWN_MAX: usize = 50;

pub(super) const TASK: Flag = Flag { name: "task", kind: Kind::Text, doc: "The task to run" };
pub(super) const REAL_CLOCK: Flag = Flag {
    name: "real-clock",
    kind: Kind::Switch,
    doc: "Replay the data at the speed at which it was recorded",
};
pub(super) const REC_TIME: Flag = Flag {
    name: "rec-time",
    kind: Kind::Switch,
    doc: "Use the recorded timestamps. By default the first point is shifted to now",
};
pub(super) const NO_WAIT: Flag =
    Flag { name: "no-wait", kind: Kind::Switch, doc: "Return immediately, while the replay continues" };
pub(super) const ID: Flag = Flag {
    name: "replay-id",
    kind: Kind::Text,
    doc: "An ID for the replay. By default the server generates one",
};
pub(super) const EXECUTE: Flag = Flag {
    name: "execute",
    kind: Kind::Switch,
    doc: "Send the alerts, posts and points of the task. By default they are only shown",
};

const FLAGS: &[Flag] = &[
    TASK,
    Flag { name: "recording", kind: Kind::Text, doc: "The recording to replay" },
    REAL_CLOCK,
    REC_TIME,
    NO_WAIT,
    ID,
    EXECUTE,
];

pub(super) const REPLAY: Command = Command {
    name: "replay",
    summary: "Run a task over a recording.",
    usage: "Usage: kapacitor replay [options]

	Run a task over a recording, and print the ID of the replay.

	The replay is isolated from the live task, enabled or not. What it would send is shown, and only the files of
	log handlers are written:

		$ kapacitor replay -task cpu_alert -recording $rid

	Send alerts, posts and points as well, as Kapacitor does:

		$ kapacitor replay -task cpu_alert -recording $rid -execute
",
    flags: FLAGS,
    run,
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let given = only_flags(FLAGS, args)?;
    let request = NewReplay {
        id: given.text("replay-id").to_owned(),
        task: needed(&given, "task")?,
        recording: needed(&given, "recording")?,
        recording_time: given.on("rec-time"),
        clock: clock(&given),
        execute: given.on("execute"),
    };
    replay(session, "replays", &request, given.on("no-wait"))
}

pub(super) fn clock(given: &ParsedFlags) -> String {
    String::from(if given.on("real-clock") { "real" } else { "fast" })
}

/// Runs a replay with [`jobs::run`], and shows what the task has done.
pub(super) fn replay(
    session: &mut Session<'_>,
    path: &str,
    request: &impl Serialize,
    no_wait: bool,
) -> Result<(), Failure> {
    let Some(ended) = jobs::run(session, path, request, no_wait)? else { return Ok(()) };
    let replay: Replay = decode(ended)?;
    // Kapacitor does not have them.
    if let Some(effects) = replay.effects {
        // Standard output has the ID and nothing else, for scripts.
        show(session, &effects, replay.execute)?;
    }
    Ok(())
}

fn show(session: &mut Session<'_>, effects: &Effects, executed: bool) -> Result<(), Failure> {
    let err = &mut session.err;
    for effect in effects.list.iter().take(SHOWN_MAX) {
        let time = go::rfc822_in(&effect.time, &session.surroundings.zone);
        let to = effect.to.join(", ");
        let to = if to.is_empty() { to } else { format!(" -> {to}") };
        writeln!(err, "{time:<22}{:<10}{:<9}{}{to}", effect.kind, effect.level, effect.text)?;
    }

    let all: u64 = effects.counts.0.iter().map(|(_, count)| count).sum();
    let more = all.saturating_sub(effects.list.len().min(SHOWN_MAX) as u64);
    if more > 0 {
        writeln!(err, "... and {more} more")?;
    }

    for (why, times) in &effects.failures {
        writeln!(err, "not sent ({times}): {why}")?;
    }

    if all == 0 {
        writeln!(err, "The task sent nothing.")?;
        return Ok(());
    }

    let counts: Vec<String> =
        effects.counts.0.iter().map(|(kind, count)| format!("{kind} {count}")).collect();
    let counts = counts.join(", ");
    if executed {
        writeln!(err, "The task sent: {counts}.")?;
    } else {
        writeln!(
            err,
            "The task would have sent: {counts}. Only log files were written; -execute sends everything."
        )?;
    }
    Ok(())
}
