//! The states of nodes. Each function follows the fields of a format 1 type in order, and adds those of format 2.

use crate::transcode::{Result, Transcoder, UNKNOWN_VARIANT, transcode};
use model::{Column, Kind, Level, Name, TagSet, Time, Value};
use pipeline::Task;
use pipeline::edge::EdgeKind;
use pipeline::group::Group;
use pipeline::nodes::influxql::InfluxQl;
use pipeline::nodes::window::Window;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::any::Any;
use std::collections::{BTreeMap, HashMap};
use std::fmt::Display;
use std::hash::Hash;

/// Database, retention policy and measurement.
type Origin = (Name, Name, Name);

type Fields = Vec<(Name, Column)>;

/// The InfluxQL functions that keep no buffer of points.
const TRANSFORMATIONS: [&str; 4] = ["elapsed", "difference", "movingAverage", "cumulativeSum"];

/// Converts a chunk of a node's states, and checks that the node loads the result. `clock` is that of the checkpoint.
pub fn chunk(task: &Task, node: usize, old: &[u8], clock: Time) -> std::result::Result<Vec<u8>, String> {
    let operator = task.operators.get(node).and_then(Option::as_ref).ok_or("the task has no such node")?;
    let new = transcode(old, |t| {
        // The groups in use, and the number of states.
        let (_, states): (u64, usize) = t.copy_value()?;
        // Stateless variants of a node save no bytes, and fused windows are the same in both formats.
        if t.is_done() || operator.half.is_some() {
            return t.copy_rest();
        }
        (0..states).try_for_each(|_| state(t, task, node, clock))
    });

    let describe = |error: &dyn Display| format!("state of {}: {error}", task.names[node]);
    let new = new.map_err(|error| describe(&error))?;
    pipeline::checkpoint::load_chunk(&mut *operator.node.states(), 0, &new)
        .map_err(|error| describe(&error))?;
    Ok(new)
}

fn state(t: &mut Transcoder<'_>, task: &Task, node: usize, clock: Time) -> Result {
    let node = &task.graph.nodes[node];
    let definition: &dyn Any = &*node.definition;
    match (node.kind.name, node.provides) {
        ("alert", _) => alert(t),
        ("combine", _) => combine(t),
        ("groupBy", _) => group_by(t),
        ("httpPost", _) => http_post(t),
        ("join", EdgeKind::Stream) => join(t, clock, joined_point),
        ("join", EdgeKind::Batch) => join(t, clock, |t| t.copy::<(Name, TagSet, Vec<Time>, Fields)>()),
        ("union", EdgeKind::Stream) => union(t, |t| kept_rows(t).and_then(|()| deduplicate::<Group>(t))),
        ("union", EdgeKind::Batch) => union(t, waiting_batches),
        ("window", _) if definition.downcast_ref::<Window>().is_some_and(|window| window.lateness > 0) => {
            window(t).and_then(|()| t.copy::<(Time, Phase)>())
        }
        ("window", _) => window(t),
        (name, _) if definition.is::<InfluxQl>() && !TRANSFORMATIONS.contains(&name) => aggregate(t),
        // All other states are the same in both formats.
        _ => t.copy_rest(),
    }
}

/// Format 2 stores a list with many equal items as its distinct values, followed by the index of each item's value.
fn deduplicate<T: DeserializeOwned + Serialize + Eq + Hash>(t: &mut Transcoder<'_>) -> Result {
    let items: Vec<T> = t.take()?;
    let mut values = Vec::new();
    let mut known = HashMap::new();
    let index = |item| {
        *known.entry(item).or_insert_with(|| {
            values.push(item);
            values.len() as u32 - 1
        })
    };
    let indexes: Vec<u32> = items.iter().map(index).collect();
    t.put((values, indexes))
}

/// `pipeline::buffer::Buffer`.
fn buffer(t: &mut Transcoder<'_>) -> Result {
    t.copy::<(usize, Vec<Time>)>()?;
    deduplicate::<TagSet>(t)?;
    t.copy::<Fields>()
}

/// `pipeline::merge::queue::RowQueue`.
fn kept_rows(t: &mut Transcoder<'_>) -> Result {
    t.copy::<(Vec<Origin>, Vec<u32>, Vec<Time>)>()?;
    match t.variant()? {
        0 => t.copy::<Vec<u32>>(),
        1 => deduplicate::<TagSet>(t),
        _ => UNKNOWN_VARIANT,
    }?;
    t.copy::<Fields>()
}

fn window(t: &mut Transcoder<'_>) -> Result {
    t.copy::<(Option<Origin>, i64, i64)>()?;
    buffer(t)
}

