//! Gathers the statuses of Prometheus rule groups from the shards of all members.

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use member::calls::{Call, kind};
use member::host::Host;
use member::membership::{CALL_TIMEOUT, Membership};
use model::Name;
use pipeline::Shard;
use pipeline::rule_state::status::GroupStatus;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The status of the rule groups that the member evaluates.
#[derive(Clone, Serialize, Deserialize)]
pub struct GetRuleGroups {
    /// `None` selects all.
    pub task: Option<Name>,
    pub with_alerts: bool,
}

impl GetRuleGroups {
    pub fn selects(&self, task: &Name) -> bool {
        self.task.as_ref().is_none_or(|wanted| wanted == task)
    }
}

impl Call for GetRuleGroups {
    type Response = BTreeMap<Name, GroupStatus>;
    const KIND: u32 = kind::RULE_GROUPS;
}

/// How long a request for rule groups waits for a busy worker.
const RULE_GROUPS_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) fn serve(host: &Arc<Host>) {
    host.calls.serve(host, |host, call: GetRuleGroups| async move { of_this_member(&host, &call).await });
}

async fn of_this_member(host: &Host, request: &GetRuleGroups) -> BTreeMap<Name, GroupStatus> {
    let request = request.clone();
    let read = move |shard: &Shard| {
        let copy = |status: &GroupStatus| {
            if request.with_alerts { status.clone() } else { status.without_alerts() }
        };
        let selected = shard.rule_groups().filter(|(task, _)| request.selects(task));
        selected.map(|(task, status)| (task.clone(), copy(status))).collect::<Vec<_>>()
    };
    host.read_shards(RULE_GROUPS_TIMEOUT, read).await.into_iter().flat_map(|(_, groups)| groups).collect()
}

/// A group whose shard does not respond is left out.
pub async fn gather(
    host: &Host,
    membership: &dyn Membership,
    request: &GetRuleGroups,
) -> BTreeMap<Name, GroupStatus> {
    let (mut statuses, responses) = tokio::join!(of_this_member(host, request), membership.call_all(request));
    statuses.extend(responses.received.into_iter().flat_map(|(_, statuses)| statuses));
    statuses
}

/// The status of the one group that a request selects, from the first member that has it.
pub async fn find(host: &Host, membership: &dyn Membership, request: &GetRuleGroups) -> Option<GroupStatus> {
    if let Some((_, status)) = of_this_member(host, request).await.pop_first() {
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
