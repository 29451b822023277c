//! `|join()`: joins points or batches of several parents that have the same rounded time. [`sets`] decides
//! when a set is complete or flushed incomplete. [`on`] matches the points of less specific parents with more specific
//! groups. [`stream`] and [`batch`] make the output.
//!
//! A barrier of a parent counts as its last time in the group. The end of a group drops its buffered points.
//! The end of the task flushes all buffered points, in order of time.
//!
//! With `fill`, nothing waits for a parent that has been silent for [`parent_timeout`] of the entries' clock.
//! Without `fill`, the points of the others keep waiting, because they are of no use alone. If the backlog is
//! too large, the oldest points are flushed ([`Limit`]), as if every parent had passed their time.

mod batch;
mod columns;
mod ends;
mod on;
mod sets;
mod stream;
#[cfg(test)]
mod tests;

use crate::args::{Args, ArgumentError, Duration};
use crate::cadence::{Cadence, parent_timeout};
use crate::dimensions::go_round;
use crate::edge::{EdgeKind, Flow, Mark};
use crate::group::{Group, GroupBy};
use crate::merge::limit::Limit;
use crate::node::{AnyNode, Build, Cx, Definition, Kind, TimeOrder};
use crate::properties;
use model::{Name, Origin, Time, Value};
use std::collections::BTreeSet;
use std::sync::Arc;

pub static KIND: Kind = Kind {
    name: "join",
    stem: "join",
    go: "JoinNode",
    wants: None,
    provides: None,
    joins: true,
    grouped: true,
    create: |args| {
        args.exactly(0)?;
        Ok(Box::new(Join { delimiter: ".".into(), idle_timeout: IDLE_TIMEOUT, ..Join::default() }))
    },
    properties: properties!(Join {
        "as" => |node, args| node.names = args.rest(0)?,
        "on" => |node, args| node.on = args.rest(0)?,
        "delimiter" => |node, args| node.delimiter = args.set()?,
        "streamName" => |node, args| node.stream_name = args.set()?,
        "tolerance" => |node, args| node.tolerance = args.set::<Duration>()?.0,
        "fill" => |node, args| node.set_fill(args)?,
        "deleteAll" => |node, args| node.delete_all = args.set()?,
        "idleTimeout" => |node, args| node.idle_timeout = args.set::<Duration>()?.0,
    }),
    counters: &[],
};

/// The name of the row that a join shows with the number of each parent's messages that wait for a partner.
pub const WAITING_ROW: &str = "waiting";

/// The name of the row that a join of batches shows with two numbers: the sets that gave points, and those that gave none
/// although each batch had some.
pub const OVERLAP_ROW: &str = "overlap";

/// Nanoseconds. This is longer than the usual ten seconds between two writes of an agent, because a point
/// that comes after its set was flushed finds no partner, and after a union it is out of order.
pub(super) const IDLE_TIMEOUT: i64 = 20_000_000_000;

#[derive(Clone, Debug, Default)]
pub struct Join {
    names: Vec<String>,
    on: Vec<String>,
    delimiter: String,
    stream_name: String,
    /// Nanoseconds.
    tolerance: i64,
    fill: Fill,
    /// The end of a group at one parent resets the last times of all parents.
    delete_all: bool,
    /// Nanoseconds that a join with `fill` waits for a silent parent; 0 is forever.
    idle_timeout: i64,
    /// The largest backlog. It is not a property, but tests set it.
    limit: Limit,
}

/// Replacement for the fields of a missing point.
#[derive(Clone, Debug, Default, PartialEq)]
enum Fill {
    /// None. A set that lacks a point is dropped.
    #[default]
    Inner,
    /// This value, in fields named like those of the first point that is present.
    With(Value),
    /// An option that does not exist.
    Unknown(String),
}

