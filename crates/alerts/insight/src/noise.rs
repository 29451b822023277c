//! Ranks rules and alerts by the level changes in the alert history.

use crate::names::is_routed;
use crate::{MINUTE, duration, timestamp};
use alert_types::history::{CHANGES_MAX, CHANGES_OF_ALERT_MAX};
use alert_types::{Change, Labels};
use alerting::Alerting;
use api_types::{Noise, NoiseOrder, NoiseReport, Saving};
use model::{Level, Name, Time};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

/// The default period: a week.
pub const NOISE_PERIOD: i64 = 7 * 24 * 60 * MINUTE;

/// An alert flaps if it fires again so soon after its recovery.
const FLAP_MAX: i64 = 30 * MINUTE;

const BRIEF_MAX: i64 = 10 * MINUTE;

/// The extensions of the pending period whose savings are counted.
const EXTENSIONS: [i64; 3] = [5 * MINUTE, 15 * MINUTE, 60 * MINUTE];

/// A level change, and whether it was notified or acknowledged.
#[derive(Clone, Copy)]
struct Transition {
    time: Time,
    from: Level,
    to: Level,
    is_notified: bool,
    is_acknowledged: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Counts {
    notifications: u64,
    firings: u64,
    flapping: u64,
    brief: u64,
    savings: [u64; EXTENSIONS.len()],
}

impl Counts {
    /// Counts the transitions of one alert, which must be in order.
    fn of(transitions: &[Transition], period: &Range<Time>) -> Counts {
        let mut counts = Counts::default();
        let mut recovered = None;
        for firing in transitions.split_inclusive(|transition| transition.to == Level::Ok) {
            let first = firing[0];
            let last = firing[firing.len() - 1];
            let notified = firing
                .iter()
                .filter(|transition| transition.is_notified && period.contains(&transition.time))
                .count() as u64;
            let pause = recovered.replace(last.time).map(|time| first.time.saturating_sub(time));
            counts.notifications += notified;

            if first.from != Level::Ok || !period.contains(&first.time) {
                continue;
            }

            counts.firings += 1;
            counts.flapping += u64::from(pause.is_some_and(|pause| pause <= FLAP_MAX));
            if last.to != Level::Ok {
                continue;
            }

            let length = last.time.saturating_sub(first.time);
            counts.brief +=
                u64::from(length <= BRIEF_MAX && !firing.iter().any(|transition| transition.is_acknowledged));
            for (saved, extension) in counts.savings.iter_mut().zip(EXTENSIONS) {
                *saved += if length <= extension { notified } else { 0 };
            }
        }
        counts
    }

    fn add(&mut self, other: &Counts) {
        self.notifications += other.notifications;
        self.firings += other.firings;
        self.flapping += other.flapping;
        self.brief += other.brief;
        for (own, other) in self.savings.iter_mut().zip(other.savings) {
            *own += other;
        }
    }

