//! `|stats()`: a stream with the number of points that a node has emitted, one point for each group, at fixed
//! intervals of the wall clock.
//!
//! In Kapacitor this is a source that reads the counters of another node's edge. Here it taps that node: it
//! gets the same input as the node's children, counts it, and emits only on clock ticks. Neither the graph
//! nor the statistics show an edge between the two.

mod census;
mod isolated;

pub use census::Census;

use crate::args::Duration;
use crate::cadence::Cadence;
use crate::dimensions::go_truncate;
use crate::edge::{EdgeKind, Flow, Mark, Message, Run};
use crate::endpoint::EndpointRow;
use crate::group::Group;
use crate::node::{AnyNode, Build, Cx, Definition, Isolation, Kind, Node, NodeResponse, Request, TimeOrder};
use crate::observation::Withheld;
use crate::observed::Gap;
use crate::properties;
use crate::state::{AnyStates, States};
use model::{Column, Field, Origin, OriginColumn, Rows, TagColumn, TagSet, Time};
use serde::{Deserialize, Serialize};
use std::any::Any;
use std::sync::Arc;

pub static KIND: Kind = Kind {
    name: "stats",
    stem: "stats",
    go: "StatsNode",
    wants: None,
    provides: Some(EdgeKind::Stream),
    joins: false,
    grouped: false,
    create: |args| Ok(Box::new(Stats { interval: args.one::<Duration>()?.0, align: false, isolation: None })),
    properties: properties!(Stats {
        "align" => |node, args| node.align = args.flag()?,
        "interval" => |node, args| node.interval = args.set::<Duration>()?.0,
    }),
    counters: &[],
};

#[derive(Clone, Debug)]
pub struct Stats {
    /// Time from one emission to the next, nanoseconds.
    interval: i64,
    /// Emissions are at multiples of the interval.
    align: bool,
    isolation: Option<Arc<Isolation>>,
}

impl Definition for Stats {
    fn cadence(&self, _parents: &[Cadence], _edge: EdgeKind) -> Cadence {
        Cadence::default().every(self.interval)
    }

    fn time_order(&self) -> TimeOrder {
        TimeOrder::Restored
    }

    fn is_stateful(&self) -> bool {
        true
    }

    /// A node that has no groups yet gives a point with a count of zero. Only a shard that gets all points of
    /// the task can know that by itself. A deadman may [ask the others](census).
    fn spans_groups(&self, _edge: EdgeKind) -> bool {
        true
    }

    fn build(&self, cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        if self.interval <= 0 {
            return Err("stats node must have positive interval".into());
        }
        Ok(Box::new(Stats { isolation: cx.server.isolation.clone(), ..self.clone() }))
    }
}

pub(crate) const MEASUREMENT: &str = "stats";

/// True for the points of a `stats` node. Written points have a database.
pub(crate) fn is_count(origin: &Origin) -> bool {
    origin.db.is_empty() && &*origin.name == MEASUREMENT
}

/// The group that stands for the whole task, while the node has no groups or cannot judge them.
pub(crate) fn placeholder() -> Group {
    Group { tags: TagSet::empty(), name: None }
}

/// The first count after a point includes that point. The second shows that the group is silent.
const COUNTS_UNTIL_SILENT: u8 = 2;

/// Number of points sent to a group. Points in batches are counted one by one.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct PointCount {
    pub(crate) emitted: i64,
    /// The index of the last entry with a point of the group. Only an isolated member looks at it, and resets it at each count.
    #[serde(skip)]
    entry: u64,
    /// The counts since the last point, up to [`COUNTS_UNTIL_SILENT`].
    #[serde(default)]
    pub(crate) counts: u8,
    /// An isolated member has seen the group during its isolation.
    #[serde(default)]
    pub(crate) is_seen: bool,
    /// As of the last count of an isolated member, the group wrote to it before the isolation.
    #[serde(skip)]
    is_local: bool,
}

impl PointCount {
    pub(crate) fn is_reporting(&self) -> bool {
        self.counts < COUNTS_UNTIL_SILENT
    }
}

/// Changes the counts since the last point of all groups that are not silent yet.
fn update_reporting(states: &mut States<PointCount>, update: impl Fn(u8) -> u8) {
    for group in states.used() {
        if states.peek(group).is_some_and(PointCount::is_reporting) {
            let state = states.get(group);
            state.counts = update(state.counts);
        }
    }
}

