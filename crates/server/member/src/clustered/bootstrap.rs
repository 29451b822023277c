//! Bootstraps a cluster. Two bootstraps would create two clusters that both accept points, so a member bootstraps only after
//! all members that it sees have promised to wait for it (`docs/internals/consensus.md`).

use super::Member;
use crate::error::Error;
use crate::wire::{self, BootstrapCandidate, Join};
use catalog::Command;
use cluster::MemberId;
use cluster::gossip::DiscoveredMember;
use cluster::raft::Error as RaftError;
use futures::future::try_join_all;
use limits::{Failure, permanent, transient};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};
use store::{Batch, DataDir, Family, State};
use tokio::task::block_in_place;

/// Key of the promise, stored alongside Raft's own state.
const PROMISE: &[u8] = b"founder";

/// A member that fails during the bootstrap keeps the others from being ready for at most this long.
const INITIAL_VOTERS_TIMEOUT: Duration = Duration::from_mins(1);

/// The bootstrap candidate that this member waits for, which may be itself. It survives restarts.
pub struct Promise {
    state: Arc<State>,
    candidate: Mutex<Option<BootstrapCandidate>>,
    /// Set if this process has granted it, and so takes part in a bootstrap.
    granted_at: Mutex<Option<Instant>>,
}

impl Promise {
    pub fn open(state: Arc<State>) -> Result<Promise, Error> {
        let candidate = state.get(Family::Raft, PROMISE)?.map(|bytes| wire::decode(&bytes));
        let candidate = candidate.transpose().map_err(Error::cluster)?;
        Ok(Promise { state, candidate: Mutex::new(candidate), granted_at: Mutex::default() })
    }

    pub fn candidate(&self) -> Option<BootstrapCandidate> {
        self.candidate.lock().clone()
    }

    /// Promises to wait for `to`. Fails if already waiting for another member; one with the same name counts as the same
    /// member with a new disk. Blocks until the promise is durable.
    pub fn grant(&self, to: &BootstrapCandidate) -> Result<(), Failure> {
        let mut candidate = self.candidate.lock();
        if let Some(other) = candidate.as_ref().filter(|other| other.name != to.name) {
            return Err(transient!("{} is about to bootstrap the cluster", other.name));
        }
        let mut batch = Batch::new();
        batch.put(Family::Raft, PROMISE, wire::encode(to));
        self.state.write(&batch, true).map_err(Failure::transient)?;
        *candidate = Some(to.clone());
        *self.granted_at.lock() = Some(Instant::now());
        Ok(())
    }

    /// Releases the promise, unless it was renewed. Blocks until that is durable.
    fn release(&self, to: &BootstrapCandidate) -> Result<(), Failure> {
        let mut candidate = self.candidate.lock();
        if candidate.as_ref() == Some(to) {
            self.state.delete_prefix(Family::Raft, PROMISE, true).map_err(Failure::transient)?;
            *candidate = None;
            *self.granted_at.lock() = None;
        }
        Ok(())
    }
}

impl Member {
    /// True if this member was standalone before, or has just bootstrapped.
    pub(super) fn is_only_voter(&self) -> bool {
        self.control.status().voters.iter().eq([&self.me()])
    }

    /// How many members must see each other before this one bootstraps; 0 if it never does.
    pub(super) fn members_for_bootstrap(&self) -> usize {
        let listed = self.network.gossip_stats().peers_listed as usize + 1;
        match self.options.bootstrap_expect {
            0 => 0,
            // This default is also in saved configuration files, so it does not show an intent to bootstrap alone.
            1 => listed,
            // Two minorities could each bootstrap a cluster.
            expected => expected.max(listed / 2 + 1),
        }
    }

    /// The bootstrapping peer that this member is waiting for.
    fn other_candidate(&self) -> Option<BootstrapCandidate> {
        self.promise.candidate().filter(|candidate| candidate.id != self.me())
    }

