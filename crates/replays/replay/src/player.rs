//! Feeds entries to the shard of a replay, and advances its clock.

use crate::{Error, Recorder, World};
use model::{Series, SourceRun, Time};
use pipeline::node::{Effects, NodeResponse};
use pipeline::nodes::query::response::RecordedBatch;
use pipeline::nodes::udf;
use pipeline::{Shard, Task};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

/// Maximum unprocessed input of an agent, in bytes, while the clock stands still.
const AGENT_INPUT_MAX: usize = 128 << 10;

/// The times that the points of a replay get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Times {
    Recorded,
    /// The first point gets this time, and the others keep their distance from it.
    From(Time),
}

pub struct Player<W> {
    shard: Shard,
    task: Arc<Task>,
    recorder: Recorder<W>,
    times: Times,
    /// Added to each recorded time. `None` before the first point.
    shift: Option<i64>,
    /// Number of the last entry.
    index: u64,
    /// The time of the newest data so far.
    clock: Time,
}

impl<W: World> Player<W> {
    /// `shard` runs `task` and nothing else.
    pub fn new(shard: Shard, task: Arc<Task>, recorder: Recorder<W>, times: Times) -> Player<W> {
        Player { shard, task, recorder, times, shift: None, index: 0, clock: Time::MIN }
    }

    pub fn task(&self) -> &Arc<Task> {
        &self.task
    }

    /// Reports how much of the data has been played, from 0 to 1.
    pub fn progress(&mut self, done: f64) {
        self.recorder.world.progress(done);
    }

    /// Shifts a recorded time. The first call fixes the offset.
    pub fn shifted(&mut self, time: Time) -> Time {
        let shift = *self.shift.get_or_insert(match self.times {
            Times::Recorded => 0,
            Times::From(start) => start.saturating_sub(time),
        });
        time.saturating_add(shift)
    }

    /// Shifts recorded times, and returns the newest.
    pub fn shift_all(&mut self, times: &mut [Time]) -> Option<Time> {
        let first = *times.first()?;
        let shift = self.shifted(first).saturating_sub(first);
        if shift != 0 {
            for time in times.iter_mut() {
                *time = time.saturating_add(shift);
            }
        }
        times.iter().max().copied()
    }

    /// Time at which a timer of the task or a handler that collects events is due. `Time::MAX` means never.
    pub fn due(&self) -> Time {
        self.shard.due().min(self.recorder.due())
    }

    /// The time of the newest data so far.
    pub fn clock(&self) -> Time {
        self.clock
    }

    /// Plays points whose times are already shifted. `time` is that of the newest one.
    pub fn points(&mut self, time: Time, new_series: Vec<Series>, runs: Vec<SourceRun>) -> Result<(), Error> {
        self.move_clock(time)?;
        let first_series = self.shard.series().len();
        let entry = model::Entry { clock: self.clock, first_series, new_series, runs, named: Vec::new() };
        let mut effects = Effects::default();
        self.index += 1;
        self.shard.apply(self.index, entry, &mut effects);
        self.record(effects)
    }

    /// Ends the task's own queries. Batches come from the replay only.
    pub fn end_queries(&mut self) -> Result<(), Error> {
        (0..self.task.queries.len()).try_for_each(|query| self.respond_to_query(query, None))
    }

    /// Plays a batch of a query, whose times are already shifted.
    pub fn batch(&mut self, query: usize, batch: &RecordedBatch) -> Result<(), Error> {
        self.move_clock(batch.time)?;
        self.respond_to_query(query, Some(batch))
    }

    fn respond_to_query(&mut self, query: usize, batch: Option<&RecordedBatch>) -> Result<(), Error> {
        let node = &self.task.queries[query].0;
        let response = RecordedBatch::response(batch, &self.task.id, node);
        self.respond(&response)
    }

    fn respond(&mut self, response: &NodeResponse) -> Result<(), Error> {
        let mut effects = Effects::default();
        self.index += 1;
        self.shard.apply_response(self.index, self.clock, response, &mut effects);
        self.record(effects)
    }

    /// Drains the nodes' buffered points. Returns the record of the task's effects.
    pub fn finish(mut self) -> Result<Recorder<W>, Error> {
        self.wait_for_agents(0)?;
        self.run_due(self.clock)?;
        let task = self.task.clone();
        let is_agent = |node: &usize| std::ptr::eq(task.graph.nodes[*node].kind, &udf::KIND);

        let mut drained = 0;
        // Drain in stages: an agent needs all upstream points before it ends, and downstream nodes need its final
        // output.
        for agent in (0..task.graph.nodes.len()).filter(is_agent) {
            self.drain(drained..agent)?;
            self.wait_for_agents(0)?;
            let last = self.recorder.world.end_agent(&task.names[agent]);
            self.apply_responses(last)?;
            drained = agent;
        }

        self.drain(drained..usize::MAX)?;
        Ok(self.recorder)
    }

    fn drain(&mut self, nodes: Range<usize>) -> Result<(), Error> {
        let mut effects = Effects::default();
        self.index += 1;
        self.shard.drain(self.index, self.clock, &self.task.id, nodes, &mut effects);
        self.record(effects)
    }

    /// Lets time pass up to `time`; the clock never goes back. Timers that are due on the way run at their time.
    pub fn move_clock(&mut self, time: Time) -> Result<(), Error> {
        if self.clock == Time::MIN {
            self.clock = time;
        }
        self.run_due(time.max(self.clock))?;
        self.clock = self.clock.max(time);
        self.wait()
    }

    fn run_due(&mut self, to: Time) -> Result<(), Error> {
        loop {
            if to > self.clock {
                // An agent's output must have the clock of its input, so wait for it before advancing.
                self.wait_for_agents(0)?;
            }

            let due = self.due();
            if due > to {
                return Ok(());
            }

            self.clock = self.clock.max(due);
            self.wait()?;
            if self.shard.due() <= self.clock {
                let mut effects = Effects::default();
                self.index += 1;
                self.shard.tick(self.index, self.clock, None, &mut effects);
                self.record(effects)?;
            }

            self.recorder.plan(self.clock);
        }
    }

    fn wait(&mut self) -> Result<(), Error> {
        if self.recorder.world.wait_until(self.clock) { Ok(()) } else { Err(Error::Stopped) }
    }

    /// Records the task's effects, and feeds it the responses to its calls.
    fn record(&mut self, effects: Effects) -> Result<(), Error> {
        let responses = self.recorder.record(effects, self.clock);
        self.apply_responses(responses)?;
        self.wait_for_agents(AGENT_INPUT_MAX)
    }

    /// Waits until no agent has more than `input_max` bytes of input left, and feeds their output to the task.
    fn wait_for_agents(&mut self, input_max: usize) -> Result<(), Error> {
        loop {
            let responses = self.recorder.world.agent_responses(input_max);
            if responses.is_empty() {
                return Ok(());
            }
            self.apply_responses(responses)?;
        }
    }

    /// Feeds responses to the task, including those to any calls that it makes as a result.
    fn apply_responses(&mut self, responses: impl IntoIterator<Item = NodeResponse>) -> Result<(), Error> {
        let mut responses: VecDeque<NodeResponse> = responses.into_iter().collect();
        while let Some(response) = responses.pop_front() {
            let mut effects = Effects::default();
            self.index += 1;
            self.shard.apply_response(self.index, self.clock, &response, &mut effects);
            responses.extend(self.recorder.record(effects, self.clock));
        }

        match self.shard.failures().next() {
            Some((_, failure)) => Err(Error::Failed(failure.why.clone())),
            None => Ok(()),
        }
    }
}
