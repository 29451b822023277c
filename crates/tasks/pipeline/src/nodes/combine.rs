//! `|combine()`: combines points of one group and time, one point for each lambda. In every combination of
//! that many points, each lambda takes the first point for which it is TRUE and which no earlier lambda has
//! taken. If a lambda finds none, the combination gives no output.
//!
//! A set of points is combined when a point with another time or a later barrier comes, or when the group or
//! the task ends. The points of a batch are combined when it ends. [`choose`] finds the combinations.

mod choose;
mod output;
#[cfg(test)]
mod tests;

use crate::args::Duration;
use crate::cadence::Cadence;
use crate::dimensions::go_round;
use crate::edge::{Batch, EdgeKind, Flow, Mark, Message};
use crate::merge::queue::RowQueue;
use crate::merge::{Pick, gather};
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node, TimeOrder};
use crate::properties;
use crate::reasons::NodeError;
use crate::rowwise::{Predicate, compile_lambda};
use crate::state::States;
use choose::combinations;
use model::{Name, Rows, SeriesTable, Time};
use output::PointCombiner;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use tick::ast::Expr;

pub static KIND: Kind = Kind {
    name: "combine",
    stem: "combine",
    go: "CombineNode",
    wants: None,
    provides: Some(EdgeKind::Stream),
    joins: false,
    grouped: true,
    create: |args| {
        Ok(Box::new(Combine {
            lambdas: args.rest(0)?,
            names: Vec::new(),
            delimiter: ".".into(),
            tolerance: 0,
            max: 1_000_000,
        }))
    },
    properties: properties!(Combine {
        "as" => |node, args| node.names = args.rest(0)?,
        "delimiter" => |node, args| node.delimiter = args.set()?,
        "tolerance" => |node, args| node.tolerance = args.set::<Duration>()?.0,
        "max" => |node, args| node.max = args.set()?,
    }),
    counters: &[],
};

#[derive(Clone, Debug)]
pub struct Combine {
    lambdas: Vec<Arc<Expr>>,
    names: Vec<String>,
    delimiter: String,
    /// Nanoseconds.
    tolerance: i64,
    /// Most combinations that are allowed for one set of points.
    max: i64,
}

/// Upper bound for `max`, so that a wrong script cannot exhaust memory and time.
const MAX: i64 = 10_000_000;

impl Definition for Combine {
    fn cadence(&self, parents: &[Cadence], edge: EdgeKind) -> Cadence {
        let input = Cadence::of(parents);
        if edge == EdgeKind::Stream { input.every(self.tolerance).buffered() } else { input.unbatched() }
    }

    fn validate(&self, _parents: usize) -> Result<(), String> {
        if self.names.is_empty() {
            return Err("a call to combine.as() is required to specify the output stream prefixes.".into());
        }

        if self.names.len() != self.lambdas.len() {
            return Err(
                "number of prefixes specified by combine.as() must match the number of combine expressions"
                    .into(),
            );
        }

        for name in &self.names {
            if name.is_empty() {
                return Err(
                    "must provide a prefix name for the combine node, see .as() property method".into()
                );
            }

            // Every name contains an empty delimiter.
            if name.contains(&self.delimiter) {
                return Err(format!(
                    "cannot use name {name} as field prefix, it contains the delimiter character {}",
                    self.delimiter
                ));
            }
        }

        if self.names.iter().collect::<BTreeSet<_>>().len() < self.names.len() {
            return Err("cannot use the same prefix name see .as() property method".into());
        }
        Ok(())
    }

    fn time_order(&self) -> TimeOrder {
        TimeOrder::Deferred
    }

    fn is_stateful(&self) -> bool {
        true
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        let lambda = |(at, expr): (usize, &Arc<Expr>)| {
            let lambda = compile_lambda(expr, &format!("Failed to compile {at} expression"))?;
            Ok(Predicate::new(lambda).with_errors("error evaluating lambda expression"))
        };

        Ok(Box::new(Operator {
            lambdas: self.lambdas.iter().enumerate().map(lambda).collect::<Result<_, String>>()?,
            prefixes: self.names.iter().map(|name| format!("{name}{}", self.delimiter)).collect(),
            tolerance: self.tolerance,
            max: self.max.min(MAX),
        }))
    }
}

