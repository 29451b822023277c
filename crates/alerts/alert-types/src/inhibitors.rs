//! Inhibition of alerts by other alerts: `.inhibit('category', 'tag', ...)`. While a group of an alert is not
//! OK, alerts of that category with equal values of the tags are not handled.

use crate::Table;
use model::{Event, Inhibitor, Name, TagSet};
use std::collections::BTreeMap;

/// A group of an alert node: task, node, group id.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct InhibitorSource {
    pub task: Name,
    pub node: Name,
    pub group: Name,
}

impl InhibitorSource {
    pub fn of(event: &Event) -> InhibitorSource {
        InhibitorSource { task: event.task.clone(), node: event.node.clone(), group: event.group.clone() }
    }

    /// True if an alert with these tags belongs to the group.
    pub fn has_group_of(&self, tags: &TagSet) -> bool {
        let own = self.group.rsplit('\n').next().unwrap_or_default();
        let rest = tags.iter().fold(own, |rest, (key, value)| {
            let after = rest.strip_prefix(key).and_then(|rest| rest.strip_prefix('=')?.strip_prefix(value));
            after.and_then(|after| after.strip_prefix(',').or(after.is_empty().then_some(""))).unwrap_or(rest)
        });
        // What remains of a group without tags is the name of its measurement.
        rest.is_empty() || !own.contains('=')
    }
}

/// Counts of the groups that inhibit, by the names of the tags and then by their values.
type ByTags = BTreeMap<Vec<Name>, BTreeMap<Vec<Name>, u32>>;

#[derive(Clone, Debug, Default)]
pub struct Inhibitors {
    by_source: Table<InhibitorSource, Vec<Inhibitor>>,
    by_category: BTreeMap<Name, ByTags>,
}

impl Inhibitors {
    /// Replaces the inhibitors of a group. Returns those that no group holds any more.
    pub fn set(&mut self, source: InhibitorSource, holds: Vec<Inhibitor>) -> Vec<Inhibitor> {
        for inhibitor in &holds {
            self.count(inhibitor, true);
        }
        let mut released = self.by_source.remove(&source).unwrap_or_default();
        released.retain(|inhibitor| !self.count(inhibitor, false));
        if !holds.is_empty() {
            self.by_source.insert(source, holds);
        }
        released
    }

    pub fn take_changed(&mut self) -> impl Iterator<Item = InhibitorSource> + use<> {
        self.by_source.take_changed()
    }

    /// The groups of a task that have inhibitors.
    pub fn of_task(&self, task: &str) -> impl Iterator<Item = &InhibitorSource> {
        let first = InhibitorSource { task: task.into(), node: "".into(), group: "".into() };
        let from = self.by_source.range(first..).map(|(source, _)| source);
        from.take_while(move |source| *source.task == *task)
    }

    /// All groups that have inhibitors, in order.
    pub fn iter(&self) -> impl Iterator<Item = (&InhibitorSource, &[Inhibitor])> {
        self.by_source.iter().map(|(source, holds)| (source, holds.as_slice()))
    }

    pub fn of(&self, source: &InhibitorSource) -> &[Inhibitor] {
        self.by_source.get(source).map_or_default(Vec::as_slice)
    }

    /// An inhibitor that holds back an alert with this category and these tags.
    pub fn holding(&self, category: &str, tags: &TagSet) -> Option<Inhibitor> {
        let (category, by_tags) = self.by_category.get_key_value(category)?;
        by_tags.iter().find_map(|(names, by_values)| {
            let values: Vec<Name> =
                names.iter().map(|name| tags.get(name).unwrap_or_default().into()).collect();
            let is_held = by_values.contains_key(&values);
            is_held.then(|| Inhibitor {
                category: category.clone(),
                tags: names.iter().cloned().zip(values).collect(),
            })
        })
    }

