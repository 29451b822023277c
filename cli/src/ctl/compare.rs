//! `kapacitorctl compare`: watches the alerts of a Kapacitor or Prometheus and of this cluster, and reports for each task or rule
//! whether they agree.

mod episode;
mod report;
mod rules;
mod tally;

use super::drift::{self, Stored};
use super::predecessor;
use super::session::{Failure, Session};
use super::{Arguments, Command, duration};
use crate::client::{BASE, Client, ClientError, decode};
use api_types::{ComparedTask, ComparedTasks, UnannouncedAlert};
use episode::{Allowance, Observation, Side};
use gofmt::flags::{Flag, Kind};
use jiff::Timestamp;
use model::Level;
use serde_json::Value;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use tally::{Firing, Key, Tally, Task};

pub(super) const COMPARE: Command = Command {
    name: "compare",
    arguments: "[-for 10m] URL",
    summary: "Compare the alerts of each task with those of a running Kapacitor or Prometheus.",
    more: "
	URL is the other server's, and may include a user name and password. Both servers are only
	read. With Prometheus, each alerting rule is compared instead of each task.
	Tasks, templates and handlers whose definitions differ are listed at the end.
	Ctrl-C ends the comparison early, and prints the result.

	The exit code is 0 if all tasks with alert nodes agree, 2 if any differs or does not run
	here, and 3 if none differs, but some have had no alert or are still warming up.

		$ kapacitorctl -url http://new:9092 compare -for 24h http://old:9092
",
    flags: &[
        Flag { name: "for", kind: Kind::Text, doc: "How long to watch. Defaults to 10m." },
        Flag {
            name: "every",
            kind: Kind::Text,
            doc: "The interval at which both servers are read. Defaults to 5s.",
        },
        Flag {
            name: "tolerance",
            kind: Kind::Text,
            doc: "How long an alert's levels may differ, in addition to its task's window interval. Defaults to 30s.",
        },
        Flag {
            name: "warm-up",
            kind: Kind::Text,
            doc: "How long after a task's start its stateDuration and stateCount may differ. Defaults to 15m.",
        },
    ],
    run,
};

/// Long enough for a restart of either server.
const OUTAGE_MAX: Duration = Duration::from_mins(5);

const PROGRESS_INTERVAL: Duration = Duration::from_secs(30);

const INTERRUPT_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The longest page of alerts that the server gives.
const PAGE: usize = 10_000;

#[derive(Clone, Copy, PartialEq, Eq)]
enum OldServer {
    Kapacitor,
    Prometheus,
}

fn run(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    let old = predecessor::connect(session, given.only("the URL of Kapacitor or Prometheus")?)?;
    let option = |name, seconds| duration(&given.flags, name, Duration::from_secs(seconds));
    let length = option("for", 600)?;
    let every = option("every", 5)?;
    let tolerance = option("tolerance", 30)?;
    let warm_up = option("warm-up", 900)?;

    let old_server =
        if super::prometheus::is_prometheus(&old) { OldServer::Prometheus } else { OldServer::Kapacitor };
    let mut tally = match old_server {
        OldServer::Kapacitor => tally_of_tasks([&old, &session.client], tolerance, warm_up)?,
        OldServer::Prometheus => rules::tally([&old, &session.client], tolerance)?,
    };
    let observe = match old_server {
        OldServer::Kapacitor => observe,
        OldServer::Prometheus => rules::observe,
    };

    let begun = Instant::now();
    let interrupted = crate::interrupt::interrupted();
    observe(&mut tally, [&old, &session.client], Duration::ZERO)?;
    let mut reported = None::<Instant>;
    let mut failure = None;
    while begun.elapsed() < length && !interrupted.load(Relaxed) {
        if reported.is_none_or(|at| at.elapsed() >= PROGRESS_INTERVAL) {
            session.progress(&report::progress(&tally.results(), begun.elapsed(), length));
            reported = Some(Instant::now());
        }

        let next = (begun.elapsed() + every).min(length);
        while begun.elapsed() < next && !interrupted.load(Relaxed) {
            std::thread::sleep(INTERRUPT_POLL_INTERVAL);
        }

        let Err(error) = observe(&mut tally, [&old, &session.client], begun.elapsed()) else {
            failure = None;
            continue;
        };
        session.progress(&format!("Skipping one reading: {error}"));
        tally.skip();
        failure = Some(error);

        if begun.elapsed() - tally.watched > OUTAGE_MAX + every {
            break;
        }
    }

    // They are read last, because an edit during the comparison counts too.
    let differences = match old_server {
        OldServer::Kapacitor => drift::differences(&session.client, Stored::default(), &[old]),
        OldServer::Prometheus => Ok(Vec::new()),
    };
    if let Err(why) = &differences {
        session.progress(why);
    }

    let result = report::print(session, &tally, old_server, &differences.unwrap_or_default());
    failure.map_or(result, |error| Err(Failure::Failed(format!("the comparison is incomplete: {error}"))))
}

