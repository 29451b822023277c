//! `|markDuplicates()`: of the groups that describe the same thing under several names, marks all but one. A disk with bind
//! mounts is such a thing. Duplicates still pass, so that an alert which one of them has can recover.
//!
//! A wrong mark hides an alert. A point is therefore a duplicate only while the chosen name reports the same value.

use super::increase::finite;
use crate::edge::{EdgeKind, Message, Run};
use crate::group::GroupBy;
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node, TimeOrder};
use crate::per_series::{PerSeries, key};
use crate::properties;
use crate::reshard::Targets;
use crate::state::States;
use model::units::MINUTE;
use model::{Column, Time, Value};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::sync::Arc;

pub static KIND: Kind = Kind {
    name: "markDuplicates",
    stem: "mark_duplicates",
    go: "MarkDuplicatesNode",
    wants: Some(EdgeKind::Stream),
    provides: Some(EdgeKind::Stream),
    joins: false,
    grouped: false,
    create: |args| {
        args.exactly(3)?;
        Ok(Box::new(MarkDuplicates {
            identity: args.get(0)?,
            name: args.get(1)?,
            field: args.get(2)?,
            condition: None,
        }))
    },
    properties: properties!(MarkDuplicates {
        "among" => |node, args| node.condition = Some(args.set()?),
    }),
    counters: &[],
};

/// A shorter name replaces the chosen one only this soon after the choice. Later, the alert would change its ID.
const CHOOSING: i64 = MINUTE;

/// Another name is chosen once the chosen one has had no point for this long, and has missed a round.
const SILENCE_MAX: i64 = 10 * MINUTE;

/// The part by which the same value may differ, because it was read at another moment.
const TOLERANCE: f64 = 0.02;

#[derive(Clone, Debug)]
pub struct MarkDuplicates {
    /// The tag that is the same for one thing.
    identity: String,
    /// The grouping tag that has its names.
    name: String,
    /// The field that is the same for one thing.
    field: String,
    /// Only points in which this field is true are compared.
    condition: Option<String>,
}

impl Definition for MarkDuplicates {
    fn time_order(&self) -> TimeOrder {
        TimeOrder::Required
    }

    fn is_stateful(&self) -> bool {
        true
    }

    fn meets_by(&self) -> Option<GroupBy> {
        Some(GroupBy { all: true, exclude: vec![self.name.as_str().into()], ..GroupBy::default() })
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        Ok(Box::new(self.clone()))
    }
}

/// Stored as the state of group 0.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Choices {
    /// For each thing.
    chosen: PerSeries<Choice>,
    /// For each name of a thing, the time of its last point.
    reported: PerSeries<Option<Time>>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Choice {
    /// Empty before the first point.
    name: String,
    since: Time,
    /// The time and the value of the last point with that name.
    last: Time,
    value: f64,
}

struct Point<'a> {
    name: &'a str,
    time: Time,
    value: f64,
    /// The time of the previous point with this name.
    previous: Option<Time>,
}

impl Choice {
    /// Returns true if the point is a duplicate.
    fn add(&mut self, Point { name, time, value, previous }: Point<'_>) -> bool {
        if self.name == name {
            if time >= self.last {
                self.last = time;
                self.value = value;
            }
            return false;
        }

        // Either name may come first in a round.
        let is_reporting = self.last >= previous.unwrap_or(time).min(time);
        if self.name.is_empty() || (!is_reporting && time.saturating_sub(self.last) > SILENCE_MAX) {
            *self = Choice { name: name.to_owned(), since: time, last: time, value };
            return false;
        }

        if time.saturating_sub(self.since) <= CHOOSING && (name.len(), name) < (self.name.len(), &self.name) {
            *self = Choice { name: name.to_owned(), since: self.since, last: time, value };
            return false;
        }
        is_reporting && (value - self.value).abs() <= TOLERANCE * value.abs()
    }
}

impl MarkDuplicates {
    fn is_duplicate(&self, cx: &Cx<'_>, choices: &mut Choices, run: &Run, row: usize) -> Option<bool> {
        if self.condition.as_ref().is_some_and(|field| run.rows.value(field, row) != Some(Value::Bool(true)))
        {
            return None;
        }

        let group = cx.group(run.groups[row]).tags;
        let time = run.rows.times[row];
        let identity = run.rows.tags.get(row, cx.series).get(&self.identity).filter(|tag| !tag.is_empty())?;
        let name = group.get(&self.name).filter(|tag| !tag.is_empty())?;
        let value = finite(&run.rows.value(&self.field, row)?)?;
        let thing = key(&group.with(&self.name, identity));

        // The rotation keeps the pair apart from the one in which name and identity are swapped.
        let previous = choices.reported.get(thing.rotate_left(1) ^ key(&group), cx.now).replace(time);
        Some(choices.chosen.get(thing, cx.now).add(Point { name, time, value, previous }))
    }
}

impl Node for MarkDuplicates {
    type State = Choices;

    const BY_GROUP: bool = false;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<Choices>, inputs: &mut [Message]) -> Message {
        let Message::Stream(mut run) = std::mem::take(&mut inputs[0]) else { return Message::None };
        let choices = states.get(0);
        let marks = (0..run.rows.len()).map(|row| self.is_duplicate(cx, choices, &run, row) == Some(true));
        let marks = Column::from(marks.collect::<Vec<bool>>());
        run.rows.set_field("duplicate".into(), Arc::new(marks));
        Message::Stream(run)
    }

    /// The shard of a key is unknown, so all shards get every entry. Each shard drops the entries that get no points there.
    fn reshard(&self, states: &mut States<Choices>, to: &mut Targets<'_, Choices>) {
        let Some(choices) = states.peek(0) else { return };
        let progress = |choice: &Choice| (choice.last, Reverse((choice.name.len(), choice.name.clone())));
        to.each(|states| {
            states.get(0).chosen.merge(&choices.chosen, progress);
            states.get(0).reported.merge(&choices.reported, |time| *time);
        });
    }
}
