//! Consensus on the catalog and the shard logs, either [`crate::standalone`] or [`crate::clustered`]. [`crate::open`] picks
//! the implementation; no other code depends on which.

use crate::calls::{self, Call, Encoding, decode_response, encode_request};
use crate::error::{Error, WriteError};
use crate::host::Host;
use crate::router::Points;
use crate::wire::{AppliedCommand, SettleStage};
use bytes::Bytes;
use catalog::Command;
use cluster::{MemberId, Topic};
use futures::future::{BoxFuture, Shared, join_all};
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use limits::{Failure, permanent, transient};
use status::{ClusterError, ClusterStatus, MemberVersion};
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;
use store::Position;

pub const CALL_TIMEOUT: Duration = Duration::from_secs(2);

pub const QUORUM_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Resolves when the points of a write for one shard are committed. Gives the local log position, for callers that wait for
/// durability. Points that are not sent yet are dropped with the last clone.
pub type Commit = Shared<BoxFuture<'static, Result<Option<Position>, WriteError>>>;

/// The responses of the other members to a call.
pub struct Responses<T> {
    pub received: Vec<(MemberId, T)>,
    /// The names of the members that did not respond.
    pub missing: Vec<String>,
}

impl<T> Responses<T> {
    pub fn values(self) -> impl Iterator<Item = T> {
        self.received.into_iter().map(|(_, response)| response)
    }
}

/// Where the writes of this member go.
#[derive(Clone, Default)]
pub enum WriteTarget {
    /// To the leaders of the shards.
    #[default]
    Cluster,
    /// Writes wait.
    Paused,
    /// To the local shards of the isolated engine.
    Isolated(Arc<Host>),
}

/// Methods that only a cluster needs have a default.
pub trait Membership: Send + Sync + 'static {
    /// Recovers the shards, or starts peer discovery. The publisher must already be running. May block.
    fn begin(self: Arc<Self>) -> Result<(), Error>;

    /// Commits a catalog change and waits until it is applied locally. A permanent failure is the catalog's rejection.
    fn change(&self, command: Command) -> BoxFuture<'_, Result<AppliedCommand, Failure>>;

    /// Retries an idempotent change until it is applied. The error is the catalog's rejection.
    fn propose_until_applied(&self, command: Command) -> BoxFuture<'_, Result<AppliedCommand, Failure>>;

    /// Waits until a catalog change has taken effect on all live members. Returns false if any did not confirm in time.
    fn settle(&self, index: u64, wanted: SettleStage) -> BoxFuture<'_, bool>;

    /// Submits a write, after those of earlier calls. Each shard accepts only the first write with a given identity (sender
    /// and number). Returns the commit of each shard.
    fn write(&self, points: Points, identity: Option<(u64, u64)>) -> Vec<(u32, Commit)>;

    /// Why a shard has not committed a write in time.
    fn explain_timeout(&self, shard: u32) -> String {
        format!("shard {shard} is busy")
    }

    /// Fails if the shard logs have no space for a task start or stop.
    fn check_disk_space(&self) -> store::Result<()> {
        Ok(())
    }

    /// Waits until this member's catalog is up to date, at most for `limit`. The error says what is missing.
    fn ready(&self, _limit: Duration) -> BoxFuture<'_, Result<(), Failure>> {
        ready(Ok(())).boxed()
    }

    /// Waits until this member has applied every change that was confirmed before the call.
    fn linearizable(&self) -> BoxFuture<'_, Result<(), ClusterError>> {
        ready(Ok(())).boxed()
    }

    /// Whether the catalog has been up to date at any time since startup. Without quorum, becomes true after a timeout.
    fn has_caught_up(&self) -> bool {
        true
    }

    /// Explains why there is no quorum. `None` if there is one.
    fn no_quorum(&self) -> Option<String> {
        None
    }

    /// The ids and names of the other members that the catalog lists as alive.
    fn peers(&self) -> Vec<(MemberId, String)> {
        Vec::new()
    }

    /// Saves all shards, so that this member's store has their state.
    fn save_all(&self) -> BoxFuture<'_, ()>;

    /// The encoding of calls that all other members can read.
    fn encoding(&self) -> Encoding {
        Encoding::Current
    }

    /// Sends an encoded request to another member. Callers use the typed `call` and `call_all`.
    fn send(
        &self,
        _to: MemberId,
        _topic: Topic,
        _request: Bytes,
        _limit: Duration,
    ) -> BoxFuture<'_, Result<Bytes, Failure>> {
        ready(Err(permanent!("this server is not in a cluster"))).boxed()
    }

    /// The cluster as this member sees it.
    fn local_status(&self) -> ClusterStatus;

    /// The cluster status merged from all members.
    fn status(&self) -> BoxFuture<'_, ClusterStatus> {
        ready(self.local_status()).boxed()
    }

    /// The cluster versions that the members support, sorted by name.
    fn member_versions(&self) -> Vec<MemberVersion> {
        Vec::new()
    }

    /// Names of the other members that can be reached.
    fn reachable(&self) -> Vec<String> {
        Vec::new()
    }

    /// True if the machines of all other members refuse connections, so that no other member is running.
    fn is_last_running(&self) -> bool {
        true
    }

    /// Time since quorum was lost. `None` while there is one.
    fn lost(&self) -> Option<Duration> {
        None
    }

    /// Redirects all writes, including unacknowledged ones.
    fn set_write_target(&self, _target: WriteTarget) {}

    /// Stops deliveries until this member has caught up with a quorum again, and waits briefly for those in flight.
    fn hold_deliveries(&self) -> BoxFuture<'_, ()> {
        ready(()).boxed()
    }

    /// While set, this member leads no shard, and holds back the events of those that it led.
    fn set_isolated(&self, _isolated: bool) {}

    /// Whether its shards elect leaders. Those of an isolated member do not, although its catalog has the cluster's terms.
    fn has_terms(&self) -> bool {
        false
    }

    /// Stops everything that still runs. Nothing touches the store after that.
    fn close(&self) -> BoxFuture<'_, ()>;

    /// Like `close`, without a graceful shutdown.
    fn abort(&self);
}

