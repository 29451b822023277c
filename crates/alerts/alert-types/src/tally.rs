//! Counts the notifications and firings of rules and alerts by hour. The counts outlast the history.

mod counts;

pub use counts::{Counts, EXTENSIONS};

use crate::{History, Labels, Table};
use model::units::HOUR;
use model::{Level, Name, TagSet, Time};
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// Older hours are merged into their days.
const SEPARATE_HOURS: u32 = 48;

/// Older counts are deleted.
const KEPT_HOURS: u32 = 32 * 24;

/// The rules that are counted, and the alerts. A full table gets no new ones until it drops its quieter half, once an hour, so a
/// storm does not displace those that are noisy every day.
pub const TALLIES_MAX: usize = 5000;

/// An alert with larger tags is counted without them.
const TAG_BYTES_MAX: usize = 1000;

const TOPICS_MAX: usize = 8;

/// Counts by their first hour since 1970, the earliest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally(Vec<(u32, Counts)>);

/// The counts of an alert, with what matchers see of it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AlertTally {
    pub topics: Vec<Name>,
    pub task: Name,
    /// The highest that it had.
    pub level: Level,
    pub tags: TagSet,
    pub tally: Tally,
}

#[derive(Clone, Debug, Default)]
pub struct Tallies {
    /// By [`Labels::rule`].
    rules: Table<Name, Tally>,
    /// By rule and ID.
    alerts: Table<(Name, Name), AlertTally>,
    /// The latest hour in which a rule has counts.
    latest: u32,
}

fn hour_of(time: Time) -> u32 {
    (time / HOUR).clamp(0, u32::MAX.into()) as u32
}

/// The hours whose counts are kept together with those of a time.
pub fn period_of(time: Time, now: Time) -> Range<Time> {
    let hour = hour_of(time);
    let is_merged = hour.saturating_add(SEPARATE_HOURS) < hour_of(now);
    let length = if is_merged { 24 * HOUR } else { HOUR };

    let start = (Time::from(hour) * HOUR) / length * length;
    start..start.saturating_add(length)
}

/// No counts are older.
pub fn earliest(now: Time) -> Time {
    period_of(now.saturating_sub(Time::from(KEPT_HOURS) * HOUR), now).end
}

impl Tally {
    /// The counts whose hours begin in a period.
    pub fn sum(&self, period: &Range<Time>) -> Counts {
        let mut sum = Counts::default();
        for (hour, counts) in &self.0 {
            if period.contains(&Time::from(*hour).saturating_mul(HOUR)) {
                sum.add(counts);
            }
        }
        sum
    }

    fn add(&mut self, hour: u32, counts: &Counts) {
        match self.0.binary_search_by_key(&hour, |(other, _)| *other) {
            Ok(at) => self.0[at].1.add(counts),
            Err(at) => {
                self.0.reserve_exact(1);
                self.0.insert(at, (hour, *counts));
            }
        }
    }

    fn last_hour(&self) -> u32 {
        self.0.last().map_or(0, |(hour, _)| *hour)
    }

    /// With old hours merged into days, and without those that have expired or come from a clock that was ahead.
    fn aged(&self, now: u32) -> Tally {
        let kept = now.saturating_sub(KEPT_HOURS)..=now.saturating_add(1);
        let mut aged = Tally::default();
        for (hour, counts) in self.0.iter().filter(|(hour, _)| kept.contains(hour)) {
            let is_merged = hour.saturating_add(SEPARATE_HOURS) < now;
            aged.add(if is_merged { hour - hour % 24 } else { *hour }, counts);
        }
        aged
    }

    /// Greater is noisier.
    fn noise(&self) -> u64 {
        self.0.iter().map(|(_, counts)| u64::from(counts.notifications) + u64::from(counts.firings)).sum()
    }
}

