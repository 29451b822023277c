//! Asks the store about a rule's earlier slots: whether it still knows what it has reported, and what happened in slots without
//! a result. One range query covers the past and the present, so one replica answers for both.

use super::context::Context;
use super::doubt::{Candidate, Change};
use super::response::RangeSeries;
use model::units::{MILLISECOND, SECOND};
use model::{TagSet, Time};
use pipeline::rule_state::evaluation::Fault;
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::{Instant, timeout_at};

/// A check has about one point for each scrape, unless the interval is shorter or much longer.
const SCRAPE_INTERVAL: i64 = 15 * SECOND;
const STEPS_PER_INTERVAL_MAX: i64 = 8;

const STEPS_MAX: i64 = 500;

/// Equally spaced times that end at the present. They are counted backward: 0 is the present.
#[derive(Clone, Copy)]
pub(super) struct Steps {
    now: Time,
    step: i64,
    /// The number of the earliest time.
    last: i64,
}

impl Steps {
    /// Covers the time from `start` with steps of `step` nanoseconds, or of a multiple if they would be too many.
    pub fn new(start: Time, now: Time, step: i64) -> Steps {
        let count = |step: i64| (now.saturating_sub(start).max(1) - 1) / step + 1;
        let step = (step / MILLISECOND).max(1) * MILLISECOND;
        let step = step.saturating_mul((count(step) - 1) / STEPS_MAX + 1);
        Steps { now, step, last: count(step) }
    }

    /// For a check of the time from `start`.
    pub fn of_check(start: Time, now: Time, interval: i64) -> Steps {
        let divisions = (interval / SCRAPE_INTERVAL).clamp(1, STEPS_PER_INTERVAL_MAX);
        Steps::new(start, now, interval / divisions)
    }

    /// The number of the step that is nearest to a time. A query frontend may have shifted the steps.
    fn number_of(self, time: Time) -> i64 {
        (self.now.saturating_sub(time).saturating_add(self.step / 2)).div_euclid(self.step)
    }

    /// The times of the result are those of evaluations, without the group's query offset.
    pub async fn ask(
        self,
        context: &Context<'_>,
        expr: &str,
        deadline: Instant,
    ) -> Result<Vec<RangeSeries>, Fault> {
        let offset = context.query_offset();
        let end = self.now.saturating_sub(offset);
        let start = end.saturating_sub(self.step.saturating_mul(self.last));

        let response = timeout_at(deadline, context.store.query_range(expr, start..end, self.step)).await;
        let mut all = response.map_err(|_| Fault::of_store("the store is slow to respond"))??;
        for (time, _) in all.iter_mut().flat_map(|series| &mut series.values) {
            *time = time.saturating_add(offset);
        }
        Ok(all)
    }
}

/// The times at which an expression has returned each series.
pub(super) struct History {
    steps: Steps,
    /// By the identity of their alerts.
    times: BTreeMap<TagSet, BTreeSet<Time>>,
}

/// How the store's history disagrees with a result.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Disagreement {
    /// About the present.
    OtherReplica,
    /// About what it has reported earlier.
    Forgotten,
}

impl History {
    pub fn new(steps: Steps, all: Vec<RangeSeries>, identify: impl Fn(&TagSet) -> TagSet) -> History {
        let mut times: BTreeMap<TagSet, BTreeSet<Time>> = BTreeMap::new();
        for series in all {
            times
                .entry(identify(&series.labels))
                .or_default()
                .extend(series.values.iter().map(|(time, _)| time));
        }
        History { steps, times }
    }

    pub fn check(&self, candidate: &Candidate, identity: &TagSet) -> Option<Disagreement> {
        let Steps { now, last, .. } = self.steps;
        let none = BTreeSet::new();
        let times = self.times.get(identity).unwrap_or(&none);

        match candidate.change {
            Change::End if times.is_empty() => Some(Disagreement::Forgotten),
            Change::End => times.range(now..).next().map(|_| Disagreement::OtherReplica),
            Change::Begin if !self.is_recent(identity) => Some(Disagreement::OtherReplica),
            Change::Begin => {
                // The last certain result lacked the series, so a store that had it all along has lost data.
                let earlier = self.steps_of(identity);
                let mut until_certain = self.steps.number_of(candidate.hold.certain_at)..=last;
                until_certain.all(|number| earlier.contains(&number)).then_some(Disagreement::Forgotten)
            }
        }
    }

    /// Whether one of the last two steps has a series. Otherwise another replica has answered than the one that has just
    /// returned it.
    pub fn is_recent(&self, identity: &TagSet) -> bool {
        let last = self.times.get(identity).and_then(BTreeSet::last);
        last.is_some_and(|time| *time >= self.steps.now - self.steps.step)
    }