impl Join {
    fn set_fill(&mut self, args: &Args<'_>) -> Result<(), ArgumentError> {
        let [value] = args.values else {
            return args.set::<String>().map(drop);
        };
        self.fill = match value {
            tick::Value::Int(n) => Fill::With(Value::Int(*n)),
            tick::Value::Float(x) => Fill::With(Value::Float(*x)),
            tick::Value::String(text) => match &**text {
                "none" => Fill::Inner,
                "null" => Fill::With(Value::Null),
                other => Fill::Unknown(other.into()),
            },
            // Kapacitor takes anything else for 'none'.
            _ => Fill::Inner,
        };
        Ok(())
    }
}

/// Returns the grouping of the output of a node with several parents: the most specific one of theirs, or the
/// first of equally specific ones. The groups of the other parents are interned in the same table.
pub fn most_specific(parents: &[GroupBy]) -> GroupBy {
    let specificity = |by: &&GroupBy| if by.all { usize::MAX } else { by.tags.len() };
    // Reversed, because `max_by_key` returns the last of equal ones.
    parents.iter().rev().max_by_key(specificity).cloned().unwrap_or_default()
}

pub fn check_idle_timeout(timeout: i64) -> Result<(), String> {
    if timeout < 0 { Err("idleTimeout must not be negative: 0s waits forever".into()) } else { Ok(()) }
}

impl Definition for Join {
    fn cadence(&self, parents: &[Cadence], _edge: EdgeKind) -> Cadence {
        let input = Cadence::of(parents);
        if self.fill == Fill::Inner {
            return input;
        }
        input.delayed_up_to(parent_timeout(parents, self.idle_timeout, self.tolerance))
    }

    fn time_order(&self) -> TimeOrder {
        TimeOrder::Deferred
    }

    fn validate(&self, parents: usize) -> Result<(), String> {
        check_idle_timeout(self.idle_timeout)?;
        if self.names.is_empty() {
            return Err("a call to join.as() is required to specify the output stream prefixes.".into());
        }

        if self.names.len() != parents {
            return Err(
                "number of prefixes specified by join.as() must match the number of joined streams".into()
            );
        }

        for name in &self.names {
            if name.is_empty() {
                return Err("must provide a prefix name for the join node, see .as() property method".into());
            }

            if !self.delimiter.is_empty() && name.contains(&self.delimiter) {
                // The tab is Kapacitor's.
                let delimiter = &self.delimiter;
                return Err(format!(
                    "cannot use name {name} as field prefix, it contains the delimiter {delimiter:?}\t"
                ));
            }
        }

        if self.names.iter().collect::<BTreeSet<_>>().len() < self.names.len() {
            return Err("cannot use the same prefix name see .as() property method".into());
        }
        Ok(())
    }

    fn group_by(&self, parents: &[GroupBy]) -> GroupBy {
        most_specific(parents)
    }

    fn is_stateful(&self) -> bool {
        true
    }

    fn meets_by(&self) -> Option<GroupBy> {
        (!self.on.is_empty()).then(|| {
            let tags: BTreeSet<Name> = self.on.iter().map(|tag| tag.as_str().into()).collect();
            GroupBy { tags: tags.into_iter().collect(), ..GroupBy::default() }
        })
    }

    fn build(&self, cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        let fill = match &self.fill {
            Fill::Inner => None,
            Fill::With(value) => Some(value.clone()),
            Fill::Unknown(option) => return Err(format!("unexpected fill option {option}")),
        };

        let first = cx.parents.first().cloned().unwrap_or_default();
        let out = self.group_by(cx.parents);
        let empty = Name::from("");
        let rules = Rules {
            prefixes: self.names.iter().map(|name| format!("{name}{}", self.delimiter)).collect(),
            on: self.on.clone(),
            stream_name: (!self.stream_name.is_empty()).then(|| self.stream_name.as_str().into()),
            tolerance: self.tolerance,
            fill,
            delete_all: self.delete_all,
            idle_timeout: parent_timeout(cx.cadences, self.idle_timeout, self.tolerance),
            limit: self.limit,
            elsewhere: cx.parents.iter().map(|by| (*by != first).then(|| by.clone())).collect(),
            forwards_marks: cx.parents.iter().map(|by| *by == out).collect(),
            by_name: cx.parents.iter().any(|by| by.by_name),
            empty,
        };

        Ok(match cx.edge {
            EdgeKind::Stream => Box::new(stream::StreamOperator { rules }),
            EdgeKind::Batch => Box::new(batch::BatchOperator { rules }),
        })
    }
}

