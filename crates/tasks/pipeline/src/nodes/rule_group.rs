//! `|ruleGroup()`: evaluates a group of Prometheus rules in a store, and sends each of their alerts on as a point.
//!
//! The compiler adds a `where` and an ordinary `alert` for each alerting rule. Those decide what is pending and what fires.

mod series;
mod source;
#[cfg(test)]
mod tests;

pub(crate) use source::SourceState;

use super::deadman::Setting;
use crate::args::{Args, ArgumentError};
use crate::cadence::Cadence;
use crate::edge::EdgeKind;
use crate::group::GroupBy;
use crate::node::needs::Need;
use crate::node::{AnyNode, Build, Definition, Kind};
use model::{Event, Level, TagSet};
use prometheus_rules::{GroupTask, Rule, RuleKey, Rules};
use std::sync::{Arc, LazyLock};
use tick::Value;
use tick::ast::Expr;

pub static KIND: Kind = Kind {
    name: "ruleGroup",
    stem: "ruleGroup",
    go: "RuleGroupNode",
    wants: Some(EdgeKind::Batch),
    provides: Some(EdgeKind::Stream),
    joins: false,
    grouped: false,
    create: |args| Ok(Box::new(RuleGroup::from_args(args)?)),
    properties: &[],
    counters: &["evaluations", "evaluations_missed"],
};

/// The field with the [number](RuleKey::number) of a point's rule.
const RULE_FIELD: &str = "rule";

/// The field with the level that the label `severity` stands for, or `OK` once the series has left the result.
const LEVEL_FIELD: &str = "level";

/// The field with the corrected start of a pending period. Points have it only after missed results.
pub(crate) const PENDING_FIELD: &str = "pending_since";

const VALUE_FIELD: &str = "value";

/// By level. All rules share them.
static LEVEL_CONDITIONS: LazyLock<[Arc<Expr>; 4]> =
    LazyLock::new(|| Level::ALL.map(|level| lambda(&format!("\"{LEVEL_FIELD}\" == '{}'", level.name()))));

pub struct RuleGroup(pub Arc<Rules>);

impl RuleGroup {
    fn from_args(args: &Args<'_>) -> Result<RuleGroup, ArgumentError> {
        let task = GroupTask::from_json(&args.one::<String>()?)?;
        Ok(RuleGroup(Arc::new(Rules::new(task))))
    }
}

/// The properties of a rule's alert node.
pub(crate) fn alert(task: &GroupTask, key: RuleKey, rule: &Rule) -> Vec<Setting> {
    let string = |text: String| vec![Value::String(text.as_str().into())];
    let annotation = |name: &str| format!("(index .Fields \"{}{name}\")", Event::ANNOTATION_PREFIX);
    let has_level = |level: Level| vec![Value::Lambda(LEVEL_CONDITIONS[level as usize].clone())];
    let [summary, message, description] = ["summary", "message", "description"].map(annotation);

    vec![
        ("topic", string(task.topic().to_owned())),
        ("id", string(format!("{{{{ .LabelsID }}}}{}", id_suffix(key)))),
        ("message", string(format!("{{{{ or {summary} {message} {description} .ID }}}}"))),
        ("details", string(format!("{{{{ or {description} \"\" }}}}"))),
        ("info", has_level(Level::Info)),
        ("warn", has_level(Level::Warning)),
        ("crit", has_level(Level::Critical)),
        ("for", vec![Value::Duration(rule.pending_period())]),
        ("keepFiringFor", vec![Value::Duration(rule.keep_firing_for())]),
        ("stateChangesOnly", Vec::new()),
    ]
}

/// The condition of the `where` that selects the points of a rule.
pub(crate) fn filter(key: RuleKey) -> Arc<Expr> {
    lambda(&format!("\"{RULE_FIELD}\" == {}", key.number()))
}

fn lambda(source: &str) -> Arc<Expr> {
    tick::parse_lambda(source).expect("a comparison of a field with a literal")
}

/// The ID that a rule's alert node gives to these tags.
pub fn alert_id(key: RuleKey, tags: &TagSet) -> String {
    model::short_id(prometheus_rules::alert_id(tags) + &id_suffix(key))
}

/// Keeps the alerts of rules with the same name and labels apart, so that one cannot resolve the other's.
fn id_suffix(key: RuleKey) -> String {
    if key.twins == 0 { String::new() } else { format!("#{}", key.twins + 1) }
}

impl Definition for RuleGroup {
    fn cadence(&self, _parents: &[Cadence], _edge: EdgeKind) -> Cadence {
        Cadence::default().every(self.0.interval())
    }

    fn validate(&self, _parents: usize) -> Result<(), String> {
        self.0.task.group.check_with_rules()
    }

    fn group_by(&self, _parents: &[GroupBy]) -> GroupBy {
        GroupBy { all: true, ..GroupBy::default() }
    }

    fn is_stateful(&self) -> bool {
        true
    }

    /// One shard evaluates the group.
    fn spans_groups(&self, _edge: EdgeKind) -> bool {
        true
    }

    /// Responses are addressed to the node by name.
    fn is_known_by_name(&self) -> bool {
        true
    }

    fn need(&self, _cx: &Build<'_>, _index: usize) -> Result<Option<Need>, String> {
        Ok(Some(Need::Rules(self.0.clone())))
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        Ok(Box::new(source::Source::new(self.0.clone())))
    }
}