fn tally_of_tasks(
    [old, new]: [&Client; 2],
    tolerance: Duration,
    warm_up: Duration,
) -> Result<Tally, ClientError> {
    let running = compared_tasks(new)?;
    let enabled = old.tasks("", &["id", "status"])?.into_iter().filter(|task| task.status == "enabled");
    let tasks = running.tasks.into_iter().map(|compared| task(compared, tolerance, warm_up));
    Ok(Tally::new(tasks.collect(), enabled.map(|task| task.id).collect()))
}

fn compared_tasks(new: &Client) -> Result<ComparedTasks, ClientError> {
    decode(new.json(&format!("{BASE}/trial/tasks"), &[])?)
}

fn task(task: ComparedTask, tolerance: Duration, warm_up: Duration) -> Task {
    let positive = |nanos: i64| Duration::from_nanos(u64::try_from(nanos).unwrap_or_default());
    let counting = if task.counts_states { i64::try_from(warm_up.as_nanos()).unwrap_or(i64::MAX) } else { 0 };
    let warm_at = positive(task.filling.saturating_add(counting));
    Task {
        id: task.id,
        topics: task.topics,
        allowance: Allowance { tolerance: tolerance + positive(task.delay), warm_at },
    }
}

/// Reads the old server and the new one.
fn observe(tally: &mut Tally, [old, new]: [&Client; 2], now: Duration) -> Result<(), ClientError> {
    let mut on_old = Firing::new();
    for (topic, events) in predecessor::firing(old, |topic| tally.has_topic(topic))? {
        on_old.extend(events.iter().map(|event| (key(&topic, event), observation(&event["state"]))));
    }

    let mut on_new = firing(new)?;
    for alert in compared_tasks(new)?.unannounced {
        let key = Key { topic: alert.topic.clone(), id: alert.id.clone() };
        match announced(alert, on_old.get(&key)) {
            Some(observation) => on_new.insert(key, observation),
            None => on_new.remove(&key),
        };
    }

    let [mut of_old, mut of_new] = [old, new].map(predecessor::LastEvents::new);
    let last_event = |side, key: &Key| {
        let events = if side == Side::Old { &mut of_old } else { &mut of_new };
        Some(observation(&events.get(&key.topic, &key.id)?["state"]).time)
    };
    tally.observe(now, [&on_old, &on_new], last_event);
    Ok(())
}

/// The firing state that the receivers of the new server would have, although it has stored a later event.
fn announced(alert: UnannouncedAlert, on_old: Option<&Observation>) -> Option<Observation> {
    let time = alert.time.parse::<Timestamp>().unwrap_or_default();
    let level = match alert.announced.as_str() {
        // The old server has inhibited the event too, unless it shows one that is as recent.
        "" => on_old.filter(|old| old.time < time)?.level,
        level => Level::parse(level)?,
    };
    Some(Observation { level, time, task: Some(alert.task) })
}

/// Unlike topics, this list has the task of each alert.
fn firing(client: &Client) -> Result<Firing, ClientError> {
    let mut found = Firing::new();
    for offset in (0..).step_by(PAGE) {
        let query = [("min-level", "INFO"), ("offset", &offset.to_string()), ("limit", &PAGE.to_string())];
        let alerts = client.array(&format!("{BASE}/alerts"), "alerts", &query)?;
        for alert in &alerts {
            let topics = alert["topics"].as_array().into_iter().flatten().filter_map(Value::as_str);
            found.extend(topics.map(|topic| (key(topic, alert), observation(alert))));
        }
        if alerts.len() < PAGE {
            break;
        }
    }
    Ok(found)
}

fn key(topic: &str, alert: &Value) -> Key {
    Key { topic: topic.to_owned(), id: alert["id"].as_str().unwrap_or_default().to_owned() }
}

fn observation(state: &Value) -> Observation {
    let text = |name: &str| state[name].as_str().unwrap_or_default();
    Observation {
        level: Level::parse(text("level")).unwrap_or_default(),
        time: text("time").parse::<Timestamp>().unwrap_or_default(),
        task: Some(text("task").to_owned()).filter(|task| !task.is_empty()),
    }
}
