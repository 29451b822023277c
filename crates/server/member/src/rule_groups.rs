//! Gathers the statuses of Prometheus rule groups from the shards of all members.

use crate::host::Host;
use crate::host::queries::GetRuleGroups;
use crate::membership::Membership;
use model::Name;
use pipeline::nodes::rule_group::status::GroupStatus;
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
