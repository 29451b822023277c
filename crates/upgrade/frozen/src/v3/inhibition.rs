//! The firing alerts that are sources of inhibition rules.

use model::TagSet;
use routing::Rule;
use std::collections::BTreeMap;

/// The number of firing sources, by rule, values of its `equal` labels, and whether they are targets too.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sources(BTreeMap<(usize, TagSet, bool), isize>);

impl Sources {
    /// `change` is 1 for an alert that fires, and -1 when it ends.
    pub fn count(&mut self, rules: &[Rule], labels: &TagSet, change: isize) {
        for (at, rule) in rules.iter().enumerate().filter(|(_, rule)| rule.source.matches(labels)) {
            let key = (at, labels.project(&rule.equal), rule.target.matches(labels));
            let count = self.0.remove(&key).unwrap_or(0) + change;
            if count > 0 {
                self.0.insert(key, count);
            }
        }
    }

    /// Alerts that match both sides of a rule do not inhibit each other.
    pub fn inhibit(&self, rules: &[Rule], labels: &TagSet) -> bool {
        rules.iter().enumerate().filter(|(_, rule)| rule.target.matches(labels)).any(|(at, rule)| {
            let fires = |is_target| self.0.contains_key(&(at, labels.project(&rule.equal), is_target));
            fires(false) || !rule.source.matches(labels) && fires(true)
        })
    }
}
