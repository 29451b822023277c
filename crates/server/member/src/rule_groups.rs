//! Gathers the statuses of Prometheus rule groups from the shards of all members.

use crate::host::Host;
use crate::host::queries::GetRuleGroups;
use crate::membership::{CALL_TIMEOUT, Membership};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use model::Name;
use pipeline::rule_state::status::GroupStatus;
use std::collections::BTreeMap;

/// A group whose shard does not respond is left out.
pub async fn gather(
    host: &Host,
    membership: &dyn Membership,
    request: &GetRuleGroups,
) -> BTreeMap<Name, GroupStatus> {
    let (mut statuses, responses) = tokio::join!(host.rule_groups(request), membership.call_all(request));
    statuses.extend(responses.received.into_iter().flat_map(|(_, statuses)| statuses));
    statuses
}

/// The status of the one group that a request selects, from the first member that has it.
pub async fn find(host: &Host, membership: &dyn Membership, request: &GetRuleGroups) -> Option<GroupStatus> {
    if let Some((_, status)) = host.rule_groups(request).await.pop_first() {
        return Some(status);
    }

    let peers = membership.peers().into_iter();
    let mut calls: FuturesUnordered<_> =
        peers.map(|(id, _)| membership.call(id, request, CALL_TIMEOUT)).collect();
    while let Some(response) = calls.next().await {
        if let Some((_, status)) = response.unwrap_or_default().pop_first() {
            return Some(status);
        }
    }
    None
}
