//! A single server without replication. A dedicated thread applies catalog changes; shard entries commit when appended.

use crate::clustered::is_clustered;
use crate::error::{Error, WriteError};
use crate::held_reports::HeldReports;
use crate::host::Host;
use crate::journal::{Journal, PendingProposal};
use crate::membership::{Commit, Membership};
use crate::replica::Replica;
use crate::replicated::{ReplicatedState, is_alert_traffic};
use crate::router::Points;
use crate::supervisor;
use crate::wire::{AppliedCommand, SettleStage};
use bytes::Bytes;
use catalog::Command;
use catalog::version::SUPPORTED;
use cluster::MemberId;
use cluster::raft::{
    CommittedEntry, Content, EntryId, LOCAL_TERM, LocalEntry, Proposal, ProposeError, append_local,
    begin_local,
};
use futures::FutureExt;
use futures::future::{BoxFuture, join_all, ready};
use limits::{Failure, transient};
use model::Entry;
use parking_lot::Mutex;
use shard::entry::{HEADER, POINTS_BYTES_MAX, group, kind};
use shard::feed::Feed;
use shard::sequencer::SequencedWrite;
use shard::timekeeper::Occasion;
use shard::world::Checkpoint;
use status::{ClusterStatus, MemberStatus, MemberView};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::thread::JoinHandle;
use std::time::Duration;
use store::{Batch, DataDir, Log, Position, State};
use tokio::sync::{mpsc, oneshot};

/// Capacity of the catalog change queue.
const CHANGES_MAX: usize = 1024;

/// Changes that are applied and flushed together.
const BATCH_MAX: usize = 256;

const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Upper bound of the size of a task start entry.
const TASK_BYTES: usize = 4096;

pub struct Standalone {
    host: Arc<Host>,
    /// By shard.
    shards: Vec<Shard>,
    /// Sender ID for writes without an identity. Changes with each restart.
    sender: u64,
    number: AtomicU64,
    changes: Mutex<Option<mpsc::Sender<Vec<Change>>>>,
    held_reports: HeldReports<Change>,
}

struct Shard {
    replica: Arc<Replica>,
    journal: Arc<LocalJournal>,
}

struct Change {
    command: Command,
    reply: oneshot::Sender<Result<AppliedCommand, Failure>>,
}

/// The log of one shard. Appends are ordered by the lock of the shard's intake.
struct LocalJournal {
    log: Arc<Log>,
    state: Arc<State>,
    feed: Arc<Feed>,
    next_index: AtomicU64,
    /// Bytes of checkpointed log to retain.
    keep_bytes: u64,
}

impl Standalone {
    /// Opens the logs of the shards, and starts the thread that changes the catalog. It must be joined after
    /// [`Membership::close`] or [`Membership::abort`].
    pub fn open(
        host: &Arc<Host>,
        me: MemberId,
        data_dir: Arc<DataDir>,
        threads: &mut Vec<JoinHandle<()>>,
    ) -> Result<Arc<Standalone>, Error> {
        let recovery = &host.recovery;
        if is_clustered(&recovery.log, &recovery.state)? {
            // The cluster may have moved on since.
            return Err(Error::Cluster(
                "the data directory belongs to a member of a cluster: set [cluster] enabled = true, or use another data directory".to_owned(),
            ));
        }

        let mut shards = Vec::new();
        for shard in 0..host.options.shards {
            let next = begin_local(&recovery.log, group(shard), me)?;
            let worker = host.worker(shard).clone();
            let backlog = host.backlog.clone();
            let feed = Arc::new(Feed::new(shard, worker, backlog, next - 1));
            let log = recovery.log.clone();
            let state = recovery.state.clone();
            let keep_bytes = host.options.isolated.map_or(0, |isolated| isolated.log_bytes_max);
            let next_index = AtomicU64::new(next);

            let journal = LocalJournal { log, state, feed: feed.clone(), next_index, keep_bytes };
            let journal = Arc::new(journal);
            let replica = Arc::new(Replica::new(journal.clone(), feed, recovery.clock.clone()));
            host.replicas.write().insert(shard, replica.clone());
            shards.push(Shard { replica, journal });
        }

        let (changes, waiting) = mpsc::channel(CHANGES_MAX);
        let replicated = host.replicated.clone();
        let log = recovery.log.clone();
        let thread = std::thread::Builder::new().name("catalog".into());

        threads.push(thread.spawn(move || {
            apply_changes(&replicated, &log, waiting);
            // The directory stays locked until the last write to it.
            drop(data_dir);
        })?);

        let sender = uuid::Uuid::new_v4().as_u64_pair().0;
        let number = AtomicU64::new(0);
        let changes = Mutex::new(Some(changes));
        Ok(Arc::new(Standalone {
            host: host.clone(),
            shards,
            sender,
            number,
            changes,
            held_reports: HeldReports::default(),
        }))
    }

