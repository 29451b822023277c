//! What a rule makes of the result of its expression: series to record, or alerts.

use crate::templates::{Context, Expander};
use crate::{Group, Rule, Sample};
use model::TagSet;
use std::collections::{BTreeMap, BTreeSet};

pub const NAME_LABEL: &str = "__name__";

/// The labels that describe a metric, and that an alert therefore lacks. A store with Prometheus' feature
/// `type-and-unit-labels` has the last two.
const METRIC_LABELS: [&str; 3] = [NAME_LABEL, "__type__", "__unit__"];

/// The most alerts of one rule, pending or firing.
pub const ALERTS_MAX: usize = 10_000;

/// The metric whose value is the start of an alert's pending period, in seconds.
pub const ALERTS_FOR_STATE: &str = "ALERTS_FOR_STATE";

/// The limit on the labels and annotations of one rule's alerts.
const BYTES_MAX: usize = 16 << 20;

/// A series for which the expression of an alerting rule holds.
#[derive(Clone, Debug, PartialEq)]
pub struct Instance {
    pub labels: TagSet,
    pub annotations: TagSet,
    pub value: f64,
}

/// The series that a recording rule writes.
pub fn recorded(group: &Group, rule: &Rule, samples: Vec<Sample>) -> Result<Vec<Sample>, String> {
    check_limit(group, samples.len(), "series")?;
    if samples.iter().any(|sample| sample.is_histogram) {
        return Err("its result has native histograms, which Farad cannot record".to_owned());
    }

    let own = recorded_labels(group, rule);
    let relabel = |sample: Sample| Sample { labels: overridden(&sample.labels, &own), ..sample };
    let series: Vec<Sample> = samples.into_iter().map(relabel).collect();

    check_distinct(series.iter().map(|sample| &sample.labels))?;
    Ok(series)
}

/// The labels that a recording rule gives to all its series.
pub(crate) fn recorded_labels<'a>(group: &'a Group, rule: &'a Rule) -> BTreeMap<&'a str, &'a str> {
    let mut own = group.labels_of(rule);
    own.insert(NAME_LABEL, &rule.record);
    own
}

/// The alerts of a rule. They are incomplete if [`Context::take_missing_queries`] returns any afterwards.
pub fn alerts(
    group: &Group,
    rule: &Rule,
    samples: &[Sample],
    context: &Context,
) -> Result<Vec<Instance>, String> {
    check_limit(group, samples.len(), "alerts")?;
    if samples.len() > ALERTS_MAX {
        return Err(format!("it has {} alerts, and {ALERTS_MAX} are allowed for one rule", samples.len()));
    }
    if samples.is_empty() {
        return Ok(Vec::new());
    }

    let labels = Expander::new(&rule.alert, group.labels_of(rule));
    let annotations =
        Expander::new(&rule.alert, rule.annotations.iter().map(|(name, text)| (&**name, &**text)));

    let mut instances = Vec::with_capacity(samples.len());
    let mut bytes = 0;
    for sample in samples {
        let instance = Instance {
            labels: alert_labels(rule, &labels, sample, context),
            annotations: overridden(&TagSet::empty(), &annotations.expand(sample, context)),
            value: sample.value,
        };
        bytes += instance.labels.as_bytes().len() + instance.annotations.as_bytes().len();
        check_bytes(bytes)?;
        instances.push(instance);
    }

    check_distinct(instances.iter().map(|instance| &instance.labels))?;
    Ok(instances)
}

/// `labels` has the templates of the rule's own labels.
pub(crate) fn alert_labels(rule: &Rule, labels: &Expander<'_>, sample: &Sample, context: &Context) -> TagSet {
    let mut own = labels.expand(sample, context);
    own.extend(METRIC_LABELS.map(|name| (name, String::new())));
    own.insert("alertname", rule.alert.clone());
    overridden(&sample.labels, &own)
}

/// An empty value removes a label.
pub(crate) fn overridden(labels: &TagSet, overrides: &BTreeMap<&str, impl AsRef<str>>) -> TagSet {
    let kept = labels.iter().filter(|(name, _)| !overrides.contains_key(name));
    let added = overrides.iter().map(|(name, value)| (*name, value.as_ref()));
    TagSet::new(kept.chain(added).filter(|(_, value)| !value.is_empty()))
}

/// Checks the size of a rule's alerts so far.
pub fn check_bytes(bytes: usize) -> Result<(), String> {
    if bytes > BYTES_MAX {
        return Err(format!(
            "the labels and annotations of its alerts have more than {} MB",
            BYTES_MAX >> 20
        ));
    }
    Ok(())
}