    /// Returns true if any group holds the inhibitor afterwards.
    fn count(&mut self, inhibitor: &Inhibitor, up: bool) -> bool {
        let (names, values): (Vec<Name>, Vec<Name>) = inhibitor.tags.iter().cloned().unzip();
        let by_tags = self.by_category.entry(inhibitor.category.clone()).or_default();
        let by_values = by_tags.entry(names.clone()).or_default();
        let count = by_values.entry(values.clone()).or_default();
        *count = if up { *count + 1 } else { count.saturating_sub(1) };

        if *count > 0 {
            return true;
        }

        by_values.remove(&values);
        if by_values.is_empty() {
            by_tags.remove(&names);
        }
        if by_tags.is_empty() {
            self.by_category.remove(&inhibitor.category);
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn source(task: &str, group: &str) -> InhibitorSource {
        InhibitorSource { task: task.into(), node: "alert2".into(), group: group.into() }
    }

    fn inhibitor(category: &str, tags: &[(&str, &str)]) -> Inhibitor {
        let tags = tags.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
        Inhibitor { category: category.into(), tags }
    }

    #[test]
    fn a_group_has_the_alerts_with_its_tags() {
        let tags = TagSet::new([("dc", "x,y"), ("host", "a"), ("path", "/")]);
        for group in ["", "cpu", "host=a", "cpu\nhost=a", "dc=x,y,path=/"] {
            assert!(source("t", group).has_group_of(&tags), "{group:?}");
        }
        for group in ["host=ab", "host=", "dc=x,host=a", "host=a,rack=1"] {
            assert!(!source("t", group).has_group_of(&tags), "{group:?}");
        }
    }

    #[test]
    fn category_and_all_tags_must_be_equal() {
        let mut inhibitors = Inhibitors::default();
        inhibitors.set(source("a", "h=x"), vec![inhibitor("svc", &[("h", "x"), ("dc", "")])]);
        for (category, tags, held) in [
            ("svc", vec![("h", "x")], true),
            ("svc", vec![("h", "x"), ("other", "y")], true),
            ("svc", vec![("h", "x"), ("dc", "1")], false),
            ("svc", vec![("h", "y")], false),
            ("svc", vec![], false),
            ("host", vec![("h", "x")], false),
        ] {
            assert_eq!(
                inhibitors.holding(category, &TagSet::new(tags.clone())).is_some(),
                held,
                "{category} {tags:?}"
            );
        }

        inhibitors.set(source("a", ""), vec![inhibitor("host", &[])]);
        assert!(
            inhibitors.holding("host", &TagSet::empty()).is_some(),
            "without tags all of a category are held back"
        );
    }

    #[test]
    fn each_of_several_groups_counts() {
        let mut inhibitors = Inhibitors::default();
        let tags = TagSet::new([("h", "x")]);
        for (task, group) in [("a", "h=x,s=1"), ("a", "h=x,s=2"), ("b", "h=x")] {
            inhibitors.set(source(task, group), vec![inhibitor("svc", &[("h", "x")])]);
        }

        inhibitors.set(source("b", "h=x"), Vec::new());
        assert_eq!(inhibitors.of_task("a").count(), 2);
        assert_eq!(inhibitors.set(source("a", "h=x,s=1"), Vec::new()), []);
        assert_eq!(inhibitors.holding("svc", &tags), Some(inhibitor("svc", &[("h", "x")])));
        assert_eq!(inhibitors.set(source("a", "h=x,s=2"), Vec::new()), [inhibitor("svc", &[("h", "x")])]);
        assert!(inhibitors.holding("svc", &tags).is_none() && inhibitors.by_category.is_empty());
    }

    proptest! {
        /// Compares with a plain list.
        #[test]
        fn as_a_plain_list(changes in prop::collection::vec((0..3u8, 0..3u8, prop::collection::vec((0..2u8, 0..3u8, 0..3u8), 0..3)), 0..30)) {
            let mut inhibitors = Inhibitors::default();
            let mut plain: BTreeMap<(u8, u8), Vec<Inhibitor>> = BTreeMap::new();
            for (task, group, holds) in changes {
                let value = |v: u8| ["", "x", "y"][v as usize];
                let holds: Vec<Inhibitor> = holds.iter().map(|&(category, a, b)| {
                    let tags = [("a", value(a)), ("b", value(b))];
                    inhibitor(["c", "d"][category as usize], &tags[..usize::from(a)])
                }).collect();
                inhibitors.set(source(&task.to_string(), &group.to_string()), holds.clone());
                plain.insert((task, group), holds);
                for category in ["c", "d"] {
                    for (a, b) in (0..9).map(|n| (value(n / 3), value(n % 3))) {
                        let tags = TagSet::new([("a", a), ("b", b)].into_iter().filter(|(_, v)| !v.is_empty()));
                        let held = plain.values().flatten().any(|i| {
                            *i.category == *category
                                && i.tags.iter().all(|(name, v)| tags.get(name).unwrap_or_default() == &**v)
                        });
                        prop_assert_eq!(inhibitors.holding(category, &tags).is_some(), held);
                    }
                }
            }
        }
    }
}
