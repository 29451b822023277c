//! A shard that this member runs: its pipeline, and how the entries of its log change it.

use crate::backfill::{Source, is_share, take_overtaken};
use crate::changes::{Change, Changes};
use crate::crashes::{Crashes, key};
use crate::definition::{Definition, Run};
use crate::entry::{self, AuxiliaryEntry, Body, Chain, Header, TaskEntry, kind};
use crate::pending_calls::PendingCalls;
use crate::saved::{CLOCK, LOOPBACK, POSITION, TAKEN, TIME};
use crate::schedule::Schedule;
use crate::taken::{FREE_SERIES, LastWrites, loopback_number};
use crate::tasks::Tasks;
use crate::timekeeper::ShardTime;
use crate::world::{Checkpoint, World, publish};
use model::codec::Decoder;
use model::{Identity, Time};
use pipeline::Shard;
use pipeline::node::{Effects, Request, Timeliness, Write};
use pipeline::task::{Failure, FailureKind};
use raft_log::{CommittedEntry, Content, Position, Proposal};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};
use store::Marks;
use tokio::sync::Semaphore;

/// Only some checkpoints have the summaries, which would otherwise add to the bytes of every alert.
const SUMMARIES_INTERVAL: Duration = Duration::from_mins(5);

/// A larger entry runs in parts of this many points, and publishes the events of each part. All events of a large write
/// could need more memory than a small server has.
pub const POINTS_PER_PART: usize = 5000;

/// Maximum number of calls without a response that a replay repeats.
const REPLAYED_CALLS_MAX: usize = 10_000;

/// The reason for skipping an entry that could be read.
pub const POISON: &str = "it crashed the process repeatedly";

pub struct RunningShard {
    pub number: u32,
    pub shard: Shard,
    generation: u64,
    /// The last entry that was applied.
    position: Position,
    /// The last entry of the last checkpoint that was made.
    saved: u64,
    /// The clock of the last entry that had one; 0 before the first.
    pub clock: Time,
    pub time: ShardTime,
    pub taken: LastWrites,
    pub chain: Chain,
    decoder: Decoder,
    /// Points that its tasks wrote back and that may not be logged yet, in order.
    pub loopback: VecDeque<Arc<Write>>,
    /// The last checkpoint has some of these.
    loopback_saved: bool,
    summaries_due: Instant,
    pub pending_calls: PendingCalls,
    pub(crate) schedule: Schedule,
    /// Held by the checkpoint in flight. Meanwhile, changes stay in the pipeline for the next one instead of piling up.
    checkpoints: Arc<Semaphore>,
    failures: usize,
    /// Show the next process where this one crashed.
    marks: Marks,
}

#[derive(Clone, Copy)]
pub struct Context<'a> {
    pub tasks: &'a Tasks,
    pub crashes: &'a Crashes,
    pub world: &'a dyn World,
}

impl RunningShard {
    /// A shard whose state is that of the entry at `position`.
    pub fn new(number: u32, generation: u64, shard: Shard, position: Position, marks: Marks) -> RunningShard {
        RunningShard {
            number,
            shard,
            generation,
            saved: position.id.index,
            position,
            clock: 0,
            time: ShardTime::default(),
            taken: LastWrites::default(),
            chain: Chain::default(),
            decoder: Decoder::new(),
            loopback: VecDeque::new(),
            loopback_saved: false,
            summaries_due: Instant::now() + SUMMARIES_INTERVAL,
            pending_calls: PendingCalls::default(),
            schedule: Schedule::after(Instant::now(), 0, Duration::ZERO),
            checkpoints: Arc::new(Semaphore::new(1)),
            failures: 0,
            marks,
        }
    }

    /// Restores the loopback writes that were pending at the checkpoint.
    pub fn load_loopback(&mut self, saved: Option<Vec<u8>>) -> Result<(), String> {
        if let Some(bytes) = saved {
            let writes: Vec<Write> = postcard::from_bytes(&bytes).map_err(|error| error.to_string())?;
            self.loopback = writes.into_iter().map(Arc::new).collect();
            self.loopback_saved = !self.loopback.is_empty();
        }
        Ok(())
    }

    /// Handles the effects of a replayed entry. Loopback writes are queued again. Log lines are dropped, because they
    /// were written when the entry first ran.
    pub fn take_replayed(&mut self, effects: &mut Effects) {
        self.loopback.extend(effects.writes.drain(..).map(Arc::new));
        effects.logs.clear();
        for call in effects.calls.extract_if(.., |call| call.answered) {
            self.pending_calls.add(Arc::new(call));
        }

        // The agents are gone. Their nodes are notified of that, and resend everything.
        effects.calls.retain(|call| !matches!(call.request, Request::Agent { .. }));
        effects.calls.truncate(REPLAYED_CALLS_MAX);
    }

