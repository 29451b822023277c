//! One evaluation of a rule group. Its rules run in order and for the same time, so each sees what the earlier ones have written.

use super::written::{Target, mark_stale};
use super::{Store, compute};
use crate::Effects;
use handler::trial::SideEffectKind;
use model::{TagSet, Time};
use pipeline::node::Call;
use pipeline::nodes::rule_group::evaluation::{Culprit, Fault, Part, ResultAlert, RuleResult};
use prometheus_rules::results::{self, ALERTS_MAX, Instance, Sample};
use prometheus_rules::templates::{Context, Tab, link};
use prometheus_rules::{Group, Rule, RuleKey, Rules, duration};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// A longer error of the store is cut off.
const ERROR_BYTES_MAX: usize = 1 << 10;

/// The series that the queries of one rule's templates may return together.
const QUERY_SERIES_MAX: usize = 100_000;

/// The results so far are logged once they have this size, or have waited this long for a slow rule.
const PART_BYTES: usize = 4 << 20;
const PART_AGE: Duration = Duration::from_secs(1);

/// Expanding the templates for more series takes milliseconds.
const LARGE_RESULT: usize = 100;

/// How often the templates of a rule may need the results of further queries.
const QUERY_ROUNDS_MAX: usize = 16;

pub(super) struct Evaluation<'a> {
    effects: &'a Effects,
    call: &'a Call,
    rules: &'a Rules,
    time: Time,
    /// The recorded metrics that are not being written.
    unwritten: BTreeMap<&'a str, Unwritten>,
    /// Whether it has sent the store a series of an alert, which shows whether the store accepts writes.
    has_tried_to_write: bool,
    part: Part,
    part_bytes: usize,
    part_started: Instant,
}

#[derive(Clone, Copy)]
struct Unwritten {
    culprit: Culprit,
    /// Of the group that records the metric.
    interval: i64,
}

impl Unwritten {
    fn fault_of_reader(self, metric: &str) -> Fault {
        Fault { culprit: self.culprit, why: format!("it reads {metric}, which could not be written") }
    }
}

impl<'a> Evaluation<'a> {
    pub fn new(effects: &'a Effects, call: &'a Call, rules: &'a Rules, time: Time) -> Evaluation<'a> {
        let part_started = Instant::now();
        Evaluation {
            effects,
            call,
            rules,
            time,
            unwritten: BTreeMap::new(),
            has_tried_to_write: false,
            part: Part::default(),
            part_bytes: 0,
            part_started,
        }
    }

    pub async fn run(mut self, alert_series: &[(TagSet, f64)]) {
        let target = self.target();
        if let Ok(target) = &target {
            let started = Instant::now();
            let written = self.write_alerts(target, alert_series.to_vec()).await;
            self.add_result(RuleKey::ALERTS, started, written.map(|()| Vec::new()), None);
        }

        for (key, rule) in self.rules.iter() {
            let is_due = self.part_bytes >= PART_BYTES || self.part_started.elapsed() >= PART_AGE;
            if is_due && !self.send_part(false).await {
                return;
            }

            let started = Instant::now();
            let alerts = match &target {
                Ok(target) => self.evaluate(target, key, rule).await,
                Err(fault) => Err(fault.clone()),
            };
            let unwritten_input = self.unwritten_inputs(rule).into_keys().next().map(str::to_owned);
            self.add_result(key, started, alerts, unwritten_input);
        }

        let is_kept = |key| self.rules.name(key).is_some();
        self.effects.retire_series(&self.call.task, self.time, is_kept);
        self.send_part(true).await;
    }

    fn group(&self) -> &'a Group {
        &self.rules.task.group
    }

    fn target(&self) -> Result<Target, Fault> {
        let store = self
            .effects
            .stores
            .find(&self.rules.task.store)
            .map_err(|why| Fault::of_store(why.to_string()))?;
        Ok(Target {
            shard: self.call.identity.shard,
            query_offset: store.offset_of(self.group()),
            interval: self.rules.interval(),
            store: store.clone(),
        })
    }

    /// The time of the queries and of the written samples.
    fn data_time(&self, target: &Target) -> Time {
        self.time.saturating_sub(target.query_offset)
    }

    fn add_result(
        &mut self,
        key: RuleKey,
        started: Instant,
        mut alerts: Result<Vec<ResultAlert>, Fault>,
        unwritten_input: Option<String>,
    ) {
        if let Err(Fault { why, .. }) = &mut alerts {
            *why = alert_types::clip(why, ERROR_BYTES_MAX).to_owned();
        }

        self.part_bytes += alerts.iter().flatten().map(ResultAlert::bytes).sum::<usize>();
        let duration = i64::try_from(started.elapsed().as_nanos()).unwrap_or(i64::MAX);
        self.part.0.push(RuleResult { key, duration, alerts, unwritten_input });
    }

