//! What the leader of any group checks before it changes the voters.

use super::health::has_majority;
use cluster::MemberId;
use cluster::raft::Group;
use std::collections::BTreeSet;

/// Whether most of the `wanted` voters respond. Otherwise the change could neither commit nor be undone.
pub(super) fn would_have_quorum(group: &Group, wanted: &BTreeSet<MemberId>) -> bool {
    let responsive = group.responsive();
    has_majority(wanted, |id| responsive.contains(&id))
}

/// The member that takes over from a leader that is not `wanted`. One that votes already is preferred.
pub(super) fn successor(group: &Group, wanted: &BTreeSet<MemberId>) -> Option<MemberId> {
    let voters = group.status().voters;
    wanted.intersection(&group.responsive()).copied().min_by_key(|id| !voters.contains(id))
}