fn check_limit(group: &Group, count: usize, what: &str) -> Result<(), String> {
    match group.limit {
        Some(limit) if limit > 0 && count as i64 > limit => {
            Err(format!("exceeded limit of {limit} with {count} {what}"))
        }
        _ => Ok(()),
    }
}

fn check_distinct<'a>(all: impl Iterator<Item = &'a TagSet>) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    for labels in all {
        if !seen.insert(labels) {
            return Err(format!(
                "several series have the labels {} after the rule's were applied",
                selector(labels)
            ));
        }
    }
    Ok(())
}

/// Such as `up{job="node"}`.
pub fn selector(labels: &TagSet) -> String {
    let others = labels.iter().filter(|(name, _)| *name != NAME_LABEL);
    let pairs: Vec<String> = others.map(|(name, value)| format!("{name}={}", gofmt::quote(value))).collect();
    format!("{}{{{}}}", labels.get(NAME_LABEL).unwrap_or_default(), pairs.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn group(more: Value, rule: Value) -> Group {
        let mut group = json!({"name": "g", "rules": [rule]});
        group.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        serde_json::from_value(group).unwrap()
    }

    fn samples(hosts: &[&str]) -> Vec<Sample> {
        let labels =
            |host| TagSet::new([(NAME_LABEL, "up"), ("host", host), ("rack", "r1"), ("alertname", "inner")]);
        hosts.iter().map(|host| Sample { labels: labels(*host), value: 2.0, is_histogram: false }).collect()
    }

    fn alert_labels(group: &Group, hosts: &[&str]) -> Result<Vec<String>, String> {
        let instances = alerts(group, &group.rules[0], &samples(hosts), &Context::default())?;
        Ok(instances.iter().map(|instance| selector(&instance.labels)).collect())
    }

    #[test]
    fn the_labels_of_a_rule_override_those_of_its_group_and_of_the_series() {
        let labels =
            json!({"team": "rule", "host": "{{ $labels.host | toUpper }}", "rack": "{{ $labels.none }}"});
        let rule = json!({"alert": "A", "expr": "up", "labels": labels});
        let group = group(json!({"labels": {"team": "group", "tier": "{{ $labels.__name__ }}"}}), rule);

        assert_eq!(
            alert_labels(&group, &["a"]).unwrap(),
            [r#"{alertname="A", host="A", team="rule", tier="up"}"#]
        );
    }

    #[test]
    fn an_alert_lacks_the_type_and_the_unit_of_its_metric() {
        let rule =
            json!({"alert": "A", "expr": "m", "labels": {"of": "{{ $labels.__type__ }}", "__unit__": "s"}});
        let group = group(json!({}), rule);
        let labels =
            TagSet::new([(NAME_LABEL, "m"), ("__type__", "gauge"), ("__unit__", "bytes"), ("job", "j")]);
        let sample = Sample { labels, value: 1.0, is_histogram: false };

        let instances = alerts(&group, &group.rules[0], &[sample], &Context::default()).unwrap();
        assert_eq!(selector(&instances[0].labels), r#"{alertname="A", job="j", of="gauge"}"#);
    }

    #[test]
    fn a_recording_rule_renames_its_series_and_has_no_templates() {
        let group =
            group(json!({}), json!({"record": "r", "expr": "up", "labels": {"rack": "", "t": "{{ 1 }}"}}));
        let series = recorded(&group, &group.rules[0], samples(&["a"])).unwrap();
        assert_eq!(selector(&series[0].labels), r#"r{alertname="inner", host="a", t="{{ 1 }}"}"#);

        let histogram = Sample { is_histogram: true, ..samples(&["a"]).remove(0) };
        assert!(
            recorded(&group, &group.rules[0], vec![histogram]).unwrap_err().contains("native histograms")
        );
    }

    #[test]
    fn duplicates_and_too_many_series_fail_a_rule() {
        let limited = group(json!({"limit": 2}), json!({"alert": "A", "expr": "up"}));
        assert_eq!(alert_labels(&limited, &["a", "b"]).unwrap().len(), 2);
        assert_eq!(
            alert_labels(&limited, &["a", "b", "c"]).unwrap_err(),
            "exceeded limit of 2 with 3 alerts"
        );

        let merging = group(json!({}), json!({"alert": "A", "expr": "up", "labels": {"host": "same"}}));
        assert!(
            alert_labels(&merging, &["a", "b"]).unwrap_err().starts_with("several series have the labels")
        );
        assert!(alert_labels(&merging, &["a"; ALERTS_MAX + 1]).unwrap_err().contains("10000 are allowed"));
    }
}
