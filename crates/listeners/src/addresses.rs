//! The addresses at which an InfluxDB reaches the members. Each member has its own `kapacitor-hostname` and `http-port`, which
//! the catalog does not store, so members ask each other.

use catalog::{Member, MemberId, MemberStatus};
use engine::Engine;
use futures::future::join_all;
use member::calls::{Call, Envelope};
use member::membership::CALL_TIMEOUT;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The cluster version from which members serve [`GetAddress`].
const GET_ADDRESS_VERSION: u32 = 3;

/// Asks at which `host:port` an InfluxDB reaches the member. The response is `None` if the member does not subscribe to it.
#[derive(Serialize, Deserialize)]
pub(crate) struct GetAddress {
    influxdb: String,
}

impl Call for GetAddress {
    type Response = Option<String>;
    const ENVELOPE: Envelope = Envelope::Own(cluster::carrier::kind::SUBSCRIPTION_ADDRESS);
}

pub(crate) fn serve(engine: &Arc<Engine>) {
    engine.host.calls.serve(engine, |engine, GetAddress { influxdb }| async move {
        let clusters = engine.host.effects.influx.load_full();
        let settings = clusters.get(&influxdb).and_then(|named| named.subscriptions.as_ref());
        settings.map(|settings| settings.address.clone())
    });
}

/// The last response of each member to [`GetAddress`].
type Reported = BTreeMap<MemberId, Option<String>>;

/// What the other members have reported, by InfluxDB. A response outlives an outage of its member, because InfluxDB loses points
/// whenever the destinations of a subscription change.
#[derive(Default)]
pub(crate) struct Addresses(Mutex<BTreeMap<String, Reported>>);

impl Addresses {
    /// Asks the other live members for their addresses. Returns those that responded.
    pub(crate) async fn refresh(&self, engine: &Engine, influxdb: &str) -> Vec<MemberId> {
        let members: Vec<Member> = engine.catalog().members().cloned().collect();
        let me = engine.host.replicated.me;
        let peers: Vec<MemberId> = members
            .iter()
            .filter(|member| member.id != me && member.status == MemberStatus::Alive && can_be_asked(member))
            .map(|member| member.id)
            .collect();
        let call = GetAddress { influxdb: influxdb.to_owned() };
        let responses =
            join_all(peers.iter().map(|id| engine.membership.call(*id, &call, CALL_TIMEOUT))).await;
        let received: Reported = peers
            .into_iter()
            .zip(responses)
            .filter_map(|(id, response)| Some((id, response.ok()?)))
            .collect();
        let responded = received.keys().copied().collect();
        let mut all = self.0.lock();
        let reported = all.entry(call.influxdb).or_default();
        reported.retain(|id, _| members.iter().any(|member| member.id == *id));
        reported.extend(received);
        responded
    }

    /// The distinct addresses of the members that run tasks. `own` is the address of `me`.
    pub(crate) fn of_workers(
        &self,
        influxdb: &str,
        members: &[&Member],
        me: MemberId,
        own: &str,
    ) -> Vec<String> {
        let all = self.0.lock();
        let uses_api_address = members.iter().any(|member| member.id == me && member.api == own);
        let address = |member: &Member| match all.get(influxdb).and_then(|reported| reported.get(&member.id))
        {
            _ if member.id == me => Some(own.to_owned()),
            _ if !can_be_asked(member) => Some(member.api.clone()),
            Some(reported) => Some(reported.as_ref().unwrap_or(&member.api).clone()),
            // It has not responded yet. If this member needs another address than its API's, so probably does that one.
            None => uses_api_address.then(|| member.api.clone()),
        };
        let workers = members.iter().copied().filter(|member| !member.is_witness());
        workers.filter_map(address).collect::<BTreeSet<String>>().into_iter().collect()
    }
}

fn can_be_asked(member: &Member) -> bool {
    member.supported_version() >= GET_ADDRESS_VERSION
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
    fn the_address_of_a_second_member() {
        let old = Member { version: "0.1.0".to_owned(), ..member(2) };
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
            // An earlier release, also after a rollback.
            ("a:1", old.clone(), None, "a:1 api2:9092"),
            ("a:1", old, Some(Some("b:2")), "a:1 api2:9092"),
            // It has never responded.
            ("a:1", down.clone(), None, "a:1"),
            ("api1:9092", down, None, "api1:9092 api2:9092"),
        ] {
            let reported: Reported =
                response.map(|address| (2, address.map(str::to_owned))).into_iter().collect();
            let addresses = Addresses(Mutex::new(BTreeMap::from([("main".to_owned(), reported)])));
            let found = addresses.of_workers("main", &[&member(1), &other], 1, own);
            assert_eq!(found.join(" "), expected, "{own} {other:?} {response:?}");
        }
    }
}
