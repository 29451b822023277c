//! Recovers a shard from its last checkpoint and the log after it.
//!
//! The log is first scanned for the state that the leader needs: series, tasks, clocks and accepted writes. The leader
//! can then accept writes during the replay, which takes as long as the original run.

use crate::clock::Clock;
use crate::crashes::Crashes;
use crate::definition::{Definition, Run};
use crate::directory::Directory;
use crate::entry::{AuxiliaryEntry, Body, Chain, Header, TaskEntry, clock_of, group, kind};
use crate::quarantine::Quarantine;
use crate::running::{Context, RunningShard};
use crate::saved::{LOOPBACK, SavedShard, TAKEN};
use crate::taken::{FREE_SERIES, LastWrites};
use crate::tasks::Tasks;
use crate::timekeeper::ShardTime;
use crate::world::{World, publish};
use jiff::tz::TimeZone;
use model::codec::Decoder;
use model::{Name, Time};
use pipeline::budget::Budget;
use pipeline::checkpoint::SavedTask;
use pipeline::memory::Limit;
use pipeline::node::Effects;
use pipeline::{Lifetimes, Shard};
use raft_log::{Content, Proposal, read_committed};
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Instant;
use store::{Log, State};

/// Events that are published together while a log is replayed.
const EVENT_BATCH_SIZE: usize = 1000;

/// Events are published early once their messages and details exceed this size.
const EVENT_TEXT_BYTES_MAX: usize = 1 << 20;

/// The settings of the pipelines.
pub struct Settings {
    pub shards: u32,
    /// Lifetimes of groups, unless a script overrides them.
    pub lifetimes: Lifetimes,
    /// The memory of a task in one shard.
    pub memory: Option<Limit>,
    /// The memory of all tasks together when it is short.
    pub budget: Arc<Budget>,
}

pub struct Recovery {
    pub settings: Settings,
    pub log: Arc<Log>,
    pub state: Arc<State>,
    pub crashes: Arc<Crashes>,
    /// Kept ahead of all times in the logs.
    pub clock: Arc<Clock>,
    pub tasks: Tasks,
}

/// The state of a shard that its new leader needs.
pub struct LeaderState {
    pub directory: Directory,
    pub taken: LastWrites,
    /// The revisions of the runs in the shard, by task id.
    pub runs: BTreeMap<String, u64>,
    /// The clock of the last entry.
    pub clock: Time,
    pub time: ShardTime,
}

/// Nanoseconds of a monotonic clock, for the statistics of the nodes.
pub fn stopwatch() -> u64 {
    static START: OnceLock<Instant> = OnceLock::new();
    START.get_or_init(Instant::now).elapsed().as_nanos() as u64
}

fn text(error: impl std::fmt::Display) -> String {
    error.to_string()
}

impl Recovery {
    pub fn context<'a>(&'a self, world: &'a dyn World) -> Context<'a> {
        Context { tasks: &self.tasks, crashes: &self.crashes, world }
    }

    /// Loads the checkpoint of a shard, and scans the log after it up to the entry `upto`.
    pub fn load(
        &self,
        number: u32,
        generation: u64,
        upto: u64,
    ) -> Result<(RunningShard, LeaderState), String> {
        let saved = SavedShard::new(&self.state, number);
        let before = saved.position().map_err(text)?;
        let position = before.clone().unwrap_or_default();
        let next = position.next_index();

        let quarantine = Quarantine::new(&self.crashes, number);
        let shard = self.load_pipeline(number, &saved, &quarantine, next)?;
        let mut running = RunningShard::new(number, generation, shard, position, self.crashes.marks.clone());

        running.clock = saved.clock().map_err(text)?;
        running.time = saved.time().map_err(text)?;
        if let Some(bytes) = saved.value(TAKEN).map_err(text)? {
            (running.taken, running.chain) = postcard::from_bytes(&bytes).map_err(text)?;
        }
        running.load_loopback(saved.value(LOOPBACK).map_err(text)?)?;
        running.pending_calls.load(&saved, &running.shard).map_err(text)?;

        if saved.position().map_err(text)? != before {
            return Err("the checkpoint was replaced while it was loaded".to_owned());
        }

        let leader = self.read_ahead(&running, next, upto)?;
        self.clock.after(leader.clock);
        Ok((running, leader))
    }

    /// Loads the pipeline. A task whose state crashes the process starts without it, and the replay quarantines it.
    fn load_pipeline(
        &self,
        number: u32,
        saved: &SavedShard<'_>,
        quarantine: &Quarantine<'_>,
        next: u64,
    ) -> Result<Shard, String> {
        let Settings { shards, lifetimes, memory, budget } = &self.settings;
        let marks = self.crashes.marks.clone();
        let run_hook = Arc::new(move |task: &Name| marks.task(number, crate::crashes::key(task)));
        let mut shard = Shard::new(number, *shards, TimeZone::system(), Some(stopwatch))
            .with_lifetimes(*lifetimes)
            .with_memory(*memory)
            .with_budget(budget.clone())
            .with_summaries()
            .with_run_hook(run_hook);

        let _suspect = quarantine.lock_suspect(next);
        let mut without_state = Vec::new();
        let loaded = shard.load(saved, &mut |saved: &SavedTask| {
            let admitted = quarantine.admits_task(next, &saved.id);
            let task = self.tasks.build_or_log(&saved.definition)?;
            if !admitted {
                without_state.push((task, saved.definition.clone(), saved.restored.clone()));
                return None;
            }
            Some(task)
        });
        loaded.map_err(text)?;
        quarantine.loaded();

        for (task, definition, restored) in without_state {
            shard.start(task, definition, restored);
        }
        Ok(shard)
    }

