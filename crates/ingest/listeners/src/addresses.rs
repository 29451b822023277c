//! The addresses at which an InfluxDB reaches the members. Each member has its own `kapacitor-hostname` and `http-port`, which
//! the catalog does not store, so members ask each other. A request also shows whether its sender has restarted or was
//! reconfigured, so nobody has to poll.

use crate::Listeners;
use catalog::{Member, MemberId, MemberStatus};
use engine::Engine;
use futures::future::join_all;
use member::calls::Call;
use member::membership::CALL_TIMEOUT;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Asks at which `host:port` an InfluxDB reaches the member. The response is `None` if the member does not subscribe to it.
#[derive(Serialize, Deserialize)]
pub(crate) struct GetAddress {
    pub(crate) influxdb: String,
    pub(crate) sender: MemberId,
    /// Changes when the sender restarts or its InfluxDB configuration changes. Only compared for equality.
    pub(crate) generation: i64,
}

impl Call for GetAddress {
    type Response = Option<String>;
    const KIND: u32 = cluster::carrier::kind::SUBSCRIPTION_ADDRESS;
}

pub(crate) fn serve(listeners: &Arc<Listeners>) {
    listeners.engine.host.calls.serve(
        listeners,
        |own, GetAddress { influxdb, sender, generation }| async move {
            let clusters = own.engine.influxdbs();
            let address = clusters.get(&influxdb)?.subscriptions.as_ref()?.address.clone();
            own.addresses.generations.lock().entry(influxdb).or_default().insert(sender, generation);
            own.engine.host.replicated.members_changed.send_replace(());
            Some(address)
        },
    );
}

/// The last response of each member to [`GetAddress`].
type ReportedAddresses = BTreeMap<MemberId, Option<String>>;

/// The generation in each member's last [`GetAddress`].
pub(crate) type Generations = BTreeMap<MemberId, i64>;

/// What is known of the other members, by InfluxDB.
#[derive(Default)]
pub(crate) struct Addresses {
    /// A response outlives an outage of its member, because InfluxDB loses points whenever the destinations of a subscription
    /// change.
    reported: Mutex<BTreeMap<String, ReportedAddresses>>,
    generations: Mutex<BTreeMap<String, Generations>>,
}

impl Addresses {
    /// Sends `call` to the other live members, except those in `responded`. Returns that set with those that respond now.
    pub(crate) async fn refresh(
        &self,
        engine: &Engine,
        call: &GetAddress,
        mut responded: BTreeSet<MemberId>,
    ) -> BTreeSet<MemberId> {
        let members: Vec<Member> = engine.catalog().members().cloned().collect();
        let peers = peers_to_ask(&members, call.sender, &responded);
        let responses =
            join_all(peers.iter().map(|id| engine.membership.call(*id, call, CALL_TIMEOUT))).await;

        let received: ReportedAddresses = peers
            .into_iter()
            .zip(responses)
            .filter_map(|(id, response)| Some((id, response.ok()?)))
            .collect();
        responded.extend(received.keys());

        let is_member = |id: &MemberId| members.iter().any(|member| member.id == *id);
        if let Some(generations) = self.generations.lock().get_mut(&call.influxdb) {
            generations.retain(|id, _| is_member(id));
        }

        let mut all = self.reported.lock();
        let reported = all.entry(call.influxdb.clone()).or_default();
        reported.retain(|id, _| is_member(id));
        reported.extend(received);
        responded
    }

    pub(crate) fn generations(&self, influxdb: &str) -> Generations {
        self.generations.lock().get(influxdb).cloned().unwrap_or_default()
    }

    /// The distinct addresses of the members that run tasks. `own` is the address of `me`.
    pub(crate) fn of_workers(
        &self,
        influxdb: &str,
        members: &[&Member],
        me: MemberId,
        own: &str,
    ) -> Vec<String> {
        let all = self.reported.lock();
        let uses_api_address = members.iter().any(|member| member.id == me && member.api == own);
        let address = |member: &Member| match all.get(influxdb).and_then(|reported| reported.get(&member.id))
        {
            _ if member.id == me => Some(own.to_owned()),
            Some(reported) => Some(reported.as_ref().unwrap_or(&member.api).clone()),
            // It has not responded yet. If this member needs another address than its API's, so probably does that one.
            None => uses_api_address.then(|| member.api.clone()),
        };

        let workers = members.iter().copied().filter(|member| !member.is_witness());
        workers.filter_map(address).collect::<BTreeSet<String>>().into_iter().collect()
    }
}

fn peers_to_ask(members: &[Member], me: MemberId, responded: &BTreeSet<MemberId>) -> Vec<MemberId> {
    let live = members.iter().filter(|member| member.status == MemberStatus::Alive);
    live.map(|member| member.id).filter(|id| *id != me && !responded.contains(id)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(id: MemberId) -> Member {
        Member {
            id,
            uuid: id.to_string(),
            name: format!("m{id}").into(),
            gossip: String::new(),
            rpc: String::new(),
            api: format!("api{id}:9092"),
            roles: Vec::new(),
            version: catalog::version::advertise("0.2.0"),
            joined: 0,
            status: MemberStatus::Alive,
            status_since: 0,
        }
    }

    #[test]
    fn only_live_peers_that_have_not_responded_are_asked() {
        let down = Member { status: MemberStatus::Down, ..member(5) };
        let members = [member(1), member(2), member(3), down];
        for (responded, expected) in [(vec![], vec![2, 3]), (vec![2], vec![3]), (vec![2, 3], vec![])] {
            assert_eq!(peers_to_ask(&members, 1, &BTreeSet::from_iter(responded)), expected);
        }
    }

    #[test]
    fn the_address_of_a_second_member() {
        let down = Member { status: MemberStatus::Down, ..member(2) };
        let witness = Member { roles: vec![catalog::WITNESS.to_owned()], ..member(2) };
        for (own, other, response, expected) in [
            ("a:1", member(2), Some(Some("b:2")), "a:1 b:2"),
            ("a:1", down.clone(), Some(Some("b:2")), "a:1 b:2"),
            ("a:1", witness, Some(Some("b:2")), "a:1"),
            // Behind a load balancer.
            ("a:1", member(2), Some(Some("a:1")), "a:1"),
            // Its subscriptions are disabled.
            ("a:1", member(2), Some(None), "a:1 api2:9092"),
            // It has never responded.
            ("a:1", down.clone(), None, "a:1"),
            ("api1:9092", down, None, "api1:9092 api2:9092"),
        ] {
            let reported: ReportedAddresses =
                response.map(|address| (2, address.map(str::to_owned))).into_iter().collect();
            let addresses = Addresses::default();
            addresses.reported.lock().insert("main".to_owned(), reported);
            let found = addresses.of_workers("main", &[&member(1), &other], 1, own);
            assert_eq!(found.join(" "), expected, "{own} {other:?} {response:?}");
        }
    }
}
