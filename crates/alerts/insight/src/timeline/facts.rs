//! Puts into words what became of one change. The timeline and `why` both show this.

use crate::{duration, names};
use alert_types::notes::{Ending, Fact, HoldReason, Note, Notes, Recipient};
use alert_types::{Change, ReceiverKind, receiver_topic};
use alerting::Alerting;
use api_types::{EntryKind, Stop};
use model::{Level, Name, Time};

/// Something that happened to a change, or that has not.
pub(crate) struct Finding<'a> {
    pub kind: EntryKind,
    /// `None` if the time is unknown.
    pub at: Option<Time>,
    /// Set if it has kept the change from a receiver.
    stop: Option<Stop>,
    /// When the change was delivered despite the stop.
    arrived: Option<Time>,
    pub receiver: Option<String>,
    pub text: String,
    pub note: Option<&'a Note>,
}

/// A change with notes.
struct NotedChange<'a> {
    alerting: &'a Alerting,
    number: u64,
    change: &'a Change,
    notes: &'a Notes,
    /// When the alert's next change was committed.
    until: Option<Time>,
    now: Time,
}

impl Finding<'_> {
    fn new(kind: EntryKind, stop: Option<Stop>, text: impl Into<String>) -> Self {
        Finding { kind, at: None, stop, arrived: None, receiver: None, text: text.into(), note: None }
    }

    /// The obstacle that kept the change from a receiver at a time, unless it had arrived by then or before
    /// this happened.
    pub fn stop_at(&self, time: Time) -> Option<Stop> {
        let time = self.at.map_or(time, |at| at.max(time));
        self.stop.filter(|_| self.arrived.is_none_or(|arrived| arrived > time))
    }

    /// `text` gets the receiver's name.
    fn of_receiver(
        kind: EntryKind,
        stop: Option<Stop>,
        name: String,
        text: impl FnOnce(&str) -> String,
    ) -> Self {
        let finding = Finding::new(kind, stop, text(&name));
        Finding { receiver: Some(name), ..finding }
    }
}

pub(super) fn describe_change(change: &Change, notes: Option<&Notes>) -> (EntryKind, String) {
    let message = if change.message.is_empty() { &*change.id } else { &change.message };
    for fact in notes.into_iter().flat_map(Notes::facts) {
        let cause = match fact {
            Fact::Escalated => {
                let topics = change.topics.join(", ");
                return (EntryKind::Escalated, format!("It was escalated to the topic {topics}."));
            }
            Fact::Ended(Ending::Expired) => "Its source stopped reporting it",
            Fact::Ended(Ending::ByUser) => "A user resolved it",
            Fact::Ended(Ending::SourceGone) => "Its source is gone",
            Fact::Ended(Ending::Silent) => "It recovered, and its rule sends no recoveries",
            _ => continue,
        };
        return (EntryKind::Resolved, format!("{cause}: {message}"));
    }

    let kind = match (change.previous_level, change.level) {
        (_, Level::Ok) => EntryKind::Resolved,
        (Level::Ok, _) => EntryKind::Fired,
        _ => EntryKind::Changed,
    };
    (kind, message.to_owned())
}

/// In the order in which they happened, followed by the notifications that are missing.
pub(crate) fn findings<'a>(
    alerting: &'a Alerting,
    number: u64,
    change: &'a Change,
    now: Time,
) -> Vec<Finding<'a>> {
    let history = &alerting.history;
    let Some(notes) = history.notes(number) else { return without_notes(alerting, number, change) };
    let next = history.after(number).next();
    let until = next.map(|(number, next)| history.notes(number).map_or(next.time, |notes| notes.since));
    let noted = NotedChange { alerting, number, change, notes, until, now };

    let mut findings: Vec<_> = notes.iter().filter_map(|note| noted.describe(note)).collect();
    findings.extend(noted.missing().into_iter().map(|finding| Finding { at: until, ..finding }));

    if findings.is_empty() && change.level != Level::Ok {
        findings = held_at_first(change);
    }
    if findings.is_empty() && change.level != Level::Ok && !noted.has_route() {
        let text = "No handler or route accepted it.";
        findings.push(Finding::new(EntryKind::NotSent, Some(Stop::NoReceiver), text));
    }
    findings
}