    /// Scans the log for the state that the leader needs.
    fn read_ahead(&self, running: &RunningShard, from: u64, upto: u64) -> Result<LeaderState, String> {
        let mut leader = LeaderState {
            directory: Directory::of(running.shard.series()),
            taken: running.taken.clone(),
            runs: running.runs(),
            clock: running.clock,
            time: running.time,
        };

        let mut next = from;
        let mut chain = running.chain;
        let mut decoder = Decoder::new();
        for record in self.log.read(group(running.number), from..upto + 1) {
            let record = record.map_err(text)?;
            if record.index != next {
                break;
            }

            next += 1;
            // An unreadable entry is reported later, when the replay skips it.
            if let Ok(entry) = read_committed(record)
                && let Content::Proposal(proposal) = entry.content
            {
                let _ = leader.note(&proposal, &mut chain, &mut decoder);
            }
        }

        if next <= upto {
            return Err(format!("the log lacks entry {next} of those between the checkpoint and {upto}"));
        }
        Ok(leader)
    }

    /// Replays the log after the checkpoint up to the entry `upto`. Leaves the calls to repeat in `effects`, or in the
    /// shard's pending calls if they await a response. After an error, call it again with the same `effects` to resume.
    pub fn replay(
        &self,
        running: &mut RunningShard,
        upto: u64,
        effects: &mut Effects,
        world: &dyn World,
    ) -> Result<(), store::Error> {
        let number = running.number;
        let from = running.next_index();
        let mut quarantine = Quarantine::new(&self.crashes, number);
        quarantine.set_tasks_aside(running, from, 0);

        let mut text_bytes = 0;
        for record in self.log.read(group(number), from..upto + 1) {
            let record = record?;
            let known = effects.events.len();
            let index = record.index;
            let bytes = record.bytes.clone();

            match read_committed(record) {
                Ok(entry) => {
                    let clock = match &entry.content {
                        Content::Proposal(proposal) => clock_of(proposal),
                        _ => 0,
                    };
                    let admitted = quarantine.admits(running, index, clock);
                    let suspect = quarantine.lock_suspect(index);
                    running.apply(entry, None, admitted, self.context(world), effects);
                    drop(suspect);
                }
                Err(error) => running.skip(index, &bytes, &error.to_string(), &self.crashes),
            }

            running.take_replayed(effects);
            // The events of a large entry are published already.
            let new = effects.events.iter().skip(known);
            text_bytes +=
                new.map(|event| event.state.message.len() + event.state.details.len()).sum::<usize>();

            if effects.events.len() >= EVENT_BATCH_SIZE || text_bytes > EVENT_TEXT_BYTES_MAX {
                text_bytes = 0;
                publish(world, effects);
            }
        }

        publish(world, effects);
        quarantine.end();
        Ok(())
    }
}

impl LeaderState {
    /// Notes an entry that is not run yet. Fails for those that are skipped when they are run.
    fn note(&mut self, proposal: &Proposal, chain: &mut Chain, decoder: &mut Decoder) -> Result<(), String> {
        match proposal.kind {
            kind::POINTS => {
                let header = Header::read(&proposal.bytes).ok_or("it is too short")?;
                if !chain.advance(header.chain) {
                    return Ok(());
                }

                let body = Body::of(&proposal.bytes);
                let known = self.directory.len();
                let entry = decoder.decode_series(body.points, known).map_err(text)?;
                for series in &entry.new_series {
                    self.directory.add(&series.origin, &series.tags);
                }

                self.directory.set_logged(self.directory.len());
                if header.sender == FREE_SERIES {
                    self.directory = Directory::default();
                }

                self.taken.record_entry(header, body.merged(), entry.clock);
                self.taken.record_named(&entry.named, entry.clock);
                self.clock = entry.clock;
                self.time.advance(self.clock);
            }
            kind::TASK => match TaskEntry::decode(&proposal.bytes)? {
                TaskEntry::Stop { task } => drop(self.runs.remove(&task)),
                TaskEntry::Resets(_) | TaskEntry::Resume { .. } | TaskEntry::Forget(_) => {}
                TaskEntry::Time(entry) => {
                    self.clock = entry.clock;
                    self.time.adjust(&entry);
                }
                TaskEntry::Start { run, .. } => {
                    let run = Run::decode(&run)?;
                    let id = Definition::decode(&run.definition)?.id;
                    self.runs.insert(id.to_string(), run.revision);
                }
            },
            kind::TICK | kind::ANSWER => {
                self.clock = AuxiliaryEntry::decode(proposal.kind, &proposal.bytes)?.clock();
                self.time.advance(self.clock);
            }
            _ => {}
        }
        Ok(())
    }
}
