//! Checks a rule file that is being applied. Its limits do not hold for groups that are already stored.

use crate::{Group, Rule, RuleFile};
use std::collections::{BTreeMap, BTreeSet};

const GROUPS_MAX: usize = 5_000;
const RULES_MAX: usize = 50_000;

/// The limit on all strings. YAML's aliases and the labels of groups let a small file have many.
const BYTES_MAX: usize = 16 << 20;

/// The limit on one label or annotation. A parsed template can take a hundred times the memory of its source.
const TEMPLATE_BYTES_MAX: usize = 256 << 10;

impl RuleFile {
    pub fn check(&self) -> Result<(), String> {
        let mut size = FileSize::new(&self.store);
        let mut names = BTreeSet::new();
        for group in &self.groups {
            if !names.insert(&group.name) {
                return Err(format!("two groups have the name {:?}", group.name));
            }
            let checked = size.add(group).and_then(|()| group.check_with_rules());
            checked.map_err(|why| format!("group {:?}: {why}", group.name))?;
        }
        Ok(())
    }
}

/// The size of a file's groups so far.
pub struct FileSize {
    /// The length of the store's name, which the task of each group repeats.
    store_bytes: usize,
    groups: usize,
    rules: usize,
    bytes: usize,
}

impl FileSize {
    pub fn new(store: &str) -> FileSize {
        FileSize { store_bytes: store.len(), groups: 0, rules: 0, bytes: 0 }
    }

    /// Counts a group, and fails if the file is then too large. This precedes other checks, whose cost it bounds.
    pub fn add(&mut self, group: &Group) -> Result<(), String> {
        let shared_bytes = bytes_of(&group.labels)?;
        self.groups += 1;
        self.rules += group.rules.len();
        self.bytes += self.store_bytes + group.name.len() + shared_bytes * group.rules.len().max(1);
        for rule in &group.rules {
            self.bytes += rule_bytes(rule).map_err(|why| format!("rule {:?}: {why}", rule.name()))?;
        }

        let too_many = |limit: String| Err(format!("the file has more than {limit}: split it"));
        if self.groups > GROUPS_MAX {
            return too_many(format!("{GROUPS_MAX} groups"));
        }
        if self.rules > RULES_MAX {
            return too_many(format!("{RULES_MAX} rules"));
        }
        if self.bytes > BYTES_MAX {
            return too_many(format!(
                "{} MiB of names, expressions, labels and annotations",
                BYTES_MAX >> 20
            ));
        }
        Ok(())
    }
}

fn rule_bytes(rule: &Rule) -> Result<usize, String> {
    Ok(rule.name().len() + rule.expr.len() + bytes_of(&rule.labels)? + bytes_of(&rule.annotations)?)
}

fn bytes_of(pairs: &BTreeMap<String, String>) -> Result<usize, String> {
    if let Some((name, _)) = pairs.iter().find(|(_, text)| text.len() > TEMPLATE_BYTES_MAX) {
        return Err(format!("the value of {name} is longer than {} KiB", TEMPLATE_BYTES_MAX >> 10));
    }
    Ok(pairs.iter().map(|(name, text)| name.len() + text.len()).sum())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Each group has a label with a value of `label_bytes`.
    fn file(groups: usize, rules: usize, label_bytes: usize) -> RuleFile {
        let rules = vec![json!({"record": "r", "expr": "up"}); rules];
        let group = |number| json!({"name": format!("g{number}"), "labels": {"l": "x".repeat(label_bytes)}, "rules": rules});
        serde_json::from_value(json!({"groups": Vec::from_iter((0..groups).map(group))})).unwrap()
    }

    #[test]
    fn a_file_is_refused_just_beyond_each_limit() {
        for (largest, too_large, cause) in [
            (file(5000, 0, 0), file(5001, 0, 0), "more than 5000 groups"),
            (file(2, 25_000, 0), file(2, 25_001, 0), "more than 50000 rules"),
            (file(1, 1, 256 << 10), file(1, 1, (256 << 10) + 1), "the value of l is longer than 256 KiB"),
            (file(1, 127, 128 << 10), file(1, 128, 128 << 10), "more than 16 MiB"),
        ] {
            assert_eq!(largest.check(), Ok(()), "{cause}");
            assert!(too_large.check().unwrap_err().contains(cause), "{cause}");
            // This is the check of a stored group.
            assert!(too_large.groups.iter().all(|group| group.check_with_rules().is_ok()));
        }
    }
}
