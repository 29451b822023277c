//! Decides when a result is in doubt, and for how long a doubt holds an alert. It does no I/O.

use model::units::MINUTE;
use model::{TagSet, Time};
use pipeline::rule_state::assessment::{Assessment, CatchUp, DOUBT_MAX, Disruption, Hold, Remarks, Warning};
use pipeline::rule_state::evaluation::Culprit;
use pipeline::rule_state::status::RuleStatus;
use promql::Inputs;
use std::collections::BTreeMap;

/// A longer time without evaluations may have been an outage of the store too.
const UNOBSERVED_MIN: i64 = MINUTE / 2;

/// After a longer outage, the samples from before it may have left PromQL's lookback of five minutes.
const LONG_OUTAGE: i64 = 4 * MINUTE;

/// The time that scrapes and recording rules may need to write again.
const CATCH_UP_MAX: i64 = 2 * MINUTE;

/// When a rule is evaluated. The durations are in nanoseconds.
#[derive(Clone, Copy)]
pub(super) struct Slot {
    pub time: Time,
    pub interval: i64,
    /// Of the group's previous evaluation.
    pub duration: i64,
}

/// A reason why a result may wrongly lack or have a series.
#[derive(Clone)]
pub(super) struct Doubt {
    pub why: String,
    /// For how many nanoseconds it holds a recovery. `None` if it ends with its cause.
    pub limit: Option<i64>,
    /// The doubt concerns the alerts whose labels agree with one of these sets. An empty set agrees with all.
    pub scope: Vec<TagSet>,
}

impl Doubt {
    /// A doubt about all alerts, for a few minutes.
    pub fn general(why: impl Into<String>) -> Doubt {
        Doubt { why: why.into(), limit: Some(DOUBT_MAX), scope: vec![TagSet::empty()] }
    }

    fn concerns(&self, labels: &TagSet) -> bool {
        let agrees = |series: &TagSet| {
            series.iter().all(|(name, value)| labels.get(name).is_none_or(|own| own == value))
        };
        self.scope.iter().any(agrees)
    }
}

/// What a result would do to an alert.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    End,
    /// Only for an expression that missing data can make true.
    Begin,
}

/// A change that a doubt may hold.
pub(super) struct Candidate {
    pub change: Change,
    pub tags: TagSet,
    pub labels: TagSet,
    /// What its hold would be.
    pub hold: Hold,
    /// Set once a doubt holds it.
    pub why: Option<String>,
}

impl Candidate {
    pub fn new(
        change: Change,
        (tags, labels): (&TagSet, &TagSet),
        previous: Option<&RuleStatus>,
        slot: Slot,
    ) -> Candidate {
        let last_result = previous.and_then(|previous| previous.succeeded_at).unwrap_or(slot.time);
        let mut hold = Hold { certain_at: last_result, waited: 0 };

        if let Some(earlier) = previous.and_then(|previous| previous.hold(tags)) {
            // The time of an outage must not use up the hold of a recovery.
            let elapsed = slot.time.saturating_sub(last_result).max(0);
            let elapsed = match change {
                Change::End => elapsed.min(slot.interval.saturating_add(slot.duration)),
                Change::Begin => elapsed,
            };
            hold = Hold { waited: earlier.waited.saturating_add(elapsed), ..earlier };
        }
        Candidate { change, tags: tags.clone(), labels: labels.clone(), hold, why: None }
    }

    /// Lets a doubt hold the change, unless it concerns other alerts or has lasted too long.
    pub fn consider(&mut self, doubt: &Doubt, slot: Slot) {
        let is_in_time = match (self.change, doubt.limit) {
            // A page that waits comes an interval later at the earliest.
            (Change::Begin, _) => self.hold.waited.saturating_add(slot.interval) <= DOUBT_MAX,
            (Change::End, Some(limit)) => self.hold.waited < limit,
            (Change::End, None) => true,
        };
        if self.why.is_some() || !is_in_time || !doubt.concerns(&self.labels) {
            return;
        }

        self.why = Some(doubt.why.clone());
        if self.change == Change::End && doubt.limit.is_none() {
            self.hold.waited = 0;
        }
    }
}

