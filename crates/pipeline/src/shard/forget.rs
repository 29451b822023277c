//! Forgets groups on request, such as those of a retired host. They start from scratch if they report again.

use super::Shard;
use crate::group::GroupTable;
use model::{Name, TagSet};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The groups that have all of these tags. Without tags it selects none.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct GroupSelector {
    /// `None` selects groups of all tasks.
    pub task: Option<Name>,
    pub tags: TagSet,
}

/// The values that are selected, by the names of their tags.
type Selected<'a> = BTreeMap<Vec<&'a str>, BTreeSet<&'a TagSet>>;

impl Shard {
    pub fn forget_groups(&mut self, selectors: &[GroupSelector]) {
        let mut by_task: BTreeMap<Option<&Name>, Selected<'_>> = BTreeMap::new();
        for GroupSelector { task, tags } in selectors.iter().filter(|selector| !selector.tags.is_empty()) {
            let names = tags.iter().map(|(name, _)| name).collect();
            by_task.entry(task.as_ref()).or_default().entry(names).or_default().insert(tags);
        }
        let mut forgotten = Vec::new();
        for (task, selected) in by_task {
            for (space, table) in self.spaces.iter().enumerate() {
                let groups = matching(table, &selected);
                let tasks =
                    self.tasks.iter_mut().filter(|running| task.is_none_or(|id| *id == running.task.id));
                tasks.for_each(|running| running.forget(space, &groups, self.number));
                forgotten.extend(groups.into_iter().map(|group| (space, group)));
            }
        }
        self.release_deleted(forgotten);
        self.due = self.next_due();
    }
}

fn matching(table: &GroupTable, selected: &Selected<'_>) -> Vec<u32> {
    let is_selected = |group: &u32| {
        let tags = table.get(*group).tags;
        selected.iter().any(|(names, values)| values.contains(&tags.project(names)))
    };
    (0..table.end()).filter(|group| table.contains(*group)).filter(is_selected).collect()
}
