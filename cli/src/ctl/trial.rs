//! `kapacitorctl trial` and `unsubscribe`: what a trial has withheld, and the two ways out of it.

use super::session::{Failure, Session};
use super::text::{columns, count, row};
use super::{Arguments, Command};
use super::{predecessor, prometheus};
use crate::client::{BASE, Client, decode};
use crate::printable::{self, Lines};
use api_types::{Cutover, ForeignTopic, ForeignTopics, NewEvent, NewEventState, Trial};
use gofmt::flags::{Flag, Kind};
use jiff::SignedDuration;
use kapacitor_db::bolt::Bolt;
use kapacitor_db::objects::{self, Object};
use serde_json::{Value, json};
use std::path::Path;

pub(super) const SHOW: Command = Command {
    name: "trial show",
    arguments: "[-all]",
    summary: "Show what the trial would have sent.",
    more: "
	Counts the notifications and other side effects that were withheld since the members
	started, and lists the latest ten of each kind.
",
    flags: &[Flag {
        name: "all",
        kind: Kind::Switch,
        doc: "List all that are recorded: 1000 of each kind and member.",
    }],
    run: show,
};

pub(super) const END: Command = Command {
    name: "trial end",
    arguments: "FILE... | URL... | -notify-all",
    summary: "End the trial for the whole cluster, and go live.",
    more: "
	FILE is the kapacitor.db of the stopped Kapacitor, and URL the address of a Kapacitor or
	Prometheus that still runs. Alerts that it has at the same level are not sent again, and
	their recoveries will be. All other firing alerts are sent now. This cannot be undone, so
	name every server that this cluster replaces.

		$ sudo systemctl stop kapacitor
		$ sudo kapacitorctl -url http://new:9092 trial end /var/lib/kapacitor/kapacitor.db
",
    flags: &[Flag {
        name: "notify-all",
        kind: Kind::Switch,
        doc: "There is no Kapacitor: send all firing alerts.",
    }],
    run: end,
};

pub(super) const UNSUBSCRIBE: Command = Command {
    name: "unsubscribe",
    arguments: "",
    summary: "Drop the cluster's InfluxDB subscriptions.",
    more: "
	Run it before you decommission a cluster, as after an abandoned trial. Subscriptions of
	other servers stay. A member that restarts subscribes again.
",
    flags: &[],
    run: unsubscribe,
};

const LISTED_PER_KIND: usize = 10;

fn show(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    given.nothing()?;
    let value = session.client.json(&format!("{BASE}/trial"), &[])?;
    if session.json {
        return session.print(&value);
    }

    let trial: Trial = printable::escaped(value, Lines::One).map_err(crate::client::ClientError::Decode)?;
    match (trial.state.as_str(), &trial.since) {
        ("running", Some(since)) => {
            writeln!(session.out, "Trial since {}: nothing is sent.", crate::go::rfc822(since))?
        }
        ("ended", _) => writeln!(session.out, "The trial has ended: the cluster is live.")?,
        _ => writeln!(session.out, "The cluster is live, and has had no trial.")?,
    }

    let listed = if given.flags.on("all") { usize::MAX } else { LISTED_PER_KIND };
    for (kind, total) in &trial.counts {
        let effects = trial.effects.iter().filter(|effect| effect.kind == *kind).take(listed);
        let mut rows = vec![row(["Time", "Source", "What"])];
        rows.extend(
            effects.map(|effect| row([&crate::go::rfc822(&effect.time), &effect.source, &effect.what])),
        );
        write!(session.out, "\nWithheld of the kind {kind}: {total}\n{}", columns(&rows))?;
    }

    if !trial.missing.is_empty() {
        session.progress(&format!("No response from {}.", trial.missing.join(", ")));
    }
    Ok(())
}

