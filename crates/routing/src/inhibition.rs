//! Inhibition rules, and an index of the firing alerts that are their sources.

use crate::Section;
use crate::matchers::Matchers;
use model::TagSet;
use std::collections::BTreeMap;

#[derive(Clone, Debug)]
pub struct Rule {
    pub source: Matchers,
    pub target: Matchers,
    pub equal: Vec<String>,
}

impl Rule {
    pub fn read(section: &Section<'_>) -> Rule {
        // The name is only for people.
        section.text("name");
        let mut equal = section.texts("equal").unwrap_or_default();
        equal.sort();
        Rule { source: Matchers::read(section, "source_"), target: Matchers::read(section, "target_"), equal }
    }
}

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
