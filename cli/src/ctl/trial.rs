//! `kapacitorctl trial` and `unsubscribe`: what a trial has withheld, and the two ways out of it.

mod predecessors;

use self::predecessors::{Predecessors, is_url};
use super::drift;
use super::session::{Failure, Session};
use super::text::{columns, count, row};
use super::{Arguments, Command};
use crate::client::{BASE, decode};
use crate::printable::{self, Lines};
use api_types::{Cutover, ForeignTopics, Trial};
use gofmt::flags::{Flag, Kind};
use serde_json::json;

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
    arguments: "[-strict] FILE... | URL... | -notify-all",
    summary: "End the trial for the whole cluster, and go live.",
    more: "
	FILE is the kapacitor.db of the stopped Kapacitor, and URL the address of a Kapacitor or
	Prometheus that still runs. Alerts that it has at the same level are not sent again, and
	their recoveries will be. All other firing alerts are sent now. This cannot be undone, so
	name every server that this cluster replaces.

	It first lists definitions that differ from Kapacitor's, rules that fail, and alerts of
	Prometheus that are still pending on Farad. On a terminal, it then asks whether to go on.

		$ sudo systemctl stop kapacitor
		$ sudo kapacitorctl -url http://new:9092 trial end /var/lib/kapacitor/kapacitor.db
",
    flags: &[
        Flag {
            name: "notify-all",
            kind: Kind::Switch,
            doc: "There is no Kapacitor: send all firing alerts.",
        },
        Flag {
            name: "strict",
            kind: Kind::Switch,
            doc: "Stay in the trial if definitions differ, rules fail or alerts are still pending.",
        },
    ],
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

    let mut old = Predecessors::read(session, &given.rest)?;
    let objections = objections(session, &mut old);
    if confirm(session, &objections, given.flags.on("strict"))? {
        // Alerts have changed while the user was thinking.
        old = Predecessors::read(session, &given.rest)?;
    }

    let Predecessors { topics, has_prometheus, untaken, pending, .. } = old;
    let response = session.client.post(&format!("{BASE}/trial/end"), &ForeignTopics { topics })?;
    let Cutover { same, different, foreign, unknown_topics, unconfirmed } = decode(response.clone())?;
    if session.json {
        session.print(&response)?;
    } else {
        writeln!(session.out, "The trial has ended: the cluster is live.")?;
        let unrepeated = if has_prometheus {
            "Firing on both servers, and not repeated unless recent or silenced"
        } else {
            "Not repeated, because Kapacitor has sent the same level"
        };
        writeln!(session.out, "{unrepeated}: {}", count(same, "alert"))?;

        writeln!(session.out, "Sent now, unless silenced or acknowledged: {}", count(different, "alert"))?;
        if !has_prometheus || foreign > 0 {
            writeln!(
                session.out,
                "Firing only on Kapacitor, and resolved as soon as Farad sees the recovery: {}",
                count(foreign, "alert")
            )?;
        }
    }

    if given.rest.iter().any(|source| is_url(source)) {
        let stopped =
            if has_prometheus { "Alertmanager and remove the rules from Prometheus" } else { "Kapacitor" };
        session.progress(&format!("Stop {stopped} now. Until then, both servers notify."));
    }

    if !untaken.is_empty() {
        let alerts = id_list(&untaken);
        session.progress(&format!(
            "These alerts fire only on Prometheus. Close their incidents yourself: {alerts}"
        ));
    }

    if !pending.is_empty() {
        let alerts = id_list(&pending);
        session.progress(&format!(
            "Close the incidents of these pending alerts yourself, unless Farad sends them: {alerts}"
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

/// The reasons not to end the trial yet.
fn objections(session: &Session<'_>, old: &mut Predecessors) -> Vec<String> {
    let mut objections = Vec::new();
    match old.differences(&session.client) {
        Ok(differences) if differences.is_empty() => {}
        Ok(differences) => objections.push(drift::report(&differences).trim_end().to_owned()),
        Err(why) => objections.push(why),
    }

    if !old.failing_rules.is_empty() {
        let rules = id_list(&old.failing_rules);
        objections.push(format!("These rules fail on Farad; kapacitor rules list says why: {rules}"));
    }

    if !old.pending.is_empty() {
        let alerts = id_list(&old.pending);
        objections.push(format!(
            "These alerts fire on Prometheus but are pending on Farad. They are sent again unless you wait until they have fired on Farad for one group_interval: {alerts}"
        ));
    }
    objections
}

/// Lists the objections, and fails unless the trial may end. Returns whether it has asked the user.
fn confirm(session: &mut Session<'_>, objections: &[String], is_strict: bool) -> Result<bool, Failure> {
    if objections.is_empty() {
        return Ok(false);
    }
    session.progress(&objections.join("\n"));

    let refused = || Err(Failure::Failed("the trial has not ended".to_owned()));
    if is_strict {
        return refused();
    }
    if !session.surroundings.is_interactive() {
        return Ok(false);
    }

    if session.surroundings.confirms(session.err, "Go live anyway?")? { Ok(true) } else { refused() }
}

fn id_list(ids: &[String]) -> String {
    printable::escape(&ids.join(" "), Lines::One).to_string()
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