impl Tallies {
    /// The counts of a history that was recorded without them, before cluster version 5.
    pub fn of_history(history: &History, now: Time) -> Tallies {
        let mut tallies = Tallies::default();
        for (number, change) in history.iter().rev() {
            let counts = Counts::of_change(history, number, change);
            let hour = hour_of(change.time.min(now));
            tallies.add_to_rule(change.labels().rule(), hour, &counts);
            tallies.add_to_alert(&change.labels(), hour, &counts);
        }

        tallies.age(hour_of(now));
        tallies
    }

    pub fn is_empty(&self) -> bool {
        self.rules.is_empty() && self.alerts.is_empty()
    }

    pub fn rules(&self) -> &Table<Name, Tally> {
        &self.rules
    }

    pub fn alerts(&self) -> &Table<(Name, Name), AlertTally> {
        &self.alerts
    }

    pub fn count_rule(&mut self, rule: &str, now: Time, counts: &Counts) {
        let hour = hour_of(now);
        let was_clock_ahead = hour.saturating_add(1) < self.latest;
        if hour > self.latest || was_clock_ahead {
            self.age(hour);
        }
        self.add_to_rule(rule, hour, counts);
    }

    /// Does not count for its rule, because one notification can list several of its alerts.
    pub fn count_alert(&mut self, labels: &Labels<'_>, now: Time, counts: &Counts) {
        self.add_to_alert(labels, hour_of(now), counts);
    }

    fn add_to_rule(&mut self, rule: &str, hour: u32, counts: &Counts) {
        if self.rules.len() < TALLIES_MAX || self.rules.contains_key(rule) {
            self.rules.get_or_default(rule.into()).add(hour, counts);
            self.latest = self.latest.max(hour);
        }
    }

    fn add_to_alert(&mut self, labels: &Labels<'_>, hour: u32, counts: &Counts) {
        let key = (Name::from(labels.rule()), Name::from(labels.id));
        if self.alerts.len() < TALLIES_MAX && !self.alerts.contains_key(&key) {
            let is_large = labels.tags.as_bytes().len() > TAG_BYTES_MAX;
            let new = AlertTally {
                topics: Vec::new(),
                task: labels.task.into(),
                level: Level::Ok,
                tags: if is_large { TagSet::empty() } else { labels.tags.clone() },
                tally: Tally::default(),
            };
            self.alerts.insert(key.clone(), new);
        }

        let Some(alert) = self.alerts.get_mut(&key) else { return };
        if alert.topics.len() < TOPICS_MAX && alert.topics.iter().all(|topic| **topic != *labels.topic) {
            alert.topics.push(labels.topic.into());
        }
        alert.level = alert.level.max(labels.level);
        alert.tally.add(hour, counts);
    }

    /// Removes the counts of a rule and its alerts, or gives them to `successor`.
    pub fn end_rule(&mut self, rule: &Name, successor: Option<&Name>) {
        let Some(tally) = self.rules.remove(rule) else { return };
        if let Some(successor) = successor {
            self.rules.insert(successor.clone(), tally);
        }

        let from_rule = self.alerts.range((rule.clone(), Name::default())..).map(|(key, _)| key);
        for key in from_rule.take_while(|(other, _)| other == rule).cloned().collect::<Vec<_>>() {
            if let Some((alert, successor)) = self.alerts.remove(&key).zip(successor) {
                self.alerts
                    .insert((successor.clone(), key.1), AlertTally { task: successor.clone(), ..alert });
            }
        }
        self.find_latest();
    }

    fn find_latest(&mut self) {
        self.latest = self.rules.values().map(Tally::last_hour).max().unwrap_or(0);
    }

    fn age(&mut self, now: u32) {
        age(&mut self.rules, now, |tally| tally, |tally| tally);
        age(&mut self.alerts, now, |alert| &alert.tally, |alert| &mut alert.tally);
        self.find_latest();
    }

    /// Puts the counts of a rule that were saved.
    pub fn put_rule(&mut self, rule: Name, tally: Tally) {
        self.latest = self.latest.max(tally.last_hour());
        self.rules.insert(rule, tally);
    }

