//! Orders the entries of a shard's log and proposes them. The intake is closed while another member leads the shard.

use crate::journal::{Journal, PendingProposal};
use crate::merge::{MERGE_DELAY, MergedWrites};
use cluster::raft::{Proposal, ProposeError};
use futures::FutureExt;
use futures::future::{BoxFuture, Shared, join_all, ready};
use limits::Backoff;
use model::{Entry, Series, SourceRun, Time};
use parking_lot::{Mutex, MutexGuard};
use pipeline::node::NodeResponse;
use shard::backfill::{NewestTimes, Source};
use shard::clock::{Clock, Reading};
use shard::directory::{Directory, SharedDirectory};
use shard::entry::{AuxiliaryEntry, CallResponse, TaskEntry, WriteId, kind};
use shard::recovery::LeaderState;
use shard::sequencer::Sequencer;
use shard::series_memory::Quota;
use shard::taken::{FREE_SERIES, NAMED};
use shard::timekeeper::{Occasion, Timekeeper};
use shard::translation::{Translation, swap_series};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use store::Log;
use tokio::sync::oneshot;

/// Maximum nanoseconds by which a write's clock may be ahead of the local clock. Later times are clamped.
const CLOCK_SKEW_MAX: Time = 1_000_000_000;

const RESPONSE_BACKOFF: Backoff = Backoff::millis(10, 500);

/// Bytes at the end of the log that are searched for points which overtake a backfill.
const TAIL_BYTES_MAX: u64 = 64 << 20;

/// A backfill counts as finished this long after its last write.
const BACKFILL_IDLE_TIMEOUT: Duration = Duration::from_mins(1);

/// Resolves when a write is committed.
pub type PendingCommit = Shared<BoxFuture<'static, Result<(), NotAccepted>>>;

/// The write was not accepted and must be retried, possibly on another leader.
#[derive(Clone, Debug)]
pub struct NotAccepted;

/// How a sender offers a write.
#[derive(Clone, Copy)]
pub struct Offer {
    pub identity: WriteId,
    /// The write may wait for the writes of other senders.
    pub may_merge: bool,
}

#[derive(Clone)]
pub struct Intake {
    clock: Arc<Clock>,
    open: Arc<Mutex<Option<OpenIntake>>>,
}

/// The state of an open intake.
pub struct OpenIntake {
    pub sequencer: Sequencer,
    pub timekeeper: Timekeeper,
    /// The entries of the timekeeper that may still be refused.
    time_entries: Vec<(TaskEntry, PendingProposal)>,
    /// Random, and new each time the intake opens.
    epoch: u64,
    /// Only sessions with this number are accepted. It changes when the series are freed.
    sessions: u64,
    /// For a single server's writes, which need no session.
    translation: Translation,
    journal: Arc<dyn Journal>,
    /// The Raft term in which this member leads. In a later term other leaders may have added to the log.
    term: u64,
    /// Proposed writes by identity. A sender may retry one before it is committed.
    in_flight: BTreeMap<WriteId, PendingCommit>,
    /// The revisions of the runs in the shard's log, by task id.
    pub runs: BTreeMap<String, u64>,
    /// The resets that were last logged for the tasks that run.
    pub resets: Arc<catalog::resets::Resets>,
    /// The tables that were last logged for the tasks that run. `None` if an earlier leader has logged them.
    pub tables: Option<catalog::tables::Tables>,
    /// Set once the starts of all running tasks are logged. The tasks would miss earlier points.
    pub accepts_points: bool,
    backfill: Option<Backfill>,
    held: Option<HeldWrites>,
}

/// Writes that wait to be proposed as one entry. They precede every later write.
struct HeldWrites {
    writes: MergedWrites,
    proposed: oneshot::Sender<PendingCommit>,
    commit: PendingCommit,
}

/// The state that a leader tracks only while members backfill.
struct Backfill {
    /// Shared with the reader of the log, which must not hold up the intake.
    newest: Arc<Mutex<NewestTimes>>,
    /// `newest` includes the writes from before the backfill.
    is_seeded: bool,
    last_write: Instant,
}

/// Maps a sender's series numbers to the shard's.
pub struct Session {
    number: u64,
    /// For the series that another member has defined.
    numbers: Vec<u32>,
    /// For this member's own writes.
    translation: Translation,
}