    /// Returns false if another member has taken over the shard.
    async fn send_part(&mut self, is_last: bool) -> bool {
        let part = std::mem::take(&mut self.part);
        let is_logged = self.effects.respond(self.call, is_last, part.encode()).await;
        self.part_bytes = 0;
        self.part_started = Instant::now();
        is_logged
    }

    async fn evaluate(
        &mut self,
        target: &Target,
        key: RuleKey,
        rule: &'a Rule,
    ) -> Result<Vec<ResultAlert>, Fault> {
        if rule.is_alerting() {
            return self.checked_alerts(target, rule).await;
        }

        if let Err(fault) = self.record(target, key, rule).await {
            self.unwritten
                .insert(&rule.record, Unwritten { culprit: fault.culprit, interval: target.interval });
            return Err(fault);
        }

        // A refusal does not affect the rules that read this metric, because Prometheus still records it.
        self.probe_in_trial(target).await?;
        Ok(Vec::new())
    }

    /// The alerts of a rule, unless its recorded inputs are out of date.
    async fn checked_alerts(&mut self, target: &Target, rule: &Rule) -> Result<Vec<ResultAlert>, Fault> {
        self.check_inputs(target, rule).await?;
        let alerts = self.alerts(target, rule).await?;

        // A new alert may stem from series that other groups cannot write, as with `absent`.
        if let Some(first) = alerts.first()
            && !self.has_tried_to_write
            && !self.recorded_inputs(&target.store, std::slice::from_ref(rule)).is_empty()
            && self.write_alerts(target, vec![first.start_series(self.time)]).await.is_err()
        {
            self.check_inputs(target, rule).await?;
        }
        Ok(alerts)
    }

    /// A store that refuses the series of alerts also refuses what other groups record.
    async fn write_alerts(&mut self, target: &Target, series: Vec<(TagSet, f64)>) -> Result<(), Fault> {
        self.has_tried_to_write = !series.is_empty();
        let written = self.write(target, RuleKey::ALERTS, series).await;

        if written.as_ref().is_err_and(|fault| fault.culprit == Culprit::Store) {
            for (metric, interval) in self.recorded_inputs(&target.store, &self.group().rules) {
                self.unwritten.insert(metric, Unwritten { culprit: Culprit::Store, interval });
            }
        }
        written
    }

    /// A trial writes nothing, so a store that refuses writes would otherwise show only after the cutover.
    async fn probe_in_trial(&self, target: &Target) -> Result<(), Fault> {
        if self.rules.task.shadow || !self.effects.home.gate.is_closed() {
            return Ok(());
        }
        target.store.probe_write().await
    }

