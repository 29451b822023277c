//! Passes the points of an entry to the tasks that read them.

use super::backfill::Admissions;
use super::walk::Stage;
use super::{RunningTask, Shard, merge_repeated_errors};
use crate::edge::{Message, Run};
use crate::group::GroupTable;
use crate::memory::Allowance;
use crate::merge::merge;
use crate::node::{Effects, Log, LogLevel, Timeliness};
use crate::pieces::{Pieces, ROWS_FIRST};
use crate::task::Task;
use crate::task_index::Reader;
use crate::view::{IncomingRun, ViewContext, groups_of};
use lambda::Env;
use model::{Entry, Identity, SeriesTable, Time};
use std::collections::BTreeSet;

/// One entry in this many is timed.
const TIMED_EVERY: u64 = 16;

/// The points of an entry for one task.
enum Input {
    /// Straight from the task index.
    Dispatched(Run),
    Selected(Pieces),
}

impl Shard {
    /// Applies an entry of the log. The identities of the events in `effects` have its `index`.
    pub fn apply(&mut self, index: u64, entry: Entry, effects: &mut Effects) {
        self.apply_part(
            &mut Identity { shard: self.number, index, sequence: 0 },
            entry,
            Timeliness::Live,
            effects,
        );
    }

    /// Applies a part of an entry. `identity` is that of the next event.
    pub fn apply_part(
        &mut self,
        identity: &mut Identity,
        mut entry: Entry,
        timeliness: Timeliness,
        effects: &mut Effects,
    ) {
        self.entries += 1;
        self.timeliness = timeliness;
        if self.series.is_empty() && !entry.new_series.is_empty() {
            self.expect_earlier_series(entry.clock);
        }
        for series in entry.new_series {
            self.series.push(series);
        }

        let mut ended = Vec::new();
        for run in &mut entry.runs {
            self.ended.take_markers(run, &mut ended);
        }

        let runs = entry.runs.into_iter().filter(|run| !run.times.is_empty());
        let mut arrived: Vec<IncomingRun> = runs.map(IncomingRun::new).collect();
        if let Some(arrivals) = &mut self.arrivals {
            for run in arrived.iter() {
                arrivals.touch_all(&run.series, entry.clock);
            }
        }

        let readers = self.tasks.readers(&arrived, &self.series, entry.clock);
        self.set_idle_clock(entry.clock);

        let mut next = 0;
        for wanted in readers.chunk_by(|a, b| a.slot == b.slot) {
            next += wanted.len();
            self.tasks.prefetch(&readers, next);
            self.run_task(wanted[0].slot, wanted, &mut arrived, entry.clock, identity, effects);
        }
        if timeliness == Timeliness::Live {
            self.resolve_ended(&ended, entry.clock, identity, effects);
        }
        self.keep_budget(entry.clock);
    }

    fn run_task(
        &mut self,
        at: usize,
        wanted: &[Reader],
        arrived: &mut [IncomingRun],
        now: Time,
        identity: &mut Identity,
        effects: &mut Effects,
    ) {
        let first = identity.sequence;
        self.guarded(at, now, effects, |shard, allowance, effects| {
            shard.feed_task(at, wanted, arrived, (now, allowance), identity, effects);
        });
        if self.tasks[at].failed.is_some() {
            // How far the task got depends on its memory. The identities of other tasks' events must not.
            identity.sequence = first;
        }
    }

    fn feed_task(
        &mut self,
        at: usize,
        wanted: &[Reader],
        arrived: &mut [IncomingRun],
        (now, allowance): (Time, Allowance),
        identity: &mut Identity,
        effects: &mut Effects,
    ) {
        let env = self.env(at, now);
        let admissions = Admissions::new(&self.tasks[at].task.graph, self.timeliness);
        let input = match self.dispatch(at, wanted, arrived, now) {
            Some(run) => Input::Dispatched(run),
            None => {
                let context = (identity.index, &env, allowance);
                Input::Selected(self.select(at, wanted, arrived, &admissions, context, effects))
            }
        };
        let running = &mut self.tasks[at];
        let task = running.task.clone();

        let mut stage = Stage {
            series: &self.series,
            spaces: &mut self.spaces,
            shard: self.number,
            now,
            env: &env,
            identity,
            effects,
            stopwatch: if self.entries.is_multiple_of(TIMED_EVERY) { self.stopwatch } else { None },
            touches: true,
            timeliness: self.timeliness,
            observation: self.observation.as_ref(),
            allowance,
            points: crate::memory::Points::default(),
        };
        let first = stage.effects.logs.len();

        match input {
            Input::Dispatched(run) => {
                let mut messages = no_messages(&task);
                messages[task.sources[0].node] = Message::Stream(run);
                stage.run(running, &task, &admissions, messages);
            }
            Input::Selected(pieces) => run_pieces(&mut stage, running, &task, &admissions, pieces),
        }
        merge_repeated_errors(&mut stage.effects.logs, first);
    }