struct Rules {
    /// Name and delimiter of each parent.
    prefixes: Vec<String>,
    /// The `on` tags as the script has them.
    on: Vec<String>,
    /// Measurement of the output. `None` takes that of the first point.
    stream_name: Option<Name>,
    tolerance: i64,
    /// `None`: an inner join.
    fill: Option<Value>,
    /// The end of a group at one parent resets the last times of all parents.
    delete_all: bool,
    /// Nanoseconds; 0 is forever.
    idle_timeout: i64,
    limit: Limit,
    /// For each parent its grouping, or `None` if it is that of the first parent. The groups of all parents
    /// go by their numbers in the first parent's table.
    elsewhere: Vec<Option<GroupBy>>,
    /// For each parent, true if the output has the same grouping. Its marks are then passed on.
    forwards_marks: Vec<bool>,
    /// The measurement is part of some parent's groups.
    by_name: bool,
    /// Database and retention policy of joined points.
    empty: Name,
}

impl Rules {
    fn sources(&self) -> usize {
        self.prefixes.len()
    }

    fn round(&self, time: Time) -> Time {
        go_round(time, self.tolerance)
    }

    /// Returns the group table of each parent that sent something, or `None` if it is that of the first
    /// parent.
    fn spaces(&self, cx: &Cx<'_>, has_input: impl Fn(usize) -> bool) -> Vec<Option<usize>> {
        let space = |source: usize| {
            let by = self.elsewhere[source].as_ref()?;
            if has_input(source) { Some(cx.space_of(by)) } else { None }
        };
        (0..self.sources()).map(space).collect()
    }

    /// Returns the number of a parent's group in the first parent's table.
    fn group(&self, cx: &mut Cx<'_>, space: Option<usize>, group: u32) -> u32 {
        match space {
            None => group,
            Some(space) => {
                let group = cx.spaces[space].get(group);
                cx.spaces[cx.space_in].intern(group)
            }
        }
    }

    /// Returns the group of `on` tags that a group belongs to, and whether the group is more specific. Groups
    /// of `on` tags are numbered like the others, which costs nothing if they have no points.
    fn on_group(&self, cx: &mut Cx<'_>, key: &Group) -> (u32, bool) {
        let specific = key.tags.len() > self.on.len();
        let by = Group { tags: key.tags.project(&self.on), name: key.name.clone() };
        (cx.spaces[cx.space_in].intern(by), specific)
    }

    /// Returns the output's group for points with the measurement `name`, which can be part of the group.
    fn out(&self, cx: &mut Cx<'_>, group: u32, name: &Name) -> u32 {
        if cx.space_in == cx.space_out && !self.by_name {
            return group;
        }
        let mut key = cx.spaces[cx.space_in].get(group);
        if let Some(old) = &mut key.name {
            *old = name.clone();
        }
        cx.spaces[cx.space_out].intern(key)
    }

    /// Returns the marks of a parent for the output, or `None` if the output has another grouping.
    fn passed(&self, cx: &mut Cx<'_>, input: usize, mut marks: Vec<Mark>) -> Option<Flow> {
        if !self.forwards_marks[input] {
            return None;
        }

        if let Some(name) = self.stream_name.as_ref()
            && self.by_name
        {
            for mark in &mut marks {
                let (Mark::Barrier { group, .. } | Mark::Delete { group }) = mark;
                let key = cx.spaces[cx.space_out].get(*group);
                let own = key.name.as_ref().map(|_| name.clone());
                *group = cx.spaces[cx.space_out].intern(Group { name: own, ..key });
            }
        }
        Some(Flow::Marks(marks))
    }

    fn origin(&self, name: &Name) -> Arc<Origin> {
        Arc::new(Origin { db: self.empty.clone(), rp: self.empty.clone(), name: name.clone() })
    }
}
