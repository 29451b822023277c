//! Evaluates an alerting rule. A series in the result counts, and an alert ends only on a result that could have contained it.

use super::confirmation;
use super::context::{Context, Queried};
use super::doubt::{self, Candidate, Change, Doubt};
use super::expansion::{self, Expanded};
use super::history::{History, PendingPeriod, Steps};
use super::inputs;
use super::store::count_of_inputs;
use model::{TagSet, Time};
use pipeline::rule_state::assessment::{Assessment, DOUBT_MAX};
use pipeline::rule_state::evaluation::{Fault, ResultAlert};
use pipeline::rule_state::status::{AlertState, GroupStatus, RuleStatus, TrackedAlert};
use prometheus_rules::Rule;
use prometheus_rules::identity;
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::Instant;

pub(super) struct AlertingRule<'a> {
    pub context: &'a Context<'a>,
    pub rule: &'a Rule,
    /// `None` before its first evaluation.
    pub previous: Option<&'a RuleStatus>,
    /// With the results of the group's earlier recording rules.
    pub group: &'a GroupStatus,
}

impl AlertingRule<'_> {
    pub async fn evaluate(&self) -> Result<(Vec<ResultAlert>, Assessment), Fault> {
        let mut queried = self.context.query(self.rule, self.previous).await?;

        // The queries of templates have their own time.
        let started = Instant::now();
        let mut expanded = expansion::expand(self.context, self.rule, &queried.samples).await?;
        queried.deadline += started.elapsed();

        let mut candidates = self.candidates(&expanded.alerts);
        if !candidates.is_empty() {
            // These rare steps are boxed, so that the future of the usual path stays small.
            Box::pin(self.apply_known_doubts(&mut candidates, &queried, &expanded)).await;
            Box::pin(self.confirm(&mut candidates, &queried, &expanded.alerts)).await;
        }

        let Queried { mut assessment, deadline, .. } = queried;
        assessment.notice = doubt::notice(&candidates);
        assessment.held = doubt::holds(candidates);
        expanded.alerts.retain(|alert| !assessment.held.contains_key(&alert.tags));

        assessment.pending_since = self.corrected_periods(&expanded.alerts, deadline).await;
        Ok((expanded.alerts, assessment))
    }

    /// The changes that missing data could have caused.
    fn candidates(&self, alerts: &[ResultAlert]) -> Vec<Candidate> {
        let none = BTreeMap::new();
        let tracked = self.previous.map_or(&none, |previous| &previous.alerts);

        let present: BTreeSet<&TagSet> = alerts.iter().map(|alert| &alert.tags).collect();
        let lacking = tracked.values().filter(|alert| !present.contains(&alert.latest.tags));
        let mut candidates: Vec<Candidate> = lacking.filter_map(|alert| self.ending(alert)).collect();

        let is_new = |alert: &&ResultAlert| tracked.get(&alert.tags).is_none_or(|known| known.has_ended());
        let new: Vec<&ResultAlert> = alerts.iter().filter(is_new).collect();
        if !new.is_empty() && promql::missing_data_can_add_series(&self.rule.expr) {
            // An alert is not new if only a label such as its value has changed.
            let active = tracked.values().filter(|known| !known.has_ended());
            let active: BTreeSet<TagSet> = active.map(|known| self.identity(&known.latest.labels)).collect();
            let new = new.into_iter().filter(|alert| !active.contains(&self.identity(&alert.labels)));
            candidates.extend(new.map(|alert| self.candidate(Change::Begin, alert)));
        }
        candidates
    }

    fn identity(&self, labels: &TagSet) -> TagSet {
        identity::of_output(self.context.group(), self.rule, labels)
    }

    fn candidate(&self, change: Change, alert: &ResultAlert) -> Candidate {
        Candidate::new(change, (&alert.tags, &alert.labels), self.previous, self.context.slot)
    }

    /// For an alert that the result lacks. `keep_firing_for` lets it end a second time, when that period is over.
    fn ending(&self, alert: &TrackedAlert) -> Option<Candidate> {
        let slot = self.context.slot;
        let mut candidate = self.candidate(Change::End, &alert.latest);
        let Some(absent_since) = alert.absent_since else { return Some(candidate) };

        let is_over = slot.time.saturating_sub(absent_since) >= self.rule.keep_firing_for();
        candidate.hold.certain_at = absent_since.saturating_sub(slot.interval);
        (is_over && !alert.has_ended()).then_some(candidate)
    }

    /// Applies the doubts that need no further query.
    async fn apply_known_doubts(&self, candidates: &mut [Candidate], queried: &Queried, expanded: &Expanded) {
        let assessment = &queried.assessment;
        let slot = self.context.slot;
        let mut doubts = inputs::doubts(self.context, self.rule, self.group, queried.deadline).await;
        doubts.extend(assessment.catch_up.map(|catch_up| Doubt::general(catch_up.after.reason())));

        // Whether a warning concerns a recovery shows in the history.
        let warning = assessment.warning.as_ref().filter(|warning| warning.age(slot.time) < DOUBT_MAX);
        let of_new_alerts = warning.map(|warning| Doubt::general(warning.reason()));

        let has_other_labels =
            expanded.is_incomplete && identity::labels_make_queries(self.context.group(), self.rule);
        let of_recoveries =
            has_other_labels.then(|| Doubt::general("the store has not answered the query of a label"));

        for candidate in candidates {
            let own = if candidate.change == Change::Begin { &of_new_alerts } else { &of_recoveries };
            for doubt in doubts.iter().chain(own) {
                candidate.consider(doubt, slot);
            }
        }
    }

    async fn confirm(&self, candidates: &mut [Candidate], queried: &Queried, alerts: &[ResultAlert]) {
        // An alert has ended for certain if its series is still there, and only a label such as its value has changed.
        let present: BTreeSet<TagSet> = alerts.iter().map(|alert| self.identity(&alert.labels)).collect();
        let is_relabeled = |candidate: &Candidate| {
            candidate.change == Change::End && present.contains(&self.identity(&candidate.labels))
        };

        let open = candidates.iter_mut().filter(|candidate| !is_relabeled(candidate)).collect();
        confirmation::confirm(self.context, self.rule, self.previous, queried, open).await;
    }

    /// The starts of the pending periods that have missed results, by the tags of their alerts.
    async fn corrected_periods(&self, alerts: &[ResultAlert], deadline: Instant) -> BTreeMap<TagSet, Time> {
        let slot = self.context.slot;
        let periods: Vec<(&TagSet, PendingPeriod)> =
            alerts.iter().filter_map(|alert| Some((&alert.tags, self.interrupted_period(alert)?))).collect();
        let Some(seen_at) = periods.iter().map(|(_, period)| period.seen_at).min() else {
            return BTreeMap::new();
        };

        // Slots further back than the whole period cannot change whether the alert fires.
        let start = seen_at.max(slot.time.saturating_sub(self.rule.pending_period()));
        let steps = Steps::new(start, slot.time, slot.interval);
        let history = if seen_at < slot.time {
            confirmation::history(self.context, self.rule, steps, deadline).await.ok()
        } else {
            None
        };

        let has_gap =
            history.as_ref().is_some_and(|history| periods.iter().any(|(_, period)| history.has_gap(period)));
        let inputs = if has_gap { self.history_of_inputs(steps, deadline).await } else { None };

        let start_of = |period: &PendingPeriod| match &history {
            Some(history) if period.seen_at < slot.time && history.is_recent(&period.identity) => {
                history.start_of(period, inputs.as_ref())
            }
            _ => period.paused_start(slot.time, slot.interval),
        };
        periods.iter().map(|(tags, period)| ((*tags).clone(), start_of(period))).collect()
    }

    /// `None` unless the alert is pending, and its last result was not that of the previous slot.
    fn interrupted_period(&self, alert: &ResultAlert) -> Option<PendingPeriod> {
        let previous = self.previous?;
        let tracked =
            previous.alerts.get(&alert.tags).filter(|tracked| tracked.state == AlertState::Pending)?;
        let seen_at = previous.hold(&alert.tags).map(|hold| hold.certain_at).or(previous.succeeded_at)?;

        let slot = self.context.slot;
        let is_uninterrupted =
            (0..slot.interval.saturating_mul(2)).contains(&slot.time.saturating_sub(seen_at));
        let identity = || self.identity(&alert.labels);
        (!is_uninterrupted).then(|| PendingPeriod { identity: identity(), start: tracked.active_at, seen_at })
    }

    /// The steps at which the store had data for the rule's condition.
    async fn history_of_inputs(&self, steps: Steps, deadline: Instant) -> Option<History> {
        let series = steps.ask(self.context, &count_of_inputs(&self.rule.expr)?, deadline).await;
        Some(History::new(steps, series.ok()?, |_| TagSet::empty()))
    }
}