    /// Whether this member, rather than one of `others`, bootstraps. One with data goes first, because it could not join another
    /// cluster. Then the lowest name decides. Fails while a rival claims the bootstrap or does not respond.
    pub(super) async fn is_first_candidate(&self, others: &[&DiscoveredMember]) -> Result<bool, Failure> {
        let has_data = self.is_only_voter();
        let sorts_first = |other: &DiscoveredMember| other.about.name <= self.options.name;
        if !has_data && others.iter().any(|other| sorts_first(other)) {
            return Ok(false);
        }
        if self.is_bootstrapping() {
            return Ok(true);
        }

        for rival in others.iter().filter(|other| !has_data || sorts_first(other)) {
            if self.call_join(rival.about.id, &Join::Founds).await? {
                return Err(transient!("waiting for {} to bootstrap the cluster", rival.about.name));
            }
        }
        Ok(true)
    }

    /// Bootstraps the cluster `id` once all `others` have promised to wait.
    pub(super) async fn bootstrap(&self, id: &str, others: &[MemberId]) -> Result<(), Failure> {
        if self.catalog().awaits_conversion() {
            return Err(transient!("this member is converting the data of an earlier release"));
        }

        // A sole voter with an earlier promise may have bootstrapped the cluster before a restart.
        let may_have_bootstrapped = self.is_only_voter() && self.is_bootstrapping();
        let attempt = uuid::Uuid::new_v4().as_u64_pair().0;
        let candidate = BootstrapCandidate { id: self.me(), name: self.options.name.clone(), attempt };
        block_in_place(|| self.promise.grant(&candidate))?;

        let requests = others.iter().map(|other| async {
            let promised = self.call_join(*other, &Join::WaitFor(candidate.clone())).await;
            let promised =
                promised.and_then(|response: Result<(), String>| response.map_err(Failure::Transient));
            let name = self.name_of(*other);
            promised
                .map_err(|why| why.context(format!("{name} does not let this member bootstrap the cluster")))
        });

        if let Err(why) = try_join_all(requests).await {
            if !may_have_bootstrapped {
                block_in_place(|| self.promise.release(&candidate))?;
            }
            return Err(why);
        }

        match self.control.bootstrap(BTreeSet::from([self.me()])).await {
            Ok(()) | Err(RaftError::AlreadyBootstrapped(_)) => {}
            Err(error) => return Err(Failure::transient(error)),
        }

        // The version rises first, so that a member that fails right after joining cannot keep the cluster outdated.
        let version = crate::version::current(&self.host, self).attainable().max(catalog::version::OLDEST);
        let command = Command::Found {
            cluster: id.to_owned(),
            shards: self.host.options.shards,
            replication: self.options.replication,
            member: self.catalog_entry(),
            now: self.clock().now(),
        };

        for command in [Command::RaiseVersion { version }, command] {
            self.change(&command).await.map_err(|why| why.context("cannot bootstrap the cluster yet"))?;
        }

        tracing::info!(cluster = id, "bootstrapped the cluster");
        self.set_cluster_id(id);
        Ok(())
    }

    /// Handles a request from a member that is about to bootstrap.
    pub(super) fn wait_for(&self, candidate: &BootstrapCandidate) -> Result<(), Failure> {
        if !self.identity.cluster.load().is_empty() {
            return Err(permanent!("it belongs to a cluster already"));
        }
        block_in_place(|| self.promise.grant(candidate))
    }

    /// Whether this member has only bootstrapped a cluster of one, as it does by default, and nobody has defined anything in it.
    pub(super) fn has_unused_cluster(&self) -> bool {
        let catalog = self.catalog();
        catalog.cluster().is_some()
            && catalog.members().count() == 1
            && !catalog.may_notify()
            && catalog.templates().next().is_none()
            && catalog.recordings().next().is_none()
            && catalog.topics().next().is_none()
            && catalog.tables().is_empty()
            && catalog.silences().iter().next().is_none()
            && catalog.config_overrides().revision == 0
            && catalog.users().all(|user| &*user.name == "admin")
    }

