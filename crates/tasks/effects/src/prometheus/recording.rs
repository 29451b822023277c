//! Evaluates recording rules, and writes their series and those of `ALERTS`.

use super::confirmation::confirm;
use super::context::{Context, Queried};
use super::doubt::{Candidate, Change, Doubt, holds};
use super::inputs;
use super::writes::{self, Write, WriteFailure};
use super::written::{Target, mark_stale};
use handler::trial::SideEffectKind;
use model::TagSet;
use parking_lot::Mutex;
use pipeline::rule_state::assessment::{Assessment, Hold};
use pipeline::rule_state::evaluation::{Culprit, Fault};
use pipeline::rule_state::status::{GroupStatus, RuleStatus};
use prometheus_rules::results::{self, ALERTS_FOR_STATE, NAME_LABEL};
use prometheus_rules::{Rule, RuleKey};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// A rule waits for its write for half of its interval, within these bounds.
const PATIENCE_MIN: Duration = Duration::from_secs(2);
const PATIENCE_MAX: Duration = Duration::from_secs(30);

/// An isolated member leaves the others a quarter of the interval to write first, or this long at most.
const HEAD_START_MAX: Duration = Duration::from_secs(2);

/// If a result lacks fewer series than its own number divided by this, that is the usual turnover and needs no further query.
const TURNOVER_DIVISOR: usize = 10;

/// More unwritten series are described by the labels that they share.
const LISTED_MAX: usize = 100;

pub(super) struct Recorder<'a> {
    context: &'a Context<'a>,
    interval: Duration,
    started: Instant,
    /// How long the next write is awaited. It is zero once the store has failed, so that failing writes delay no page for long.
    patience: Mutex<Duration>,
}