    /// Sequences each shard's part of a write, and logs all parts in one append.
    fn log_write(
        &self,
        points: Points,
        identity: Option<(u64, u64)>,
    ) -> Result<(Position, Vec<u32>), WriteError> {
        let Points { lanes, directories, mut named, .. } = points;
        let shards: Vec<&Shard> = lanes.iter().map(|(shard, _)| &self.shards[*shard as usize]).collect();
        let mut opened: Vec<_> = shards.iter().map(|shard| shard.replica.intake.lock()).collect();
        let clock = self.host.recovery.clock.now();
        let now = self.host.recovery.clock.read();
        let identity = identity.unwrap_or_else(|| (self.sender, self.number.fetch_add(1, Relaxed) + 1));

        let mut entries: Vec<(usize, SequencedWrite, Entry)> = Vec::with_capacity(lanes.len());
        for (at, (shard, mut runs)) in lanes.into_iter().enumerate() {
            let open = opened[at].as_mut().filter(|open| open.accepts_points);
            let open = open.ok_or_else(|| WriteError::NotReady("a shard is being restored".to_owned()))?;
            if open.sequencer.has_accepted(identity) {
                continue;
            }

            open.log_time(now, Occasion::Clock);
            open.translate(&directories[shard as usize], &mut runs);
            let mut entry =
                Entry { clock, runs, named: named.remove(&shard).unwrap_or_default(), ..Entry::default() };
            let sequenced = open.sequencer.next(identity, &[], clock, &mut entry);
            check_size(&sequenced, &entry)?;
            entries.push((at, sequenced, entry));
        }

        // A duplicate has no records, but must wait for the flush of its original, too.
        let records: Vec<LocalEntry<'_>> = entries
            .iter()
            .map(|(at, sequenced, _)| shards[*at].journal.next(kind::POINTS, &sequenced.bytes))
            .collect();
        let position = append_local(&self.host.recovery.log, &records)?;

        let mut written = Vec::with_capacity(entries.len());
        for (at, sequenced, entry) in entries {
            if let Some(open) = opened[at].as_mut() {
                open.sequencer.accept(&sequenced);
            }
            let journal = &shards[at].journal;
            let header = Bytes::copy_from_slice(&sequenced.bytes[..HEADER]);
            let committed = journal.committed(Proposal { kind: kind::POINTS, bytes: header });
            journal.feed.pass_points(committed, sequenced.bytes.len(), entry);
            written.push(journal.feed.shard);
        }
        Ok((position, written))
    }

    /// Has each worker of these shards run its queued entries, once.
    fn run_entries(&self, shards: &[u32]) {
        let workers = self.host.workers.len();
        for (at, &shard) in shards.iter().enumerate() {
            let is_first_of_worker =
                shards[..at].iter().all(|other| *other as usize % workers != shard as usize % workers);
            if is_first_of_worker {
                self.host.worker(shard).run_entries(shard);
            }
        }
    }

    async fn submit(&self, command: Command) -> Option<Result<AppliedCommand, Failure>> {
        let changes = self.changes.lock().clone()?;
        let (reply, response) = oneshot::channel();
        let permit = changes.reserve().await.ok()?;
        let is_report = command.is_report();
        let batch = self.held_reports.batch(Change { command, reply }, is_report).await;
        if !batch.is_empty() {
            permit.send(batch);
        }
        response.await.ok()
    }
}

/// Enforces Raft's entry size limit, because this member may bootstrap a cluster later. New series are excluded: they stay
/// in the directory, so the next write would carry them again.
fn check_size(sequenced: &SequencedWrite, entry: &Entry) -> Result<(), WriteError> {
    if sequenced.bytes.len() <= POINTS_BYTES_MAX {
        return Ok(());
    }
    let series: usize = entry.new_series.iter().map(|series| series.tags.as_bytes().len()).sum();
    WriteError::too_large(sequenced.bytes.len().saturating_sub(series)).map_or(Ok(()), Err)
}

