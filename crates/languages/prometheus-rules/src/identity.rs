//! Matches the series of an expression with the alerts or recorded series that they have caused at other times.
//!
//! An identity has the labels of an alert, without those whose templates can change while its series stays the same.

use crate::results::{alert_labels, overridden, recorded_labels};
use crate::templates::{self, Context, Expander};
use crate::{Group, Rule, Sample};
use model::TagSet;

/// A template with one of these words may depend on more than the labels of its series.
const VOLATILE_WORDS: [&str; 4] = ["value", "Value", "query", "now"];

fn is_volatile(text: &str) -> bool {
    !templates::is_plain(text) && VOLATILE_WORDS.iter().any(|word| text.contains(word))
}

/// Whether the labels of a rule's alerts may depend on further queries.
pub fn labels_make_queries(group: &Group, rule: &Rule) -> bool {
    group.labels_of(rule).values().any(|text| !templates::is_plain(text) && text.contains("query"))
}

/// The identity of an alert or of a recorded series.
pub fn of_output(group: &Group, rule: &Rule, labels: &TagSet) -> TagSet {
    if !rule.is_alerting() {
        return labels.clone();
    }

    let template = |name: &str| rule.labels.get(name).or(group.labels.get(name));
    TagSet::new(labels.iter().filter(|(name, _)| !template(name).is_some_and(|text| is_volatile(text))))
}

/// Gives the identities of a rule's series.
pub struct Identifier<'a> {
    group: &'a Group,
    rule: &'a Rule,
    labels: Expander<'a>,
    context: Context,
}

impl<'a> Identifier<'a> {
    pub fn new(group: &'a Group, rule: &'a Rule, context: Context) -> Identifier<'a> {
        let stable = group.labels_of(rule).into_iter().filter(|(_, text)| !is_volatile(text));
        Identifier { group, rule, labels: Expander::new(&rule.alert, stable), context }
    }

    pub fn of_series(&self, labels: &TagSet) -> TagSet {
        if !self.rule.is_alerting() {
            return overridden(labels, &recorded_labels(self.group, self.rule));
        }

        let sample = Sample { labels: labels.clone(), value: 0.0, is_histogram: false };
        of_output(self.group, self.rule, &alert_labels(self.rule, &self.labels, &sample, &self.context))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::{alerts, selector};
    use serde_json::json;

    #[test]
    fn a_series_and_its_alert_have_one_identity_whatever_the_value() {
        let labels = json!({"host": "{{ $labels.host | toUpper }}", "size": "{{ $value }}", "team": "db"});
        let rule = json!({"alert": "A", "expr": "m", "labels": labels});
        let group: Group = serde_json::from_value(json!({"name": "g", "rules": [rule]})).unwrap();
        let rule = &group.rules[0];

        let series = TagSet::new([("__name__", "m"), ("host", "db1"), ("size", "own")]);
        let sample = Sample { labels: series.clone(), value: 7.0, is_histogram: false };
        let alert = alerts(&group, rule, &[sample], &Context::default()).unwrap().remove(0);

        let identity = Identifier::new(&group, rule, Context::default()).of_series(&series);
        assert_eq!(selector(&identity), r#"{alertname="A", host="DB1", team="db"}"#);
        assert_eq!(of_output(&group, rule, &alert.labels), identity);
    }
}