impl<'a> Recorder<'a> {
    pub fn new(context: &'a Context<'a>) -> Recorder<'a> {
        let interval = Duration::from_nanos(context.slot.interval.unsigned_abs());
        let patience = Mutex::new((interval / 2).clamp(PATIENCE_MIN, PATIENCE_MAX));
        Recorder { context, interval, started: Instant::now(), patience }
    }

    /// The assessment names the unwritten series, also after a failure.
    pub async fn record(
        &self,
        key: RuleKey,
        rule: &Rule,
        previous: Option<&RuleStatus>,
        group: &GroupStatus,
    ) -> (Result<(), Fault>, Assessment) {
        let earlier = previous.and_then(RuleStatus::assessment);
        let (series, queried) = match self.series(rule, previous).await {
            Ok(result) => result,
            Err(fault) => {
                let unwritten = self.last_written(key, rule, previous);
                return (Err(fault), Assessment { unwritten, ..earlier.cloned().unwrap_or_default() });
            }
        };

        let mut kept = labels_of(&series);
        let lacking = self.lacking_series(key, rule, &kept);

        // What the inputs lack is missing here too, until this rule has run after their repair.
        let was_incomplete = earlier.is_some_and(|earlier| !earlier.unwritten.is_empty());
        let mut doubts = Vec::new();
        if was_incomplete || !lacking.is_empty() {
            doubts = Box::pin(inputs::doubts(self.context, rule, group, queried.deadline)).await;
        }

        let held = self.hold(&lacking, rule, previous, &queried, &doubts).await;
        let assessment = Assessment { held, ..queried.assessment };
        kept.extend(assessment.held.keys().cloned());
        let of_inputs = doubts.into_iter().flat_map(|doubt| doubt.scope);
        let mut unwritten: Vec<TagSet> = assessment.held.keys().cloned().chain(of_inputs).collect();

        let sample = series.first().map(|(labels, _)| labels.clone());
        if let Err(failure) = self.write(key, series, kept).await {
            unwritten.extend(failure.unwritten);
            return (Err(failure.fault), Assessment { unwritten: summary(unwritten), ..assessment });
        }
        self.offer_for_read_back(rule, sample);

        // A reader may have been evaluated just before this write.
        if let Some(earlier) = earlier.filter(|_| previous.is_some_and(|previous| previous.failure.is_some()))
        {
            unwritten.extend(earlier.unwritten.iter().cloned());
        }
        (self.probe_in_trial().await, Assessment { unwritten: summary(unwritten), ..assessment })
    }

    /// The series that a result lacks, if that could end alerts and is more than the usual turnover.
    fn lacking_series(&self, key: RuleKey, rule: &Rule, series: &BTreeSet<TagSet>) -> Vec<TagSet> {
        let lacking = self.context.effects.written.lacking(&self.context.call.task, key, series);
        let is_turnover = lacking.len() * TURNOVER_DIVISOR < series.len();
        if lacking.is_empty() || is_turnover || !self.is_read(rule) { Vec::new() } else { lacking }
    }

    /// Holds the series that may be lacking only because data are missing. A stale marker would end them on all replicas.
    async fn hold(
        &self,
        lacking: &[TagSet],
        rule: &Rule,
        previous: Option<&RuleStatus>,
        queried: &Queried,
        doubts: &[Doubt],
    ) -> BTreeMap<TagSet, Hold> {
        let slot = self.context.slot;
        let catch_up = queried.assessment.catch_up.map(|catch_up| Doubt::general(catch_up.after.reason()));

        let mut candidates = Vec::new();
        for labels in lacking {
            let mut candidate = Candidate::new(Change::End, (labels, labels), previous, slot);
            for doubt in doubts.iter().chain(&catch_up) {
                candidate.consider(doubt, slot);
            }
            candidates.push(candidate);
        }

        if !candidates.is_empty() {
            Box::pin(confirm(self.context, rule, previous, queried, candidates.iter_mut().collect())).await;
        }
        holds(candidates)
    }

    /// Writes `ALERTS` and `ALERTS_FOR_STATE`. Its result also stands for the group's writes as a whole.
    pub async fn record_alerts(&self, series: &[(TagSet, f64)]) -> Result<(), Fault> {
        // An isolated member has its own starts of pending periods, which would conflict with those of the others.
        let is_isolated = self.context.effects.home.is_isolated;
        let is_own = |labels: &TagSet| is_isolated && labels.get(NAME_LABEL) == Some(ALERTS_FOR_STATE);
        let series: Vec<_> = series.iter().filter(|(labels, _)| !is_own(labels)).cloned().collect();
        let kept = labels_of(&series);
        self.write(RuleKey::ALERTS, series, kept).await.map_err(|failure| failure.fault)?;

        if self.context.recorded.is_empty() {
            return Ok(());
        }
        writes::check_replicas(&self.context.store.routes)?;
        self.context.store.check_read_back().await
    }

    async fn series(
        &self,
        rule: &Rule,
        previous: Option<&RuleStatus>,
    ) -> Result<(Vec<(TagSet, f64)>, Queried), Fault> {
        let context = self.context;
        if !context.store.is_writable() && !context.rules.task.shadow {
            return Err(Fault::of_store("the store has no remote-write-url"));
        }

        let mut queried = context.query(rule, previous).await?;
        let samples = std::mem::take(&mut queried.samples);
        let series = results::recorded(context.group(), rule, samples).map_err(Fault::of_rule)?;
        Ok((series.into_iter().map(|sample| (sample.labels, sample.value)).collect(), queried))
    }

    /// The series that go stale while a rule has no result.
    fn last_written(&self, key: RuleKey, rule: &Rule, previous: Option<&RuleStatus>) -> Vec<TagSet> {
        if let Some(series) = self.context.effects.written.of(&self.context.call.task, key) {
            return summary(series);
        }

        // This member has not run the rule yet.
        match previous {
            Some(previous @ RuleStatus { failure: Some(_), .. })
                if let Some(earlier) = previous.assessment() =>
            {
                earlier.unwritten.clone()
            }
            Some(RuleStatus { succeeded_at: Some(_), .. }) => {
                vec![TagSet::new(self.context.group().labels_of(rule))]
            }
            _ => Vec::new(),
        }
    }

    /// Writes the series of a rule, and marks its earlier ones as stale unless they are `kept`.
    async fn write(
        &self,
        key: RuleKey,
        series: Vec<(TagSet, f64)>,
        kept: BTreeSet<TagSet>,
    ) -> Result<(), WriteFailure> {
        let context = self.context;
        if context.rules.task.shadow || !context.store.is_writable() || self.is_withheld(&series) {
            return Ok(());
        }

        let task = &context.call.task;
        let target = self.target();
        let is_isolated = context.effects.home.is_isolated;
        if is_isolated && self.was_written_by_others(&series).await {
            context.effects.written.replace(task, &target, key, BTreeSet::new());
            return Ok(());
        }

        let time = context.data_time();
        let patience = *self.patience.lock();
        let written =
            Write { time, series, retry_period: self.interval }.send(&context.store.routes, patience).await;

        if written.as_ref().is_err_and(|failure| failure.fault.culprit == Culprit::Store) {
            *self.patience.lock() = Duration::ZERO;
            return written;
        }

        let gone = context.effects.written.replace(task, &target, key, kept);
        mark_stale(&target, time, gone, patience).await;

        // Another member has been faster after all.
        if is_isolated { Ok(()) } else { written }
    }

    /// An isolated member writes only what no other member does. It cannot know whether those have quorum.
    async fn was_written_by_others(&self, series: &[(TagSet, f64)]) -> bool {
        let Some((first, _)) = series.first() else { return false };
        sleep_until(self.started + (self.interval / 4).min(HEAD_START_MAX)).await;
        self.context.store.has_sample(first, self.context.data_time()).await == Ok(true)
    }

    fn target(&self) -> Target {
        let context = self.context;
        Target {
            shard: context.call.identity.shard,
            store: context.store.clone(),
            query_offset: context.query_offset(),
            interval: self.interval,
        }
    }

    fn is_withheld(&self, series: &[(TagSet, f64)]) -> bool {
        let context = self.context;
        let describe = || {
            (context.call.task.to_string(), format!("series for {}: {}", context.store.name, series.len()))
        };
        !series.is_empty() && context.effects.home.gate.withholds(SideEffectKind::Write, describe)
    }

    /// Only series that rules read must be visible to queries.
    fn offer_for_read_back(&self, rule: &Rule, sample: Option<TagSet>) {
        let context = self.context;
        let Some(series) = sample.filter(|_| context.writes()) else { return };
        let is_wanted = context.store.read_back.lock().wants_sample();
        if is_wanted && self.is_read(rule) {
            context.store.read_back.lock().add(series, context.data_time());
        }
    }

    /// Whether any rule may read the metric that this one records. Parsing them all would take too long.
    fn is_read(&self, rule: &Rule) -> bool {
        let groups = self.context.groups_of_store();
        let mut readers = groups.iter().flat_map(|(_, rules)| &rules.task.group.rules);
        readers.any(|reader| reader.expr.contains(&rule.record) || reader.expr.contains(NAME_LABEL))
    }

    /// A trial writes nothing, so a store that refuses writes would otherwise show only after the cutover.
    async fn probe_in_trial(&self) -> Result<(), Fault> {
        if self.context.rules.task.shadow || self.context.writes() {
            return Ok(());
        }
        writes::probe(&self.context.store.routes).await
    }
}

fn labels_of(series: &[(TagSet, f64)]) -> BTreeSet<TagSet> {
    series.iter().map(|(labels, _)| labels.clone()).collect()
}

/// Some series, or the labels that they share if they are many.
fn summary(series: Vec<TagSet>) -> Vec<TagSet> {
    if series.len() <= LISTED_MAX {
        return series;
    }
    let is_shared = |(name, value): &(&str, &str)| series.iter().all(|other| other.get(name) == Some(value));
    vec![TagSet::new(series[0].iter().filter(is_shared))]
}