/// Counts points that reached the source of the task, which has neither groups nor an operator. `group` is
/// the group of ungrouped points.
pub fn count_arrived(states: &mut dyn AnyStates, group: u32, points: u64, entry: u64) {
    let states: &mut dyn Any = states;
    if let Some(states) = states.downcast_mut::<States<PointCount>>() {
        add(states, group, points as i64, entry);
    }
}

/// Makes the groups of a backfilled message known, and counts the points whose timestamps are in the current interval.
pub(crate) fn count_recent(states: &mut dyn AnyStates, message: &Message, interval: i64, entry: u64) {
    let states: &mut dyn Any = states;
    let Some(states) = states.downcast_mut::<States<PointCount>>() else { return };
    let began = states.due().saturating_sub(interval);

    match message {
        Message::None => {}
        Message::Stream(run) => {
            for (&group, &time) in run.groups.iter().zip(run.rows.times.iter()) {
                add(states, group, (time >= began).into(), entry);
            }
        }
        Message::Batches(batches) => {
            for batch in batches {
                let recent = batch.rows.times.iter().filter(|time| **time >= began).count();
                add(states, batch.group, recent as i64, entry);
            }
        }
    }
}

fn add(states: &mut States<PointCount>, group: u32, points: i64, entry: u64) {
    let sent = states.get(group);
    sent.emitted = sent.emitted.wrapping_add(points);
    if points > 0 {
        sent.entry = entry;
        sent.counts = 0;
    }
}

impl Node for Stats {
    type State = PointCount;

    const TIMED: bool = true;

    const IS_EXTENSIBLE: bool = true;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<PointCount>, inputs: &mut [Message]) -> Message {
        match &inputs[0] {
            Message::None => {}
            Message::Stream(run) => {
                for &group in run.groups.iter() {
                    add(states, group, 1, cx.identity.index);
                }
            }
            Message::Batches(batches) => {
                for batch in batches {
                    add(states, batch.group, batch.rows.len() as i64, cx.identity.index);
                }
            }
        }

        if let Some(first) = self.isolation.as_ref().and_then(|isolation| isolation.began_by(cx.identity))
            && let Message::Stream(run) = &inputs[0]
        {
            for group in run.groups.iter() {
                states.get(*group).note_seen(first);
            }
        }

        // Points that it taps do not count as collected.
        cx.stats.collected.subtract(inputs[0].count());
        Message::None
    }

    /// Drops the counts of groups that have ended. Marks of the tapped node end here, because no edge leads
    /// from that node to this one.
    fn mark(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<PointCount>,
        _input: usize,
        marks: Vec<Mark>,
    ) -> Vec<Flow> {
        self.forget_marked(cx, states, &marks);
        Vec::new()
    }

    fn tick(&self, cx: &mut Cx<'_>, states: &mut States<PointCount>) -> Vec<Flow> {
        let due = states.due();
        let now = cx.now;
        if due == Time::MIN {
            // The task has just started. Only the shards that take its points emit.
            if !cx.is_divided() && !cx.is_home() {
                states.set_due(Time::MAX);
                return Vec::new();
            }

            // The next count is only a base, and shows no silence.
            update_reporting(states, |_| 0);
            states.set_due(self.time_of_count(now).saturating_add(self.interval));
            return Vec::new();
        }

        // A delayed tick replaces all that were missed, as with Go's tickers.
        let missed = now.saturating_sub(due) / self.interval;
        states.set_due(due.saturating_add(missed.saturating_add(1).saturating_mul(self.interval)));

        if cx.is_divided() {
            isolated::mark_local_groups(self, cx, states);
            if self.needs_census(cx, states) {
                cx.call(Request::Census, true);
                return Vec::new();
            }
        }
        self.count(cx, states, None)
    }

    /// Takes the count that has waited for a census.
    fn on_response(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<PointCount>,
        response: &NodeResponse,
    ) -> Vec<Flow> {
        let census = Census::decode(&response.bytes);
        if isolated::current_isolation(self, cx).is_some() {
            return self.count(cx, states, Some(census));
        }

        if states.count() > 0 {
            // A group has arrived meanwhile. Its counts are taken on time, by ticks.
            return Vec::new();
        }
        if census.groups > 0 {
            // No count of a real group reaches the nodes below in this shard, so they need a mark to end the placeholder.
            let group = cx.spaces[cx.space_out].intern(placeholder());
            return vec![Flow::Marks(vec![Mark::Delete { group }])];
        }
        self.count(cx, states, Some(census))
    }

    fn show(&self, states: &States<PointCount>, shard: u32) -> Vec<EndpointRow> {
        vec![census::row(states, shard)]
    }

    fn skip_gap(&self, states: &mut States<PointCount>, gap: Gap) {
        if gap.step == 0 || matches!(states.due(), Time::MIN | Time::MAX) {
            return;
        }

        let mut due = states.due().saturating_add(gap.step);
        if self.align {
            // The first boundary that does not cut the interval short.
            let earliest = due.saturating_sub(self.tolerance());
            due = go_truncate(earliest, self.interval).saturating_add(self.interval);
        }
        states.set_due(due);
    }
}

