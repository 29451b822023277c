//! Decides which shard a point of a task goes to.
//!
//! All points of a group must be in the same shard at every stateful node. So the tags that decide the shard
//! are those by which *every* stateful node groups. If there are none, the whole task is in one shard.

use crate::group::GroupBy;
use model::{Name, TagSet};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

/// The way in which the points of a task are spread over shards.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Placement {
    /// All points go to one shard, which the task's id decides.
    Whole(Name),
    /// By the values of these tags.
    Tags(Vec<Name>),
    /// By the values of all tags but these.
    AllBut(Vec<Name>),
    /// By this tag alone, or as the other placement does if a point lacks it.
    Preferring(Name, Box<Placement>),
}

impl Placement {
    /// The shard, of `shards`, that takes a point with these tags.
    pub fn shard(&self, tags: &TagSet, shards: u32) -> u32 {
        if shards == 1 {
            return 0;
        }

        let hash = match self {
            Placement::Whole(task) => xxh3_64(task.as_bytes()),
            Placement::Tags(keys) => tags.with_projection(keys, xxh3_64),
            Placement::Preferring(key, otherwise) if tags.get(key).is_none_or(str::is_empty) => {
                return otherwise.shard(tags, shards);
            }
            Placement::Preferring(key, _) => tags.with_projection(&[key], xxh3_64),
            Placement::AllBut(keys) if keys.is_empty() => xxh3_64(tags.as_bytes()),
            Placement::AllBut(keys) => {
                let kept = tags.iter().filter(|(key, _)| !keys.iter().any(|k| **k == **key));
                xxh3_64(TagSet::new(kept).as_bytes())
            }
        };
        (hash % u64::from(shards)) as u32
    }

    /// The shard, of `shards`, that takes all points, if there is one whatever their tags.
    pub fn fixed_shard(&self, shards: u32) -> Option<u32> {
        matches!(self, Placement::Whole(_)).then(|| self.shard(&TagSet::empty(), shards))
    }

    /// Keeps the points with the same value of `tag` together, if no group has several values. An agent's write then goes to
    /// one shard instead of many.
    pub fn preferring(self, tag: &Name) -> Placement {
        match &self {
            Placement::Tags(tags) if tags.len() > 1 && tags.contains(tag) => {}
            Placement::AllBut(out) if !out.contains(tag) => {}
            _ => return self,
        }
        Placement::Preferring(tag.clone(), Box::new(self))
    }

    /// Without any tag left, the task's id decides.
    pub(crate) fn or_whole(self, task: &Name) -> Placement {
        match self {
            Placement::Tags(tags) if tags.is_empty() => Placement::Whole(task.clone()),
            other => other,
        }
    }

    /// Keeps only the tags that `by` groups by and that are not among `changed`.
    pub(crate) fn narrow(self, by: &GroupBy, changed: &[String]) -> Placement {
        let usable = |tag: &Name| !changed.iter().any(|c| **c == **tag);
        match self {
            Placement::AllBut(out) if by.all => {
                let more = by.exclude.iter().cloned().chain(changed.iter().map(|c| c.as_str().into()));
                let mut out: Vec<Name> = out.into_iter().chain(more).collect();
                out.sort();
                out.dedup();
                Placement::AllBut(out)
            }
            Placement::AllBut(out) => {
                let kept = by.tags.iter().filter(|tag| usable(tag) && !out.contains(tag));
                Placement::Tags(kept.cloned().collect())
            }
            Placement::Tags(tags) if by.all => {
                Placement::Tags(tags.into_iter().filter(|t| usable(t) && !by.exclude.contains(t)).collect())
            }
            Placement::Tags(tags) => {
                Placement::Tags(tags.into_iter().filter(|t| usable(t) && by.tags.contains(t)).collect())
            }
            Placement::Preferring(_, otherwise) => otherwise.narrow(by, changed),
            whole @ Placement::Whole(_) => whole,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn the_series_of_a_host_share_a_shard_unless_a_group_spans_hosts() {
        let names = |names: &[&str]| names.iter().map(|name| Name::from(*name)).collect();
        let shards = |placement: Placement, host: &str| -> BTreeSet<u32> {
            let placement = placement.preferring(&"host".into());
            (0..50)
                .map(|cpu| placement.shard(&TagSet::new([("cpu", &*cpu.to_string()), ("host", host)]), 16))
                .collect()
        };
        let of_host = shards(Placement::Tags(names(&["host"])), "a");

        for placement in [Placement::Tags(names(&["cpu", "host"])), Placement::AllBut(Vec::new())] {
            assert_eq!(shards(placement.clone(), "a"), of_host);
            assert!(shards(placement, "").len() > 8);
        }

        for placement in [Placement::Tags(names(&["cpu", "dc"])), Placement::AllBut(names(&["host"]))] {
            assert_eq!(placement.clone().preferring(&"host".into()), placement);
        }
    }
}