/// The part of an assessment that concerns a whole result. `has_switched` if the queries have moved to another replica since
/// the last result: that one may have had an outage of its own.
pub(super) fn assess(
    expr: &str,
    previous: Option<&RuleStatus>,
    warning: Option<String>,
    slot: Slot,
    has_switched: bool,
) -> Assessment {
    let earlier = previous.and_then(RuleStatus::assessment);
    let since =
        earlier.and_then(|earlier| earlier.warning.as_ref()).map_or(slot.time, |warning| warning.since);

    Assessment {
        catch_up: previous.and_then(|previous| catch_up(expr, previous, slot, has_switched)),
        warning: warning.map(|text| Warning { text, since: since.min(slot.time) }),
        ..Assessment::default()
    }
}

fn catch_up(expr: &str, previous: &RuleStatus, slot: Slot, has_switched: bool) -> Option<CatchUp> {
    let latest = previous.succeeded_at.unwrap_or(Time::MIN).max(previous.evaluated_at);
    if slot.time < latest {
        return Some(CatchUp { after: Disruption::ClockStep, until: slot.time.saturating_add(DOUBT_MAX) });
    }

    let earlier = match &previous.remarks {
        Remarks::None => None,
        // This version does not store why it has held alerts.
        Remarks::Version5(hold) => {
            Some(CatchUp { after: Disruption::Outage, until: hold.since.saturating_add(CATCH_UP_MAX) })
        }
        Remarks::Version6(assessment) => assessment.catch_up,
    };
    let running = earlier.filter(|catch_up| slot.time < catch_up.until);
    running
        .into_iter()
        .chain(catch_up_after_outage(expr, previous, slot, has_switched))
        .max_by_key(|catch_up| catch_up.until)
}

fn catch_up_after_outage(
    expr: &str,
    previous: &RuleStatus,
    slot: Slot,
    has_switched: bool,
) -> Option<CatchUp> {
    let store_failure = previous.failure.as_ref().filter(|failure| failure.fault.culprit == Culprit::Store);
    let unobserved =
        (slot.time - previous.evaluated_at).saturating_sub(slot.interval).saturating_sub(slot.duration);
    let outage = match store_failure {
        Some(failure) => slot.time.saturating_sub(previous.succeeded_at.unwrap_or(failure.since)),
        None if unobserved > UNOBSERVED_MIN => unobserved,
        None if has_switched => 0,
        None => return None,
    };

    // After a short outage, plain selectors still find the samples from before it.
    let length = if outage > LONG_OUTAGE || promql::missing_data_can_add_series(expr) {
        CATCH_UP_MAX
    } else {
        let range = i64::try_from(Inputs::of(expr).longest_range.as_nanos()).unwrap_or(i64::MAX);
        range.saturating_mul(2).min(CATCH_UP_MAX)
    };
    (length > 0).then(|| CatchUp { after: Disruption::Outage, until: slot.time.saturating_add(length) })
}

/// The holds of the candidates that are held, by their tags.
pub(super) fn holds(candidates: Vec<Candidate>) -> BTreeMap<TagSet, Hold> {
    let held = candidates.into_iter().filter(|candidate| candidate.why.is_some());
    held.map(|candidate| (candidate.tags, candidate.hold)).collect()
}