/// Of a window with lateness.
#[derive(Deserialize)]
#[expect(dead_code, reason = "only decoded, to find the end of the value")]
enum Phase {
    New,
    First(Time),
    Batch(Time),
    Next(Time, Time),
}

/// Of an InfluxQL reducer.
#[derive(Deserialize)]
#[expect(dead_code, reason = "only decoded, to find the end of the value")]
enum Accumulator {
    Count(u64),
    SumFloat(f64),
    SumInt(i64),
    MeanFloat(f64, u64),
    MeanInt(i64, u64),
    SpreadFloat(f64, f64),
    SpreadInt(i64, i64),
}

fn aggregate(t: &mut Transcoder<'_>) -> Result {
    t.copy::<(Option<(Time, Name)>, Option<Kind>, Option<Accumulator>)>()?;
    buffer(t)
}

fn alert(t: &mut Transcoder<'_>) -> Result {
    type History = (Vec<Level>, usize, usize, bool);
    type DepartedAlerts = (BTreeMap<Name, Option<(Level, Time)>>, Vec<Name>);

    let level: Level = t.copy_value()?;
    t.copy::<(bool, Option<Time>, Option<Time>, Option<History>, Vec<lambda::State>)>()?;
    t.optional(|t| {
        t.copy::<(Name, bool, bool)>()?;
        // Whether the topics have the alert as firing.
        t.put(level != Level::Ok)
    })?;
    t.copy::<Option<DepartedAlerts>>()
}

fn combine(t: &mut Transcoder<'_>) -> Result {
    t.copy::<(Option<Name>, Option<Time>, u64)>()?;
    kept_rows(t)?;
    t.copy::<Vec<lambda::State>>()
}

fn group_by(t: &mut Transcoder<'_>) -> Result {
    t.copy::<Option<Time>>()?;
    t.each(|t| {
        t.copy::<((Option<Name>, TagSet), usize, Origin)>()?;
        kept_rows(t)
    })?;
    t.copy::<usize>()
}

fn http_post(t: &mut Transcoder<'_>) -> Result {
    let points = |t: &mut Transcoder<'_>| t.copy::<(Group, Origin)>().and_then(|()| buffer(t));
    t.each(|t| {
        t.copy::<(Option<(u64, u32)>, i64, Time)>()?;
        match t.variant()? {
            0 => points(t),
            1 => points(t).and_then(|()| t.copy::<(TagSet, Time)>()),
            2 => t.copy::<(Group, Option<Time>)>(),
            _ => UNKNOWN_VARIANT,
        }
    })
}

/// Format 2 records when each point arrived, for `idleTimeout`. All of them count as having arrived at `clock`.
fn join(t: &mut Transcoder<'_>, clock: Time, piece: fn(&mut Transcoder<'_>) -> Result) -> Result {
    let time_and_arrival = |t: &mut Transcoder<'_>| t.copy::<Time>().and_then(|()| t.put(clock));
    let waiting = |t: &mut Transcoder<'_>| {
        t.copy::<(Group, u32)>()?;
        time_and_arrival(t)?;
        piece(t)
    };

    // The progress of each parent, then the sets.
    t.each(time_and_arrival)?;
    t.each(|t| {
        time_and_arrival(t)?;
        t.copy::<u32>()?;
        t.each(|t| t.optional(piece))
    })?;

    // `.on()`: the progress of each parent, then the general and the specific points.
    t.optional(|t| {
        t.each(|t| t.optional(time_and_arrival))?;
        t.each(waiting)?;
        t.each(waiting)
    })?;
    t.copy::<u64>()
}

fn joined_point(t: &mut Transcoder<'_>) -> Result {
    match t.variant()? {
        0 => t.copy::<(Name, Vec<(Name, Value)>)>(),
        _ => UNKNOWN_VARIANT,
    }
}

fn union(t: &mut Transcoder<'_>, kept: fn(&mut Transcoder<'_>) -> Result) -> Result {
    type Mark = (Group, Option<Time>);

    t.each(|t| {
        t.copy::<Option<Time>>()?;
        // The parent's last arrival is unknown, and it is not idle.
        t.put((None::<Time>, false))?;
        // An item is data, or a mark. That is encoded like an `Option`.
        t.copy::<Vec<(Time, Option<Mark>)>>()
    })?;

    t.each(kept)?;
    t.copy::<Vec<Mark>>()
}

fn waiting_batches(t: &mut Transcoder<'_>) -> Result {
    t.each(|t| {
        t.copy::<(Group, Origin, TagSet, Time)>()?;
        kept_rows(t)
    })?;
    t.copy::<usize>()
}