/// The findings of a converted change, which has no notes.
fn without_notes<'a>(alerting: &Alerting, number: u64, change: &Change) -> Vec<Finding<'a>> {
    let mut findings = held_at_first(change);
    for (topic, handler) in alerting.history.sent_to(number) {
        let name = names::receiver(alerting, topic, handler);
        findings.push(Finding::of_receiver(EntryKind::Delivered, None, name, |name| {
            format!("It was sent to {name}.")
        }));
    }

    for lost in alerting.history.lost(number) {
        findings.push(dropped(names::receiver(alerting, &lost.topic, &lost.handler), lost.why()));
    }

    if alerting.tree.is_some() && change.topics.iter().any(|topic| alerting.is_routed(topic)) {
        let text = "The notifications of the routing tree were not recorded before release 0.5.0.";
        findings.push(Finding::new(EntryKind::Unknown, Some(Stop::Unknown), text));
    } else if findings.is_empty() && change.level != Level::Ok {
        findings.push(Finding::new(EntryKind::NotSent, Some(Stop::NoReceiver), "No receiver got it."));
    }
    findings
}

/// The hold that the change itself names.
fn held_at_first<'a>(change: &Change) -> Vec<Finding<'a>> {
    if change.inhibited {
        vec![Finding::new(EntryKind::Held, Some(Stop::Held), "Another alert inhibited it.")]
    } else if !change.silence.is_empty() {
        let text = format!("It was held by the silence {}.", change.silence);
        vec![Finding::new(EntryKind::Held, Some(Stop::Silenced), text)]
    } else {
        Vec::new()
    }
}

fn dropped<'a>(name: String, error: &str) -> Finding<'a> {
    Finding::of_receiver(EntryKind::Dropped, Some(Stop::Refused), name, |name| {
        format!("The delivery to {name} was dropped: {error}")
    })
}

fn describe_hold(topic: &str, reason: &HoldReason) -> (Stop, String) {
    let text = match reason {
        HoldReason::Silenced { id, matchers, author, comment } => {
            let silence = names::silence(id, [matchers, author, comment]);
            return (Stop::Silenced, format!("It was held by {silence}."));
        }
        HoldReason::Inhibited(category) => format!("Another alert inhibited its category {category}."),
        HoldReason::InhibitedByRule { rule, source } => {
            format!("The alert {source} inhibited it, by rule {} of inhibit_rules.", rule + 1)
        }
        HoldReason::Muted(intervals) => {
            let receiver = ReceiverKind::of(topic).routed_name().unwrap_or(topic);
            format!("Its route to {receiver} was muted by {}.", intervals.join(", "))
        }
        HoldReason::Stopped => "It was held, because its task was stopped.".to_owned(),
    };
    (Stop::Held, text)
}

