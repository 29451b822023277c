//! Forgets groups on request, such as those of a retired host. They start from scratch if they report again.

use super::Shard;
use crate::group::Group;
use crate::observation::GroupSelector;
use model::{TagSet, Time};

impl Shard {
    pub fn forget_groups(&mut self, selector: &GroupSelector, now: Time) {
        self.retire(selector, now);

        let mut forgotten = Vec::new();
        for (space, table) in self.spaces.iter().enumerate() {
            let live = (0..table.end()).filter(|group| table.contains(*group));
            let groups: Vec<(u32, Group)> = live.map(|group| (group, table.get(group))).collect();
            let select = |is_selected: &dyn Fn(&TagSet) -> bool| -> Vec<u32> {
                groups
                    .iter()
                    .filter(|(_, group)| is_selected(&group.tags))
                    .map(|(number, _)| *number)
                    .collect()
            };
            let of_all = select(&|tags| selector.selects_in_all_tasks(tags));

            for running in self.tasks.iter_mut() {
                let own = selector
                    .exact
                    .get(&running.task.id)
                    .map(|own| select(&|tags| !tags.is_empty() && own.contains(tags)));
                running.forget(space, &of_all, self.number);
                running.forget(space, own.as_deref().unwrap_or_default(), self.number);
                forgotten.extend(own.into_iter().flatten().map(|group| (space, group)));
            }

            forgotten.extend(of_all.into_iter().map(|group| (space, group)));
        }

        self.release_deleted(forgotten);
        self.due = self.next_due();
    }
}
