//! Finds the alert of a group in the topics and the history, and explains what became of its notifications.

use super::{Case, step, timed_step};
use crate::names;
use crate::timeline::facts;
use alert_types::{Change, LostDelivery, ReceiverKind, Role};
use alerting::explain::{AlertExplanation, ReceiverExplanation};
use alerting::plan::Reason;
use alerting::{Alert, Alerting, Hold};
use api_types::{EntryKind, Stage, Step, Stop};
use engine::summaries::period;
use model::{Level, TagSet, Time};
use std::cmp::Reverse;
use std::collections::BTreeSet;

pub(super) struct Records<'a> {
    case: &'a Case<'a>,
    alerting: &'a Alerting,
    now: Time,
    /// The worst one that is firing now.
    current: Option<&'a Alert>,
    /// With their numbers, the latest first.
    changes: Vec<(u64, &'a Change)>,
}

pub(super) enum Firing<'a> {
    Current(&'a Alert),
    /// A change in the history, with its number.
    Past(u64, &'a Change),
}

impl Firing<'_> {
    pub fn id(&self) -> &str {
        match self {
            Firing::Current(alert) => &alert.state.id,
            Firing::Past(_, change) => &change.id,
        }
    }

    /// When it reached its level.
    pub fn time(&self) -> Time {
        match self {
            Firing::Current(alert) => alert.phase.event_time,
            Firing::Past(_, change) => change.time,
        }
    }
}

fn retried(receiver: &str, error: &str) -> Step {
    let text = format!("The delivery to {receiver} has failed, and is being retried: {error}");
    step(Stage::Delivery, Some(Stop::Refused), text)
}

/// Whether an alert with these tags is one that the case asks about. Several alerts may come from one group.
fn matches_case(case: &Case<'_>, tags: &TagSet) -> bool {
    let value = |name: &str| tags.get(name).unwrap_or_default();
    let Some(summary) = case.group() else {
        return case.matchers.iter().all(|(name, matcher)| matcher.matches_value(value(name)));
    };

    let is_of_group = summary.group.tags.iter().all(|(name, expected)| value(name) == expected);
    let mut applicable = case.matchers.iter().filter(|(name, _)| tags.get(name).is_some());
    is_of_group && applicable.all(|(name, matcher)| matcher.matches_value(value(name)))
}

/// The error of the delivery that is being retried, if there is one.
fn pending_error<'r>(receiver: &'r ReceiverExplanation<'_>) -> Option<&'r str> {
    let error: &str = &receiver.pending.as_ref()?.error;
    if error.is_empty() { None } else { Some(error) }
}

fn push_unique(steps: &mut Vec<Step>, step: Step) {
    if steps.iter().all(|other| other.text != step.text) {
        steps.push(step);
    }
}

impl<'a> Records<'a> {
    pub fn find(case: &'a Case<'a>, alerting: &'a Alerting, now: Time) -> Records<'a> {
        let node = case.group().map(|summary| &case.task.names[summary.node]);
        let nodes = case.task.alerts.iter().filter(|alert| node.is_none_or(|node| *alert.node == **node));
        let topics: Vec<&str> = nodes
            .flat_map(|alert| [&alert.anonymous, &alert.named])
            .flatten()
            .map(|topic| &**topic)
            .collect();
        let firing =
            topics.iter().filter_map(|topic| alerting.topics.get(topic)).flat_map(|topic| topic.firing());
        let own = firing
            .map(|(_, alert)| alert)
            .filter(|alert| alert.source.task == case.task.id && matches_case(case, &alert.tags));

        let changes =
            alerting.history.iter().map(|(number, change)| (number, &**change)).filter(|(_, change)| {
                change.task == case.task.id
                    && change.topics.iter().any(|topic| topics.contains(&&**topic))
                    && matches_case(case, &change.tags)
            });

        Records {
            case,
            alerting,
            now,
            current: own.max_by_key(|alert| alert.level()),
            changes: changes.collect(),
        }
    }

    /// The alert that was firing at the time in question.
    pub fn firing(&self) -> Option<Firing<'a>> {
        if self.case.is_now {
            return self.current.map(Firing::Current);
        }

        let mut seen = BTreeSet::new();
        for &(number, change) in &self.changes {
            if change.time > self.case.at {
                continue;
            }

            let is_latest_of_alert = seen.insert(&change.id);
            if is_latest_of_alert && change.level != Level::Ok {
                return Some(self.of_change(number, change));
            }
        }
        self.current.filter(|alert| alert.phase.event_time <= self.case.at).map(Firing::Current)
    }

