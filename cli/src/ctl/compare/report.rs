//! Prints the progress and the result of a comparison.

use super::OldServer;
use super::episode::{Episode, Outcome, Side};
use super::tally::{Key, Results, Tally, TaskResult, Verdict};
use crate::ctl::drift::{self, Difference};
use crate::ctl::session::{Failure, Session};
use crate::ctl::text::{columns, row, span};
use crate::printable::{Lines, escape};
use serde_json::{Value, json};
use std::time::Duration;

/// The differences of one task in the text.
const PRINTED_MAX: usize = 5;

const VERDICTS: [(Verdict, &str); 6] = [
    (Verdict::Agrees, "agrees"),
    (Verdict::Differs, "differs"),
    (Verdict::Missing, "missing"),
    (Verdict::WarmingUp, "warming-up"),
    (Verdict::Unproven, "unproven"),
    (Verdict::NotCompared, "not-compared"),
];

fn name(verdict: Verdict) -> &'static str {
    VERDICTS.iter().find(|(known, _)| *known == verdict).map_or("", |(_, name)| name)
}

fn seconds(duration: Duration) -> String {
    span(i64::try_from(duration.as_secs()).unwrap_or(i64::MAX))
}

fn summary(results: &Results) -> String {
    let counts = VERDICTS
        .iter()
        .map(|(verdict, name)| (results.values().filter(|result| result.verdict == *verdict).count(), name));
    let counts: Vec<String> =
        counts.filter(|(count, _)| *count > 0).map(|(count, name)| format!("{name}: {count}")).collect();
    if counts.is_empty() { "no tasks".to_owned() } else { counts.join(", ") }
}

pub fn progress(results: &Results, elapsed: Duration, length: Duration) -> String {
    format!("{} of {}; {}", seconds(elapsed), seconds(length), summary(results))
}

/// The error is the exit code of a result other than agreement.
pub fn print(
    session: &mut Session<'_>,
    tally: &Tally,
    old_server: OldServer,
    differences: &[Difference],
) -> Result<(), Failure> {
    let results = tally.results();
    let has = |verdict| results.values().any(|result| result.verdict == verdict);
    let (overall, ended) = if has(Verdict::Differs) || has(Verdict::Missing) {
        (Verdict::Differs, Err(Failure::Unhealthy))
    } else if has(Verdict::WarmingUp) || has(Verdict::Unproven) || !has(Verdict::Agrees) {
        (Verdict::Unproven, Err(Failure::Undecided))
    } else {
        (Verdict::Agrees, Ok(()))
    };

    if session.json {
        let tasks: Vec<Value> = results.iter().map(|(id, result)| task_json(id, result)).collect();
        let definitions: Vec<Value> = differences.iter().map(Difference::json).collect();
        let seconds = tally.watched.as_secs();
        session.print(
            &json!({"result": name(overall), "seconds": seconds, "tasks": tasks, "definitions": definitions}),
        )?;
    } else {
        write!(session.out, "{}", text(&results, old_server))?;
        if !differences.is_empty() {
            write!(session.out, "\n{}", drift::report(differences))?;
        }
        writeln!(session.out, "\nAfter {}; {}", seconds(tally.watched), summary(&results))?;
    }

    session.out.flush()?;
    ended
}

fn text(results: &Results, old_server: OldServer) -> String {
    let (unit, only_old) = match old_server {
        OldServer::Kapacitor => ("Task", "Only Kapacitor"),
        OldServer::Prometheus => ("Rule", "Only Prometheus"),
    };
    let mut rows =
        vec![row([unit, "Result", "Same", only_old, "Only Farad", "Level", "Timing", "Undecided", "Lag"])];

    let mut details = String::new();
    for (id, result) in results {
        let TaskResult { same, only_old, only_new, level, timing, undecided, .. } = result;
        let mut cells = row([&escape(id, Lines::One), name(result.verdict)]);
        cells.extend([same, only_old, only_new, level, timing, undecided].map(ToString::to_string));
        cells.push(seconds(result.lag));
        rows.push(cells);

        for (key, episode) in result.differences.iter().take(PRINTED_MAX) {
            details.push('\n');
            details.push_str(&escape(
                &format!("{id}: {} at {:.0}: {}", key.id, episode.time, sentence(episode, old_server)),
                Lines::One,
            ));
        }
    }

    columns(&rows) + &details + if details.is_empty() { "" } else { "\n" }
}

fn sentence(episode: &Episode, old_server: OldServer) -> String {
    let (server, [old, new]) = match old_server {
        OldServer::Kapacitor => ("Kapacitor", episode.highest.map(|level| level.name())),
        OldServer::Prometheus => ("Prometheus", ["firing"; 2]),
    };
    let lag = seconds(episode.lag);
    match episode.outcome() {
        Outcome::OnlyOn(Side::Old) => format!("{old} only on {server}"),
        Outcome::OnlyOn(Side::New) => format!("{new} only on Farad"),
        _ if old != new => format!("{old} on {server}, {new} on Farad"),
        _ => format!("{old} on both, but the levels differed for {lag}"),
    }
}

fn task_json(id: &str, result: &TaskResult) -> Value {
    let difference = |(key, episode): &(Key, Episode)| {
        let kind = match episode.outcome() {
            Outcome::OnlyOn(Side::Old) => "only-kapacitor",
            Outcome::OnlyOn(Side::New) => "only-farad",
            Outcome::Level => "level",
            _ => "timing",
        };

        json!({
            "topic": key.topic, "id": key.id, "kind": kind, "time": episode.time.to_string(),
            "kapacitor": episode.highest[0].name(), "farad": episode.highest[1].name(), "seconds": episode.lag.as_secs(),
        })
    };

    json!({
        "id": id, "result": name(result.verdict), "same": result.same, "only-kapacitor": result.only_old,
        "only-farad": result.only_new, "level": result.level, "timing": result.timing, "undecided": result.undecided,
        "lag-seconds": result.lag.as_secs(), "differences": Vec::from_iter(result.differences.iter().map(difference)),
    })
}
