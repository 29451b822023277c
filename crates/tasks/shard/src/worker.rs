//! A worker runs the pipelines of some shards on a dedicated thread. Nothing else touches them.
//!
//! Waking that thread costs more than running a few points. A writer therefore runs a small entry inline
//! ([`Worker::run_entries`]), and leaves anything that may block to the thread.

use crate::backlog::Backlog;
use crate::entry::{group, kind};
use crate::queue::{Entry, Job, Queue};
use crate::recovery::Recovery;
use crate::running::RunningShard;
use crate::status::ShardStatuses;
use crate::world::{World, publish};
use parking_lot::Mutex;
use pipeline::node::{Call, Effects, Request};
use raft_log::Content;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::mpsc::Sender;

/// Delay before a failed read of the log is retried.
const REPLAY_RETRY: Duration = Duration::from_secs(1);

/// The most work that a writer does inline, so that it does not delay other requests.
const INLINE_MAX: Duration = Duration::from_micros(200);

pub struct Worker {
    queue: Arc<Queue>,
    core: Mutex<Core>,
    backlog: Arc<Backlog>,
}

/// Locked by the thread that is running the shards: the worker's, or a writer's.
struct Core {
    queue: Arc<Queue>,
    /// Jobs that were taken from the queue, and come next.
    jobs: VecDeque<Job>,
    recovery: Arc<Recovery>,
    world: Arc<dyn World>,
    backlog: Arc<Backlog>,
    statuses: Arc<ShardStatuses>,
    /// The shards that it runs, by number.
    shards: BTreeMap<u32, RunningShard>,
    /// The shards that still need a replay, each with its last entry. Shards that start together are all loaded first, so
    /// that startup does not wait for long replays.
    behind: BTreeMap<u32, u64>,
    /// All tasks are cheap enough to run a small entry inline.
    is_light: bool,
    effects: Effects,
}

impl Worker {
    pub fn new(
        recovery: Arc<Recovery>,
        world: Arc<dyn World>,
        backlog: Arc<Backlog>,
        statuses: Arc<ShardStatuses>,
    ) -> Worker {
        let queue = Arc::new(Queue::default());
        let core = Core {
            queue: queue.clone(),
            jobs: VecDeque::new(),
            recovery,
            world,
            backlog: backlog.clone(),
            statuses,
            shards: BTreeMap::new(),
            behind: BTreeMap::new(),
            is_light: true,
            effects: Effects::default(),
        };
        Worker { queue, core: Mutex::new(core), backlog }
    }

    pub fn push(&self, job: Job) {
        self.queue.push(job);
    }

    /// Adds an entry without waking the thread. [`Worker::run_entries`] must follow.
    pub fn push_entry(&self, entry: Entry) {
        self.queue.push_entries([Job::Entry(entry)]);
    }

    /// Runs the queued entries inline if that is little work, and wakes the thread otherwise. `shard` is any of the
    /// worker's shards.
    pub fn run_entries(&self, shard: u32) {
        let mut jobs = VecDeque::new();
        loop {
            if self.backlog.delay(shard) > INLINE_MAX {
                return self.queue.wake();
            }

            // The holder of the lock checks the queue again after releasing it.
            let Some(mut core) = self.core.try_lock() else { return };
            if !core.is_light || !core.behind.is_empty() || !self.queue.take_entries(&mut jobs) {
                drop(core);
                return self.queue.wake();
            }

            for job in jobs.drain(..) {
                if let Job::Entry(entry) = job {
                    core.apply(entry);
                }
            }

            let has_effects = core.effects.counts() != [0; 4];
            drop(core);
            if has_effects {
                self.queue.push(Job::CarryOut);
            }
            if self.queue.is_empty() {
                return;
            }
        }
    }

    /// Works until the queue ends.
    pub fn run(&self) {
        loop {
            self.queue.wait();
            let mut core = self.core.lock();
            self.queue.take(&mut core.jobs);
            while let Some(job) = core.jobs.pop_front() {
                if matches!(job, Job::End) {
                    self.queue.close();
                    core.shards.clear();
                    return;
                }
                core.carry_out();
                core.work(job);
            }
            core.carry_out();
        }
    }
}

