//! This member's part in one Raft group.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::FutureExt;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::{
    ClientWriteError, Fatal, ForwardReason, ForwardToLeader, InitializeError, LinearizableReadError,
    RaftError,
};
use openraft::impls::ProgressResponder;
use openraft::{Config, ReadPolicy, SnapshotPolicy};
use parking_lot::Mutex;
use store::{Log, State};
use tokio::sync::watch;

use super::apply::Applier;
use super::apply::Raft;
use super::changes::watch_changes;
use super::divergence::LeaderCheck;
use super::entries::{Entries, Fault};
use super::error::{Error, ProposeError};
use super::joining::JoinProgress;
use super::machine::Machine;
use super::marks::Marks;
use super::network::Network;
use super::settle::settle;
use super::spool::Spool;
use super::types::{Types, from_log_id};
use crate::carrier::{Carrier, MemberId};
use raft_log::{EntryId, PROPOSAL_BYTES_MAX, Proposal};

/// Capacity of openraft's queue of proposals.
const QUEUE_MAX: u64 = 4096;

const MESSAGE_ENTRIES_MAX: u64 = 256;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Timing {
    /// Interval at which a leader sends heartbeats to the followers that have not just responded.
    pub heartbeat: Duration,
    /// Election time-out: a follower that receives nothing from the leader for a random time in this range
    /// stands for election.
    pub election: Range<Duration>,
    /// How long a new commit index may wait to be piggybacked on the next entries. With zero, it is sent to the
    /// followers immediately, in a separate message.
    pub commit_notice_delay: Duration,
}

impl Default for Timing {
    fn default() -> Timing {
        Timing {
            heartbeat: Duration::from_millis(200),
            election: Duration::from_millis(600)..Duration::from_millis(1000),
            commit_notice_delay: Duration::ZERO,
        }
    }
}

#[derive(Clone, Debug)]
pub struct Options {
    pub me: MemberId,
    pub group: u64,
    pub timing: Timing,
    /// Directory for snapshots that are being sent or received. Groups may share it.
    pub spool: PathBuf,
    /// The group has voters already. If this member has deleted its replica before, it takes part in elections
    /// when it has caught up.
    pub joins: bool,
}

/// This member's replica of a Raft group. Clones share it. It runs until it is stopped, even if the last
/// clone is dropped.
#[derive(Clone)]
pub struct Group {
    inner: Arc<Inner>,
}

struct Inner {
    options: Options,
    raft: Raft,
    carrier: Arc<dyn Carrier>,
    entries: Entries,
    applied: watch::Receiver<Option<u64>>,
    changed: watch::Receiver<()>,
    spool: Spool,
    fault: Fault,
    /// When the last message from a leader arrived; the start of the group if none has.
    last_leader_contact: Arc<Mutex<Instant>>,
    joining: JoinProgress,
    stopped: AtomicBool,
    leader_check: LeaderCheck,
}

impl Group {
    /// Reconciles the log, its marks and the saved state, applies again what is known to be committed, and
    /// joins the group. It responds to other members only once it is added to [`super::Groups`].
    ///
    /// # Errors
    /// [`Error::Behind`] when the log no longer reaches back to the saved state, [`Error::Log`] for disk errors
    /// and bytes of another version, [`Error::Refused`] for invalid timing, [`Error::Stopped`] when the machine
    /// fails.
    pub async fn start(
        mut options: Options,
        log: Arc<Log>,
        state: Arc<State>,
        carrier: Arc<dyn Carrier>,
        machine: impl Machine,
    ) -> Result<Group, Error> {
        let group = options.group;
        let fault = Fault::default();
        let spool = Spool::new(options.spool.clone(), group);
        let marks = Marks::new(state, group);
        options.joins &= marks.has_left()?;

        let config = Arc::new(config(&options)?);
        let position = machine.position().map(|position| position.id);
        let settled_log = Arc::clone(&log);
        let settled_marks = marks.clone();
        let settled =
            tokio::task::spawn_blocking(move || settle(&settled_log, &settled_marks, group, position));
        settled.await.map_err(|error| Error::Stopped { group, why: error.to_string() })??;

        let entries = Entries::open(log, marks.clone(), group, fault.clone())?;
        let network = Network {
            carrier: carrier.clone(),
            me: options.me,
            group,
            entries: entries.clone(),
            spool: spool.clone(),
            silence: options.timing.election.end * 4,
            commit_notice_delay: options.timing.commit_notice_delay,
            pause_max: options.timing.election.end.min(Duration::from_secs(1)),
        };

        let applier = Applier::new(Box::new(machine), group, entries.clone(), fault.clone(), spool.clone())?;
        let applied = applier.progress();
        let raft = Raft::new(options.me, config, network, entries.clone(), applier);
        let raft = raft.await.map_err(|error| Error::Stopped { group, why: error.to_string() })?;

        let joining = JoinProgress::new(options.joins);
        let leader_check = LeaderCheck::new(raft.clone(), entries.clone());
        let changed = watch_changes(&raft);
        let inner = Inner {
            options,
            raft,
            carrier,
            entries,
            applied,
            changed,
            spool,
            fault,
            last_leader_contact: Arc::new(Mutex::new(Instant::now())),
            joining,
            stopped: AtomicBool::new(false),
            leader_check,
        };
        let group = Group { inner: Arc::new(inner) };
        tokio::spawn(group.clone().pulse());

        if group.inner.options.joins {
            group.enable_elections_when_caught_up(marks);
        } else {
            group.elect_if_only_voter().await?;
        }
        Ok(group)
    }