impl Session {
    /// Number of series that the sender has defined.
    pub fn known(&self) -> u32 {
        self.numbers.len() as u32
    }

    fn learn(&mut self, directory: &mut Directory, series: &[Series]) {
        self.numbers.extend(series.iter().map(|series| directory.number(&series.origin, &series.tags)));
    }
}

fn random() -> u64 {
    uuid::Uuid::new_v4().as_u64_pair().0
}

impl Intake {
    pub fn new(clock: Arc<Clock>) -> Intake {
        Intake { clock, open: Arc::default() }
    }

    /// Accepts task entries while this member leads in `term`, and points after [`Intake::admit_points`]. The shard's series
    /// count in `quota`.
    pub fn open(&self, journal: Arc<dyn Journal>, term: u64, mut led: LeaderState, quota: Arc<Quota>) {
        let epoch = random();
        *self.open.lock() = Some(OpenIntake {
            sequencer: Sequencer::new(epoch, &mut led, quota),
            timekeeper: Timekeeper::new(led.time, self.clock.read()),
            time_entries: Vec::new(),
            epoch,
            sessions: epoch,
            translation: Translation::default(),
            journal,
            term,
            in_flight: BTreeMap::new(),
            runs: led.runs,
            resets: Arc::default(),
            tables: None,
            accepts_points: false,
            backfill: None,
            held: None,
        });
    }

    /// Starts accepting points. Call this once the starts of all running tasks are logged.
    pub fn admit_points(&self) {
        self.with(|open| {
            open.accepts_points = true;
            open.timekeeper.note_available(Instant::now());
        });
    }

    /// Logs any gap in observed time. Call it about every second, and before a tick. Returns false while the shard cannot
    /// accept points, and so must get no tick.
    pub fn observe(&self) -> bool {
        let mut slot = self.open.lock();
        let Some(open) = slot.as_mut().filter(|open| open.accepts_points && open.journal.is_available())
        else {
            return false;
        };

        // The timer of held writes runs only while a sender waits for them.
        let _ = self.propose_held(open);

        let now = self.clock.read();
        open.timekeeper.note_available(now.instant);
        open.log_time(now, Occasion::Poll);
        true
    }

    /// Stops accepting points. Those already accepted stay in the log.
    pub fn refuse_points(&self) {
        self.with(|open| {
            open.accepts_points = false;
            open.sessions = random();
        });
    }

    pub fn accepts_points(&self) -> bool {
        self.with(|open| open.accepts_points).unwrap_or_default()
    }

    /// Stops accepting entries. Those in flight may or may not commit.
    pub fn close(&self) {
        *self.open.lock() = None;
    }

    pub fn is_open(&self) -> bool {
        self.open.lock().is_some()
    }