impl Core {
    fn work(&mut self, job: Job) {
        if !matches!(job, Job::Lead { .. } | Job::Unlead { .. }) {
            self.catch_up();
        }

        match job {
            Job::Entry(entry) => self.apply(entry),
            Job::Lead { shard, term, generation, upto, reply } => {
                self.forget(shard);
                self.world.set_term(shard, term);
                match self.recovery.load(shard, generation, upto) {
                    Ok((running, leader)) => {
                        let _ = reply.send(Ok(leader));
                        self.shards.insert(shard, running);
                        self.behind.insert(shard, upto);
                    }
                    // The member may have lost the leadership meanwhile, and dropped the receiver.
                    Err(why) => drop(reply.send(Err(why))),
                }
            }
            Job::Unlead { shard } => {
                self.forget(shard);
                self.statuses.clear(shard);
                self.world.end(shard);
            }
            Job::Show { shard, task, node, reply } => {
                let running = self.shards.get_mut(&shard);
                let _ = reply.send(running.and_then(|running| running.shard.show(&task, node)));
            }
            Job::Read(read) => {
                read(self.shards.iter().map(|(number, running)| (*number, &running.shard)).collect())
            }
            Job::Oldest { shard, part, reply } => {
                let running = self.shards.get(&shard);
                let _ = reply
                    .send(running.and_then(|running| running.shard.oldest(self.recovery.clock.wall(), part)));
            }
            Job::Checkpoint { shard, interval, waiting } => {
                self.checkpoint(shard, interval, waiting.as_ref())
            }
            Job::Passed { done } => {
                // The receiver may have been dropped.
                let _ = done.send(());
            }
            Job::CarryOut | Job::End => {}
        }
    }

    /// Runs a [`Job::Checkpoint`].
    fn checkpoint(&mut self, shard: Option<u32>, interval: Option<Duration>, waiting: Option<&Sender<()>>) {
        let now = Instant::now();
        let shards = self.shards.len() as u32;
        let is_selected = |number| shard.is_none_or(|shard| shard == number);

        for running in self.shards.values_mut().filter(|running| is_selected(running.number)) {
            running.written(self.world.written(running.number));
            let log = &self.recovery.log;
            let pins_log = log.pinning_index(group(running.number)).is_some();
            let pinned_bytes = if pins_log { log.stats().segment_bytes as usize } else { 0 };

            if let Some(interval) = interval {
                // Stagger the intervals, so that the shards do not all save at the same time.
                let interval = interval.saturating_add(interval / 32 * (running.number % 8));
                if !running.schedule.is_due(now, interval, shards, pinned_bytes) {
                    continue;
                }
            }

            let is_forced = interval.is_none();
            if let Some(mut checkpoint) = running.checkpoint(self.world.encoding(), is_forced) {
                checkpoint.waiting = waiting.cloned();
                self.world.save(checkpoint);
            }
        }
    }

    fn apply(&mut self, entry: Entry) {
        let Entry { shard, committed, points, bytes, waiting } = entry;
        let begun = Instant::now();
        let entry_kind = match &committed.content {
            Content::Proposal(proposal) => Some(proposal.kind),
            _ => None,
        };

        if let Some(running) = self.shards.get_mut(&shard) {
            // A bad entry fails in the same way on every member, so only that entry is lost.
            let cx = self.recovery.context(&*self.world);
            running.apply(committed, points, true, cx, &mut self.effects);
            self.statuses.set(shard, &mut running.shard);
            if !entry_kind.is_some_and(kind::is_checkpoint) {
                running.schedule.count(bytes, begun.elapsed());
            }
        }

        if entry_kind == Some(kind::TASK) {
            self.weigh_tasks();
        }

        let took = begun.elapsed();
        self.statuses.add_work(shard, took, begun + took);
        self.backlog.remove_entry(shard, bytes, took);
        waiting.remove(bytes);
    }

    fn weigh_tasks(&mut self) {
        self.is_light = self.shards.values().all(|running| running.shard.is_light());
    }

    fn forget(&mut self, shard: u32) {
        self.shards.remove(&shard);
        self.behind.remove(&shard);
    }

    fn catch_up(&mut self) {
        while let Some((shard, upto)) = self.behind.pop_first() {
            if let Some(running) = self.shards.remove(&shard) {
                self.replay(running, upto);
            }
        }
    }