    /// The numbers of the steps that have a series.
    fn steps_of(&self, identity: &TagSet) -> BTreeSet<i64> {
        self.times.get(identity).into_iter().flatten().map(|time| self.steps.number_of(*time)).collect()
    }

    /// The numbers of the steps between `seen_at` and the present that lack a series.
    fn missing_steps(&self, identity: &TagSet, seen_at: Time) -> impl Iterator<Item = i64> + use<> {
        let present = self.steps_of(identity);
        (1..self.steps.number_of(seen_at))
            .take(self.steps.last as usize)
            .filter(move |number| !present.contains(number))
    }

    pub fn has_gap(&self, period: &PendingPeriod) -> bool {
        self.missing_steps(&period.identity, period.seen_at).next().is_some()
    }

    /// The start of a pending period that is in the present result again. A step that lacks its series restarts it if `inputs`
    /// has that step, because the condition did not hold then. Other missing steps do not count.
    pub fn start_of(&self, period: &PendingPeriod, inputs: Option<&History>) -> Time {
        let Steps { now, step, last } = self.steps;
        let answered = inputs.map_or_default(|inputs| inputs.steps_of(&TagSet::empty()));

        let mut paused = 0;
        for number in self.missing_steps(&period.identity, period.seen_at) {
            if answered.contains(&number) {
                return now - (number - 1) * step + paused;
            }
            paused += step;
        }

        let unasked = (now - (last + 1) * step).saturating_sub(period.seen_at).max(0);
        period.start.saturating_add(paused).saturating_add(unasked)
    }
}

/// The pending period of an alert that has missed results.
pub(super) struct PendingPeriod {
    pub identity: TagSet,
    pub start: Time,
    /// The last result that has had the alert.
    pub seen_at: Time,
}

impl PendingPeriod {
    /// The start of the period if the store cannot answer: the time since its last result counts as one interval at most.
    pub fn paused_start(&self, now: Time, interval: i64) -> Time {
        let counted = self
            .seen_at
            .saturating_sub(self.start)
            .saturating_add(now.saturating_sub(self.seen_at).clamp(0, interval));
        now.saturating_sub(counted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pipeline::rule_state::assessment::Hold;

    const NOW: Time = 1000 * SECOND;

    /// One character for each second up to the present: `x` if the series is there.
    fn history(story: &str) -> History {
        let steps = Steps::new(NOW - (story.len() as i64 - 1) * SECOND, NOW, SECOND);
        let present = (0..).zip(story.chars().rev()).filter(|(_, mark)| *mark == 'x');
        let values = present.map(|(number, _): (i64, char)| (NOW - number * SECOND, 1.0)).collect();
        History::new(steps, vec![RangeSeries { labels: TagSet::empty(), values }], TagSet::clone)
    }

    #[test]
    fn a_change_counts_only_if_the_store_knows_the_state_before_it() {
        for (change, story, expected) in [
            (Change::End, "xxx.", None),
            // A late sample has replaced the one that the last result had.
            (Change::End, "xx..", None),
            (Change::End, "....", Some(Disagreement::Forgotten)),
            (Change::End, "xxxx", Some(Disagreement::OtherReplica)),
            (Change::Begin, "...x", None),
            (Change::Begin, "xx.x", None),
            (Change::Begin, "xxxx", Some(Disagreement::Forgotten)),
            (Change::Begin, "....", Some(Disagreement::OtherReplica)),
        ] {
            let hold = Hold { certain_at: NOW - SECOND, waited: 0 };
            let candidate =
                Candidate { change, tags: TagSet::empty(), labels: TagSet::empty(), hold, why: None };
            assert_eq!(history(story).check(&candidate, &TagSet::empty()), expected, "{story}");
        }
    }

    #[test]
    fn a_missed_slot_counts_restarts_or_pauses_as_the_store_answers() {
        let period =
            PendingPeriod { identity: TagSet::empty(), start: NOW - 15 * SECOND, seen_at: NOW - 5 * SECOND };
        for (series, inputs, seconds) in [
            ("xxxxxx", "xxxxxx", 15),
            ("x..xxx", "xxxxxx", 2),
            ("x..xxx", "x..xxx", 13),
            ("x.x.xx", "xxx.xx", 2),
            // The query covers only the last slots.
            ("xxx", "xxx", 13),
        ] {
            let start = history(series).start_of(&period, Some(&history(inputs)));
            assert_eq!((NOW - start) / SECOND, seconds, "{series} of {inputs}");
        }

        assert_eq!(period.paused_start(NOW, SECOND), NOW - 11 * SECOND);
        assert_eq!(period.paused_start(0, SECOND), -10 * SECOND);
    }

    #[test]
    fn a_long_period_has_longer_steps() {
        let steps = Steps::of_check(0, 86_400 * SECOND, 60 * SECOND);
        assert!(steps.last <= STEPS_MAX && steps.step * steps.last >= 86_400 * SECOND);
    }
}
