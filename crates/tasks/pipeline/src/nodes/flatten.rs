//! `|flatten()`: merges the points of a group that have the same rounded time. The values of the `on` tags
//! become a prefix of the field names.
//!
//! A set of points is emitted when a point with another time or a later barrier comes, or when the group or
//! the task ends. A late point starts a new set. [`columns`] names the fields.

mod columns;
#[cfg(test)]
mod tests;

use crate::args::Duration;
use crate::cadence::Cadence;
use crate::dimensions::go_round;
use crate::edge::{Batch, EdgeKind, Flow, Mark, Message, Run};
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node, TimeOrder};
use crate::properties;
use crate::reasons::NodeError;
use crate::state::States;
use columns::{ColumnBuilder, Naming, PrefixedRows};
use model::{Name, Origin, OriginColumn, Rows, TagColumn, Time, Value};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub static KIND: Kind = Kind {
    name: "flatten",
    stem: "flatten",
    go: "FlattenNode",
    wants: None,
    provides: None,
    joins: false,
    grouped: true,
    create: |args| {
        args.exactly(0)?;
        Ok(Box::new(Flatten { delimiter: ".".into(), ..Flatten::default() }))
    },
    properties: properties!(Flatten {
        "on" => |node, args| node.on = args.rest(0)?,
        "delimiter" => |node, args| node.delimiter = args.set()?,
        "tolerance" => |node, args| node.tolerance = args.set::<Duration>()?.0,
        "dropOriginalFieldName" => |node, args| {
            let given: Vec<bool> = args.rest(0)?;
            node.drop_name = if let [drop] = *given { drop } else { true };
        },
    }),
    counters: &[],
};

#[derive(Clone, Debug, Default)]
pub struct Flatten {
    on: Vec<String>,
    delimiter: String,
    /// Nanoseconds.
    tolerance: i64,
    drop_name: bool,
}

impl Definition for Flatten {
    fn cadence(&self, parents: &[Cadence], edge: EdgeKind) -> Cadence {
        let input = Cadence::of(parents);
        if edge == EdgeKind::Stream { input.every(self.tolerance).buffered() } else { input }
    }

    fn time_order(&self) -> TimeOrder {
        TimeOrder::Deferred
    }

    fn is_stateful(&self) -> bool {
        true
    }

    fn build(&self, cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        let naming =
            Naming { on: self.on.clone(), delimiter: self.delimiter.clone(), drop_name: self.drop_name };
        Ok(match cx.edge {
            EdgeKind::Stream => Box::new(StreamOperator { naming, tolerance: self.tolerance }),
            EdgeKind::Batch => Box::new(BatchOperator { naming, tolerance: self.tolerance }),
        })
    }
}

const MISSING: &str = "point missing tag for flatten operation";

/// Points of a group with the same rounded time.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Set {
    /// Measurement of the group's first point, which all output points take.
    name: Option<Name>,
    /// The rounded time of the last point.
    time: Option<Time>,
    /// There are points that have not been emitted.
    waits: bool,
    /// Fields of the points from earlier entries, under their new names and sorted by them.
    fields: Vec<(Name, Value)>,
    /// Number of points that lack a tag, until they are reported.
    missing: u64,
    /// Index of the first missing tag in `on`.
    lacks: u32,
    /// Rows of the current entry.
    #[serde(skip)]
    rows: Vec<u32>,
}

impl Set {
    fn lacks(&mut self, tag: u32) {
        if self.missing == 0 {
            self.lacks = tag;
        }
        self.missing += 1;
    }

    /// Copies the fields from the rows of this entry before it ends.
    fn settle(&mut self, rows: &mut PrefixedRows<'_>, builder: &mut ColumnBuilder) {
        for row in std::mem::take(&mut self.rows) {
            match rows.prefix(row) {
                Err(tag) => self.lacks(tag),
                Ok(prefix) => rows.for_each_field(builder, prefix, row, |builder, column, from| {
                    let name = builder.name(column);
                    let Some(value) = from.get(row as usize) else { return };
                    match self.fields.binary_search_by(|(other, _)| other.cmp(name)) {
                        Ok(at) => self.fields[at].1 = value,
                        Err(at) => self.fields.insert(at, (name.clone(), value)),
                    }
                }),
            }
        }
    }