fn end(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    if given.flags.on("notify-all") {
        given.nothing()?;
    } else if given.rest.is_empty() {
        return Err(Failure::Usage("give Kapacitor's kapacitor.db or URL, or -notify-all".to_owned()));
    }

    let is_url = |source: &String| source.contains("://");
    let mut topics = Vec::new();
    let mut old_server = "Kapacitor";
    let mut untaken = Vec::new();
    for source in &given.rest {
        let found = if is_url(source) {
            let old = predecessor::connect(session, source)?;
            if prometheus::is_prometheus(&old) {
                old_server = "Prometheus";
                topics.push(rule_alerts([&old, &session.client], &mut untaken)?);
                continue;
            }
            predecessor::firing(&old, |_| true)?
        } else {
            stored(source).map_err(|why| Failure::Failed(format!("cannot read {source}: {why}")))?
        };
        for (topic, events) in found {
            topics.push(ForeignTopic { topic, events: events.iter().filter_map(firing_event).collect() });
        }
    }

    let response = session.client.post(&format!("{BASE}/trial/end"), &ForeignTopics { topics })?;
    let Cutover { same, different, foreign, unknown_topics, unconfirmed } = decode(response.clone())?;
    if session.json {
        session.print(&response)?;
    } else {
        writeln!(session.out, "The trial has ended: the cluster is live.")?;
        writeln!(
            session.out,
            "Not repeated, because {old_server} has sent the same level: {}",
            count(same, "alert")
        )?;

        writeln!(session.out, "Sent now, unless silenced or acknowledged: {}", count(different, "alert"))?;
        if old_server == "Kapacitor" || foreign > 0 {
            writeln!(
                session.out,
                "Firing only on Kapacitor, and resolved as soon as Farad sees the recovery: {}",
                count(foreign, "alert")
            )?;
        }
    }

    if given.rest.iter().any(is_url) {
        let stopped = if old_server == "Kapacitor" {
            old_server
        } else {
            "Alertmanager and remove the rules from Prometheus"
        };
        session.progress(&format!("Stop {stopped} now. Until then, both servers notify."));
    }

    if !untaken.is_empty() {
        let alerts = printable::escape(&untaken.join(" "), Lines::One).to_string();
        session.progress(&format!(
            "These alerts fire only on Prometheus. Close their incidents yourself, unless kapacitor alerts -pending lists them: {alerts}"
        ));
    }

    if !unknown_topics.is_empty() {
        let topics = unknown_topics.join(", ");
        session.progress(&format!(
            "Close the incidents of these topics yourself, because Farad does not have them: {topics}"
        ));
    }

    if !unconfirmed.is_empty() {
        let members = unconfirmed.join(", ");
        session.progress(&format!(
            "Not confirmed by {members}: a member sends nothing until it has caught up with the cluster."
        ));
    }
    Ok(())
}

/// The alerts that fire on Prometheus and here. Adds the IDs of those that fire only there to `untaken`.
fn rule_alerts([old, new]: [&Client; 2], untaken: &mut Vec<String>) -> Result<ForeignTopic, Failure> {
    let own = prometheus::firing(new)?;
    let mut events = Vec::new();
    for labels in prometheus::firing(old)?.keys() {
        match own.get(labels) {
            Some(alert) => {
                let state = json!({"level": alert["level"], "time": alert["activeAt"]});
                events.extend(firing_event(&json!({"id": alert["id"], "state": state})));
            }
            None => untaken.push(prometheus_rules::alert_id(labels)),
        }
    }
    Ok(ForeignTopic { topic: prometheus_rules::TOPIC.to_owned(), events })
}

fn stored(file: &str) -> Result<predecessor::Topics, Box<dyn std::error::Error>> {
    let mut topics = Vec::new();
    objects::each::<Box<dyn std::error::Error>>(&Bolt::open(Path::new(file))?, &mut |object| {
        match object {
            Object::Events { topic, events } => topics.push((topic, events)),
            Object::NotImported { kind: kind @ ("topic" | "event"), id, why } => {
                return Err(format!("{kind} {id:?}: {why}; start Kapacitor, and give its URL instead").into());
            }
            _ => {}
        }
        Ok(())
    })?;
    Ok(topics)
}

/// The API shows a duration as text, and the database has nanoseconds.
fn firing_event(event: &Value) -> Option<NewEvent> {
    let state = Some(&event["state"]).filter(|state| state["level"] != "OK")?;
    let parsed =
        || i64::try_from(state["duration"].as_str()?.parse::<SignedDuration>().ok()?.as_nanos()).ok();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();

    let state = NewEventState {
        message: text(&state["message"]),
        details: String::new(),
        time: text(&state["time"]),
        duration: state["duration"].as_i64().or_else(parsed).unwrap_or_default(),
        level: text(&state["level"]),
    };
    Some(NewEvent { id: text(&event["id"]), state })
}

fn unsubscribe(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    given.nothing()?;
    session.client.delete(&format!("{BASE}/subscriptions"))?;
    if session.json {
        return session.print(&json!({"unsubscribed": true}));
    }
    Ok(writeln!(
        session.out,
        "Dropped the subscriptions. Stop all members now; one that restarts subscribes again."
    )?)
}