impl Stats {
    pub(crate) fn interval(&self) -> i64 {
        self.interval
    }

    /// The timestamp of a count that is taken now.
    pub(crate) fn time_of_count(&self, now: Time) -> Time {
        if self.align { go_truncate(now, self.interval) } else { now }
    }

    /// The nanoseconds that an interval may lack.
    fn tolerance(&self) -> i64 {
        self.interval / 10
    }

    /// Whether a time without observation is long enough to distort a count. Shorter ones must not keep postponing a deadman
    /// with a long interval.
    pub(crate) fn is_distorted_by(&self, gap: i64) -> bool {
        gap >= self.tolerance()
    }

    /// Whether the next count of a divided node depends on the other shards.
    fn needs_census(&self, cx: &Cx<'_>, states: &States<PointCount>) -> bool {
        if isolated::current_isolation(self, cx).is_some() {
            // Such a group is judged only if most others are active.
            states.iter().any(|(_, count)| count.is_local && !count.is_seen)
        } else {
            states.count() == 0 && cx.has_untagged_group()
        }
    }

    fn count(&self, cx: &mut Cx<'_>, states: &mut States<PointCount>, census: Option<Census>) -> Vec<Flow> {
        let run = self.points(cx, states, census);
        run.map(|run| Flow::Data(Message::Stream(run))).into_iter().collect()
    }

    /// One point for each group that this member can judge, or a single zero if the task has no groups.
    fn points(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<PointCount>,
        census: Option<Census>,
    ) -> Option<Run> {
        let time = self.time_of_count(cx.now);
        let withheld = cx.observation.and_then(|observation| observation.withheld.get(cx.name)).copied();
        let judged = match withheld {
            Some(Withheld::TooEarly) => return None,
            // The queries of the other members may succeed.
            Some(Withheld::QueriesFail) if self.isolation.is_some() => return None,
            Some(Withheld::QueriesFail) => Vec::new(),
            None => {
                update_reporting(states, |counts| counts + 1);
                isolated::judged(self, cx, states, census)?
            }
        };
        let origin = Arc::new(Origin { db: "".into(), rp: "".into(), name: MEASUREMENT.into() });

        // Sorted, so that the order does not depend on how the points came in.
        let mut sent: Vec<(Group, i64)> = judged
            .into_iter()
            .map(|group| (cx.group(group), states.peek(group).map_or(0, |count| count.emitted)))
            .collect();
        sent.sort_by(|(a, _), (b, _)| (&a.name, a.tags.as_bytes()).cmp(&(&b.name, b.tags.as_bytes())));

        let mut tags = Vec::new();
        let mut groups = Vec::new();
        let mut emitted = Vec::new();
        for (Group { tags: of_group, name }, count) in sent {
            // In a grouping by measurement, the group takes the measurement of these points.
            let name = name.map(|_| origin.name.clone());
            tags.push(of_group.clone());
            groups.push(cx.spaces[cx.space_out].intern(Group { tags: of_group, name }));
            emitted.push(count);
        }

        if groups.is_empty() {
            let has_asked_all_shards = census.is_some_and(|census| census.shards >= cx.shards());
            if cx.is_divided() && !has_asked_all_shards {
                return None;
            }

            groups.push(cx.spaces[cx.space_out].intern(placeholder()));
            tags.push(TagSet::empty());
            emitted.push(0);
        }

        let points = groups.len();
        let groups_end = groups.iter().max().map_or(0, |last| last + 1);
        Some(Run {
            rows: Rows {
                origins: OriginColumn::One(origin),
                times: Arc::new(vec![time; points]),
                ordinals: Arc::new((0..points as u32).collect()),
                tags: TagColumn::Sets(Arc::new(tags)),
                fields: vec![Field { name: "emitted".into(), column: Arc::new(Column::from(emitted)) }],
            },
            groups: Arc::new(groups),
            groups_end,
        })
    }
}