    /// Waits in the background until a joining replica has caught up, and then lets it stand for election.
    fn enable_elections_when_caught_up(&self, marks: Marks) {
        let group = self.number();
        let raft = self.raft().clone();
        let caught_up = self.joining().done(self.inner.applied.clone());

        tokio::spawn(async move {
            if !caught_up.await {
                return;
            }
            raft.runtime_config().elect(true);

            let saved = tokio::task::spawn_blocking(move || marks.save_caught_up()).await;
            if !matches!(saved, Ok(Ok(()))) {
                tracing::warn!(group, "cannot record that this member has caught up with the group");
            }
        });
    }

    /// Starts an election immediately if this member is the only voter.
    async fn elect_if_only_voter(&self) -> Result<(), Error> {
        let me = self.me();
        let is_only_voter = move |state: &openraft::RaftState<Types>| {
            let membership = state.membership_state.effective();
            membership.voter_ids().eq([me])
        };

        if self.raft().with_raft_state(is_only_voter).await.map_err(|fatal| self.stopped_by(fatal))? {
            let elected = self.raft().trigger().elect(false).await;
            elected.map_err(|fatal| self.stopped_by(fatal))?;
        }
        Ok(())
    }

    /// Initializes the group with these voters. Call this once for each group, on one member. The others
    /// learn of it from that one.
    ///
    /// # Errors
    /// [`Error::AlreadyBootstrapped`] when the group has members already, [`Error::Refused`] when this member
    /// is not among the voters, [`Error::Stopped`].
    pub async fn bootstrap(&self, voters: BTreeSet<MemberId>) -> Result<(), Error> {
        match self.raft().initialize(voters).await {
            Ok(()) => Ok(()),
            Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {
                Err(Error::AlreadyBootstrapped(self.number()))
            }
            Err(RaftError::APIError(error)) => Err(Error::Refused(error.to_string())),
            Err(RaftError::Fatal(fatal)) => Err(self.stopped_by(fatal)),
        }
    }

    /// Proposes an entry. The call itself queues it, so entries of consecutive calls in one task keep their
    /// order in the log, even if the responses are awaited later. The response is that of the machine, once it
    /// has applied the entry on this member.
    pub fn propose(
        &self,
        proposal: Proposal,
    ) -> impl Future<Output = Result<(EntryId, Bytes), ProposeError>> + Send + use<> {
        self.propose_when(None, proposal)
    }

    /// Like [`Group::propose`], but only while this member leads in `term`. Use it for proposals that build
    /// on what the group had committed when that term began.
    pub fn propose_in(
        &self,
        term: u64,
        proposal: Proposal,
    ) -> impl Future<Output = Result<(EntryId, Bytes), ProposeError>> + Send + use<> {
        self.propose_when(Some(term), proposal)
    }

    fn propose_when(
        &self,
        term: Option<u64>,
        proposal: Proposal,
    ) -> impl Future<Output = Result<(EntryId, Bytes), ProposeError>> + Send + use<> {
        let queued = self.queue(term, proposal);
        let group = Arc::downgrade(&self.inner);
        async move {
            match queued?.await {
                Ok(Ok(written)) => Ok((from_log_id(written.log_id), written.data.0)),
                Ok(Err(error)) => Err(write_failed(error)),
                Err(_) => {
                    // openraft has stopped, and the entries that it had queued may have reached others.
                    let fault = group.upgrade().and_then(|inner| inner.fault.text());
                    Err(ProposeError::Unknown(
                        fault.unwrap_or_else(|| "the group has stopped or is overloaded".to_owned()),
                    ))
                }
            }
        }
    }

