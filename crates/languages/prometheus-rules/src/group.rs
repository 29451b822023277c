//! Groups and rules, with the keys of Prometheus' files. Tasks store them in this form, so it is a format.
//!
//! Keys of the type `()` have no effect. They are read but never stored, so a member of an earlier release can run the group.

mod vmalert;

use crate::duration::Duration;
use crate::templates;
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;

/// The groups of one file, and how they run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RuleFile {
    /// The name of a `[[prometheus]]` section. Empty for the first one.
    #[serde(default)]
    pub store: String,
    /// Its alerts are not routed, and it writes nothing.
    #[serde(default)]
    pub shadow: bool,
    pub groups: Vec<Group>,
}

/// `R` lets a parser attach positions to the rules.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, bound(deserialize = "R: Deserialize<'de>"))]
pub struct Group<R = Rule> {
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval: Option<Duration>,
    /// The aliases are those of Mimir and vmalert.
    #[serde(
        default,
        alias = "evaluation_delay",
        alias = "eval_delay",
        skip_serializing_if = "Option::is_none"
    )]
    pub query_offset: Option<Duration>,
    /// The most series of one rule's result. 0 is no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<i64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partial_response_strategy: Option<PartialResponse>,
    #[serde(default, deserialize_with = "strings", skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    #[serde(default, deserialize_with = "or_default")]
    pub rules: Vec<R>,

    // The remaining keys are vmalert's.
    #[serde(default, skip_serializing, deserialize_with = "ignore")]
    concurrency: (),
    #[serde(default, skip_serializing, deserialize_with = "ignore")]
    debug: (),
    #[serde(default, skip_serializing, deserialize_with = "vmalert::query_language")]
    r#type: (),
    #[serde(default, skip_serializing, deserialize_with = "vmalert::eval_alignment")]
    eval_alignment: (),
    #[serde(default, skip_serializing, deserialize_with = "vmalert::eval_offset")]
    eval_offset: (),
    #[serde(default, skip_serializing, deserialize_with = "vmalert::params")]
    params: (),
    #[serde(default, skip_serializing, deserialize_with = "vmalert::headers")]
    headers: (),
    #[serde(default, skip_serializing, deserialize_with = "vmalert::notifier_headers")]
    notifier_headers: (),
    #[serde(default, skip_serializing, deserialize_with = "vmalert::tenant")]
    tenant: (),
}

/// What Thanos' ruler does with a result for which some data was unavailable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PartialResponse {
    #[serde(alias = "WARN", alias = "Warn")]
    Warn,
    #[serde(alias = "ABORT", alias = "Abort", alias = "")]
    Abort,
}

/// Exactly one of `record` and `alert` is set.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Rule {
    #[serde(deserialize_with = "or_default", skip_serializing_if = "String::is_empty")]
    pub record: String,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "String::is_empty")]
    pub alert: String,
    #[serde(deserialize_with = "or_default")]
    pub expr: String,
    #[serde(rename = "for", skip_serializing_if = "Option::is_none")]
    pending: Option<Duration>,
    #[serde(skip_serializing_if = "Option::is_none")]
    keep_firing_for: Option<Duration>,
    #[serde(deserialize_with = "strings", skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    #[serde(deserialize_with = "strings", skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
    /// The help text, type and unit of a recorded metric. Farad writes only its samples.
    #[serde(skip_serializing, deserialize_with = "ignore")]
    metadata: (),
    /// vmalert's keys, which do not change results.
    #[serde(skip_serializing, deserialize_with = "ignore")]
    debug: (),
    #[serde(skip_serializing, deserialize_with = "ignore")]
    update_entries_limit: (),
}

/// Identifies a rule across edits as Prometheus does: by its name and labels, and then by its order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RuleKey {
    hash: u64,
    /// The number of earlier rules in its group with the same name and labels.
    pub twins: u32,
}

impl RuleKey {
    /// Stands for the series `ALERTS` and `ALERTS_FOR_STATE` of a group.
    pub const ALERTS: RuleKey = RuleKey { hash: 0, twins: u32::MAX };

    /// The key as a positive number, for a field.
    pub fn number(self) -> i64 {
        self.hash.wrapping_add(self.twins.into()) as i64 & i64::MAX
    }
}

/// YAML has null for a key without a value.
fn or_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(input: D) -> Result<T, D::Error> {
    Ok(Option::deserialize(input)?.unwrap_or_default())
}

fn strings<'de, D: Deserializer<'de>>(input: D) -> Result<BTreeMap<String, String>, D::Error> {
    let pairs: BTreeMap<String, Option<String>> = or_default(input)?;
    Ok(pairs.into_iter().map(|(name, value)| (name, value.unwrap_or_default())).collect())
}

