//! Lets other members make the requests of a member that cannot reach a store of rule groups. Needs cluster version 6.

use super::Member;
use crate::calls::Call;
use cluster::{MemberId, carrier::kind};
use effects::prometheus::{Endpoint, Relayed, Relays, Reply, Request};
use futures::future::BoxFuture;
use pipeline::rule_state::evaluation::Fault;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

#[derive(Serialize, Deserialize)]
pub struct AskStore {
    store: String,
    replica: u32,
    endpoint: Endpoint,
    body: ByteBuf,
}

impl Call for AskStore {
    /// The status and the body of the store's response.
    type Response = Result<(u16, ByteBuf), Fault>;
    const KIND: u32 = kind::ASK_STORE;
}

struct Peers(Weak<Member>);

pub(super) fn serve(member: &Arc<Member>) {
    member.host.calls.serve(member, ask_store);
    let peers: Arc<dyn Relays> = Arc::new(Peers(Arc::downgrade(member)));
    member.host.effects.stores.set_relays(&peers);
}

async fn ask_store(member: Arc<Member>, call: AskStore) -> Result<(u16, ByteBuf), Fault> {
    let store =
        member.host.effects.stores.find(&call.store).map_err(|why| Fault::of_store(why.to_string()))?;
    let request = Request { endpoint: call.endpoint, body: call.body.into_vec().into() };
    let reply = store.send_for_peer(call.replica as usize, &request).await?;
    Ok((reply.status.as_u16(), reply.body.into()))
}

impl Relays for Peers {
    fn members(&self) -> Vec<MemberId> {
        let member = self.0.upgrade().filter(|member| member.catalog().has_version_6());
        member.map_or_default(|member| member.available_workers())
    }

    fn send(
        &self,
        peer: MemberId,
        relayed: Relayed,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Reply, Fault>> {
        Box::pin(async move {
            let member = self.0.upgrade().ok_or_else(|| Fault::of_store("the server is stopping"))?;
            let Relayed { store, replica, request } = relayed;
            let body = request.body.to_vec().into();
            let call = AskStore { store, replica: replica as u32, endpoint: request.endpoint, body };

            let response = member.membership().call(peer, &call, timeout).await;
            let silent =
                |why| Fault::of_store(format!("{} does not relay requests: {why}", member.name_of(peer)));
            let (status, body) = response.map_err(silent)??;
            Ok(Reply::new(status, body.into_vec()))
        })
    }
}