/// Applies changes until all senders are dropped. Each batch is durable before its responses are sent.
fn apply_changes(replicated: &ReplicatedState, log: &Log, mut waiting: mpsc::Receiver<Vec<Change>>) {
    while let Some(mut batch) = waiting.blocking_recv() {
        while batch.len() < BATCH_MAX
            && let Ok(more) = waiting.try_recv()
        {
            batch.extend(more);
        }

        if batch.iter().any(|change| change.command.publishes_events()) {
            sync_log(replicated, log);
        }

        let next = replicated.catalog.read().applied() + 1;
        let (commands, replies): (Vec<_>, Vec<_>) =
            (next..).zip(batch).map(|(index, change)| ((index, change.command), change.reply)).unzip();
        let last = next + commands.len() as u64 - 1;

        // The planner acts on a change as soon as it is applied, so it must be durable before.
        let encoding = replicated.catalog.read().encoding();
        replicated.retry(|| replicated.store.log(&commands, encoding));
        let responses = replicated.apply(last, &commands, is_alert_traffic(&commands), || ());
        for (reply, response) in replies.into_iter().zip(responses) {
            let _ = reply.send(response);
        }
    }
}

/// Events must not be durable before the entries that caused them. After a power failure, new entries would reuse those
/// indexes, and their events would be treated as duplicates.
fn sync_log(replicated: &ReplicatedState, log: &Log) {
    let synced = log.append(&[]).and_then(|written| log.wait_durable(written));
    if let Err(error) = synced {
        replicated.failures.fetch_add(1, Relaxed);
        // Keep alerting: that matters more than write order on a failed disk.
        tracing::error!(%error, "cannot flush the log before the control state");
    }
}

impl LocalJournal {
    fn next<'a>(&self, kind: u8, bytes: &'a [u8]) -> LocalEntry<'a> {
        LocalEntry { group: group(self.feed.shard), index: self.next_index.load(Relaxed), kind, bytes }
    }

    /// The entry that was just appended.
    fn committed(&self, proposal: Proposal) -> CommittedEntry {
        let index = self.next_index.fetch_add(1, Relaxed);
        CommittedEntry { id: EntryId { term: LOCAL_TERM, index }, content: Content::Proposal(proposal) }
    }

    fn save_now(&self, checkpoint: Batch, index: u64) -> store::Result<()> {
        let shard = self.feed.shard;
        // The checkpoint must not be on disk before the entries that led to it.
        self.log.append(&[]).and_then(|written| self.log.wait_durable(written))?;
        while let Err(error) = self.state.write(&checkpoint, true) {
            tracing::error!(shard, %error, "cannot write a checkpoint; retrying");
            std::thread::sleep(RETRY_DELAY);
        }

        if let Err(error) = self.compact_log(index) {
            tracing::warn!(shard, %error, "cannot purge the log; retrying with the next checkpoint");
        }
        Ok(())
    }

    /// Purges the log up to `index`, or only as far as `keep_bytes` requires.
    fn compact_log(&self, index: u64) -> store::Result<()> {
        let group = group(self.feed.shard);
        let upto = match self.keep_bytes {
            0 => index,
            keep if self.log.stats().segment_bytes <= keep => return Ok(()),
            _ => {
                let first = self.log.first_index(group).unwrap_or(index);
                tracing::error!(
                    shard = self.feed.shard,
                    keep = self.keep_bytes,
                    "too many points are queued for the other members: the oldest are dropped, alerting continues"
                );
                first + index.saturating_sub(first) / 2
            }
        };
        self.log.purge(group, upto).map(drop)
    }
}

impl Journal for LocalJournal {
    fn begin(&self) -> BoxFuture<'_, Result<u64, Failure>> {
        ready(Ok(LOCAL_TERM)).boxed()
    }

    fn propose(&self, _term: u64, proposal: Proposal) -> PendingProposal {
        let waits = proposal.kind == kind::POINTS;
        let appended = append_local(&self.log, &[self.next(proposal.kind, &proposal.bytes)]);
        let proposed = match appended {
            Ok(position) => {
                let committed = self.committed(proposal);
                let id = committed.id;
                self.feed.pass(committed);
                Ok((id, waits.then(|| self.log.durable(position))))
            }
            Err(error) => Err(error),
        };

        async {
            let retry = |error: store::Error| ProposeError::Retry(error.to_string());
            let (id, durable) = proposed.map_err(retry)?;
            if let Some(durable) = durable {
                durable.await.map_err(retry)?;
            }
            Ok((id, Bytes::new()))
        }
        .boxed()
    }

    fn repeats_writes(&self) -> bool {
        self.keep_bytes > 0
    }

    fn save(&self, checkpoint: &mut Checkpoint) -> BoxFuture<'_, Result<bool, Failure>> {
        let changes = std::mem::take(&mut checkpoint.changes).into_batch(checkpoint.shard);
        let index = checkpoint.index;
        let save = move || self.save_now(changes, index).map(|()| true).map_err(Failure::transient);
        async { tokio::task::block_in_place(save) }.boxed()
    }
}

