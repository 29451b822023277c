//! An isolated member cannot distinguish a silent group from one that writes to other members. It judges the groups that it has seen
//! during the isolation. It also judges those that wrote to it just before, as long as most of them still do.

use super::{Census, PointCount, Stats};
use crate::node::{Cx, Isolation};
use crate::state::States;
use model::TagSet;
use std::collections::{BTreeMap, BTreeSet};

impl PointCount {
    pub(super) fn note_seen(&mut self, first_isolated: u64) {
        self.is_seen |= self.entry >= first_isolated;
    }
}

/// The member's isolation and its first entry in this shard. `None` if the current entry is not from an isolation.
pub(super) fn current_isolation<'s>(stats: &'s Stats, cx: &Cx<'_>) -> Option<(&'s Isolation, u64)> {
    let isolation = stats.isolation.as_deref()?;
    Some((isolation, isolation.began_by(cx.identity)?))
}

/// Marks the groups that wrote to this member before its isolation, for a census.
pub(super) fn mark_local_groups(stats: &Stats, cx: &Cx<'_>, states: &mut States<PointCount>) {
    let Some((isolation, first)) = current_isolation(stats, cx) else { return };
    for group in wrote_before(isolation, stats.interval, cx, &states.used()) {
        let sent = states.get(group);
        sent.is_local = true;
        sent.note_seen(first);
    }
}

/// The groups to report in this count. `None` if the member is isolated and can judge none. `census` has the groups of all shards,
/// if there are several.
pub(super) fn judged(
    stats: &Stats,
    cx: &Cx<'_>,
    states: &mut States<PointCount>,
    census: Option<Census>,
) -> Option<Vec<u32>> {
    let mut groups = states.used();
    let Some((isolation, first)) = current_isolation(stats, cx) else {
        // A cluster that was recovered from an isolated member has its marks.
        for &group in &groups {
            if states.peek(group).is_some_and(|count| count.is_seen) {
                states.get(group).is_seen = false;
            }
        }
        return Some(groups);
    };

    let local = wrote_before(isolation, stats.interval, cx, &groups);
    let active = local.iter().filter(|group| states.peek(**group).is_some_and(|sent| sent.entry >= first));
    let most_are_active = match census {
        Some(census) => census.active * 2 > census.local,
        None => active.count() * 2 > local.len(),
    };

    groups.retain(|group| {
        let sent = states.get(*group);
        sent.note_seen(first);
        sent.entry = 0;
        sent.is_seen || (most_are_active && local.contains(group))
    });
    (!groups.is_empty()).then_some(groups)
}

/// The groups that wrote to this member in the last two intervals with quorum. The cluster has reported those that were silent
/// for longer. A member that had no writers, as after a start without quorum, may get those of any group.
fn wrote_before(isolation: &Isolation, interval: i64, cx: &Cx<'_>, groups: &[u32]) -> BTreeSet<u32> {
    if isolation.series.is_empty() {
        return groups.iter().copied().collect();
    }

    let recent = || isolation.series.iter().filter(|(_, age)| *age <= interval.saturating_mul(2));
    let mut by_keys: BTreeMap<Vec<String>, BTreeSet<TagSet>> = BTreeMap::new();
    let is_local = |group: &u32| {
        let tags = cx.group(*group).tags;
        let keys = tags.iter().map(|(key, _)| key.to_owned()).collect();
        let project = |keys: &Vec<String>| recent().map(|(series, _)| series.project(keys)).collect();
        by_keys.entry(keys).or_insert_with_key(project).contains(&tags)
    };
    groups.iter().copied().filter(is_local).collect()
}