    /// Forgets the points that were written back up to this number, because they are logged.
    pub fn written(&mut self, upto: u64) {
        while self.loopback.front().is_some_and(|write| loopback_number(write.identity) <= upto) {
            self.loopback.pop_front();
        }
    }

    /// Index of the last entry that was applied.
    pub fn applied(&self) -> u64 {
        self.position.id.index
    }

    pub(crate) fn next_index(&self) -> u64 {
        self.position.next_index()
    }

    /// The revisions of the runs in the shard, by task id.
    pub fn runs(&self) -> BTreeMap<String, u64> {
        let definitions = self.shard.definitions();
        definitions.filter_map(|(id, run)| Some((id.to_string(), Run::decode_revision(run)?))).collect()
    }

    /// Quarantines the task with the key `task`, which has crashed the process `times` times.
    pub fn set_aside(&mut self, task: u64, times: u32) {
        let Some(id) = self.shard.tasks().map(|task| &task.id).find(|id| key(id) == task).cloned() else {
            return;
        };
        let why = format!(
            "the server crashed {times} times while this task was running: it was quarantined so that \
             everything else can continue; fix its script, or give the server more memory"
        );
        self.shard.set_aside(&id, Failure::stopped(why, self.time.now));
        self.report_failures();
    }

    /// Applies an entry of the log, without its points if it is not `admitted`. `points` are those of the entry if
    /// they need not be decoded. An entry that cannot be used is skipped: it must not keep the shard from the next.
    pub fn apply(
        &mut self,
        entry: CommittedEntry,
        points: Option<model::Entry>,
        admitted: bool,
        cx: Context<'_>,
        effects: &mut Effects,
    ) {
        let index = entry.id.index;
        self.position.id = entry.id;
        let proposal = match entry.content {
            Content::Proposal(proposal) => proposal,
            Content::Membership(membership) => {
                self.position.membership = membership;
                return;
            }
            Content::Blank => return,
        };

        if kind::is_checkpoint(proposal.kind) {
            // The replica applies checkpoint entries.
            return;
        }

        let clock = points.as_ref().map_or_else(|| entry::clock_of(&proposal), |points| points.clock);
        self.marks.begin(self.number, index, clock);
        let applied = self.run(index, &proposal, points, admitted, cx, effects);
        self.note_revisions(effects);
        self.marks.done(self.number);
        self.report_failures();

        if let Err(why) = applied {
            cx.crashes.skip(self.number, index, &proposal.bytes, &why);
        }
    }

    /// Skips an entry that cannot be read.
    pub fn skip(&mut self, index: u64, bytes: &[u8], why: &str, crashes: &Crashes) {
        self.position.id.index = index;
        crashes.skip(self.number, index, bytes, why);
    }

    fn run(
        &mut self,
        index: u64,
        proposal: &Proposal,
        points: Option<model::Entry>,
        admitted: bool,
        cx: Context<'_>,
        effects: &mut Effects,
    ) -> Result<(), String> {
        match proposal.kind {
            kind::POINTS => {
                let header = Header::read(&proposal.bytes).ok_or("it is too short")?;
                if !self.chain.advance(header.chain) {
                    return Ok(());
                }

                let body = Body::of(&proposal.bytes);
                let (mut entry, skipped) = match points {
                    Some(points) => (points, Ok(())),
                    None => self.read_points(body.points, admitted)?,
                };

                self.taken.record_entry(header, body.merged(), entry.clock);
                for duplicate in self.taken.record_named(&entry.named, entry.clock) {
                    entry.remove_lines(&duplicate);
                }

                self.clock = entry.clock;
                entry.clock = self.time.advance(self.clock);
                if entry.points() > POINTS_PER_PART || Source::of_entry(&entry).is_some() {
                    self.apply_in_parts(index, entry, cx.world, effects);
                } else {
                    self.shard.apply(index, entry, effects);
                }

                if header.sender == FREE_SERIES {
                    self.shard.free_series();
                }
                skipped
            }
            _ if !admitted => Err(POISON.to_owned()),
            kind::TASK => {
                self.change_task(index, TaskEntry::decode(&proposal.bytes)?, cx.tasks, effects);
                Ok(())
            }
            entry_kind => {
                self.apply_auxiliary(index, AuxiliaryEntry::decode(entry_kind, &proposal.bytes)?, effects);
                Ok(())
            }
        }
    }