    /// Locks the order of the log. `None` while another member leads.
    pub fn lock(&self) -> MutexGuard<'_, Option<OpenIntake>> {
        self.open.lock()
    }

    pub fn with<T>(&self, action: impl FnOnce(&mut OpenIntake) -> T) -> Option<T> {
        self.open.lock().as_mut().map(action)
    }

    /// Number of series of the shard, while this member leads it.
    pub fn series(&self) -> u32 {
        self.with(|open| open.sequencer.directory.lock().len()).unwrap_or_default()
    }

    /// Proposes the start or the end of a task.
    pub fn propose_task(&self, entry: Vec<u8>) -> Option<PendingProposal> {
        let proposal = Proposal { kind: kind::TASK, bytes: entry.into() };
        self.with(|open| {
            open.log_time(self.clock.read(), Occasion::Task);
            open.journal.propose(open.term, proposal)
        })
    }

    /// Proposes an entry other than points or a task, ordered by the shard's clock.
    pub fn propose_other(&self, other: impl FnOnce(Time) -> AuxiliaryEntry) -> Option<PendingProposal> {
        self.with(|open| {
            let clock = self.clock.now();
            open.log_time(self.clock.read(), Occasion::Clock);
            let other = other(open.sequencer.tick(clock));
            open.journal.propose(open.term, Proposal { kind: other.kind(), bytes: other.encode().into() })
        })
    }

    /// Logs the response to a call. Only the next leader would repeat the call, so a refusal (an expired lease, a leadership
    /// transfer that may fail, a full disk) is retried for as long as the intake is open.
    pub async fn log_response(&self, response: &NodeResponse) -> Result<(), ProposeError> {
        let mut backoff = RESPONSE_BACKOFF;
        loop {
            let proposed = self.propose_other(|clock| {
                AuxiliaryEntry::Response(CallResponse { clock, answer: response.clone() })
            });
            match proposed.ok_or(ProposeError::NotLeader { leader: None })?.await {
                Err(ProposeError::Retry(_)) => tokio::time::sleep(backoff.fail()).await,
                logged => return logged.map(drop),
            }
        }
    }

    /// Opens a session for a sender. `None` unless this member leads and accepts points.
    pub fn session(&self) -> Option<Session> {
        let open = self.open.lock();
        let open = open.as_ref().filter(|open| open.accepts_points)?;
        Some(Session { number: open.sessions, numbers: Vec::new(), translation: Translation::default() })
    }

    /// Registers another member's series.
    pub fn define(&self, session: &mut Session, series: &[Series]) -> Result<(), NotAccepted> {
        let mut slot = self.open.lock();
        let open = slot.as_mut().filter(|open| open.sessions == session.number).ok_or(NotAccepted)?;
        session.learn(&mut open.sequencer.directory.lock(), series);
        Ok(())
    }

    /// Call this before offering a write. For the first of a backfill, it reads the newest timestamps from the shard's log.
    pub async fn prepare_for(&self, entry: &Entry, log: &Log, shard: u32) {
        if Source::of_entry(entry).is_none() {
            return;
        }
        let Some(newest) = self.with(OpenIntake::track_backfill).flatten() else { return };

        // Later writes are tracked, but earlier ones may not be in the log yet. One that fails closes the intake.
        let in_flight = self.with(|open| open.in_flight.values().cloned().collect::<Vec<_>>());
        join_all(in_flight.unwrap_or_default()).await;
        let bytes = tokio::task::block_in_place(|| {
            shard::tail::read_recent(log, shard, TAIL_BYTES_MAX, |logged| newest.lock().note(logged))
        });
        tracing::debug!(shard, bytes, "read the end of the log for a backfill");

        self.with(|open| {
            // The series may have been freed meanwhile, or the intake reopened.
            if let Some(backfill) = &mut open.backfill
                && Arc::ptr_eq(&backfill.newest, &newest)
            {
                backfill.is_seeded = true;
            }
        });
    }

    /// Accepts another member's write. `entry` uses the session's series numbers; `series` are those new to the session.
    pub fn offer(
        &self,
        session: &mut Session,
        offer: Offer,
        series: &[Series],
        entry: &mut Entry,
    ) -> Result<PendingCommit, NotAccepted> {
        self.accept(session.number, offer, entry, |directory, runs| {
            session.learn(directory, series);
            let number = |&series: &u32| session.numbers.get(series as usize).copied();
            runs.iter().map(|run| run.series.iter().map(number).collect()).collect()
        })
    }

    /// Accepts a write of this member. `entry` uses the series numbers of `source`.
    pub fn offer_own(
        &self,
        session: &mut Session,
        offer: Offer,
        source: &SharedDirectory,
        entry: &mut Entry,
    ) -> Result<PendingCommit, NotAccepted> {
        self.accept(session.number, offer, entry, |directory, runs| {
            Some(session.translation.columns_in(source, runs, directory))
        })
    }

    /// Proposes or holds a write, unless it is a duplicate. `translate` gives its series columns in the shard's numbers. `entry` is
    /// left unchanged.
    fn accept(
        &self,
        session: u64,
        Offer { identity, may_merge }: Offer,
        entry: &mut Entry,
        translate: impl FnOnce(&mut Directory, &[SourceRun]) -> Option<Vec<Vec<u32>>>,
    ) -> Result<PendingCommit, NotAccepted> {
        let mut slot = self.open.lock();
        let open = slot.as_mut().filter(|open| open.sessions == session).ok_or(NotAccepted)?;
        let joins_held = may_merge && open.held.as_ref().is_some_and(|held| held.writes.accepts(identity.0));
        if !joins_held {
            self.propose_held(open)?;
        }

        let mut columns = translate(&mut open.sequencer.directory.lock(), &entry.runs).ok_or(NotAccepted)?;
        if open.sequencer.has_accepted(identity) {
            if !open.journal.repeats_writes() {
                return Ok(open.duplicate(identity));
            }
            self.define_unlogged(open)?;
        }

        let is_seeded = open.backfill.as_ref().is_some_and(|backfill| backfill.is_seeded);
        if Source::of_entry(entry).is_some() && !is_seeded {
            return Err(NotAccepted);
        }

        swap_series(&mut entry.runs, &mut columns);
        let named = entry.named.len();
        if let Some(backfill) = &open.backfill {
            backfill.newest.lock().mark_overtaken(entry);
            if entry.named.len() > named {
                tracing::trace!("marked backfilled points as overtaken");
            }
        }

        let clock = entry.clock;
        let first_series = entry.first_series;
        let clamped_clock = clock.min(self.clock.now().saturating_add(CLOCK_SKEW_MAX));
        let pending = if may_merge {
            Ok(self.hold(open, identity, Entry { clock: clamped_clock, ..entry.clone() }))
        } else {
            self.propose(open, identity, &[], clamped_clock, entry)
        };

        // Restore the entry, because the sender may have to offer it to another leader.
        entry.clock = clock;
        entry.first_series = first_series;
        entry.new_series = Vec::new();
        entry.named.truncate(named);
        swap_series(&mut entry.runs, &mut columns);
        pending
    }

    /// Adds a write to the held ones. The first starts their timer.
    fn hold(&self, open: &mut OpenIntake, identity: WriteId, write: Entry) -> PendingCommit {
        let held = open.held.get_or_insert_with(|| {
            let (proposed, mut proposal) = oneshot::channel::<PendingCommit>();
            let intake = self.clone();
            let commit = async move {
                let proposal = match tokio::time::timeout(MERGE_DELAY, &mut proposal).await {
                    Ok(proposal) => proposal,
                    Err(_) => {
                        intake.with(|open| intake.propose_held(open));
                        proposal.await
                    }
                };
                proposal.map_err(|_| NotAccepted)?.await
            };
            HeldWrites { writes: MergedWrites::default(), proposed, commit: commit.boxed().shared() }
        });

        held.writes.add(identity, write);
        held.commit.clone()
    }

    fn propose_held(&self, open: &mut OpenIntake) -> Result<(), NotAccepted> {
        let Some(HeldWrites { writes, proposed, .. }) = open.held.take() else { return Ok(()) };
        let MergedWrites { identities, mut entry, .. } = writes;
        let Some((&first, merged)) = identities.split_first() else { return Ok(()) };
        if !merged.is_empty() {
            tracing::trace!(writes = identities.len(), "merged the batches of several members");
        }

        match self.propose(open, first, merged, entry.clock, &mut entry) {
            // All senders may have gone.
            Ok(pending) => drop(proposed.send(pending)),
            Err(refusal) => {
                // A later write of one of these senders would make its refused one look like a duplicate.
                open.sessions = random();
                return Err(refusal);
            }
        }
        Ok(())
    }

    /// Logs the series that the log lacks. The entry of a duplicate is ignored, so it cannot define those that were freed since
    /// its original.
    fn define_unlogged(&self, open: &mut OpenIntake) -> Result<(), NotAccepted> {
        if open.sequencer.directory.lock().unlogged().is_empty() {
            return Ok(());
        }
        let identity = (open.epoch, open.sequencer.last_of(open.epoch) + 1);
        self.propose(open, identity, &[], self.clock.now(), &mut Entry::default()).map(drop)
    }

    /// Proposes to free all series of the shard, and ends all sessions. The senders then define those that they still use.
    pub fn free_series(&self) -> Result<PendingCommit, NotAccepted> {
        let mut slot = self.open.lock();
        let open = slot.as_mut().filter(|open| open.accepts_points).ok_or(NotAccepted)?;
        self.propose_held(open)?;

        let identity = (FREE_SERIES, open.sequencer.last_of(FREE_SERIES) + 1);
        let pending = self.propose(open, identity, &[], self.clock.now(), &mut Entry::default())?;

        open.sessions = random();
        open.translation = Translation::default();
        open.backfill = None;
        Ok(pending)
    }

    fn propose(
        &self,
        open: &mut OpenIntake,
        identity: WriteId,
        merged: &[WriteId],
        clock: Time,
        entry: &mut Entry,
    ) -> Result<PendingCommit, NotAccepted> {
        open.log_time(self.clock.read(), Occasion::Clock);
        let mut sequenced = open.sequencer.next(identity, merged, clock, entry);
        let proposal = Proposal { kind: kind::POINTS, bytes: std::mem::take(&mut sequenced.bytes).into() };
        let mut proposed = open.journal.propose(open.term, proposal);
        proposed = match (&mut proposed).now_or_never() {
            // For example, the disk is full. The next entry must not build on this one.
            Some(Err(error)) => {
                tracing::debug!(%error, "a write was not logged; retrying");
                return Err(NotAccepted);
            }
            Some(logged) => ready(logged).boxed(),
            None => proposed,
        };

        if !open.sequencer.has_accepted(identity) {
            open.sequencer.accept(&sequenced);
            open.note_times(entry);
        }

        let pending = self.pending(open.epoch, proposed);
        open.in_flight.retain(|_, pending| pending.peek().is_none());
        let names = entry.named.iter().map(|write| (write.name, NAMED));
        for identity in [identity].into_iter().chain(merged.iter().copied()).chain(names) {
            open.in_flight.insert(identity, pending.clone());
        }
        Ok(pending)
    }

    fn pending(&self, epoch: u64, proposed: PendingProposal) -> PendingCommit {
        let slot = self.open.clone();
        let pending = async move {
            let why = match proposed.await {
                Ok((_, response)) if response.is_empty() => return Ok(()),
                Ok(_) => "an earlier write was not accepted".to_owned(),
                Err(error) => error.to_string(),
            };
            tracing::debug!(why, "a write proposal failed; retrying");
            // Later entries build on this one, so close the intake to restore the shard from the committed log.
            slot.lock().take_if(|open| open.epoch == epoch);
            Err(NotAccepted)
        };
        pending.boxed().shared()
    }
}