    /// Restarts without data, and then waits for the member `id` at `address` instead of bootstrapping again. Returns why this
    /// member cannot join yet.
    pub(super) fn abandon_cluster(&self, id: MemberId, address: &str) -> String {
        let replace = || {
            let data_dir =
                self.host.data_dir.upgrade().ok_or_else(|| transient!("the server is stopping"))?;
            let empty = DataDir::open(data_dir.isolation_dir()).map_err(Failure::transient)?;
            std::fs::create_dir_all(empty.log_dir()).map_err(Failure::transient)?;
            let state = Arc::new(State::open(empty.state_dir()).map_err(Failure::transient)?);
            let founder = BootstrapCandidate { id, name: address.to_owned(), attempt: 0 };
            Promise { state, candidate: Mutex::default(), granted_at: Mutex::default() }.grant(&founder)?;
            data_dir.replace_at_next_open().map_err(Failure::transient)
        };

        if !*self.host.restart.borrow() {
            if let Err(why) = block_in_place(replace) {
                return format!("the new member cannot leave its own, empty cluster: {why}");
            }
            tracing::info!(address, "leaving this member's empty cluster to join another one");
            self.host.restart.send_replace(true);
        }

        "the new member restarts to leave its own, empty cluster; add it again".to_owned()
    }

    /// Whether others must leave the bootstrap to this member: it has begun, or it has data and is free to begin.
    pub(super) fn claims_bootstrap(&self) -> bool {
        let is_free = self.options.bootstrap_expect > 0 && self.other_candidate().is_none();
        self.is_bootstrapping() || (self.is_only_voter() && is_free)
    }

    /// Whether this member is about to bootstrap a cluster, or has done so.
    fn is_bootstrapping(&self) -> bool {
        self.promise.candidate().is_some_and(|candidate| candidate.id == self.me())
    }

    /// Fails while this member must wait for another one to bootstrap.
    pub(super) async fn check_promise(&self) -> Result<(), Failure> {
        let Some(candidate) = self.other_candidate() else { return Ok(()) };
        match self.call_join(candidate.id, &Join::Founds).await {
            Ok(false) => block_in_place(|| self.promise.release(&candidate)),
            Ok(true) | Err(_) => Err(Failure::Transient(self.waiting_for())),
        }
    }

    /// Whether the cluster is new, and a group has fewer voters than both the bootstrap needed and its size. That number says
    /// nothing about an older cluster, or one that an operator has shrunk.
    pub(super) fn awaits_initial_voters(&self) -> bool {
        let catalog = self.catalog();
        let is_new = self.promise.granted_at.lock().is_some_and(|at| at.elapsed() < INITIAL_VOTERS_TIMEOUT);
        if !is_new || catalog.removed_members().next().is_some() {
            return false;
        }

        let expected = self.members_for_bootstrap();
        if catalog.members().count() < expected {
            return true;
        }

        let control = self.control.status();
        if control.is_changing || control.voters.len() < expected.min(self.wanted_voters(&control).len()) {
            return true;
        }

        let Some(wanted) = self.wanted_places() else { return true };
        let sizes = wanted.iter().map(|(replicas, _leader)| replicas.len());
        catalog.places().zip(sizes).any(|((_shard, place), size)| place.voters.len() < expected.min(size))
    }

    /// Explains to an operator why this member belongs to no cluster yet.
    pub fn waiting_for(&self) -> String {
        if let Some(candidate) = self.other_candidate().filter(|candidate| !self.is_seen(candidate.id)) {
            let name = candidate.name;
            return format!(
                "this member belongs to no cluster yet: {name} was about to bootstrap it when it went down, and may have accepted points since; start {name} again, with an empty data directory if its disk is lost"
            );
        }

        if let Some(name) = self.namesakes.lock().confirmed().keys().next() {
            return format!(
                "this member belongs to no cluster yet: several members are called {name}; give each its own hostname"
            );
        }

        let seen = self.network.seen();
        let alive: Vec<String> =
            seen.iter().filter(|seen| seen.alive).map(|seen| seen.about.name.clone()).collect();

        let expected = self.members_for_bootstrap();
        if expected == 0 && alive.is_empty() {
            return "this member belongs to no cluster yet and does not bootstrap one ([cluster] bootstrap-expect = 0): add it with kapacitorctl member add, run against a member of the cluster".to_owned();
        }

        if alive.len() + 1 < expected {
            return format!(
                "this member belongs to no cluster yet: {} of {expected} members have found each other ({}); start the others, check [cluster] peers, bootstrap-expect and shared-secret",
                alive.len() + 1,
                std::iter::once(self.options.name.clone()).chain(alive).collect::<Vec<_>>().join(", ")
            );
        }

        "this member is joining the cluster; try again in a moment".to_owned()
    }
}