    fn queue(
        &self,
        term: Option<u64>,
        proposal: Proposal,
    ) -> Result<tokio::sync::oneshot::Receiver<openraft::raft::ClientWriteResult<Types>>, ProposeError> {
        let bytes = proposal.bytes.len();
        if bytes > PROPOSAL_BYTES_MAX {
            return Err(ProposeError::TooLarge { bytes, limit: PROPOSAL_BYTES_MAX });
        }
        if self.is_stopped() {
            return Err(ProposeError::Stopped);
        }

        let (responder, outcome) = ProgressResponder::complete_only();
        let mut sending = self.raft().write(proposal.into()).responder(responder);
        if let Some(term) = term {
            sending = sending.with_leader(term);
        }

        // Polled once, and not subject to the task's budget: either the queue has capacity, or the proposal is
        // dropped with the future.
        match tokio::task::unconstrained(sending.into_future()).now_or_never() {
            Some(Ok(())) => Ok(outcome),
            Some(Err(_)) => Err(ProposeError::Stopped),
            None => Err(ProposeError::Retry(format!("{QUEUE_MAX} proposals are already queued"))),
        }
    }

    /// Returns the index that must be applied before a linearizable read. Only the leader knows it, and asks
    /// a majority whether it still leads. Wait for the index with [`Group::wait_applied`].
    ///
    /// # Errors
    /// [`ProposeError::NotLeader`], [`ProposeError::Retry`] or [`ProposeError::Stopped`].
    pub async fn read_index(&self) -> Result<u64, ProposeError> {
        // Without a timeout, an isolated leader would wait until the partition ends.
        let limit = self.timing().election.end * 2;
        let request = self.raft().get_read_linearizer(ReadPolicy::ReadIndex);
        match tokio::time::timeout(limit, request).await {
            Ok(Ok(linearizer)) => Ok(linearizer.read_log_id().log_id().index()),
            Ok(Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)))) => {
                Err(forwarded(&forward))
            }
            Ok(Err(RaftError::APIError(error))) => Err(ProposeError::Retry(error.to_string())),
            Ok(Err(RaftError::Fatal(_))) => Err(ProposeError::Stopped),
            Err(_) => Err(ProposeError::Retry("no quorum has responded to the leader recently".to_owned())),
        }
    }

    /// Returns the last entry of this member's log. Any entry in a leader's log may still be committed, even
    /// if its proposer got no response. A leader that must know everything that counts waits for this entry
    /// with [`Group::wait_applied`]. The entry's term is the one in which the leader leads.
    ///
    /// # Errors
    /// [`ProposeError::Stopped`].
    pub async fn last_entry(&self) -> Result<Option<EntryId>, ProposeError> {
        let last = self.raft().with_raft_state(|state| state.log_ids.last().copied()).await;
        last.map(|last| last.map(from_log_id)).map_err(|_| ProposeError::Stopped)
    }

    /// Waits until the machine has applied the entry at `index`. Returns false if that takes longer than
    /// `limit`, or the group stops.
    pub async fn wait_applied(&self, index: u64, limit: Duration) -> bool {
        let mut applied = self.inner.applied.clone();
        let reached = applied.wait_for(|applied| applied.is_some_and(|applied| applied >= index));
        matches!(tokio::time::timeout(limit, reached).await, Ok(Ok(_)))
    }

    /// Call this when the machine has saved its state. The log up to there is purged, except for a few
    /// entries.
    ///
    /// # Errors
    /// [`Error::Stopped`].
    pub async fn snapshot_saved(&self) -> Result<(), Error> {
        self.raft().trigger().snapshot().await.map_err(|fatal| self.stopped_by(fatal))
    }

    /// Purges the log up to `index`, including the entries that [`Group::snapshot_saved`] has kept, but never beyond the saved state.
    ///
    /// # Errors
    /// [`Error::Stopped`].
    pub async fn purge(&self, index: u64) -> Result<(), Error> {
        self.raft().trigger().purge_log(index).await.map_err(|fatal| self.stopped_by(fatal))
    }

    /// Stops the group on this member. Committed entries stay, and the group can be started again.
    pub async fn stop(&self) {
        self.inner.stopped.store(true, Ordering::Release);
        self.inner.fault.stop();
        // This fails only if openraft has panicked, which the status has reported already.
        let _ = self.raft().shutdown().await;
        if let Err(error) = self.inner.entries.save_committed_now().await {
            tracing::warn!(group = self.number(), %error, "cannot record the commit index");
        }
    }

    /// Like [`Group::stop`], and waits until the machine is dropped. Until then it may still save state, so nothing else
    /// may change or delete that.
    pub async fn stop_and_drop_machine(&self) {
        self.stop().await;
        let mut applied = self.inner.applied.clone();
        while applied.changed().await.is_ok() {}
    }

    pub fn number(&self) -> u64 {
        self.inner.options.group
    }

    pub fn me(&self) -> MemberId {
        self.inner.options.me
    }

    /// Index of the last entry that the machine has applied.
    pub fn applied(&self) -> Option<u64> {
        *self.inner.applied.borrow()
    }

    pub(crate) fn raft(&self) -> &Raft {
        &self.inner.raft
    }

    pub(crate) fn carrier(&self) -> &dyn Carrier {
        &*self.inner.carrier
    }

    pub(crate) fn spool(&self) -> &Spool {
        &self.inner.spool
    }

    pub(crate) fn timing(&self) -> &Timing {
        &self.inner.options.timing
    }

    pub(crate) fn fault(&self) -> Option<String> {
        self.inner.fault.text()
    }

    /// Set while this member waits for space on the disk.
    pub fn stalled(&self) -> Option<String> {
        self.inner.fault.stalled()
    }

    pub(crate) fn changed(&self) -> watch::Receiver<()> {
        self.inner.changed.clone()
    }

    pub(crate) fn last_leader_contact(&self) -> &Arc<Mutex<Instant>> {
        &self.inner.last_leader_contact
    }

    pub(crate) fn joining(&self) -> &JoinProgress {
        &self.inner.joining
    }

    pub(crate) fn leader_check(&self) -> &LeaderCheck {
        &self.inner.leader_check
    }

    /// Whether the leader lacks entries that were committed here. This member must then delete its replica
    /// with [`super::forget`], and fetch it again.
    pub fn has_diverged(&self) -> bool {
        self.leader_check().has_diverged()
    }

    pub(crate) fn elections(&self) -> u64 {
        self.inner.entries.elections()
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.inner.stopped.load(Ordering::Acquire)
    }

    pub(crate) fn leader(&self) -> Option<MemberId> {
        self.raft().server_metrics().borrow_watched().current_leader
    }

    pub(crate) fn stopped_by(&self, fatal: Fatal<Types>) -> Error {
        Error::Stopped { group: self.number(), why: self.fault().unwrap_or_else(|| fatal.to_string()) }
    }
}