    /// Moves the fields of the set to the next row of `builder`. Returns false if there were none.
    fn write(&mut self, rows: Option<&mut PrefixedRows<'_>>, builder: &mut ColumnBuilder) -> bool {
        let mut any = !self.fields.is_empty();
        for (name, value) in self.fields.drain(..) {
            builder.put_value(&name, value);
        }

        if let Some(rows) = rows {
            for at in 0..self.rows.len() {
                let row = self.rows[at];
                match rows.prefix(row) {
                    Err(tag) => self.lacks(tag),
                    Ok(prefix) => rows.for_each_field(builder, prefix, row, |builder, column, from| {
                        builder.put(column, from, row as usize);
                        any = true;
                    }),
                }
            }
        }

        self.rows.clear();
        self.waits = false;
        any
    }
}

#[derive(Default)]
struct Out {
    builder: ColumnBuilder,
    groups: Vec<u32>,
    times: Vec<Time>,
    ordinals: Vec<u32>,
    names: Vec<Name>,
}

struct StreamOperator {
    naming: Naming,
    tolerance: i64,
}

impl Node for StreamOperator {
    type State = Set;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<Set>, inputs: &mut [Message]) -> Message {
        let Message::Stream(run) = &inputs[0] else { return Message::None };
        let mut rows = PrefixedRows::of(&self.naming, &run.rows, cx.series);
        let mut out = Out::default();

        // Groups whose set has rows of this entry.
        let mut open: Vec<u32> = Vec::new();
        let mut rounded = (0, go_round(0, self.tolerance));
        for (row, &group) in run.groups.iter().enumerate() {
            let time = run.rows.times[row];
            if time != rounded.0 {
                rounded = (time, go_round(time, self.tolerance));
            }

            let set = states.get(group);
            if set.time != Some(rounded.1) {
                if set.waits {
                    self.flush(cx, set, Some(&mut rows), &mut out, group, run.rows.ordinals[row], false);
                }
                set.time = Some(rounded.1);
            }

            if set.name.is_none() {
                set.name = Some(run.rows.name(row).clone());
            }
            if set.rows.is_empty() {
                open.push(group);
            }

            set.rows.push(row as u32);
            set.waits = true;
        }

        for group in open {
            cx.expect_bytes(0);
            states.get(group).settle(&mut rows, &mut out.builder);
        }
        message(cx, out)
    }

    fn mark(&self, cx: &mut Cx<'_>, states: &mut States<Set>, _input: usize, marks: Vec<Mark>) -> Vec<Flow> {
        let mut out = Out::default();
        for mark in &marks {
            let group = mark.group();
            let is_due = states.peek(group).filter(|set| set.waits).is_some_and(|set| match *mark {
                Mark::Barrier { time, .. } => set.time.is_some_and(|buffered| time > buffered),
                Mark::Delete { .. } => true,
            });
            if is_due {
                let forced = matches!(mark, Mark::Barrier { .. });
                self.flush(cx, states.get(group), None, &mut out, group, 0, forced);
            }
        }

        self.forget_marked(cx, states, &marks);
        match message(cx, out) {
            Message::None => vec![Flow::Marks(marks)],
            data => vec![data.into(), Flow::Marks(marks)],
        }
    }

    fn finish(&self, cx: &mut Cx<'_>, states: &mut States<Set>) -> Vec<Flow> {
        let waiting = |&group: &u32| states.peek(group).is_some_and(|set| set.waits);
        let mut groups: Vec<u32> = states.used().into_iter().filter(waiting).collect();

        // Ties are broken by name and tags, because the numbers of groups depend on other tasks.
        groups.sort_by_cached_key(|&group| {
            let key = cx.group(group);
            (states.peek(group).and_then(|set| set.time), key.name, key.tags)
        });

        let mut out = Out::default();
        for group in groups {
            self.flush(cx, states.get(group), None, &mut out, group, 0, false);
        }

        match message(cx, out) {
            Message::None => Vec::new(),
            data => vec![data.into()],
        }
    }
}