impl OpenIntake {
    /// Proposes a correction of the pipeline's time, if one is needed. Read `now` with the intake locked, and after the clock of
    /// the entry that follows, so that no entry precedes the step that its clock shows.
    pub fn log_time(&mut self, now: Reading, occasion: Occasion) {
        self.time_entries.retain_mut(|(entry, proposed)| {
            let outcome = proposed.now_or_never();
            if matches!(outcome, Some(Err(_))) {
                self.timekeeper.note_refused(entry);
            }
            outcome.is_none()
        });

        let Some(entry) = self.timekeeper.next_entry(now, self.sequencer.clock(), occasion) else { return };
        if let TaskEntry::Time(time) = &entry {
            self.sequencer.tick(time.clock);
        }
        let proposal = Proposal { kind: kind::TASK, bytes: entry.encode().into() };
        self.time_entries.push((entry, self.journal.propose(self.term, proposal)));
    }

    /// Converts the series numbers in `runs` from those of `source` to those of the shard.
    pub fn translate(&mut self, source: &SharedDirectory, runs: &mut [SourceRun]) {
        let mut directory = self.sequencer.directory.lock();
        let mut columns = self.translation.columns_in(source, runs, &mut directory);
        swap_series(runs, &mut columns);
    }

    /// Gives a router's directory the series of the shard, with the same numbers. They are charged to `quota`.
    pub fn copy_series(&mut self, router: &SharedDirectory, quota: &Arc<Quota>) {
        let mut known = Directory::of(self.sequencer.directory.lock().table());
        known.charge_to(quota);
        *router.lock() = known;
        self.translation = Translation::identity(router);
    }

    /// Starts or continues to track the newest timestamps. Returns them if they must still be seeded from the log.
    fn track_backfill(&mut self) -> Option<Arc<Mutex<NewestTimes>>> {
        let now = Instant::now();
        let backfill = self.backfill.get_or_insert_with(|| Backfill {
            newest: Arc::default(),
            is_seeded: false,
            last_write: now,
        });
        backfill.last_write = now;
        (!backfill.is_seeded).then(|| backfill.newest.clone())
    }

    /// Tracks the timestamps of a proposed write, until the backfill has finished.
    fn note_times(&mut self, entry: &Entry) {
        let Some(backfill) = &self.backfill else { return };
        if backfill.last_write.elapsed() < BACKFILL_IDLE_TIMEOUT {
            backfill.newest.lock().note(entry);
        } else {
            self.backfill = None;
        }
    }

    /// The result of a duplicate write, whose original is committed or in flight.
    fn duplicate(&self, identity: WriteId) -> PendingCommit {
        match self.in_flight.get(&identity) {
            Some(pending) => pending.clone(),
            None => async { Ok(()) }.boxed().shared(),
        }
    }
}

#[cfg(test)]
mod tests;