impl Membership for Standalone {
    fn begin(self: Arc<Self>) -> Result<(), Error> {
        let host = &self.host;
        if host.options.isolated.is_none() && host.catalog().version() < SUPPORTED {
            let raised = self.propose_until_applied(Command::RaiseVersion { version: SUPPORTED });
            futures::executor::block_on(raised).map_err(Error::cluster)?;
        }

        // An isolated member first determines its view.
        host.replicated.set_delivering(host.options.isolated.is_none());
        host.update_runs();
        let led = self.shards.iter().map(|shard| supervisor::lead(host, &shard.replica, true));
        for led in futures::executor::block_on(join_all(led)) {
            led.map_err(|why| Error::Shard(why.into()))?;
        }

        for (Shard { replica, .. }, directory) in self.shards.iter().zip(&*host.router.directories()) {
            // At the memory limit, the router accepts only the series that it knows.
            replica.intake.with(|open| open.copy_series(directory, &host.router.memory.series));
            host.spawn(supervisor::supervise(host.clone(), replica.clone()));
        }
        Ok(())
    }

    fn change(&self, command: Command) -> BoxFuture<'_, Result<AppliedCommand, Failure>> {
        async { self.submit(command).await.unwrap_or_else(|| Err(transient!("the server is stopping"))) }
            .boxed()
    }

    fn propose_until_applied(&self, command: Command) -> BoxFuture<'_, Result<AppliedCommand, Failure>> {
        async {
            match self.submit(command).await {
                Some(applied) => applied,
                // The server is stopping; the change is repeated after the restart.
                None => futures::future::pending().await,
            }
        }
        .boxed()
    }

    fn settle(&self, index: u64, wanted: SettleStage) -> BoxFuture<'_, bool> {
        self.host.settle(index, wanted).boxed()
    }

    fn write(&self, points: Points, identity: Option<(u64, u64)>) -> Vec<(u32, Commit)> {
        let shards: Vec<u32> = points.lanes.iter().map(|(shard, _)| *shard).collect();
        let logged = self.log_write(points, identity);
        if let Ok((_, written)) = &logged {
            self.run_entries(written);
        }

        let commit = ready(logged.map(|(position, _)| Some(position))).boxed().shared();
        shards.into_iter().map(|shard| (shard, commit.clone())).collect()
    }

    fn save_all(&self) -> BoxFuture<'_, ()> {
        // On a full disk, a checkpoint waits until there is space.
        let is_full = async {
            tokio::time::sleep(RETRY_DELAY).await;
            while !self.host.recovery.state.is_full() {
                tokio::time::sleep(RETRY_DELAY).await;
            }
        };
        futures::future::select(self.host.checkpoint(None).boxed(), is_full.boxed()).map(drop).boxed()
    }

    fn check_disk_space(&self) -> store::Result<()> {
        let Some(Shard { replica, journal }) = self.shards.first() else { return Ok(()) };
        let _order = replica.intake.lock();
        // A no-op entry.
        append_local(&journal.log, &[journal.next(kind::CHECKPOINT_PART, &[0; TASK_BYTES])])?;
        journal.feed.pass(journal.committed(Proposal { kind: kind::CHECKPOINT_PART, bytes: Bytes::new() }));
        Ok(())
    }

    fn local_status(&self) -> ClusterStatus {
        let options = &self.host.options;
        let server = &options.server;
        let itself = MemberView {
            id: server.server_id.clone(),
            name: server.hostname.clone(),
            roles: vec!["worker".to_owned()],
            status: MemberStatus::Alive,
            influxdb: self.host.effects.influx_views(),
            unusable_services: self.host.unusable_services(),
            this: true,
            ..MemberView::default()
        };

        ClusterStatus {
            cluster_id: server.cluster_id.clone(),
            member_id: server.server_id.clone(),
            member_name: server.hostname.clone(),
            time_ms: shard::clock::wall() / 1_000_000,
            members: vec![itself],
            ..ClusterStatus::default()
        }
        .concluded()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.abort();
        ready(()).boxed()
    }

    fn abort(&self) {
        // The thread exits after draining its queue.
        *self.changes.lock() = None;
    }
}