    /// Puts the counts of an alert that were saved.
    pub fn put_alert(&mut self, rule: Name, id: Name, alert: AlertTally) {
        self.alerts.insert((rule, id), alert);
    }

    /// The rules and the alerts that must be stored again.
    pub fn take_changed(&mut self) -> (Vec<Name>, Vec<(Name, Name)>) {
        (self.rules.take_changed().collect(), self.alerts.take_changed().collect())
    }
}

/// Ages the tallies of a table, and removes the quieter half of a full one.
fn age<K: Ord + Clone, V>(
    table: &mut Table<K, V>,
    now: u32,
    tally: fn(&V) -> &Tally,
    tally_mut: fn(&mut V) -> &mut Tally,
) {
    for key in table.keys().cloned().collect::<Vec<_>>() {
        let aged = tally(&table[&key]).aged(now);
        if aged.0.is_empty() {
            table.remove(&key);
        } else if aged != *tally(&table[&key])
            && let Some(value) = table.get_mut(&key)
        {
            *tally_mut(value) = aged;
        }
    }

    if table.len() >= TALLIES_MAX {
        let mut ranked: Vec<(u64, K)> =
            table.iter().map(|(key, value)| (tally(value).noise(), key.clone())).collect();
        ranked.sort();
        for (_, key) in &ranked[..TALLIES_MAX / 2] {
            table.remove(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALWAYS: Range<Time> = 0..Time::MAX;

    fn notify(tallies: &mut Tallies, id: &str, hour: Time) {
        let tags = TagSet::empty();
        let labels = Labels { task: "rule", ..Labels::new("topic", id, Level::Critical, &tags) };
        tallies.count_rule("rule", hour * HOUR, &Counts::of_notifications(1, None));
        tallies.count_alert(&labels, hour * HOUR, &Counts::of_notifications(1, None));
    }

    #[test]
    fn old_hours_merge_into_days_and_expire() {
        let mut tallies = Tallies::default();
        for hour in 0..2000 {
            notify(&mut tallies, "a", hour);
        }

        let now = 1999 * HOUR;
        let tally = &tallies.rules["rule"];
        assert!(tally.0.len() <= 80, "{} periods", tally.0.len());
        for hours in [1, 6, 47, 49, 7 * 24, 30 * 24] {
            let start = period_of(now - hours * HOUR, now).start;
            assert_eq!(Time::from(tally.sum(&(start..now + 1)).notifications), (now - start) / HOUR + 1);
        }

        let start = earliest(now);
        assert_eq!(Time::from(tally.sum(&(start..now + 1)).notifications), (now - start) / HOUR + 1);
        assert!(tally.sum(&ALWAYS).notifications <= KEPT_HOURS + 1);
    }

    #[test]
    fn a_storm_displaces_no_noisy_alert_and_blocks_new_ones_for_an_hour_at_most() {
        let mut tallies = Tallies::default();
        let has = |tallies: &Tallies, id: &str| tallies.alerts.contains_key(&("rule".into(), id.into()));
        for _ in 0..2 {
            notify(&mut tallies, "noisy", 1);
        }
        for host in 0..2 * TALLIES_MAX {
            notify(&mut tallies, &format!("storm{host}"), 1);
        }
        assert_eq!(tallies.alerts.len(), TALLIES_MAX);
        assert_eq!(tallies.rules["rule"].sum(&ALWAYS).notifications as usize, 2 * TALLIES_MAX + 2);

        notify(&mut tallies, "new", 2);
        assert!(has(&tallies, "noisy") && has(&tallies, "new"));
    }

    #[test]
    fn a_clock_that_was_ahead_does_not_stop_the_aging() {
        let mut tallies = Tallies::default();
        for hour in [10, 500, 11] {
            notify(&mut tallies, "a", hour);
        }
        assert_eq!((tallies.latest, tallies.rules["rule"].sum(&ALWAYS).notifications), (11, 2));
    }
}
