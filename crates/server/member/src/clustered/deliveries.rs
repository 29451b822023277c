//! Lets other members make the attempts of deliveries for this one.
//!
//! The other member fetches the attempt in a separate call. A request that a frozen process reads much later is therefore
//! harmless, and cannot overtake the alert's next notification.

use super::Member;
use crate::calls::Call;
use crate::membership::CALL_TIMEOUT;
use cluster::{MemberId, carrier::kind};
use futures::future::BoxFuture;
use handler::{FailureCause, Pause, Peers, RemoteAttempt, RemoteResult};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

#[derive(Serialize, Deserialize)]
pub struct Deliver {
    owner: MemberId,
    attempt: u64,
}

#[derive(Serialize, Deserialize)]
pub struct TakeAttempt(u64);

impl Call for Deliver {
    type Response = RemoteResult;
    const KIND: u32 = kind::DELIVER;
}

impl Call for TakeAttempt {
    type Response = Option<RemoteAttempt>;
    const KIND: u32 = kind::TAKE_ATTEMPT;
}

/// Announces a pause, or else asks for the current ones.
#[derive(Serialize, Deserialize)]
pub struct SharePauses(Option<Pause>);

impl Call for SharePauses {
    type Response = Vec<Pause>;
    const KIND: u32 = kind::PAUSE;
}

struct Delegator {
    member: Weak<Member>,
    /// The attempts that were not fetched yet, by a random number.
    offered: Mutex<BTreeMap<u64, RemoteAttempt>>,
}

pub(super) fn serve(member: &Arc<Member>) {
    let delegator = Arc::new(Delegator { member: Arc::downgrade(member), offered: Mutex::default() });
    let calls = &member.host.calls;
    calls.serve(member, deliver);
    calls.serve(member, |member, SharePauses(pause)| async move {
        let Some(pause) = pause else { return member.replicated().deliverer.pauses() };
        member.replicated().deliverer.pause(pause);
        Vec::new()
    });

    calls.serve(&delegator, |delegator, TakeAttempt(number)| async move {
        delegator.offered.lock().remove(&number)
    });
    member.replicated().deliverer.set_peers(delegator);
}

/// Learns the pauses that this member has missed while it was down or cut off.
pub(super) async fn fetch_pauses(member: &Member) {
    let responses = member.membership().call_all(&SharePauses(None)).await;
    for pause in responses.received.into_iter().flat_map(|(_, pauses)| pauses) {
        member.replicated().deliverer.pause(pause);
    }
}

async fn deliver(member: Arc<Member>, Deliver { owner, attempt }: Deliver) -> RemoteResult {
    if member.is_stopping() {
        return RemoteResult::not_attempted("it is stopping");
    }
    match member.membership().call(owner, &TakeAttempt(attempt), CALL_TIMEOUT).await {
        Ok(Some(attempt)) => member.replicated().deliverer.attempt_for_peer(attempt).await,
        Ok(None) => RemoteResult::not_attempted("the attempt was withdrawn"),
        Err(why) => RemoteResult::not_attempted(why),
    }
}

impl Delegator {
    async fn delegate(&self, peer: MemberId, attempt: RemoteAttempt, timeout: Duration) -> RemoteResult {
        let Some(member) = self.member.upgrade() else {
            return RemoteResult::not_attempted("the server is stopping");
        };
        let call = Deliver { owner: member.me(), attempt: uuid::Uuid::new_v4().as_u64_pair().0 };
        self.offered.lock().insert(call.attempt, attempt);

        let response = tokio::select! {
            response = member.membership().call(peer, &call, timeout.saturating_add(CALL_TIMEOUT)) => response.ok(),
            () = self.abandoned(&member, peer, call.attempt) => None,
        };
        let was_taken = self.offered.lock().remove(&call.attempt).is_none();
        response.unwrap_or_else(|| RemoteResult::Unreachable {
            error: format!("{} does not respond", member.name_of(peer)),
            cause: if was_taken { FailureCause::NoResponse } else { FailureCause::Other },
        })
    }

    /// Resolves when the peer has not fetched an attempt in time, or is down.
    async fn abandoned(&self, member: &Member, peer: MemberId, attempt: u64) {
        loop {
            tokio::time::sleep(CALL_TIMEOUT).await;
            if self.offered.lock().contains_key(&attempt) || !member.is_seen(peer) {
                return;
            }
        }
    }
}

impl Peers for Delegator {
    fn available(&self) -> Vec<MemberId> {
        self.member.upgrade().map_or_default(|member| member.available_workers())
    }

    fn attempt(
        self: Arc<Self>,
        peer: MemberId,
        attempt: RemoteAttempt,
        timeout: Duration,
    ) -> BoxFuture<'static, RemoteResult> {
        Box::pin(async move { self.delegate(peer, attempt, timeout).await })
    }

    fn announce(&self, pause: Pause) {
        if let Some(member) = self.member.upgrade() {
            member
                .host
                .clone()
                .spawn(async move { drop(member.membership().call_all(&SharePauses(Some(pause))).await) });
        }
    }
}