struct Operator {
    lambdas: Vec<Predicate>,
    /// Name and delimiter, by lambda.
    prefixes: Vec<String>,
    tolerance: i64,
    max: i64,
}

/// The points of a group that are not yet combined.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Set {
    /// Measurement of the group's first point, which all output points take.
    name: Option<Name>,
    /// The rounded time of the last point.
    time: Option<Time>,
    /// Number of points in the set, including those that were not kept.
    count: u64,
    /// Points from earlier entries. Empty if there are more than can be combined.
    kept: RowQueue,
    /// Rows of the current entry.
    #[serde(skip)]
    rows: Vec<u32>,
    lambdas: Vec<lambda::State>,
}

/// A set that is due. Its points are `from..to` in [`DueSets::picks`].
struct DueSet {
    group: u32,
    name: Name,
    time: Time,
    ordinal: u32,
    from: usize,
    to: usize,
}

/// The sets that are due, and the places of their points. Part 0 is the entry's run.
#[derive(Default)]
struct DueSets {
    sets: Vec<DueSet>,
    kept: Vec<Rows>,
    picks: Vec<Pick>,
}

impl Node for Operator {
    type State = Set;

    fn release_series(&self, states: &mut States<Set>, series: &SeriesTable) {
        for group in states.used() {
            states.get(group).kept.release_series(series);
        }
    }

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<Set>, inputs: &mut [Message]) -> Message {
        match std::mem::take(&mut inputs[0]) {
            Message::None => Message::None,
            Message::Stream(run) => {
                let mut dues = DueSets::default();
                let mut open: Vec<u32> = Vec::new();
                for (row, &group) in run.groups.iter().enumerate() {
                    let time = go_round(run.rows.times[row], self.tolerance);
                    let set = states.get(group);
                    if set.time != Some(time) {
                        self.due(cx, set, &mut dues, group, run.rows.ordinals[row]);
                        set.time = Some(time);
                    }

                    if set.name.is_none() {
                        set.name = Some(run.rows.name(row).clone());
                    }
                    if set.rows.is_empty() {
                        open.push(group);
                    }

                    set.rows.push(row as u32);
                    set.count += 1;
                }

                let message = self.combine(cx, states, dues, Some(&run.rows));
                for group in open {
                    self.settle(cx, states.get(group), &run.rows);
                }
                message
            }
            Message::Batches(batches) => {
                let mut parts = Vec::new();
                for batch in batches {
                    let dues = self.of_batch(cx, &batch);
                    parts.push(self.combine(cx, states, dues, Some(&batch.rows)));
                }
                output::joined(parts, cx.series)
            }
        }
    }

    fn mark(&self, cx: &mut Cx<'_>, states: &mut States<Set>, _input: usize, marks: Vec<Mark>) -> Vec<Flow> {
        let mut dues = DueSets::default();
        for mark in &marks {
            let is_due = states.peek(mark.group()).is_some_and(|set| match *mark {
                Mark::Barrier { time, .. } => {
                    set.count > 0 && set.time.is_some_and(|buffered| time > buffered)
                }
                Mark::Delete { .. } => set.count > 0,
            });
            if is_due {
                self.due(cx, states.get(mark.group()), &mut dues, mark.group(), 0);
            }
        }

        let data = self.combine(cx, states, dues, None);
        self.forget_marked(cx, states, &marks);
        match data {
            Message::None => vec![Flow::Marks(marks)],
            data => vec![data.into(), Flow::Marks(marks)],
        }
    }

    fn finish(&self, cx: &mut Cx<'_>, states: &mut States<Set>) -> Vec<Flow> {
        let waiting = |&group: &u32| states.peek(group).is_some_and(|set| set.count > 0);
        let mut groups: Vec<u32> = states.used().into_iter().filter(waiting).collect();

        // Ties are broken by name and tags, because the numbers of groups depend on other tasks.
        groups.sort_by_cached_key(|&group| {
            let key = cx.group(group);
            (states.peek(group).and_then(|set| set.time), key.name, key.tags)
        });

        let mut dues = DueSets::default();
        for group in groups {
            self.due(cx, states.get(group), &mut dues, group, 0);
        }

        match self.combine(cx, states, dues, None) {
            Message::None => Vec::new(),
            data => vec![data.into()],
        }
    }
}