    /// The firing that began closest to the time in question, in the period around it.
    pub fn nearby(&self) -> Option<Firing<'a>> {
        let at = self.case.at;
        let period = period(self.case.at);
        let firings = self.changes.iter().filter(|(_, change)| change.level != Level::Ok);
        let overlaps = |change: &Change| {
            change.time < period.end && self.recovery(change).is_none_or(|end| end >= period.start)
        };
        let near = firings.filter(|(_, change)| overlaps(change));
        let (number, change) = near.min_by_key(|(_, change)| change.time.abs_diff(at))?;
        Some(self.of_change(*number, change))
    }

    /// The change that first gave the occurrence of a firing its worst level. A level on the way down says little.
    pub fn worst_of_occurrence(&self, firing: Firing<'a>) -> Firing<'a> {
        let Firing::Past(number, change) = firing else { return firing };
        let history = &self.alerting.history;
        let is_firing = |(_, change): &(u64, &Change)| change.level != Level::Ok;
        let others =
            history.before(number).take_while(is_firing).chain(history.after(number).take_while(is_firing));

        let rank = |(number, change): &(u64, &Change)| (change.level, Reverse(*number));
        let (number, change) = others.chain([(number, change)]).max_by_key(rank).unwrap_or((number, change));
        self.of_change(number, change)
    }

    /// The receivers' logs know more than the history, unless the alert was held at first.
    fn of_change(&self, number: u64, change: &'a Change) -> Firing<'a> {
        let is_current =
            |alert: &Alert| *alert.state.id == *change.id && alert.phase.event_time == change.time;
        let was_held = change.inhibited || !change.silence.is_empty();
        match self.current {
            Some(alert) if !was_held && is_current(alert) => Firing::Current(alert),
            _ => Firing::Past(number, change),
        }
    }

    /// When the alert was next resolved.
    fn recovery(&self, change: &Change) -> Option<Time> {
        let later = self.alerting.history.of_alert(&change.id).map(|(_, other)| other);
        let mut recoveries = later.filter(|other| other.task == change.task && other.level == Level::Ok);
        recoveries.find(|other| other.time >= change.time).map(|other| other.time)
    }

    pub fn steps(&self, firing: &Firing<'_>) -> Vec<Step> {
        let (level, rest, delivery) = match *firing {
            Firing::Current(alert) => {
                (alert.level(), ", and is still firing".to_owned(), self.current_steps(alert))
            }
            Firing::Past(number, change) => {
                let length =
                    self.recovery(change).map(|end| crate::duration(end.saturating_sub(change.time)));
                let rest = length.map(|length| format!(", and was resolved after {length}"));
                (change.level, rest.unwrap_or_default(), self.past_steps(number, change))
            }
        };
        let text = |time: &str| format!("It became {} at {time}{rest}.", level.name());
        [vec![timed_step(Stage::Condition, None, firing.time(), text)], delivery].concat()
    }

    fn past_steps(&self, number: u64, change: &Change) -> Vec<Step> {
        let mut steps = Vec::new();
        for finding in facts::findings(self.alerting, number, change, self.now) {
            let stop = finding.stop_at(self.case.at);
            let has_happened = stop.is_none() && !matches!(finding.kind, EntryKind::NotSent);
            let step = match finding.at.filter(|_| has_happened) {
                Some(at) => {
                    timed_step(Stage::Delivery, None, at, |time| match finding.text.strip_suffix('.') {
                        Some(sentence) => format!("{sentence} at {time}."),
                        None => format!("{} ({time})", finding.text),
                    })
                }
                None => step(Stage::Delivery, stop, finding.text),
            };
            push_unique(&mut steps, step);
        }

        let explained = self.alerting.explain(&change.id, self.now);
        let queued: Vec<_> = self.alerting.history.sent_to(number).collect();
        for receiver in explained.iter().flat_map(|explanation| &explanation.receivers) {
            if queued.contains(&&(receiver.topic.clone(), receiver.handler.spec.id.clone()))
                && let Some(summary) = self.summary_step(receiver)
            {
                push_unique(&mut steps, summary);
            }
        }
        steps
    }

    fn current_steps(&self, alert: &Alert) -> Vec<Step> {
        let explained = self.alerting.explain(&alert.state.id, self.now);
        let own = || {
            explained
                .iter()
                .filter(|topic| topic.alert.source.task == alert.source.task && topic.alert.is_firing())
        };
        let mut steps = Vec::<Step>::new();
        let mut has_receiver = false;

        for topic in own() {
            let receivers = topic
                .receivers
                .iter()
                .filter(|receiver| !matches!(receiver.handler.role, Role::Route | Role::Publish(_)));

            for receiver in receivers {
                push_unique(&mut steps, self.receiver_step(topic, receiver));
                if receiver.reason == Reason::Unwanted {
                    continue;
                }

                has_receiver = true;
                if let Some(summary) = self.summary_step(receiver) {
                    push_unique(&mut steps, summary);
                }
            }
        }

        if !has_receiver {
            steps.push(step(Stage::Delivery, Some(Stop::NoReceiver), self.no_receiver(alert)));
        }

        let hold = own().find_map(|topic| {
            let mut holds =
                topic.hold.iter().chain(topic.receivers.iter().flat_map(|receiver| &receiver.hold));
            Some((topic, holds.find(|hold| !matches!(hold, Hold::Acknowledged))?))
        });
        if steps.iter().all(|step| step.stop.is_none())
            && let Some((topic, hold)) = hold
        {
            steps.push(Step { stop: None, ..self.held(topic, hold, "Further notifications are held") });
        }

        if let Some(ack) = &alert.ack {
            let author = if ack.author.is_empty() { String::new() } else { format!(" by {}", ack.author) };
            let text = |time: &str| format!("It was acknowledged{author} at {time}.");
            steps.push(timed_step(Stage::Delivery, None, ack.time, text));
        }
        steps
    }

    fn no_receiver(&self, alert: &Alert) -> String {
        let topic = &alert.source.topic;
        let groups = self.alerting.tree_of(topic, alert).map_or_default(|tree| tree.groups_of(alert));
        match groups.first().and_then(|((receiver, _), _)| ReceiverKind::of(receiver).routed_name()) {
            Some(receiver) => {
                format!("Its route leads to the receiver {receiver}, which has no integrations.")
            }
            None if catalog::Task::of_topic(topic).is_some() => {
                "No handler of the script accepts it.".to_owned()
            }
            None => {
                format!("No receiver gets it: the topic {topic} needs a handler or a route that accepts it.")
            }
        }
    }

    /// Where the summaries of an `aggregate` handler go now.
    fn summary_step(&self, receiver: &ReceiverExplanation<'_>) -> Option<Step> {
        let Role::Aggregate(aggregate) = &receiver.handler.role else { return None };
        let topic = &aggregate.topic;
        let summary = |stop: Option<Stop>, rest: &str| {
            step(Stage::Delivery, stop, format!("Its summary goes to the topic {topic}{rest}"))
        };

        for ((handler_topic, handler), health) in self.alerting.health(self.now) {
            if handler_topic == topic
                && let Some(error) = health.error()
            {
                let rest = format!(", whose handler {handler} is failing: {error}");
                return Some(summary(Some(Stop::Refused), &rest));
            }
        }

        if self.alerting.handlers(topic).is_empty() {
            return Some(summary(Some(Stop::NoReceiver), ", which has no handler."));
        }
        Some(summary(None, "."))
    }

    fn receiver_step(&self, topic: &AlertExplanation<'_>, receiver: &ReceiverExplanation<'_>) -> Step {
        let spec = &receiver.handler.spec;
        let alert = topic.alert;
        let name = names::receiver(self.alerting, &receiver.topic, &spec.id);

        if let Some(sent) = receiver.sent
            && sent.level == alert.level()
            && !receiver.is_behind
        {
            if self.alerting.trial.is_running() {
                return step(
                    Stage::Delivery,
                    Some(Stop::Trial),
                    format!("The trial withheld it from {name}."),
                );
            }

            let later = pending_error(receiver).map(|error| format!(" A later delivery is failing: {error}"));
            return timed_step(Stage::Delivery, None, sent.at, |time| {
                format!("It was delivered to {name} at {time}.{}", later.unwrap_or_default())
            });
        }

        if receiver.reason == Reason::Unwanted {
            let only = if spec.matching.is_empty() {
                "other alerts".to_owned()
            } else {
                format!("alerts with {}", spec.matching)
            };
            return step(Stage::Delivery, None, format!("{name} accepts only {only}."));
        }

        if let Some(error) = pending_error(receiver) {
            return retried(&name, error);
        }

        let mut lost = self.alerting.lost(topic.topic, &alert.state.id);
        if let Some(lost) = lost.find(|lost| lost.topic == receiver.topic && lost.handler == spec.id) {
            return self.lost(lost);
        }

        if let Some(hold) = receiver.hold.as_ref().or(topic.hold.as_ref()) {
            return self.held(topic, hold, "It is held");
        }

        // An escalation is meant to wait.
        let is_escalation = matches!(receiver.handler.role, Role::Escalate(_));
        let stop = if is_escalation { None } else { Some(Stop::Queued) };
        if receiver.reason.is_change()
            && let Some(due) = receiver.due
        {
            timed_step(Stage::Delivery, stop, due, |time| format!("It is due for {name} at {time}."))
        } else if receiver.pending.is_some() {
            step(Stage::Delivery, stop, format!("It is in the queue of {name}."))
        } else if self.was_passed(alert, receiver) {
            step(Stage::Delivery, None, format!("It was passed to {name}."))
        } else {
            let text = format!("{name} has not got it: a new handler gets only later events.");
            step(Stage::Delivery, Some(Stop::NoReceiver), text)
        }
    }

    fn held(&self, topic: &AlertExplanation<'_>, hold: &Hold, what: &str) -> Step {
        if let Hold::Silenced(id) = hold {
            return self.silenced(id, what);
        }

        let source = match self.alerting.inhibiting_rule(topic.topic, topic.alert, self.now) {
            Some((rule_hold, source)) if rule_hold == *hold => format!(": {}", source.id),
            _ => String::new(),
        };
        step(Stage::Delivery, Some(Stop::Held), format!("{what}, because {}{source}.", names::hold(hold)))
    }

    /// For handlers that keep no record of what they have sent.
    fn was_passed(&self, alert: &Alert, receiver: &ReceiverExplanation<'_>) -> bool {
        let last = self.alerting.history.last(&alert.state.id, &receiver.topic, Time::MAX);
        let cause = last.and_then(|number| self.alerting.history.cause(number));
        let key = (receiver.topic.clone(), receiver.handler.spec.id.clone());
        !matches!(receiver.handler.role, Role::Deliver)
            || cause.is_some_and(|cause| cause.notified.contains(&key))
    }

    fn lost(&self, lost: &LostDelivery) -> Step {
        let name = names::receiver(self.alerting, &lost.topic, &lost.handler);
        step(
            Stage::Delivery,
            Some(Stop::Refused),
            format!("The delivery to {name} was dropped: {}", lost.why()),
        )
    }

    fn silenced(&self, id: &str, what: &str) -> Step {
        let spec = self.alerting.holds.silences.get(id).map(|silence| &silence.spec);
        let details = spec.map(|spec| [spec.matchers.join(" "), spec.author.clone(), spec.comment.clone()]);
        let silence = names::silence(id, details.unwrap_or_default().each_ref());
        step(Stage::Delivery, Some(Stop::Silenced), format!("{what} by {silence}."))
    }
}
