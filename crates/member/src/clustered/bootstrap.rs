//! Bootstraps a cluster. Two bootstraps would create two clusters that both accept points, so a member bootstraps only after
//! all members that it sees have promised to wait for it (`docs/internals/consensus.md`).

use super::Member;
use crate::wire;
use crate::wire::{Founder, Join};
use catalog::Command;
use cluster::MemberId;
use cluster::raft::Error as RaftError;
use futures::future::try_join_all;
use parking_lot::Mutex;
use shard::clock::wall;
use std::collections::BTreeSet;
use std::sync::Arc;
use store::{Batch, Family, State};
use tokio::task::block_in_place;

/// Key of the promise, stored alongside Raft's own state.
const FOUNDER: &[u8] = b"founder";

/// The member that this one waits for, which may be itself. It survives restarts.
pub struct Promise {
    state: Arc<State>,
    founder: Mutex<Option<Founder>>,
}

impl Promise {
    pub fn open(state: Arc<State>) -> Result<Promise, crate::error::Error> {
        let founder = state.get(Family::Raft, FOUNDER)?.map(|bytes| wire::decode(&bytes));
        let founder = founder.transpose().map_err(crate::error::Error::Cluster)?;
        Ok(Promise { state, founder: Mutex::new(founder) })
    }

    pub fn founder(&self) -> Option<Founder> {
        self.founder.lock().clone()
    }

    /// Promises to wait for `to`. Fails if already waiting for another member; one with the same name counts as the same
    /// member with a new disk. Blocks until the promise is durable.
    pub fn grant(&self, to: &Founder) -> Result<(), String> {
        let mut founder = self.founder.lock();
        if let Some(other) = founder.as_ref().filter(|other| other.name != to.name) {
            return Err(format!("{} is about to bootstrap the cluster", other.name));
        }
        let mut batch = Batch::new();
        batch.put(Family::Raft, FOUNDER, wire::encode(to));
        self.state.write(&batch, true).map_err(|error| error.to_string())?;
        *founder = Some(to.clone());
        Ok(())
    }

    /// Releases the promise, unless it was renewed. Blocks until that is durable.
    fn release(&self, to: &Founder) -> Result<(), String> {
        let mut founder = self.founder.lock();
        if founder.as_ref() == Some(to) {
            self.state.delete_prefix(Family::Raft, FOUNDER, true).map_err(|error| error.to_string())?;
            *founder = None;
        }
        Ok(())
    }
}

impl Member {
    /// True if this member was standalone before, or has just bootstrapped.
    pub(super) fn is_only_voter(&self) -> bool {
        self.control().status().voters.iter().eq([&self.me()])
    }

    /// The bootstrapping peer that this member is waiting for.
    fn other_founder(&self) -> Option<Founder> {
        self.promise.founder().filter(|founder| founder.id != self.me())
    }

    /// Bootstraps the cluster `id` once all `others` have promised to wait.
    pub(super) async fn bootstrap(&self, id: &str, others: &[MemberId]) -> Result<(), String> {
        let attempt = uuid::Uuid::new_v4().as_u64_pair().0;
        let founder = Founder { id: self.me(), name: self.options.name.clone(), attempt };
        block_in_place(|| self.promise.grant(&founder))?;
        let requests = others.iter().map(|other| async {
            let promised: Result<(), String> =
                self.call_join(*other, &Join::WaitFor(founder.clone())).await.flatten();
            promised.map_err(|why| {
                format!("{} does not let this member bootstrap the cluster: {why}", self.name_of(*other))
            })
        });
        if let Err(why) = try_join_all(requests).await {
            // A sole voter may have bootstrapped the cluster before a restart.
            if !self.is_only_voter() {
                block_in_place(|| self.promise.release(&founder))?;
            }
            return Err(why);
        }
        match self.control().found(BTreeSet::from([self.me()])).await {
            Ok(()) | Err(RaftError::Founded(_)) => {}
            Err(error) => return Err(error.to_string()),
        }
        let command = Command::Found {
            cluster: id.to_owned(),
            shards: self.host.options.shards,
            replication: self.options.replication,
            member: self.catalog_entry(),
            now: wall(),
        };
        self.change(&command)
            .await
            .map_err(|error| format!("cannot bootstrap the cluster yet: {error:?}"))?;
        tracing::info!(cluster = id, "bootstrapped the cluster");
        self.set_cluster_id(id);
        Ok(())
    }

    /// Handles a request from a member that is about to bootstrap.
    pub(super) fn wait_for(&self, founder: &Founder) -> Result<(), String> {
        if !self.identity.cluster.load().is_empty() {
            return Err("it belongs to a cluster already".to_owned());
        }
        block_in_place(|| self.promise.grant(founder))
    }

    /// Whether this member is about to bootstrap a cluster, or has done so.
    pub(super) fn is_bootstrapping(&self) -> bool {
        self.promise.founder().is_some_and(|founder| founder.id == self.me())
    }

    /// Fails while this member must wait for another one to bootstrap.
    pub(super) async fn check_founder(&self) -> Result<(), String> {
        let Some(founder) = self.other_founder() else { return Ok(()) };
        match self.call_join(founder.id, &Join::Founds).await {
            Ok(false) => block_in_place(|| self.promise.release(&founder)),
            Ok(true) | Err(_) => Err(self.waiting_for()),
        }
    }

    /// Explains to an operator why this member belongs to no cluster yet.
    pub fn waiting_for(&self) -> String {
        if let Some(founder) = self.other_founder().filter(|founder| !self.is_seen(founder.id)) {
            let name = founder.name;
            return format!(
                "this member belongs to no cluster yet: {name} was about to bootstrap it when it went down, and may have accepted points since; start {name} again, with an empty data directory if its disk is lost"
            );
        }
        let seen = self.network().seen();
        let alive: Vec<String> =
            seen.iter().filter(|seen| seen.alive).map(|seen| seen.about.name.clone()).collect();
        let expected = self.options.bootstrap_expect;
        if expected == 0 && alive.is_empty() {
            return "this member belongs to no cluster yet and does not bootstrap one ([cluster] bootstrap-expect = 0): add it with kapacitorctl member add, run against a member of the cluster".to_owned();
        }
        if alive.len() + 1 < expected {
            return format!(
                "this member belongs to no cluster yet: {} of {expected} members have found each other ({}); start the others, check [cluster] peers and shared-secret",
                alive.len() + 1,
                std::iter::once(self.options.name.clone()).chain(alive).collect::<Vec<_>>().join(", ")
            );
        }
        "this member is joining the cluster; try again in a moment".to_owned()
    }
}