    /// The metrics that some rules read and that running groups record, each with the interval of its group.
    fn recorded_inputs<'r>(&self, store: &Store, readers: &'r [Rule]) -> BTreeMap<&'r str, i64> {
        let read: BTreeSet<&str> = readers.iter().flat_map(|rule| words(&rule.expr)).collect();
        let is_same_store =
            |name: &str| self.effects.stores.find(name).is_ok_and(|other| other.name == store.name);

        let tasks = (self.effects.home.running_tasks)();
        let groups = tasks.iter().filter_map(|task| task.rule_group());
        let mut inputs = BTreeMap::new();
        for writer in groups.filter(|other| !other.task.shadow && is_same_store(&other.task.store)) {
            let recorded = writer.task.group.rules.iter().filter_map(|rule| read.get(rule.record.as_str()));
            inputs.extend(recorded.map(|name| (*name, writer.interval())));
        }
        inputs
    }

    /// The metrics that the rule reads, and that could not be written.
    fn unwritten_inputs<'r>(&self, rule: &'r Rule) -> BTreeMap<&'r str, Unwritten> {
        words(&rule.expr).filter_map(|word| Some((word, *self.unwritten.get(word)?))).collect()
    }

    /// Fails if an input is out of date: its last value would persist, and then it would look absent. Another program may
    /// still record it, so the store decides.
    async fn check_inputs(&self, target: &Target, rule: &Rule) -> Result<(), Fault> {
        for (metric, unwritten) in self.unwritten_inputs(rule) {
            let range = duration::format(unwritten.interval.saturating_mul(2));
            let recent = format!("count(last_over_time({metric}[{range}]))");
            if self.query(&target.store, &recent, self.data_time(target)).await?.is_empty() {
                return Err(unwritten.fault_of_reader(metric));
            }
        }
        Ok(())
    }

    async fn query(&self, store: &Store, expr: &str, time: Time) -> Result<Vec<Sample>, Fault> {
        store.query(expr, time, self.group().accepts_partial_results()).await
    }

    async fn record(&self, target: &Target, key: RuleKey, rule: &Rule) -> Result<(), Fault> {
        if !target.store.is_writable() && !self.rules.task.shadow {
            return Err(Fault::of_store("the store has no remote-write-url"));
        }

        if let Some((metric, unwritten)) = self.unwritten_inputs(rule).pop_first() {
            return Err(unwritten.fault_of_reader(metric));
        }

        let samples = self.query(&target.store, &rule.expr, self.data_time(target)).await?;
        let series = results::recorded(self.group(), rule, samples).map_err(Fault::of_rule)?;
        self.write(target, key, series.into_iter().map(|sample| (sample.labels, sample.value)).collect())
            .await
    }

    /// Writes the series of a rule, and marks those that it no longer has as stale.
    async fn write(&self, target: &Target, key: RuleKey, series: Vec<(TagSet, f64)>) -> Result<(), Fault> {
        if self.rules.task.shadow || !target.store.is_writable() || self.is_withheld(target, &series) {
            return Ok(());
        }

        let time = self.data_time(target);
        target.store.write(time, &series).await?;

        let written = series.into_iter().map(|(labels, _)| labels).collect();
        let gone = self.effects.written.replace(&self.call.task, target, key, written);
        mark_stale(&target.store, time, gone).await;
        Ok(())
    }

    fn is_withheld(&self, target: &Target, series: &[(TagSet, f64)]) -> bool {
        let describe =
            || (self.call.task.to_string(), format!("series for {}: {}", target.store.name, series.len()));
        !series.is_empty() && self.effects.home.gate.withholds(SideEffectKind::Write, describe)
    }

    async fn alerts(&self, target: &Target, rule: &Rule) -> Result<Vec<ResultAlert>, Fault> {
        let store = &*target.store;
        let samples = self.query(store, &rule.expr, self.data_time(target)).await?;
        if samples.is_empty() {
            return Ok(Vec::new());
        }

        let generator_url = format!("{}{}", store.external_url, link(rule.expr.trim(), Tab::Table));
        let complete = |Instance { labels, annotations, value }| {
            let tags = TagSet::new(store.external_labels.iter().chain(labels.iter()));
            let level = (self.effects.home.level_of_severity)(tags.get("severity").unwrap_or_default());
            let annotations =
                TagSet::new([("generatorURL", &*generator_url)].into_iter().chain(annotations.iter()));
            ResultAlert { labels, tags, annotations, value, level }
        };

        let mut alerts = Vec::new();
        let mut bytes = 0;
        for instance in self.expand(store, rule, &samples).await? {
            let alert: ResultAlert = complete(instance);
            bytes += alert.bytes();
            results::check_bytes(bytes).map_err(Fault::of_rule)?;
            alerts.push(alert);
        }
        Ok(alerts)
    }

    /// Expands the templates, until they have the results of all their queries.
    async fn expand(&self, store: &Store, rule: &Rule, samples: &[Sample]) -> Result<Vec<Instance>, Fault> {
        let mut context = Context::new(self.time, &store.external_labels, &store.external_url);
        let mut queries = 0;
        let mut series = 0;
        for _ in 0..QUERY_ROUNDS_MAX {
            let instances = compute(samples.len() > LARGE_RESULT, || {
                results::alerts(self.group(), rule, samples, &context)
            });
            let missing = context.take_missing_queries();
            if missing.is_empty() {
                return instances.map_err(Fault::of_rule);
            }

            queries += missing.len();
            if queries > ALERTS_MAX {
                break;
            }

            for expr in missing {
                let result = match self.query(store, &expr, self.time).await {
                    // The text of the error would change a label, and with it the alert.
                    Err(fault) if fault.culprit == Culprit::Store => return Err(fault),
                    result => result.map_err(|fault| fault.why),
                };

                series += result.as_ref().map_or(0, Vec::len);
                if series > QUERY_SERIES_MAX {
                    return Err(Fault::of_rule("the queries of its templates return too many series"));
                }
                context.add_query(expr, result);
            }
        }
        Err(Fault::of_rule("its templates make too many queries"))
    }
}

/// The words of an expression that could be the names of metrics.
fn words(expr: &str) -> impl Iterator<Item = &str> {
    let ends_name = |char: char| !char.is_alphanumeric() && char != '_' && char != ':';
    expr.split(ends_name).filter(|word| !word.is_empty())
}