/// Tells users what is held. `None` if nothing is.
pub(super) fn notice(candidates: &[Candidate]) -> Option<String> {
    let part = |change: Change, singular: &str, plural: &str| {
        let mut reasons = candidates
            .iter()
            .filter(|candidate| candidate.change == change)
            .flat_map(|candidate| &candidate.why);
        let why = reasons.next()?;
        Some(match reasons.count() + 1 {
            1 => format!("1 {singular} is held, because {why}"),
            count => format!("{count} {plural} are held, because {why}"),
        })
    };

    let parts = [part(Change::End, "recovery", "recoveries"), part(Change::Begin, "new alert", "new alerts")];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    (!parts.is_empty()).then(|| parts.join("; "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use pipeline::rule_state::evaluation::Fault;

    /// Evaluates a rule at some minutes. `!` marks a failure of the store, and `*` another replica.
    /// Returns for each result whether it is in doubt.
    fn doubts(expr: &str, minutes: &str) -> String {
        let mut status: Option<RuleStatus> = None;
        let mut story = String::new();
        for word in minutes.split(' ') {
            let time = word.trim_end_matches(['!', '*']).parse::<i64>().unwrap() * MINUTE;
            let slot = Slot { time, interval: MINUTE, duration: 0 };
            let assessment = assess(expr, status.as_ref(), None, slot, word.ends_with('*'));

            let status = status.get_or_insert_default();
            if word.ends_with('!') {
                status.note(time, 0, Some(Fault::of_store("down")), Remarks::None);
                story.push('!');
            } else {
                story.push(if assessment.catch_up.is_some() { '?' } else { '.' });
                status.note(time, 0, None, Remarks::Version6(Box::new(assessment)));
            }
        }
        story
    }

    #[test]
    fn an_outage_causes_doubt_only_where_missed_scrapes_matter() {
        for (expr, minutes, expected) in [
            ("up == 0", "1 2! 3 4", ".!.."),
            ("up == 0", "1 2! 3! 4! 5! 6! 7 8 9", ".!!!!!??."),
            ("up == 0", "1 10 11 12", ".??."),
            ("up == 0", "1 12! 13 14 15", ".!??."),
            ("rate(errors[30s]) > 0", "60 1 2! 3 4 5 6", ".?!???."),
            ("rate(errors[30s]) > 0", "1 2! 3 4", ".!?."),
            ("rate(errors[5m]) > 0", "1 2! 3 4 5", ".!??."),
            ("rate(errors[5m]) > 0", "1 2* 3 4", ".??."),
            ("absent(up)", "1 2! 3 4 5", ".!??."),
            ("up == 0", "60 1 2 3 4 5 6", ".?????."),
        ] {
            assert_eq!(doubts(expr, minutes), expected, "{expr} at {minutes}");
        }
    }

    /// For how many consecutive results, at the given minutes, a doubt holds a change.
    fn results_held(change: Change, limit: Option<i64>, interval: i64, minutes: &[i64]) -> usize {
        let tags = TagSet::new([("host", "a")]);
        let mut status = RuleStatus::default();
        let is_held = |minute: &&i64| {
            let slot = Slot { time: **minute * MINUTE, interval: interval * MINUTE, duration: 0 };
            let mut candidate = Candidate::new(change, (&tags, &tags), Some(&status), slot);
            candidate.consider(&Doubt { limit, ..Doubt::general("why") }, slot);

            let assessment =
                Assessment { held: [(tags.clone(), candidate.hold)].into(), ..Assessment::default() };
            status.note(slot.time, 0, None, Remarks::Version6(Box::new(assessment)));
            candidate.why.is_some()
        };
        minutes.iter().take_while(is_held).count()
    }

    #[test]
    fn a_page_waits_five_minutes_at_most_whatever_the_doubt() {
        let minutes = [1, 2, 3, 4, 5, 6, 7, 8];
        assert_eq!(results_held(Change::Begin, None, 1, &minutes), 5);
        assert_eq!(results_held(Change::Begin, None, 1, &[1, 20]), 1);
        assert_eq!(results_held(Change::Begin, None, 10, &[10]), 0);
    }

    #[test]
    fn a_recovery_waits_for_its_cause_or_for_five_observed_minutes() {
        let minutes = [1, 2, 3, 4, 5, 6, 7, 8];
        assert_eq!(results_held(Change::End, None, 1, &minutes), 8);
        assert_eq!(results_held(Change::End, Some(DOUBT_MAX), 1, &minutes), 5);
        assert_eq!(results_held(Change::End, Some(DOUBT_MAX), 1, &[1, 20, 21]), 3);
        assert_eq!(results_held(Change::End, Some(DOUBT_MAX), 10, &[10, 20]), 1);
    }

    #[test]
    fn a_doubt_concerns_only_alerts_whose_labels_agree() {
        let doubt =
            Doubt { scope: vec![TagSet::new([("host", "a"), ("disk", "1")])], ..Doubt::general("why") };
        assert!(
            doubt.concerns(&TagSet::new([("host", "a")])) && doubt.concerns(&TagSet::new([("team", "db")]))
        );
        assert!(!doubt.concerns(&TagSet::new([("host", "b"), ("disk", "1")])));
    }
}