fn ignore<'de, D: Deserializer<'de>>(input: D) -> Result<(), D::Error> {
    IgnoredAny::deserialize(input).map(drop)
}

impl<R> Group<R> {
    /// Checks the group's own keys.
    pub fn check(&self) -> Result<(), String> {
        if self.name.is_empty() {
            return Err("a group needs a name".to_owned());
        }
        check_label_names(&self.labels)
    }

    pub fn map_rules<T>(self, convert: impl FnMut(R) -> T) -> Group<T> {
        Group {
            name: self.name,
            interval: self.interval,
            query_offset: self.query_offset,
            limit: self.limit,
            partial_response_strategy: self.partial_response_strategy,
            labels: self.labels,
            rules: self.rules.into_iter().map(convert).collect(),
            concurrency: (),
            debug: (),
            r#type: (),
            eval_alignment: (),
            eval_offset: (),
            params: (),
            headers: (),
            notifier_headers: (),
            tenant: (),
        }
    }
}

impl Group {
    pub fn check_with_rules(&self) -> Result<(), String> {
        self.check()?;
        self.rules.iter().try_for_each(Rule::check)
    }

    pub fn accepts_partial_results(&self) -> bool {
        self.partial_response_strategy == Some(PartialResponse::Warn)
    }

    /// A rule's labels, with those of the group that it does not override.
    pub fn labels_of<'a>(&'a self, rule: &'a Rule) -> BTreeMap<&'a str, &'a str> {
        self.labels.iter().chain(&rule.labels).map(|(name, value)| (&**name, &**value)).collect()
    }

    /// The labels that every alert of a rule has.
    pub fn constant_labels<'a>(&'a self, rule: &'a Rule) -> BTreeMap<&'a str, &'a str> {
        let mut labels = self.labels_of(rule);
        labels.insert("alertname", &rule.alert);
        labels.retain(|_, value| !value.is_empty() && templates::is_plain(value));
        labels
    }

    /// The key of each rule.
    pub fn keys(&self) -> Vec<RuleKey> {
        let mut counts: BTreeMap<u64, u32> = BTreeMap::new();
        let mut keys = Vec::with_capacity(self.rules.len());
        for rule in &self.rules {
            let identity = serde_json::to_vec(&(&rule.record, &rule.alert, self.labels_of(rule)));
            let hash = xxhash_rust::xxh3::xxh3_64(&identity.expect("strings always encode"));

            let count = counts.entry(hash).or_default();
            keys.push(RuleKey { hash, twins: *count });
            *count += 1;
        }
        keys
    }
}

impl Rule {
    pub fn is_alerting(&self) -> bool {
        !self.alert.is_empty()
    }

    pub fn name(&self) -> &str {
        if self.is_alerting() { &self.alert } else { &self.record }
    }

    /// `for`, in nanoseconds.
    pub fn pending_period(&self) -> i64 {
        self.pending.map_or(0, |period| period.0)
    }

    /// In nanoseconds.
    pub fn keep_firing_for(&self) -> i64 {
        self.keep_firing_for.map_or(0, |period| period.0)
    }

    /// Checks everything but the syntax of the expression, on which the store decides.
    pub fn check(&self) -> Result<(), String> {
        if self.record.is_empty() == self.alert.is_empty() {
            return Err("a rule needs either record or alert".to_owned());
        }

        let checked = if self.is_alerting() { self.check_templates() } else { self.check_recording() };
        checked
            .and_then(|()| check_label_names(&self.labels))
            .and_then(
                |()| if self.expr.trim().is_empty() { Err("expr is missing".to_owned()) } else { Ok(()) },
            )
            .map_err(|why| format!("rule {:?}: {why}", self.name()))
    }

    fn check_recording(&self) -> Result<(), String> {
        if !self.annotations.is_empty() || self.pending_period() > 0 || self.keep_firing_for() > 0 {
            return Err("a recording rule cannot have annotations, for or keep_firing_for".to_owned());
        }
        if self.record.contains(['{', '}']) {
            return Err("record is the name of a metric: move its labels to the key labels".to_owned());
        }
        Ok(())
    }

    fn check_templates(&self) -> Result<(), String> {
        for (kind, pairs) in [("label", &self.labels), ("annotation", &self.annotations)] {
            for (name, text) in pairs {
                templates::check(text, &self.alert).map_err(|why| format!("{kind} {name}: {why}"))?;
            }
        }
        Ok(())
    }
}

fn check_label_names(labels: &BTreeMap<String, String>) -> Result<(), String> {
    match labels.keys().find(|name| name.is_empty() || *name == "__name__") {
        Some(name) => Err(format!("{name:?} cannot be the name of a label")),
        None => Ok(()),
    }
}