impl StreamOperator {
    /// Sends a set on. A set without fields, whose points all lack tags, is sent only if `forced`.
    #[allow(clippy::too_many_arguments)] // The set, its destination and its source.
    fn flush(
        &self,
        cx: &mut Cx<'_>,
        set: &mut Set,
        rows: Option<&mut PrefixedRows<'_>>,
        out: &mut Out,
        group: u32,
        ordinal: u32,
        forced: bool,
    ) {
        let any = set.write(rows, &mut out.builder);
        report(cx, set, &self.naming);
        if let (Some(time), Some(name)) = (set.time, &set.name)
            && (any || forced)
        {
            out.builder.end_row();
            out.groups.push(group);
            out.times.push(time);
            out.ordinals.push(ordinal);
            out.names.push(name.clone());
        }
    }
}

fn report(cx: &mut Cx<'_>, set: &mut Set, naming: &Naming) {
    cx.expect_bytes(0);
    let missing = std::mem::take(&mut set.missing);
    if missing > 0 {
        let tag = naming.on.get(set.lacks as usize).map_or("", String::as_str);
        cx.error(missing, NodeError::new(MISSING, format!("tag {tag} is missing from point")));
    }
}

fn message(cx: &Cx<'_>, out: Out) -> Message {
    let Some(first) = out.names.first() else { return Message::None };
    let empty = Name::from("");
    let origin = |name: &Name| Arc::new(Origin { db: empty.clone(), rp: empty.clone(), name: name.clone() });
    let first_origin = origin(first);

    let origins = if out.names.iter().all(|name| name == first) {
        OriginColumn::One(first_origin)
    } else {
        OriginColumn::Many(Arc::new(out.names.iter().map(origin).collect()))
    };

    let tags = out.groups.iter().map(|&group| cx.group(group).tags).collect();
    let groups_end = out.groups.iter().max().map_or(0, |max| max + 1);
    let rows = Rows {
        origins,
        times: Arc::new(out.times),
        ordinals: Arc::new(out.ordinals),
        tags: TagColumn::Sets(Arc::new(tags)),
        fields: out.builder.finish(),
    };
    Message::Stream(Run { rows, groups: Arc::new(out.groups), groups_end })
}

struct BatchOperator {
    naming: Naming,
    tolerance: i64,
}

impl Node for BatchOperator {
    type State = ();

    fn feed(&self, cx: &mut Cx<'_>, _states: &mut States<()>, inputs: &mut [Message]) -> Message {
        let Message::Batches(batches) = std::mem::take(&mut inputs[0]) else { return Message::None };
        Message::Batches(batches.into_iter().map(|batch| self.flatten(cx, batch)).collect())
    }
}

impl BatchOperator {
    fn flatten(&self, cx: &mut Cx<'_>, batch: Batch) -> Batch {
        let mut rows = PrefixedRows::of(&self.naming, &batch.rows, cx.series);
        let mut builder = ColumnBuilder::default();
        let mut times = Vec::new();
        let mut set = Set::default();

        let mut flush = |cx: &mut Cx<'_>, set: &mut Set, forced: bool| {
            let any = set.write(Some(&mut rows), &mut builder);
            report(cx, set, &self.naming);
            if let Some(time) = set.time
                && (any || forced)
            {
                builder.end_row();
                times.push(time);
            }
        };

        for (row, &time) in batch.rows.times.iter().enumerate() {
            let time = go_round(time, self.tolerance);
            if set.time.is_some_and(|last| last != time) {
                flush(cx, &mut set, false);
            }
            set.time = Some(time);
            set.rows.push(row as u32);
        }

        // Kapacitor sends the last set of a batch even if its points have no fields.
        flush(cx, &mut set, true);
        let tags = cx.group(batch.group).tags;
        let rows = Rows {
            origins: OriginColumn::One(batch.origin.clone()),
            tags: TagColumn::Sets(Arc::new(vec![tags; times.len()])),
            fields: builder.finish(),
            times: Arc::new(times),
            ordinals: Arc::default(),
        };
        Batch { rows, ..batch }
    }
}
