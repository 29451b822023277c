//! Computes new tags and groups for points, for nodes that change tags. Points of one series have the same
//! tags, and points of one group go to the same group, so each result is computed once and cached.

use crate::edge::Run;
use crate::group::Group;
use crate::node::Cx;
use model::{Rows, SeriesTable, TagColumn, TagSet};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Series with numbers from here on are not cached, which bounds the memory. Their tags are computed for each
/// point. Few servers have so many series.
pub(super) const REMEMBERED: usize = 1 << 17;

/// Results by series and group. They are not saved, because they can be computed again at any time.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Memory {
    #[serde(skip)]
    series: Vec<Option<CacheEntry>>,
    /// For each group of the input, the run in which it was last looked up, and its new number. The numbers
    /// may belong to other groups by the next run.
    #[serde(skip)]
    groups: Vec<(u32, u32)>,
    /// Number of the current run or batch.
    #[serde(skip)]
    run: u32,
}

#[derive(Debug)]
struct CacheEntry {
    /// The tags of the series, to notice when its number has been given to another series.
    from: TagSet,
    to: TagSet,
    changes: u32,
    /// The run in which `from` was last checked.
    run: u32,
}

impl CacheEntry {
    /// `change` returns the new tags and how many were added or removed, or `None` for no change.
    fn of(tags: &TagSet, change: impl Fn(&TagSet) -> Option<(TagSet, u32)>) -> CacheEntry {
        let (to, changes) = change(tags).unwrap_or_else(|| (tags.clone(), 0));
        CacheEntry { from: tags.clone(), to, changes, run: 0 }
    }
}

impl Memory {
    fn next_run(&mut self) {
        self.run = self.run.wrapping_add(1);
        if self.run == 0 {
            // The numbers of runs have wrapped around and would match old entries.
            *self = Memory { run: 1, ..Memory::default() };
        }
    }

    /// Applies `change` to the tags of the rows. Returns the new tags and how many tags changed, or `None` if
    /// no row changed.
    pub fn retag(
        &mut self,
        rows: &Rows,
        series: &SeriesTable,
        change: impl Fn(&TagSet) -> Option<(TagSet, u32)>,
    ) -> Option<(TagColumn, u64)> {
        let mut changes = 0;
        let mut take = |known: &CacheEntry| {
            changes += u64::from(known.changes);
            known.to.clone()
        };

        let sets: Vec<TagSet> = match &rows.tags {
            TagColumn::Sets(sets) => sets.iter().map(|tags| take(&CacheEntry::of(tags, &change))).collect(),
            TagColumn::Series(ids) => {
                if !self.learn(ids, series, &change) {
                    return None;
                }
                let known = |&id: &u32| match self.series.get(id as usize) {
                    Some(Some(known)) => take(known),
                    _ => take(&CacheEntry::of(&series.get(id).tags, &change)),
                };
                ids.iter().map(known).collect()
            }
        };
        (changes > 0).then(|| (TagColumn::Sets(Arc::new(sets)), changes))
    }

    /// Adds missing series to the cache. Returns false if none of these series changes.
    fn learn(
        &mut self,
        ids: &[u32],
        series: &SeriesTable,
        change: impl Fn(&TagSet) -> Option<(TagSet, u32)>,
    ) -> bool {
        self.next_run();
        let mut any = false;
        for &id in ids {
            let at = id as usize;
            if at >= REMEMBERED {
                any = true;
                continue;
            }

            if at >= self.series.len() {
                self.series.resize_with(at + 1, || None);
            }

            let known = match &mut self.series[at] {
                Some(known) if known.run == self.run => known,
                known => check(known, self.run, &series.get(id).tags, &change),
            };
            any |= known.changes > 0;
        }
        any
    }

    /// Moves the points to the groups that `change` returns; `None` keeps the group.
    pub fn regroup(&mut self, cx: &mut Cx<'_>, run: &mut Run, change: impl Fn(&Group) -> Option<Group>) {
        self.next_run();
        if self.groups.len() < run.groups_end as usize {
            self.groups.resize(run.groups_end as usize, (0, 0));
        }

        let mut moved = false;
        for &group in run.groups.iter() {
            let known = &mut self.groups[group as usize];
            if known.0 != self.run {
                *known = (self.run, new_group(cx, group, &change));
                moved |= known.1 != group;
            }
        }

        if moved {
            let groups: Vec<u32> = run.groups.iter().map(|&group| self.groups[group as usize].1).collect();
            run.groups_end = groups.iter().max().map_or(0, |max| max + 1);
            run.groups = Arc::new(groups);
        }
    }
}

/// Returns the cached result of a series. Computes it again if the number now belongs to another series.
fn check<'a>(
    known: &'a mut Option<CacheEntry>,
    run: u32,
    tags: &TagSet,
    change: impl Fn(&TagSet) -> Option<(TagSet, u32)>,
) -> &'a mut CacheEntry {
    if known.as_ref().is_some_and(|known| known.from != *tags) {
        *known = None;
    }
    let known = known.get_or_insert_with(|| CacheEntry::of(tags, change));
    known.run = run;
    known
}

fn new_group(cx: &mut Cx<'_>, group: u32, change: impl Fn(&Group) -> Option<Group>) -> u32 {
    let old = cx.group(group);
    match change(&old) {
        None if cx.space_in == cx.space_out => group,
        changed => cx.spaces[cx.space_out].intern(changed.unwrap_or(old)),
    }
}
