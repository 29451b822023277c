//! Finds the doubts that stem from the recording rules which a rule reads, directly or through other recording rules.

use super::context::Context;
use super::doubt::Doubt;
use model::{Name, TagSet};
use pipeline::rule_state::assessment::{DOUBT_MAX, WARNING_DOUBT_MAX};
use pipeline::rule_state::status::{GroupStatus, RuleStatus};
use prometheus_rules::results::NAME_LABEL;
use prometheus_rules::{Rule, RuleKey, Rules};
use promql::Inputs;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::time::{Instant, timeout_at};

/// A recording rule may be this many nanoseconds late, beyond one missed evaluation, before it counts as behind.
const LATENESS_MAX: i64 = 10_000_000_000;

/// An expression on the way from an alerting rule to the raw series.
struct Reader<'a> {
    inputs: Inputs,
    /// The labels that the rules on that way set. `None` if an alert's labels say nothing about the series that are read here.
    own_labels: Option<BTreeSet<&'a str>>,
}

impl<'a> Reader<'a> {
    fn new(rules: &'a Rules, rule: &'a Rule, above: Option<&BTreeSet<&'a str>>) -> Reader<'a> {
        let inputs = Inputs::of(&rule.expr);
        let own = rules.task.group.labels_of(rule).into_keys();
        let own_labels =
            above.filter(|_| inputs.keeps_labels).map(|above| above.iter().copied().chain(own).collect());
        Reader { inputs, own_labels }
    }

    fn reads(&self, metric: &str, series: &TagSet) -> bool {
        self.inputs.reads(metric, |name| series.get(name))
    }

    /// The labels that an alert has if it depends on one of some series of a metric.
    fn scope(&self, metric: &str, series: &[TagSet]) -> Vec<TagSet> {
        let is_kept = |name: &str| self.own_labels.as_ref().is_some_and(|own| !own.contains(name));
        let read = series.iter().filter(|series| self.reads(metric, series));
        read.map(|series| TagSet::new(series.iter().filter(|(name, _)| is_kept(name)))).collect()
    }
}

/// `own` is the status of the rule's own group, with the results of this evaluation so far.
pub(super) async fn doubts(
    context: &Context<'_>,
    rule: &Rule,
    own: &GroupStatus,
    deadline: Instant,
) -> Vec<Doubt> {
    // Prometheus still records the series.
    if !context.writes() {
        return Vec::new();
    }

    let groups = context.groups_of_store();
    let mut statuses: BTreeMap<&Name, Option<GroupStatus>> = BTreeMap::new();
    let mut visited: BTreeSet<(&Name, RuleKey)> = BTreeSet::new();
    let mut readers = vec![Reader::new(context.rules, rule, Some(&[NAME_LABEL, "alertname"].into()))];
    let mut doubts = Vec::new();
    let mut reads_itself = false;

    while let Some(reader) = readers.pop() {
        for (task, rules, key, recorder) in recording_rules(&groups) {
            let labels = TagSet::new(rules.task.group.labels_of(recorder));
            if !reader.reads(&recorder.record, &labels) {
                continue;
            }

            reads_itself |= *task == context.call.task && recorder == rule;
            if *task != context.call.task && !statuses.contains_key(task) {
                let status = timeout_at(deadline, context.effects.home.rule_status(task)).await;
                statuses.insert(task, status.ok().flatten());
            }
            let group = statuses.get(task).map_or(Some(own), Option::as_ref);

            let input = Input { rule: recorder, labels, interval: rules.interval(), now: context.slot.time };
            for doubt in input.doubts(group, key) {
                doubts.push(Doubt { scope: reader.scope(&recorder.record, &doubt.scope), ..doubt });
            }
            if visited.insert((task, key)) {
                readers.push(Reader::new(rules, recorder, reader.own_labels.as_ref()));
            }
        }
    }

    // A recording rule in a cycle would keep its own doubt alive.
    if reads_itself {
        doubts.retain(|doubt| doubt.limit.is_none());
    }

    // A doubt without a limit must come first, because it stops the clock of a hold.
    doubts.sort_by_key(|doubt| doubt.limit.is_some());
    doubts
}

fn recording_rules(groups: &[(Name, Arc<Rules>)]) -> Vec<(&Name, &Rules, RuleKey, &Rule)> {
    let mut all = Vec::new();
    for (task, rules) in groups {
        let recording = rules.iter().filter(|(_, rule)| !rule.is_alerting());
        all.extend(recording.map(|(key, rule)| (task, &**rules, key, rule)));
    }
    all
}

/// A recording rule that is read.
struct Input<'a> {
    rule: &'a Rule,
    /// Those that all its series have.
    labels: TagSet,
    interval: i64,
    now: model::Time,
}

impl Input<'_> {
    /// The scope of each doubt has the labels of recorded series.
    fn doubts(&self, group: Option<&GroupStatus>, key: RuleKey) -> Vec<Doubt> {
        let metric = &self.rule.record;
        let of_all = |why: String, limit| Doubt { why, limit, scope: vec![self.labels.clone()] };

        let Some((group, status)) = group.and_then(|group| Some((group, group.rules.get(&key)?))) else {
            return vec![of_all(format!("it is not known whether {metric} was written"), Some(DOUBT_MAX))];
        };

        let allowed =
            self.interval.saturating_mul(2).saturating_add(group.duration()).saturating_add(LATENESS_MAX);
        if self.now.saturating_sub(status.evaluated_at) > allowed {
            return vec![of_all(format!("{metric} could not be written: its rule is behind"), None)];
        }

        let general = status.assessment().and_then(|assessment| {
            let limit = if assessment.catch_up.is_some() { DOUBT_MAX } else { WARNING_DOUBT_MAX };
            let why = assessment.general_doubt(self.now)?;
            Some(of_all(format!("{metric} may be incomplete: {why}"), Some(limit)))
        });
        general.into_iter().chain(self.unwritten(status)).collect()
    }

    fn unwritten(&self, status: &RuleStatus) -> Option<Doubt> {
        let scope = match status.assessment() {
            Some(assessment) => assessment.unwritten.clone(),
            None => Vec::from_iter(status.failure.as_ref().map(|_| self.labels.clone())),
        };

        // A rule that fails only now and then must not hold recoveries for ever.
        let keeps_failing =
            status.failure.as_ref().is_some_and(|failure| failure.since < status.evaluated_at);
        let limit = (!keeps_failing).then_some(DOUBT_MAX);
        (!scope.is_empty()).then(|| Doubt {
            why: format!("{} could not be written", self.rule.record),
            limit,
            scope,
        })
    }
}