fn config(options: &Options) -> Result<Config, Error> {
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let heartbeat = millis(options.timing.heartbeat).max(1);
    let election = &options.timing.election;
    let election = millis(election.start)..millis(election.end);

    // A follower that has just responded skips a heartbeat, unless that could make it start an election.
    let quiet = if heartbeat.saturating_mul(3) <= election.start { heartbeat + heartbeat / 4 } else { 0 };
    let config = Config {
        cluster_name: format!("group {}", options.group),
        heartbeat_interval: heartbeat,
        heartbeat_min_interval: Some(quiet),
        election_timeout_min: election.start,
        election_timeout_max: election.end,
        max_payload_entries: MESSAGE_ENTRIES_MAX,
        snapshot_policy: SnapshotPolicy::Never,
        // `pulse` purges instead.
        max_in_snapshot_log_to_keep: u64::MAX,
        api_channel_size: Some(QUEUE_MAX),
        // `pulse` sends the heartbeats.
        enable_tick: false,
        enable_elect: !options.joins,
        enable_pre_vote: Some(true),
        // A leader sends entries before it has flushed them, so after a power failure it must not continue in the same term.
        enable_leader_restore: Some(false),
        // A follower's log can shrink: it loses everything if it resets its replica or leaves the
        // shard, and in cluster version 5 its tail in a power failure. The leader must then send those entries again.
        allow_log_reversion: Some(true),
        ..Config::default()
    };

    config.validate().map_err(|error| Error::Refused(format!("the times of a Raft group: {error}")))
}

fn forwarded(forward: &ForwardToLeader<Types>) -> ProposeError {
    match forward.reason {
        ForwardReason::NotLeader => ProposeError::NotLeader { leader: forward.leader_id },
        ForwardReason::LeadershipTransfer => {
            ProposeError::Retry("leadership is being transferred".to_owned())
        }
        ForwardReason::LeaseExpired => {
            ProposeError::Retry("no quorum has responded to the leader recently".to_owned())
        }
    }
}

fn write_failed(error: ClientWriteError<Types>) -> ProposeError {
    match error {
        ClientWriteError::ForwardToLeader(forward) => forwarded(&forward),
        ClientWriteError::LogEntryDiscarded(_) => {
            ProposeError::Unknown("leadership was lost before the entry was committed here".to_owned())
        }
        other => ProposeError::Unknown(other.to_string()),
    }
}