impl<'a> NotedChange<'a> {
    /// `None` for the facts that only explain others.
    fn describe(&self, note: &'a Note) -> Option<Finding<'a>> {
        let name = |(topic, handler): &Recipient| names::receiver(self.alerting, topic, handler);
        let finding = match &note.fact {
            Fact::Routed { receiver, has_integrations: false, .. } => Finding::of_receiver(
                EntryKind::NotSent,
                Some(Stop::NoReceiver),
                receiver.to_string(),
                |name| format!("Its route led to the receiver {name}, which has no integrations."),
            ),
            Fact::Delivered(to) => Finding::of_receiver(EntryKind::Delivered, None, name(to), |name| {
                format!("It was delivered to {name}.")
            }),
            Fact::Withheld(to) => {
                Finding::of_receiver(EntryKind::Withheld, Some(Stop::Trial), name(to), |name| {
                    format!("The trial withheld it from {name}.")
                })
            }
            Fact::Summarized(to) => Finding::of_receiver(EntryKind::Summarized, None, name(to), |name| {
                format!("It was put in a summary of {name}.")
            }),
            Fact::Skipped(to) => Finding::of_receiver(EntryKind::NotSent, None, name(to), |name| {
                format!("{name} gets no recoveries.")
            }),
            Fact::Failed(to, error) => {
                Finding::of_receiver(EntryKind::Failed, Some(Stop::Refused), name(to), |name| {
                    format!("The delivery to {name} failed: {error}")
                })
            }
            Fact::Dropped(to, error) => dropped(name(to), error),
            Fact::Hold(topic, Some(reason)) => {
                let (stop, text) = describe_hold(topic, reason);
                Finding::new(EntryKind::Held, Some(stop), text)
            }
            Fact::Hold(_, None) => Finding::new(EntryKind::Released, None, "The hold ended."),
            Fact::Acknowledged { author, comment } => {
                let by = if author.is_empty() { String::new() } else { format!(" by {author}") };
                let end = if comment.is_empty() { ".".to_owned() } else { format!(": {comment}") };
                Finding::new(EntryKind::Acknowledged, None, format!("It was acknowledged{by}{end}"))
            }
            Fact::Unacknowledged => {
                Finding::new(EntryKind::Unacknowledged, None, "The acknowledgement was withdrawn.")
            }
            Fact::Merged => {
                let text = "An isolated member, whose notifications are not listed, rejoined with the alert.";
                Finding::new(EntryKind::Unknown, None, text)
            }
            Fact::Routed { .. } | Fact::Escalated | Fact::Ended(_) => return None,
        };

        // Not every attempt is reported, so their number would mislead.
        let is_counted = matches!(note.fact, Fact::Delivered(_) | Fact::Withheld(_) | Fact::Summarized(_));
        let arrived = self.arrival_despite(&note.fact);
        Some(Finding { at: Some(note.at), arrived, note: is_counted.then_some(note), ..finding })
    }

    /// The time of the first delivery that a fact could have prevented.
    fn arrival_despite(&self, obstacle: &Fact) -> Option<Time> {
        let is_concerned = |to: &Recipient| match obstacle {
            Fact::Hold(topic, _) => to.0 == *topic,
            Fact::Routed { .. } => true,
            _ => obstacle.recipient() == Some(to),
        };
        let is_arrival = |note: &&Note| matches!(&note.fact, Fact::Delivered(to) if is_concerned(to));
        self.notes.iter().find(is_arrival).map(|note| note.at)
    }

    fn is_acknowledged(&self) -> bool {
        let mut facts = self.notes.facts();
        let last = facts.rfind(|fact| matches!(fact, Fact::Acknowledged { .. } | Fact::Unacknowledged));
        matches!(last, Some(Fact::Acknowledged { .. }))
    }

    /// Whether it has gone to a receiver to which no route led at first.
    fn was_rerouted(&self) -> bool {
        let had_route = |name: &str| {
            self.notes
                .facts()
                .any(|fact| matches!(fact, Fact::Routed { receiver, .. } if **receiver == *name))
        };
        let recipients = self.notes.facts().filter_map(Fact::recipient);
        recipients.filter_map(|(topic, _)| ReceiverKind::of(topic).routed_name()).any(|name| !had_route(name))
    }

    fn has_route(&self) -> bool {
        self.notes.facts().any(|fact| matches!(fact, Fact::Routed { .. }))
    }

    /// The receivers that should have got the change, and of which no note says anything.
    fn missing(&self) -> Vec<Finding<'a>> {
        if self.notes.is_full() {
            return vec![Finding::new(
                EntryKind::Unknown,
                None,
                "Later entries of this level were not recorded.",
            )];
        }
        if self.notes.facts().any(|fact| *fact == Fact::Merged) {
            return Vec::new();
        }

        let mut missing = Vec::new();
        for fact in self.notes.facts() {
            if let Fact::Routed { receiver, wait, interval, has_integrations: true } = fact {
                missing.extend(self.missing_routed(receiver, *wait, *interval));
            }
        }

        let queued = self.alerting.history.sent_to(self.number);
        let unexplained = queued.filter(|to| self.notes.facts().all(|fact| fact.recipient() != Some(to)));
        missing.extend(unexplained.filter_map(|to| self.missing_queued(to)));
        missing
    }