    /// Replays the log after the checkpoint.
    fn replay(&mut self, mut running: RunningShard, upto: u64) {
        let shard = running.number;
        let begun = Instant::now();
        let entries = upto.saturating_sub(running.applied());

        let mut effects = Effects::default();
        // The log was readable when the shard was loaded, so an error may be temporary.
        while let Err(error) = self.recovery.replay(&mut running, upto, &mut effects, &*self.world) {
            if self.queue.ends(&self.jobs, shard) {
                return;
            }
            tracing::error!(shard, %error, "cannot replay the log; the shard waits until it can be read");
            std::thread::sleep(REPLAY_RETRY);
        }

        running.schedule.expedite();
        if entries > 0 {
            tracing::debug!(shard, entries, took = ?begun.elapsed(), "replayed the log after the checkpoint");
        }

        self.statuses.set(shard, &mut running.shard);
        let calls = effects.calls.into_iter().map(Arc::new).chain(running.pending_calls.calls().cloned());
        self.world.begin(shard, &running.loopback, calls.collect());
        self.shards.insert(shard, running);
        self.weigh_tasks();
    }

    /// Passes the side effects of the entries to the world.
    fn carry_out(&mut self) {
        publish(&*self.world, &mut self.effects);

        if !self.effects.calls.is_empty() {
            let calls: Vec<Arc<Call>> = self.effects.calls.drain(..).map(Arc::new).collect();
            for call in &calls {
                let Some(running) = self.shards.get_mut(&call.identity.shard) else { continue };
                // A replay would repeat the side effect. A census has none.
                if call.request != Request::Census {
                    running.schedule.expedite();
                }
                if call.answered {
                    running.pending_calls.add(call.clone());
                }
            }
            self.world.call(calls);
        }

        for write in self.effects.writes.drain(..) {
            let shard = write.identity.shard;
            let Some(running) = self.shards.get_mut(&shard) else { continue };
            let write = Arc::new(write);
            running.written(self.world.written(shard));
            running.loopback.push_back(write.clone());
            self.world.write(shard, write);
        }

        for line in self.effects.logs.drain(..) {
            self.world.log(&line);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::Clock;
    use crate::crashes::Crashes;

    use crate::recovery::{LeaderState, Settings};
    use crate::tasks::Tasks;
    use crate::world::NullWorld;
    use store::{DataDir, State};

    const SHARD: u32 = 2;

    fn worker(data_dir: &DataDir, log: &Arc<store::Log>) -> Arc<Worker> {
        let state = Arc::new(State::open(data_dir.state_dir()).unwrap());
        let budget = Arc::new(pipeline::budget::Budget::new(u64::MAX, || false, || ()));
        let recovery = Recovery {
            settings: Settings { shards: 4, lifetimes: pipeline::Lifetimes::default(), memory: None, budget },
            log: log.clone(),
            state: state.clone(),
            crashes: Arc::new(Crashes::open(data_dir, state, 4, 0).unwrap()),
            clock: Arc::new(Clock::default()),
            tasks: Tasks::new(4, pipeline::Server::default),
        };

        let statuses = Arc::new(ShardStatuses::new(4));
        Arc::new(Worker::new(
            Arc::new(recovery),
            Arc::new(NullWorld),
            Arc::new(Backlog::new(1 << 20, 1)),
            statuses,
        ))
    }

    fn lead(worker: &Worker) -> Result<LeaderState, String> {
        let (reply, response) = tokio::sync::oneshot::channel();
        worker.push(Job::Lead { shard: SHARD, term: 1, generation: 1, upto: 0, reply });
        response.blocking_recv().unwrap()
    }

    fn passed(worker: &Worker) -> tokio::sync::oneshot::Receiver<()> {
        let (done, passed) = tokio::sync::oneshot::channel();
        worker.push(Job::Passed { done });
        passed
    }

    #[test]
    fn an_unreadable_log_stops_blocking_the_worker_once_the_shard_moves() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::open(dir.path()).unwrap();
        let log = Arc::new(store::Log::open(data_dir.log_dir(), store::Options::default()).unwrap().0);
        log.append(&[store::Record { group: group(SHARD), index: 0, kind: 0, parts: &[b"x"] }]).unwrap();

        let worker = worker(&data_dir, &log);
        let running = worker.clone();
        let thread = std::thread::spawn(move || running.run());
        for end in [Job::Unlead { shard: SHARD }, Job::End] {
            lead(&worker).map(drop).unwrap();
            log.fail_reads(u32::MAX);
            let waits = passed(&worker);
            worker.push(end);
            // The replay is abandoned, and the next job runs.
            waits.blocking_recv().unwrap();
            log.fail_reads(0);
        }
        thread.join().unwrap();
    }
}
