//! `kapacitor alerts -explain`: what each receiver of an alert last got, and why.

use super::{not_sent, reason, text};
use crate::client::BASE;
use crate::commands::list::widest;
use crate::go;
use crate::session::{Failure, Session};
use api_types::{ExplainedHandler, ExplainedTopic, Hold, PendingNotifications};
use jiff::tz::TimeZone;

pub(super) fn run(session: &mut Session<'_>, id: &str) -> Result<(), Failure> {
    if session.json {
        let explanation = session.client.json(&format!("{BASE}/alerts/explain"), &[("id", id)])?;
        return session.print(&explanation);
    }

    let explanation = session.client.explain_alert(id)?;
    let handlers = || explanation.topics.iter().flat_map(receivers);
    let names: Vec<String> = handlers().map(full_name).collect();
    let name = 1 + widest(7, names.iter().map(String::as_str));
    let kind = 1 + widest(4, handlers().map(|handler| handler.kind.as_str()));

    let out = &mut session.out;
    let zone = &session.surroundings.zone;
    for topic in &explanation.topics {
        let held = topic.hold.as_ref().map(|hold| format!(", {}", describe_hold(hold, zone)));
        let is_shared =
            explanation.topics.iter().any(|other| other.topic == topic.topic && other.task != topic.task);
        let task = if is_shared && !topic.task.is_empty() {
            format!(" (task {})", topic.task)
        } else {
            String::new()
        };
        writeln!(out, "Topic {}{task}: {}{}", topic.topic, topic.level, held.unwrap_or_default())?;

        if receivers(topic).next().is_none() {
            writeln!(out, "  no handlers")?;
        } else {
            writeln!(out, "  {:<name$}{:<kind$}{:<10}{:<23}Status", "Handler", "Kind", "Last sent", "Date")?;
        }

        for handler in receivers(topic) {
            let (level, date) = handler.sent.as_ref().map_or(("-", "-".to_owned()), |sent| {
                let date = sent.delivered.as_ref().map(|time| go::rfc822_in(time, zone));
                (sent.level.as_str(), date.unwrap_or_else(|| "unknown".to_owned()))
            });
            let status = status(topic, handler, zone);

            writeln!(
                out,
                "  {:<name$}{:<kind$}{level:<10}{date:<23}{status}",
                full_name(handler),
                handler.kind
            )?;
        }

        for dropped in &topic.dropped {
            writeln!(out, "  {}", not_sent(dropped))?;
        }
    }
    Ok(())
}

fn receivers(topic: &ExplainedTopic) -> impl Iterator<Item = &ExplainedHandler> {
    topic.handlers.iter().chain(&topic.receivers)
}

fn full_name(handler: &ExplainedHandler) -> String {
    if handler.receiver.is_empty() {
        handler.id.clone()
    } else {
        format!("{}/{}", handler.receiver, handler.id)
    }
}

fn describe_hold(hold: &Hold, zone: &TimeZone) -> String {
    let by = reason(text(&hold.author), text(&hold.comment));
    match hold.reason.as_str() {
        "silenced" => format!("silence {} until {}{by}", hold.silence, go::rfc822_in(&hold.until, zone)),
        "muted" => format!("muted by {}", hold.intervals.join(", ")),
        "inhibited" if hold.rule.is_some() => format!("inhibited in the routing tree by {}", hold.source),
        "inhibited" => {
            let tags = hold.tags.iter().flat_map(|tags| &tags.0);
            let tags: String = tags.map(|(name, value)| format!(", {name}={value}")).collect();
            format!("inhibited (category {}{tags})", hold.category.as_deref().unwrap_or(""))
        }
        "stopped" => "its task is not running".to_owned(),
        "unconfirmed" => "its source has not reported since the downtime".to_owned(),
        other => format!("{other}{by}"),
    }
}

/// What the receiver has, followed by the plan for it.
fn status(topic: &ExplainedTopic, handler: &ExplainedHandler, zone: &TimeZone) -> String {
    // The heading has the topic's hold.
    let own_hold = handler.hold.as_ref().filter(|hold| topic.hold.is_none() && hold.reason != "rejoining");
    let plan = own_hold.map(|hold| describe_hold(hold, zone)).or_else(|| describe_next(handler, zone));
    let progress = describe_progress(topic, handler, zone);
    plan.map_or_else(|| progress.clone(), |plan| format!("{progress}; {plan}"))
}

fn describe_next(handler: &ExplainedHandler, zone: &TimeZone) -> Option<String> {
    let is_retrying = handler.pending.as_ref().is_some_and(|pending| pending.attempts > 0);
    if is_retrying {
        return None;
    }
    let due = handler.due.as_ref()?;
    let what = match handler.reason.as_str() {
        "unwanted" => return None,
        "firing" => "notification",
        "resolved" => "recovery",
        other => other,
    };
    Some(format!("{what} due {}", go::rfc822_in(due, zone)))
}

fn describe_progress(topic: &ExplainedTopic, handler: &ExplainedHandler, zone: &TimeZone) -> String {
    let pending = handler.pending.as_ref().map(|pending| describe_pending(pending, zone));
    let withheld = handler.withheld.as_deref().map(|withheld| {
        let why = match withheld {
            "held" => "is held back",
            "rejoining" => "waits for a member to rejoin",
            "queue-full" => "waits for space in the queue",
            "due" if !handler.group.is_empty() => "waits for its group",
            "due" => "is about to be queued",
            other => other,
        };
        format!("{} {why}", topic.level)
    });
    let outstanding: Vec<String> = pending.into_iter().chain(withheld).collect();

    let condition =
        if handler.matching.is_empty() { String::new() } else { format!(" (match: {})", handler.matching) };

    // The level of a group's notification is that of its worst alert.
    let has_level = handler
        .sent
        .as_ref()
        .map_or(topic.level == "OK", |sent| sent.level == topic.level || !handler.group.is_empty());

    if !outstanding.is_empty() {
        outstanding.join("; ")
    } else if !handler.targets.is_empty() {
        format!("forwards to {}{condition}", handler.targets.join(", "))
    } else if handler.kind == "route" {
        format!("forwards to the routing tree{condition}")
    } else if has_level {
        "up to date".to_owned()
    } else if topic.dropped.iter().any(|dropped| dropped.handlers.contains_key(&handler.id)) {
        "dropped".to_owned()
    } else {
        format!("{} not sent{condition}", topic.level)
    }
}

fn describe_pending(pending: &PendingNotifications, zone: &TimeZone) -> String {
    let PendingNotifications { count, level, queued, attempts, error } = pending;
    let more = if *count > 1 { format!(" and {} more", count - 1) } else { String::new() };
    let failure = match attempts {
        _ if error.is_empty() => String::new(),
        0 => format!(" (behind a notification that failed: {error})"),
        _ => format!(" (attempt {attempts} failed: {error})"),
    };
    format!("{level}{more} pending since {}{failure}", go::rfc822_in(queued, zone))
}