    fn missing_queued(&self, (topic, handler): &Recipient) -> Option<Finding<'a>> {
        let name = names::receiver(self.alerting, topic, handler);
        let key = self.alerting.log.key(topic, handler, &self.change.id)?;
        let delivery =
            self.alerting.queued(&key).find(|delivery| delivery.event.state.time >= self.change.time)?;

        let error = self.alerting.outbox.last_error(&delivery);
        let (stop, cause) = match error {
            "" => (Stop::Queued, ".".to_owned()),
            _ => (Stop::Refused, format!(", behind a delivery that has failed: {error}")),
        };
        Some(Finding::of_receiver(EntryKind::Waiting, Some(stop), name, |name| {
            format!("It is in the queue of {name}{cause}")
        }))
    }

    fn missing_routed(&self, receiver: &Name, wait: i64, interval: i64) -> Option<Finding<'a>> {
        let topic = receiver_topic(receiver);
        let is_explained = self.notes.facts().filter_map(Fact::recipient).any(|(other, _)| *other == topic);
        if is_explained || self.notes.hold(&topic).is_some() {
            return None;
        }

        let finding =
            |kind, stop, text: String| Some(Finding::of_receiver(kind, stop, receiver.to_string(), |_| text));
        if self.is_still_open_at(&topic) {
            let text =
                format!("{receiver} needed no notification, because it still had the alert as firing.");
            return finding(EntryKind::NotSent, None, text);
        }

        if self.is_acknowledged() {
            let text = format!("{receiver} did not get it, because it was acknowledged first.");
            return finding(EntryKind::NotSent, Some(Stop::Held), text);
        }
        if self.was_rerouted() {
            let text = format!("{receiver} did not get it before the routing tree was changed.");
            return finding(EntryKind::NotSent, None, text);
        }

        // The delay starts again when a hold ends.
        let released = self.notes.iter().rfind(|note| note.fact == Fact::Hold(topic.clone(), None));
        let since = released.map_or(self.notes.since, |note| note.at);
        let length = self.until.unwrap_or(self.now).saturating_sub(since);

        let (kind, stop, text) = if length > wait.saturating_add(interval) {
            (
                EntryKind::Unknown,
                Stop::Unknown,
                format!("{receiver} did not get it, and the records do not say why."),
            )
        } else if self.until.is_none() {
            (
                EntryKind::Waiting,
                Stop::Queued,
                format!("It waits for the next notification of its group to {receiver}."),
            )
        } else if length <= wait {
            let text =
                format!("{receiver} did not get it: it ended within the group_wait of {}.", duration(wait));
            (EntryKind::NotSent, Stop::TooShort, text)
        } else {
            let text = format!(
                "{receiver} did not get it: it ended within the group_interval of {}.",
                duration(interval)
            );
            (EntryKind::NotSent, Stop::TooShort, text)
        };
        finding(kind, Some(stop), text)
    }

    /// Whether the last that a routed receiver has got of the alert is this level.
    fn is_still_open_at(&self, topic: &Name) -> bool {
        let history = &self.alerting.history;
        let has_reached = |number: u64| {
            let mut facts = history.notes(number).into_iter().flat_map(Notes::facts);
            facts.any(|fact| {
                is_delivery_to(fact, topic) || matches!(fact, Fact::Skipped((other, _)) if other == topic)
            })
        };

        let last = history.before(self.number).find(|(number, _)| has_reached(*number));
        last.is_some_and(|(_, last)| last.level == self.change.level)
    }
}

fn is_delivery_to(fact: &Fact, topic: &str) -> bool {
    matches!(fact, Fact::Delivered((other, _)) if **other == *topic)
}