impl Operator {
    /// Returns the number of combinations of `count` points, and whether that is too many.
    fn choices(&self, count: u64) -> (u128, bool) {
        let choices = combinations(count, self.lambdas.len() as u64);
        let max = u128::try_from(self.max).unwrap_or(0);
        (choices, choices > max)
    }

    /// Adds a set to those that are due. Refuses it if it has too many combinations.
    fn due(&self, cx: &mut Cx<'_>, set: &mut Set, dues: &mut DueSets, group: u32, ordinal: u32) {
        let count = std::mem::take(&mut set.count);
        let kept = std::mem::take(&mut set.kept);
        let rows = std::mem::take(&mut set.rows);
        let (Some(time), Some(name)) = (set.time, set.name.clone()) else { return };

        let (choices, too_many) = self.choices(count);
        if too_many {
            refuse(cx, count, choices, self.max);
            return;
        }

        let from = dues.picks.len();
        if !kept.is_empty() {
            let part = dues.kept.len() as u32 + 1;
            let kept = kept.into_rows();
            dues.picks.extend((0..kept.len() as u32).map(|row| Pick { part, row }));
            dues.kept.push(kept);
        }

        dues.picks.extend(rows.iter().map(|&row| Pick { part: 0, row }));
        if dues.picks.len() > from {
            dues.sets.push(DueSet { group, name, time, ordinal, from, to: dues.picks.len() });
        }
    }

    /// Returns the sets of a batch, whose points do not wait for others.
    fn of_batch(&self, cx: &mut Cx<'_>, batch: &Batch) -> DueSets {
        let mut dues = DueSets::default();
        let mut set = Set { name: Some(batch.origin.name.clone()), ..Set::default() };
        for (row, &time) in batch.rows.times.iter().enumerate() {
            let time = go_round(time, self.tolerance);
            if set.time != Some(time) {
                self.due(cx, &mut set, &mut dues, batch.group, batch.ordinal);
                set.time = Some(time);
            }
            set.rows.push(row as u32);
            set.count += 1;
        }

        self.due(cx, &mut set, &mut dues, batch.group, batch.ordinal);
        dues
    }

    /// Keeps the points of a set for a later entry, unless there are already too many to combine.
    fn settle(&self, cx: &Cx<'_>, set: &mut Set, rows: &Rows) {
        let picked = std::mem::take(&mut set.rows);
        if self.choices(set.count).1 {
            set.kept = RowQueue::default();
        } else if !picked.is_empty() {
            set.kept.append(rows, &picked, cx.series);
        }
    }

    fn combine(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<Set>,
        dues: DueSets,
        rows: Option<&Rows>,
    ) -> Message {
        if dues.sets.is_empty() {
            return Message::None;
        }

        let none = RowQueue::default();
        let parts: Vec<&Rows> =
            std::iter::once(rows.unwrap_or(none.rows())).chain(dues.kept.iter()).collect();
        let mut points = gather(&parts, &dues.picks, cx.series);
        let count = |due: &DueSet| due.to - due.from;
        let times = dues.sets.iter().flat_map(|due| std::iter::repeat_n(due.time, count(due)));
        points.times = Arc::new(times.collect());

        let groups: Vec<u32> =
            dues.sets.iter().flat_map(|due| std::iter::repeat_n(due.group, count(due))).collect();
        let matches: Vec<_> = self
            .lambdas
            .iter()
            .enumerate()
            .map(|(at, lambda)| {
                lambda.verdicts(cx, &points, |row| groups[row], states, at, |set| part(&mut set.lambdas, at))
            })
            .collect();

        let mut combiner = PointCombiner::new(&points, &self.prefixes);
        for due in &dues.sets {
            let matched = |lambda: usize, point: usize| matches[lambda].passed((due.from + point) as u32);
            choose::for_each_combination(count(due), self.lambdas.len(), matched, |chosen| {
                combiner.push(cx, due, chosen);
            });
        }
        combiner.finish(cx, &points)
    }
}

/// Returns the state of lambda `at`.
fn part(states: &mut Vec<lambda::State>, at: usize) -> &mut lambda::State {
    if states.len() <= at {
        states.resize_with(at + 1, lambda::State::default);
    }
    &mut states[at]
}

#[cold]
fn refuse(cx: &mut Cx<'_>, points: u64, choices: u128, max: i64) {
    let why = format!("total combinations {choices} exceeds max combinations {max}");
    cx.error(points, NodeError::new("refusing to perform combination", why));
}