    fn rank(&self, order: NoiseOrder) -> [u64; 3] {
        let first = match order {
            NoiseOrder::Notifications => self.notifications,
            NoiseOrder::Flapping => self.flapping,
            NoiseOrder::Brief => self.brief * 100 / self.firings.max(1),
        };
        [first, self.notifications, self.firings]
    }
}

/// By rule and alert ID.
type Ranking<'a> = BTreeMap<(&'a str, &'a str), Counts>;

fn top(all: Ranking<'_>, order: NoiseOrder, limit: usize) -> Vec<Noise> {
    let mut all: Vec<_> = all.into_iter().filter(|(_, counts)| *counts != Counts::default()).collect();
    all.sort_by_key(|(_, counts)| Reverse(counts.rank(order)));
    let saving = |(extension, notifications)| Saving { longer_by: duration(extension), notifications };
    let noise = |((rule, id), counts): ((&str, &str), Counts)| Noise {
        rule: rule.to_owned(),
        id: id.to_owned(),
        notifications: counts.notifications,
        firings: counts.firings,
        flapping: counts.flapping,
        brief: counts.brief,
        savings: EXTENSIONS.into_iter().zip(counts.savings).map(saving).collect(),
    };
    all.into_iter().take(limit).map(noise).collect()
}

fn transition(alerting: &Alerting, number: u64, change: &Change) -> Transition {
    let cause = alerting.history.cause(number);
    let is_held = change.inhibited || !change.silence.is_empty();
    let is_routed = !is_held && change.topics.iter().any(|topic| is_routed(alerting, topic));
    let lost = alerting.history.lost(number);
    let is_lost = |(topic, handler): &(Name, Name)| {
        lost.iter().any(|loss| (&loss.topic, &loss.handler) == (topic, handler))
    };

    Transition {
        time: change.time,
        from: change.previous_level,
        to: change.level,
        is_notified: is_routed || cause.is_some_and(|cause| !cause.notified.iter().all(is_lost)),
        is_acknowledged: cause.is_some_and(|cause| cause.is_acknowledged),
    }
}

/// The first `limit` rules and alerts, of the changes that `is_wanted` accepts.
pub fn noise(
    alerting: &Alerting,
    period: Range<Time>,
    is_wanted: impl Fn(&Change) -> bool,
    order: NoiseOrder,
    limit: usize,
) -> NoiseReport {
    let changes: Vec<_> = alerting.history.iter().collect();
    let mut by_alert: BTreeMap<(&str, &str), Vec<Transition>> = BTreeMap::new();
    for (number, change) in changes.iter().rev().filter(|(_, change)| is_wanted(change)) {
        let topic = change.topics.last().map_or("", |topic| &**topic);
        let labels =
            Labels { task: &change.task, ..Labels::new(topic, &change.id, change.level, &change.tags) };
        let transitions = by_alert.entry((crate::names::rule(&labels), &change.id)).or_default();
        transitions.push(transition(alerting, *number, change));
    }

    let mut rules = Ranking::new();
    let mut alerts = Ranking::new();
    let mut truncated = Vec::new();
    for (&(rule, id), transitions) in &by_alert {
        let counts = Counts::of(transitions, &period);
        rules.entry((rule, "")).or_default().add(&counts);
        alerts.insert((rule, id), counts);
        if transitions.len() >= CHANGES_OF_ALERT_MAX && transitions[0].time > period.start {
            truncated.push(id.to_owned());
        }
    }

    let oldest =
        if changes.len() >= CHANGES_MAX { changes.last().map(|(_, change)| change.time) } else { None };
    let mut notes = Vec::new();
    if let Some(first) = truncated.first() {
        let others =
            if truncated.len() > 1 { format!(" and {} more", truncated.len() - 1) } else { String::new() };
        notes.push(format!(
            "The history has only the last {CHANGES_OF_ALERT_MAX} changes of {first}{others}, so their counts are too low."
        ));
    }

    NoiseReport {
        start: timestamp(oldest.unwrap_or(Time::MIN).clamp(period.start, period.end.max(period.start))),
        stop: timestamp(period.end),
        rules: top(rules, order, limit),
        alerts: top(alerts, order, limit),
        notes,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Level::{Critical, Ok, Warning};

    /// Minutes with their levels.
    fn transitions(levels: &[(i64, Level)]) -> Vec<Transition> {
        let mut before = Ok;
        let transition = |&(minute, to): &(i64, Level)| {
            let from = std::mem::replace(&mut before, to);
            Transition { time: minute * MINUTE, from, to, is_notified: true, is_acknowledged: false }
        };
        levels.iter().map(transition).collect()
    }

    #[test]
    fn short_firings_count_as_brief_and_as_savings() {
        let mut all = transitions(&[
            (0, Warning),
            (3, Ok),
            (20, Warning),
            (22, Critical),
            (32, Ok),
            (100, Critical),
            (104, Ok),
            (110, Warning),
        ]);
        all[5].is_acknowledged = true;

        let whole = Counts { notifications: 8, firings: 4, flapping: 2, brief: 1, savings: [4, 7, 7] };
        assert_eq!(Counts::of(&all, &(0..200 * MINUTE)), whole);

        let part = Counts { notifications: 4, firings: 1, flapping: 0, brief: 0, savings: [2, 2, 2] };
        assert_eq!(Counts::of(&all, &(21 * MINUTE..105 * MINUTE)), part);
    }
}