impl dyn Membership {
    /// True if there is quorum and this member has caught up.
    pub async fn is_caught_up(&self) -> bool {
        self.lost().is_none() && self.ready(Duration::ZERO).await.is_ok()
    }

    /// Waits until quorum has been lost for `after`.
    pub async fn wait_for_quorum_loss(&self, after: Duration) {
        while self.lost().is_none_or(|lost| lost < after) {
            limits::pulse(QUORUM_POLL_INTERVAL).await;
        }
    }

    /// The error says why the member did not respond.
    pub async fn call<C: Call>(
        &self,
        to: MemberId,
        call: &C,
        limit: Duration,
    ) -> Result<C::Response, Failure> {
        let encoding = self.encoding();
        let request = encode_request(call, encoding);
        decode_response::<C>(&self.send(to, calls::topic::<C>(encoding), request, limit).await?)
    }

    /// Calls all other live members concurrently.
    pub async fn call_all<C: Call>(&self, call: &C) -> Responses<C::Response> {
        let peers = self.peers();
        let results = join_all(peers.iter().map(|(id, _)| self.call(*id, call, CALL_TIMEOUT))).await;
        let mut responses = Responses { received: Vec::new(), missing: Vec::new() };
        for ((id, name), result) in peers.into_iter().zip(results) {
            match result {
                Ok(response) => responses.received.push((id, response)),
                Err(why) => {
                    tracing::debug!(member = name, %why, "a member is not responding");
                    responses.missing.push(name);
                }
            }
        }
        responses
    }

    /// Asks all other live members for something that one of them has, and does not wait for the rest.
    pub async fn call_any<T, C: Call<Response = Option<T>>>(&self, call: &C) -> Option<T> {
        let peers = self.peers().into_iter();
        let mut calls: FuturesUnordered<_> = peers.map(|(id, _)| self.call(id, call, CALL_TIMEOUT)).collect();
        while let Some(result) = calls.next().await {
            if let Ok(Some(found)) = result {
                return Some(found);
            }
        }
        None
    }

    /// Runs a call on all other members, whose response is an optional error. `own` is this member's result.
    pub async fn command_all<C>(&self, call: &C, own: Result<(), Failure>) -> Result<(), Failure>
    where
        C: Call<Response = Option<String>>,
    {
        let Responses { received, missing } = self.call_all(call).await;
        own?;
        if let Some(error) = received.into_iter().find_map(|(_, error)| error) {
            // The response does not say whether a retry can succeed.
            return Err(Failure::Transient(error));
        }

        if !missing.is_empty() {
            let missing = missing.join(", ");
            return Err(transient!("these members are not responding, and may not have done it: {missing}"));
        }
        Ok(())
    }
}