    /// Applies an entry as if it had been several small ones, and publishes the events of each. Overtaken points run first.
    fn apply_in_parts(
        &mut self,
        index: u64,
        mut entry: model::Entry,
        world: &dyn World,
        effects: &mut Effects,
    ) {
        let clock = entry.clock;
        let new_series = std::mem::take(&mut entry.new_series);
        let mut identity = Identity { shard: self.number, index, sequence: 0 };
        let without_points = model::Entry { clock, new_series, ..model::Entry::default() };
        self.shard.apply_part(&mut identity, without_points, Timeliness::Live, effects);

        let sections = if Source::of_entry(&entry).is_some() {
            let overtaken = take_overtaken(&mut entry);
            let timeliness = if is_share(&entry) { Timeliness::Share } else { Timeliness::Backfilled };
            vec![(overtaken, Timeliness::Overtaken), (entry, timeliness)]
        } else {
            vec![(entry, Timeliness::Live)]
        };

        for (section, timeliness) in sections {
            for part in section.parts(POINTS_PER_PART) {
                self.shard.apply_part(&mut identity, part, timeliness, effects);
                // The entry is not to blame if the process crashes while `publish` blocks.
                self.marks.done(self.number);
                self.note_revisions(effects);
                publish(world, effects);
                self.marks.begin(self.number, index, self.clock);
            }
        }
    }

    /// Decodes the points of an entry. If they are unreadable or not `admitted`, it still decodes the new series, because
    /// later entries build on them, and the inner error is the reason for skipping the points.
    fn read_points(
        &mut self,
        bytes: &[u8],
        admitted: bool,
    ) -> Result<(model::Entry, Result<(), String>), String> {
        let series = self.shard.series().len();
        let why = if admitted {
            match self.decoder.decode(bytes, series) {
                Ok(entry) => return Ok((entry, Ok(()))),
                Err(error) => error.to_string(),
            }
        } else {
            POISON.to_owned()
        };

        let entry = self.decoder.decode_series(bytes, series).map_err(|error| error.to_string())?;
        Ok((entry, Err(why)))
    }

    fn change_task(&mut self, index: u64, change: TaskEntry, tasks: &Tasks, effects: &mut Effects) {
        match change {
            TaskEntry::Stop { task } => {
                let revision = self.revision(&task);
                self.shard.remember_watched(&task, self.time.now);
                self.shard.remember_scaled(&task, self.time.now);
                self.shard.finish(index, self.time.now, &task, effects);
                effects.revisions.resize(effects.events.len(), revision);
            }
            TaskEntry::Resets(by_task) => self.shard.set_resets(by_task),
            TaskEntry::Resume { gap } => self.shard.resume(gap),
            TaskEntry::Forget(selector) => self.shard.forget_groups(&selector, self.time.now),
            TaskEntry::Time(entry) => {
                self.clock = entry.clock;
                self.shard.skip_gap(self.time.adjust(&entry));
                if entry.incomplete > 0 {
                    self.shard.resume(entry.incomplete);
                }
            }
            TaskEntry::Start { run, restored, sources } => {
                let Some(task) = tasks.build_or_log(&run) else { return };
                let id = task.id.clone();
                let revision = self.revision(&task.id);

                self.shard.remember_scaled(&id, self.time.now);
                let since = |run: &[u8]| Run::decode(run).ok().map(|run| run.since);
                if self.shard.definition(&id).is_some_and(|before| since(before) != since(&run)) {
                    self.shard.remember_watched(&id, self.time.now);
                    self.shard.finish(index, self.time.now, &id, effects);
                }

                let definition = Run::decode(&run).and_then(|run| Definition::decode(&run.definition));
                self.shard.reload((index, self.time.now), task, run.into(), restored, effects);
                self.shard.recall_scaled(&id, self.time.now);
                if definition.is_ok_and(|definition| definition.keeps_watched) {
                    self.shard.recall_watched(&id, self.time.now);
                } else {
                    self.shard.discard_watched(&id);
                }

                effects.revisions.resize(effects.events.len(), revision);
                for (node, content) in sources {
                    self.shard.set_source(&id, &node, content);
                }
            }
        }
    }

    /// The revision of a task's run. Without a run it is later than any.
    fn revision(&self, task: &str) -> u64 {
        self.shard.definition(task).and_then(Run::decode_revision).unwrap_or(u64::MAX)
    }

    /// Notes for each new event which run has made it.
    fn note_revisions(&self, effects: &mut Effects) {
        let new = effects.events.iter().skip(effects.revisions.len());
        effects.revisions.extend(new.map(|event| self.revision(&event.task)));
    }

