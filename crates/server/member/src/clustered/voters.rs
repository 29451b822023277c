//! What the leader of any group does before it changes the voters.

use super::Member;
use super::health::has_majority;
use cluster::MemberId;
use cluster::raft::Group;
use limits::Failure;
use std::collections::BTreeSet;

/// Whether most of the `wanted` voters respond. Otherwise the change could neither commit nor be undone.
pub(super) fn would_have_quorum(group: &Group, wanted: &BTreeSet<MemberId>) -> bool {
    let responsive = group.responsive();
    has_majority(wanted, |id| responsive.contains(&id))
}

/// Chooses the member that takes over from a leader that is not `wanted`, and makes it a voter if it is none yet.
pub(super) async fn prepare_successor(
    member: &Member,
    group: &Group,
    wanted: &BTreeSet<MemberId>,
) -> Result<MemberId, Failure> {
    let voters = group.status().voters;
    let responsive = group.responsive();
    let candidates = wanted.intersection(&responsive).copied().filter(|id| member.would_keep_leading(*id));
    let Some(successor) = candidates.min_by_key(|id| !voters.contains(id)) else {
        return Err(Failure::transient("no other member can lead"));
    };

    if !voters.contains(&successor) {
        let both = wanted.union(&voters).copied().collect();
        group.set_voters(both).await.map_err(Failure::transient)?;
    }
    Ok(successor)
}