    /// The points of a task whose filter the index has decided, if they make one piece and no other task shares them. With
    /// thousands of tasks that each get a few points, views and pieces would cost more than they save.
    fn dispatch(&mut self, at: usize, wanted: &[Reader], arrived: &[IncomingRun], now: Time) -> Option<Run> {
        let [Reader { run, candidates: Some(candidates), .. }] = wanted else { return None };
        let running = &self.tasks[at];
        let [required] = running.task.required_tags.as_deref()? else { return None };

        let is_decided = required.is_complete && candidates.has_tags;
        if !is_decided || candidates.rows.len() > ROWS_FIRST || self.views.is_shared(running.views[0]) {
            return None;
        }

        let node = running.task.sources[0].node;
        running.task.stats(node).health.record(candidates.arrived, 0, now);

        let rows = arrived[*run].gather(candidates);
        let space = &mut self.spaces[running.spaces[node].1];
        let (groups, groups_end) = groups_of(&rows, space, &self.series);
        Some(Run { rows, groups, groups_end })
    }

    /// Selects the points of an entry for the `from` nodes of a task.
    fn select(
        &mut self,
        at: usize,
        wanted: &[Reader],
        arrived: &mut [IncomingRun],
        admissions: &Admissions,
        (index, env, allowance): (u64, &Env, Allowance),
        effects: &mut Effects,
    ) -> Pieces {
        let running = &mut self.tasks[at];
        let task = running.task.clone();
        let mut pieces = Pieces::new(task.sources.len(), task.multiplies);

        // Each run counts once for the source, however many of its `from` nodes want it.
        let mut arrived_points = 0;
        let mut counted = BTreeSet::new();
        for of_source in wanted.chunk_by(|a, b| a.source == b.source) {
            let number = of_source[0].source;
            let source = &task.sources[number];
            let context = ViewContext {
                series: &self.series,
                shard: self.number,
                shards: self.shards,
                env,
                allowance,
                node: &task.names[source.node],
            };

            let mut dropped = 0;
            let mut passed = 0;
            let mut errors = 0;
            let mut first_error = None;
            let space = running.spaces[source.node].1;
            let operator = task.operators[source.node].as_ref().expect("a from node is an operator");

            for &Reader { run, ref candidates, .. } in of_source {
                let candidates = candidates.as_deref();
                let selected =
                    arrived[run].select(running.views[number], &mut self.views, candidates, &context);
                dropped += selected.arrived - selected.rows.len() as u64;
                passed += selected.rows.len() as u64;

                if task.sources.len() == 1 || counted.insert(run) {
                    arrived_points += selected.arrived;
                }

                errors += selected.failed.0;
                first_error = first_error.or_else(|| selected.failed.1.clone());
                if !selected.rows.is_empty() {
                    pieces.add(number, selected.run(space, &mut self.spaces[space], &self.series));
                }

                if !self.views.is_shared(running.views[number]) {
                    arrived[run].forget(running.views[number]);
                }

                // Each `from` with its own filter has a copy of the points that pass.
                allowance.expect(0, &task.names[source.node]);
            }

            if running.arrivals.is_empty() {
                // Points that the view dropped count as collected, because they reached the node.
                operator.stats.collected.add(dropped);
            }

            operator.stats.health.record(dropped + passed, errors, env.now);
            if errors > 0 {
                let error = first_error.unwrap_or_default();
                operator.stats.error(errors, &error, env.now);
                if !operator.quiet {
                    effects.logs.push(Log {
                        level: LogLevel::Error,
                        task: task.id.clone(),
                        node: task.names[source.node].clone(),
                        message: error.what,
                        why: error.why,
                        pairs: String::new(),
                        points: errors,
                    });
                }
            }
        }

        if running.arrivals.is_empty() {
            running.count_arrived(&mut self.spaces, (arrived_points, arrived_points), index, admissions);
        }
        pieces
    }
}

fn run_pieces(
    stage: &mut Stage<'_>,
    running: &mut RunningTask,
    task: &Task,
    admissions: &Admissions,
    mut pieces: Pieces,
) {
    while let Some(piece) = pieces.next() {
        let mut messages = no_messages(task);
        let mut rows = 0;
        for (source, parts) in task.sources.iter().zip(piece) {
            let space = running.spaces[source.node].1;
            messages[source.node] = join_parts(parts, &mut stage.spaces[space], stage.series);
            rows += messages[source.node].count();
        }

        let before = stage.points.count();
        stage.run(running, task, admissions, messages);
        pieces.record_output(rows as usize, stage.points.count() - before);
    }
}

/// An empty message for each node.
fn no_messages(task: &Task) -> Vec<Message> {
    std::iter::repeat_with(Message::default).take(task.operators.len()).collect()
}

fn join_parts(mut parts: Vec<Run>, space: &mut GroupTable, series: &SeriesTable) -> Message {
    match parts.len() {
        0 => Message::None,
        1 => Message::Stream(parts.remove(0)),
        _ => {
            let parts: Vec<model::Rows> = parts.into_iter().map(|part| part.rows).collect();
            let rows = merge(&parts, series);
            let (groups, groups_end) = groups_of(&rows, space, series);
            Message::Stream(Run { rows, groups, groups_end })
        }
    }
}