    fn apply_auxiliary(&mut self, index: u64, entry: AuxiliaryEntry, effects: &mut Effects) {
        self.clock = entry.clock();
        let now = self.time.advance(self.clock);
        match entry {
            AuxiliaryEntry::Tick(tick) => {
                let before = self.shard.groups();
                self.shard.tick(index, now, tick.idle, effects);
                if let Some(idle) = tick.idle {
                    let groups = before.saturating_sub(self.shard.groups());
                    let idle = Duration::from_nanos(idle.unsigned_abs());
                    tracing::warn!(
                        shard = self.number,
                        groups,
                        ?idle,
                        "memory is above farad.group-memory-max: the groups that were idle longest are evicted"
                    );
                }
            }
            AuxiliaryEntry::Response(response) => {
                if response.answer.last {
                    self.pending_calls.remove(response.answer.call);
                }
                self.shard.apply_response(index, now, &response.answer, effects);
            }
        }
    }

    /// Makes a checkpoint, unless nothing was applied since the last one or that is still in flight.
    /// `is_forced` includes the summaries even if they are not due.
    pub fn checkpoint(&mut self, encoding: stored::Encoding, is_forced: bool) -> Option<Checkpoint> {
        let index = self.applied();
        if index == self.saved {
            return None;
        }

        let permit = self.checkpoints.clone().try_acquire_owned().ok()?;
        let begun = Instant::now();
        let mut changes = Changes::default();
        let are_summaries_due = is_forced || begun >= self.summaries_due;
        if are_summaries_due {
            self.summaries_due = begun + SUMMARIES_INTERVAL;
        }

        self.shard.save_changes(&mut changes, encoding, are_summaries_due);
        changes.set(POSITION, self.position.encode());
        changes.set(CLOCK, self.clock.to_be_bytes().to_vec());
        if self.time.lead.is_some() {
            changes.set(TIME, postcard::to_vec(&self.time).expect("plain values always encode"));
        }

        let taken = postcard::to_vec(&(&self.taken, self.chain)).expect("plain values always encode");
        changes.set(TAKEN, taken);
        if self.loopback_saved || !self.loopback.is_empty() {
            let waiting: Vec<&Write> = self.loopback.iter().map(|write| &**write).collect();
            changes.set(LOOPBACK, postcard::to_vec(&waiting).expect("plain values always encode"));
            self.loopback_saved = !self.loopback.is_empty();
        }

        self.pending_calls.save(&mut changes);

        self.schedule =
            Schedule::after(Instant::now(), changes.0.iter().map(Change::bytes).sum(), begun.elapsed());

        let base = std::mem::replace(&mut self.saved, index);
        Some(Checkpoint {
            shard: self.number,
            base,
            index,
            generation: self.generation,
            changes,
            permit: Some(permit),
            waiting: None,
        })
    }

    fn report_failures(&mut self) {
        let failures = self.shard.failures().count();
        if failures > self.failures {
            for (task, failure) in self.shard.failures() {
                let task = &**task;
                let shard = self.number;
                let why = &failure.why;
                if failure.kind == FailureKind::Panic {
                    tracing::error!(
                        task,
                        shard,
                        why,
                        "a task stopped working; this is a bug in Farad, please report it"
                    );
                } else {
                    tracing::error!(
                        task,
                        shard,
                        why,
                        "a task was stopped; disable and enable the task to resume"
                    );
                }
            }
        }

        self.failures = failures;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    use raft_log::EntryId;

    #[test]
    fn a_shard_makes_one_checkpoint_at_a_time_that_names_the_one_before() {
        let at = |index| Position { id: EntryId { term: 1, index }, ..Position::default() };
        let shard = Shard::new(2, 4, jiff::tz::TimeZone::UTC, None);
        let mut running = RunningShard::new(2, 3, shard, at(4), Marks::in_memory(3).unwrap());
        let mut checkpoint_at = |index| {
            running.position = at(index);
            running.checkpoint(stored::Encoding::Current, false)
        };
        let first = checkpoint_at(9).expect("there is something to save");
        assert_eq!((first.generation, first.base, first.index), (3, 4, 9));
        assert!(checkpoint_at(12).is_none(), "the first is still on its way");

        drop(first);
        let second = checkpoint_at(15).expect("the first has arrived");
        assert_eq!((second.base, second.index), (9, 15));

        let has_position =
            second.changes.0.iter().any(|change| matches!(change, Change::Put(key, _) if key == POSITION));
        assert!(has_position);
    }
}
