//! `|markPrimary()`: of the groups that describe the same thing under several names, marks one. A disk with bind mounts is
//! such a thing. The others still pass, so that an alert which one of them has can recover.

use crate::edge::{EdgeKind, Message};
use crate::group::GroupBy;
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node};
use crate::per_series::{PerSeries, key};
use crate::reshard::Targets;
use crate::state::States;
use model::{Column, Time};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::sync::Arc;

pub static KIND: Kind = Kind {
    name: "markPrimary",
    stem: "mark_primary",
    go: "MarkPrimaryNode",
    wants: Some(EdgeKind::Stream),
    provides: Some(EdgeKind::Stream),
    joins: false,
    grouped: false,
    create: |a| {
        a.exactly(2)?;
        Ok(Box::new(MarkPrimary { identity: a.get(0)?, name: a.get(1)? }))
    },
    properties: &[],
    counters: &[],
};

const MINUTE: i64 = 60_000_000_000;

/// A shorter name replaces the chosen one only this soon after the choice. Later, the alert would change its ID.
const CHOOSING: i64 = MINUTE;

/// Another name is chosen once the chosen one has had no point for this long.
const SILENCE_MAX: i64 = 10 * MINUTE;

#[derive(Clone, Debug)]
pub struct MarkPrimary {
    /// The tag that is the same for one thing.
    identity: String,
    /// The grouping tag that has its names.
    name: String,
}

impl Definition for MarkPrimary {
    fn is_stateful(&self) -> bool {
        true
    }

    fn meets_by(&self) -> Option<GroupBy> {
        Some(GroupBy { all: true, exclude: vec![self.name.as_str().into()], ..GroupBy::default() })
    }

    fn version_4_feature(&self) -> Option<&'static str> {
        Some(KIND.name)
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        Ok(Box::new(self.clone()))
    }
}

/// Stored as the state of group 0.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Choices(PerSeries<Choice>);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Choice {
    /// Empty before the first point.
    name: String,
    /// The time of the choice, and that of the last point with the name.
    since: Time,
    last: Time,
}

impl Choice {
    /// Returns true if this is the chosen name.
    fn add(&mut self, name: &str, time: Time) -> bool {
        if self.name == name {
            self.last = self.last.max(time);
        } else if self.name.is_empty() || time.saturating_sub(self.last) > SILENCE_MAX {
            *self = Choice { name: name.to_owned(), since: time, last: time };
        } else if time.saturating_sub(self.since) <= CHOOSING
            && (name.len(), name) < (self.name.len(), &self.name)
        {
            (self.name, self.last) = (name.to_owned(), time);
        }
        self.name == name
    }
}

impl Node for MarkPrimary {
    type State = Choices;

    const BY_GROUP: bool = false;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<Choices>, inputs: &mut [Message]) -> Message {
        let Message::Stream(mut run) = std::mem::take(&mut inputs[0]) else { return Message::None };
        let choices = &mut states.get(0).0;
        let is_primary = |row: usize| {
            let group = cx.group(run.groups[row]).tags;
            let identity = run.rows.tags.get(row, cx.series).get(&self.identity).unwrap_or_default();
            let name = group.get(&self.name).unwrap_or_default();
            if identity.is_empty() || name.is_empty() {
                return true;
            }
            choices.get(key(&group.with(&self.name, identity)), cx.now).add(name, run.rows.times[row])
        };
        let marks: Vec<bool> = (0..run.rows.len()).map(is_primary).collect();
        run.rows.set_field("primary".into(), Arc::new(Column::from(marks)));
        Message::Stream(run)
    }

    /// A key does not tell its shard. Each shard drops the choices that get no points there.
    fn reshard(&self, states: &mut States<Choices>, to: &mut Targets<'_, Choices>) {
        if let Some(choices) = states.peek(0) {
            let progress = |choice: &Choice| (choice.last, Reverse((choice.name.len(), choice.name.clone())));
            to.each(|states| states.get(0).0.merge(&choices.0, progress));
        }
    }
}
