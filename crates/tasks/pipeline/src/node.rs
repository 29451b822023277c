//! The parts of a node: a [`Kind`] in the list, a [`Definition`] that the script fills in, and a
//! [`Node`] that runs. A node's file has all three, in that order.

mod effects;
pub mod handlers;
pub mod needs;
mod server;

use crate::args::{Args, ArgumentError};
use crate::cadence::Cadence;
use crate::edge::{EdgeKind, Flow, Mark, Message};
use crate::group::{Group, GroupBy, GroupTable};
use crate::lookback::Lookback;
use crate::observation::Observation;
use crate::observed::Gap;
use crate::partition::Placement;
use crate::reasons::NodeError;
use crate::reshard::{AnyTargets, Targets};
use crate::state::{AnyStates, GroupState, States};
use crate::stats::NodeStats;
use handlers::InlineKind;
use model::{Event, Identity, Level, Name, Origin, SeriesTable, TagSet, Time};
use needs::Need;
use serde::{Deserialize, Serialize};
use std::any::Any;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub use crate::resource::{Platform, Resource};
pub use effects::{
    Call, Effects, Influx, Log, LogLevel, NodeResponse, Request, RulesRequest, ToAgent, Write,
};
pub use server::{Endpoint, Isolation, Server};

/// A kind of node: one line of the list in `nodes.rs`.
pub struct Kind {
    /// The chain method in TICKscript.
    pub name: &'static str,
    /// The node's name without its number (`stateCount` makes `state_count2`).
    pub stem: &'static str,
    /// Name of the type in Kapacitor's errors, such as `FromNode`.
    pub go: &'static str,
    /// Type of the edges that it reads. `None` means both.
    pub wants: Option<EdgeKind>,
    /// Type of the edge that it writes. `None` means the type that it reads.
    pub provides: Option<EdgeKind>,
    /// Takes further nodes as arguments: they become parents after the receiver.
    pub joins: bool,
    /// Kapacitor counts its groups as `working_cardinality`.
    pub grouped: bool,
    /// Makes a definition from the method's arguments.
    pub create: fn(&Args<'_>) -> Result<Box<dyn Definition>, ArgumentError>,
    pub properties: &'static [Property],
    /// Statistics that only this kind has, by Kapacitor's names.
    pub counters: &'static [&'static str],
}

pub struct Property {
    pub name: &'static str,
    /// Sets the property of a definition.
    pub set: fn(&mut dyn Any, &Args<'_>) -> Result<(), ArgumentError>,
}

/// Writes the properties of a definition type: `properties!(Window { "period" => |node, args| { ... } })`.
#[macro_export]
macro_rules! properties {
    ($type:ty { $($name:literal => |$node:ident, $args:ident| $body:expr),* $(,)? }) => {
        &[$($crate::node::Property {
            name: $name,
            set: |definition, $args| {
                let $node = definition.downcast_mut::<$type>().expect("a property of its own kind");
                $body;
                Ok(())
            },
        }),*]
    };
}

/// A node as the script defines it.
pub trait Definition: Any + Send + Sync {
    /// The node's name without its number, if it is not [`Kind::stem`].
    fn stem(&self) -> Option<&str> {
        None
    }

    /// The properties of this node that not all of its kind have: those of alert handlers, and the options of a
    /// user-defined function.
    fn own_properties(&self, _kinds: &[InlineKind]) -> Vec<String> {
        Vec::new()
    }

    /// Sets one of them. Returns false if none has that name.
    fn set_own(&mut self, _kinds: &[InlineKind], _a: &Args<'_>) -> Result<bool, ArgumentError> {
        Ok(false)
    }

    /// Name of the type in Kapacitor's errors, if it is not [`Kind::go`].
    fn go(&self) -> Option<&'static str> {
        None
    }

    fn demand(&self) -> Demand {
        Demand::All
    }

    /// Checks the whole definition after the script was read. The error names the property that is wrong.
    fn validate(&self, _parents: usize) -> Result<(), String> {
        Ok(())
    }

    /// Grouping of the output, given those of the parents.
    fn group_by(&self, parents: &[GroupBy]) -> GroupBy {
        parents.first().cloned().unwrap_or_default()
    }

    /// Cadence of the output, given those of the parents and the type of their edges. A node that buffers messages or changes
    /// timestamps must declare that here.
    fn cadence(&self, parents: &[Cadence], _edge: EdgeKind) -> Cadence {
        Cadence::of(parents)
    }

    /// Adds the past that the node remembers to that of its input, which has the type `edge`.
    fn extend_lookback(&self, _lookback: &mut Lookback, _edge: EdgeKind) {}

    /// The name of the InfluxDB that the node uses, as the script has it. Empty for the default one.
    fn influxdb(&self) -> Option<&str> {
        None
    }

    /// True if the node has state for each group. Then all points of a group must be in the same shard.
    fn is_stateful(&self) -> bool;

    /// Decides whether the node gets [overtaken](Timeliness::Overtaken) points.
    fn time_order(&self) -> TimeOrder {
        TimeOrder::Irrelevant
    }

    /// True if the node has state that spans the groups of such an edge. Then all points of the
    /// task must be in the same shard.
    fn spans_groups(&self, _edge: EdgeKind) -> bool {
        false
    }

    /// Points with the same values of these tags must be in the same shard too, if the parents'
    /// groups do not ensure it.
    fn meets_by(&self) -> Option<GroupBy> {
        None
    }

    /// Tags that the node writes or deletes. They cannot decide the shard for the nodes below.
    fn changes_tags(&self) -> Vec<String> {
        Vec::new()
    }

    /// True if the times of the node's batches depend on when it began.
    fn has_own_rhythm(&self) -> bool {
        false
    }

    /// True if the node emits exactly what it gets. Such nodes can come and go without new states for those below.
    fn is_transparent(&self) -> bool {
        false
    }

    /// Returns false for a property that can be changed without a new state, when the task is reloaded.
    fn shapes_state(&self, _property: &str) -> bool {
        true
    }

    /// True if others refer to the node's state by the node's name. Then the state ends if the name changes when
    /// the task is reloaded.
    fn is_known_by_name(&self) -> bool {
        false
    }

    /// True if the node buffers points and can send each of them several times.
    fn keeps_points(&self) -> bool {
        false
    }

    /// The condition for an alert level as the script has it, with the values of its variables.
    fn condition(&self, _level: Level) -> Option<String> {
        None
    }

    /// The condition that points must meet to pass, as the script has it.
    fn filter(&self) -> Option<String> {
        None
    }

    /// The name of the value that the node traces for charts, if it does.
    fn traced(&self) -> Option<String> {
        None
    }

    /// What the node needs from outside the pipeline. `index` is its position in the graph.
    fn need(&self, _cx: &Build<'_>, _index: usize) -> Result<Option<Need>, String> {
        Ok(None)
    }

    fn build(&self, cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String>;
}

/// How points have reached the shard.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Timeliness {
    Live,
    /// A member accepted them while it was isolated.
    Backfilled,
    /// Backfilled by a member that had only a share of their series. Other shares may follow.
    Share,
    /// Backfilled, after newer points of their series.
    Overtaken,
}

impl Timeliness {
    /// A timestamp that is further ahead of its entry's clock is wrong, and overtakes nothing.
    pub const AHEAD_MAX: Time = 60_000_000_000;
}

/// What the order of a stream's timestamps means to a node.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum TimeOrder {
    /// An old point does no harm, and its results leave the node immediately.
    Irrelevant,
    /// Its state follows the latest point, so it gets no overtaken ones.
    Required,
    /// It may emit an old point later, among current ones. It gets no overtaken points if a node below requires order.
    Deferred,
    /// Its output is in order whatever it gets.
    Restored,
}

/// The part of each point that a node needs from a parent that keeps points.
#[derive(Clone, Debug, PartialEq)]
pub enum Demand {
    All,
    /// The time and one field.
    Field(String),
}

/// The input of [`Definition::build`].
pub struct Build<'a> {
    pub task: &'a Name,
    /// The node's name, `alert3`.
    pub name: &'a str,
    /// Type of the edges from its parents.
    pub edge: EdgeKind,
    /// Grouping of each parent.
    pub parents: &'a [GroupBy],
    /// Cadence of each parent.
    pub cadences: &'a [Cadence],
    pub lookback: &'a Lookback,
    /// Its parent is the source of the task.
    pub below_source: bool,
    /// Its first input derives from the counts of a `stats` node.
    pub below_stats: bool,
    /// The part of each point that its children need, if the node keeps points.
    pub demand: &'a Demand,
    pub server: &'a Server,
    /// Databases and retention policies that the task reads.
    pub dbrps: &'a [(Name, Name)],
}

/// A running node. It is immutable, and its state of each group is in [`States`].
///
/// A group's number is the index of the group's own state. It is reused after the group has ended.
/// So whatever a node keeps about *other* groups, or for later, must name them by [`Group`], and
/// get their number when it is emitted.
pub trait Node: Send + Sync + 'static {
    /// The state of one group. Checkpoints store it, so it is a format (`docs/internals/formats.md`).
    type State: GroupState;

    /// The states are numbered by the groups of the first input. Otherwise the node manages them
    /// itself, and nobody drops them.
    const BY_GROUP: bool = true;

    /// The node gets a [`Self::tick`] when the clock reaches [`States::due`], and a first one as
    /// soon as the task runs.
    const TIMED: bool = false;

    /// The state is saved in [an encoding](stored::encode_compact) in which it can gain fields, and `shard/version_5.rs` has an entry
    /// for it. Other states are postcard, which is smaller and faster, and must not change.
    const IS_EXTENSIBLE: bool = false;

    /// Processes the input of one entry, which has one message per parent, in order. Returns the output.
    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<Self::State>, inputs: &mut [Message]) -> Message;

    /// Processes marks that follow the data of one input edge. Returns marks, and data that the
    /// marks release. By default, a node drops the state of groups that have ended, and passes
    /// marks on if its output has the groups of its input.
    fn mark(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<Self::State>,
        _input: usize,
        marks: Vec<Mark>,
    ) -> Vec<Flow> {
        self.forget_marked(cx, states, &marks);
        if cx.space_in == cx.space_out { vec![Flow::Marks(marks)] } else { Vec::new() }
    }

    /// Drops the state of groups that the marks end, as [`Self::mark`] must.
    fn forget_marked(&self, cx: &mut Cx<'_>, states: &mut States<Self::State>, marks: &[Mark]) {
        for mark in marks {
            if let Mark::Delete { group } = *mark {
                cx.seen.remove(group);
                if let Some(traces) = &mut cx.traces {
                    traces.remove(group);
                }
                if Self::BY_GROUP {
                    self.forget(states, group);
                }
            }
        }
    }

    /// Drops the state of a group, whose number may be reused. Only called if [`Self::BY_GROUP`] is true.
    fn forget(&self, states: &mut States<Self::State>, group: u32) {
        states.forget(group);
    }

    /// Called for groups whose TTL or whose series have ended, if the task [needs it](crate::graph::Graph::resolves_on_expiry).
    fn expire(&self, _cx: &mut Cx<'_>, _states: &mut States<Self::State>, _groups: &[u32]) {}

    /// The groups with a firing alert that [`Self::expire`] would resolve.
    fn expiring(&self, _states: &States<Self::State>) -> Vec<u32> {
        Vec::new()
    }

    /// The events that the latest points of firing alerts would have given, if they were suppressed.
    fn latest(&self, _states: &States<Self::State>, _request: &LatestRequest<'_>) -> Vec<Event> {
        Vec::new()
    }

    /// The IDs of the requested alerts whose groups have not expired, if the node ends its alerts with their groups.
    fn live(&self, _states: &States<Self::State>, _request: &LiveRequest<'_>) -> Vec<String> {
        Vec::new()
    }

    /// Called before the shard frees its series. A state that keeps rows must replace their series numbers with tags.
    fn release_series(&self, _states: &mut States<Self::State>, _series: &SeriesTable) {}

    /// Moves the states of a shard when the number of shards changes. A node with state that no single group owns must
    /// divide it, unless it [spans groups](Definition::spans_groups). Responses to earlier calls do not arrive.
    fn reshard(&self, states: &mut States<Self::State>, to: &mut Targets<'_, Self::State>) {
        if Self::BY_GROUP {
            to.move_groups(states, |place, state| *place = state);
        }
    }

    /// Called when the clock has reached [`States::due`], with `cx.now` at or after that time.
    /// There is no further tick unless the node calls [`States::set_due`].
    fn tick(&self, _cx: &mut Cx<'_>, _states: &mut States<Self::State>) -> Vec<Flow> {
        Vec::new()
    }

    /// Moves the node's timers past a gap in observed time.
    fn skip_gap(&self, states: &mut States<Self::State>, gap: Gap) {
        gap.keep_tick(states);
    }

    /// Processes the response to a [`Call`] of this node.
    fn on_response(
        &self,
        _cx: &mut Cx<'_>,
        _states: &mut States<Self::State>,
        _response: &NodeResponse,
    ) -> Vec<Flow> {
        Vec::new()
    }

    /// Called when no more data comes. Returns what can only be emitted now.
    fn finish(&self, _cx: &mut Cx<'_>, _states: &mut States<Self::State>) -> Vec<Flow> {
        Vec::new()
    }

    /// The rows of the node's HTTP endpoint, if it has one.
    fn show(&self, _states: &States<Self::State>, _shard: u32) -> Vec<crate::endpoint::EndpointRow> {
        Vec::new()
    }
}

/// The IDs of a task's alerts that have a record, by topic.
pub type ListedIds = BTreeMap<Name, BTreeSet<Name>>;

#[derive(Clone, Copy)]
pub enum WantedAlerts<'a> {
    /// Those with these IDs, for reminders.
    Reminded(&'a BTreeSet<String>),
    /// Those without a record. `left` counts down how many more are wanted. `awaits_point` is set if only a group's next
    /// point can show whether it has one.
    Unlisted { listed: &'a ListedIds, left: &'a Cell<usize>, awaits_point: &'a Cell<bool> },
}

/// What a search for unlisted alerts leaves for the next one, from least to most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SearchOutcome {
    /// Every firing alert has a record.
    Complete,
    /// Some alerts may still have none.
    Incomplete,
    /// It has stopped at its limit.
    Truncated,
}

/// The input of [`Node::latest`].
pub struct LatestRequest<'a> {
    pub wanted: WantedAlerts<'a>,
    pub task: &'a Name,
    pub node: &'a Name,
    /// The groups of the node's input.
    pub groups: &'a GroupTable,
    pub zone: &'a jiff::tz::TimeZone,
}

/// What the topics have recorded of an alert's last point.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ExpiringAlert {
    pub measurement: Name,
    pub group: Name,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum LiveSearch {
    /// Finds the alerts that a node will end when their groups expire.
    Nodes,
    /// Finds those whose next point has not reached the node yet, as while a window fills. This reads all groups.
    Groups,
}

/// The input of [`Node::live`].
pub struct LiveRequest<'a> {
    /// By ID.
    pub alerts: &'a BTreeMap<String, ExpiringAlert>,
    pub search: LiveSearch,
    pub task: &'a Name,
    /// The groups of the node's input.
    pub groups: &'a GroupTable,
    /// The groups of all of the task's nodes.
    pub task_groups: &'a [&'a GroupTable],
}

/// A call to a node when no points came, named after the method of [`Node`].
#[derive(Clone, Debug)]
pub enum Turn<'a> {
    Mark(usize, Vec<Mark>),
    Tick,
    Response(&'a NodeResponse),
    Expire(&'a [u32]),
    Finish,
}

/// A [`Node`] with any type of state.
pub trait AnyNode: Send + Sync {
    /// Empty states.
    fn states(&self) -> Box<dyn AnyStates>;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut dyn AnyStates, inputs: &mut [Message]) -> Message;

    fn turn(&self, cx: &mut Cx<'_>, states: &mut dyn AnyStates, turn: Turn<'_>) -> Vec<Flow>;

    fn forget(&self, states: &mut dyn AnyStates, group: u32);

    fn release_series(&self, states: &mut dyn AnyStates, series: &SeriesTable);

    fn reshard(&self, states: &mut dyn AnyStates, to: AnyTargets<'_>);

    fn skip_gap(&self, states: &mut dyn AnyStates, gap: Gap);

    fn by_group(&self) -> bool;

    fn expiring(&self, states: &dyn AnyStates) -> Vec<u32>;

    fn latest(&self, states: &dyn AnyStates, request: &LatestRequest<'_>) -> Vec<Event>;

    fn live(&self, states: &dyn AnyStates, request: &LiveRequest<'_>) -> Vec<String>;

    fn show(&self, states: &dyn AnyStates, shard: u32) -> Vec<crate::endpoint::EndpointRow>;

    /// Declares the type of the node's state as a format. Returns the name of the node's own type.
    #[cfg(test)]
    fn declare_state(&self, samples: &mut test_support::golden::Samples, format: &str) -> &'static str;
}

fn own<N: Node>(states: &mut dyn AnyStates) -> &mut States<N::State> {
    let states: &mut dyn Any = states;
    states.downcast_mut().expect("states that this node made")
}

impl<N: Node> AnyNode for N {
    fn states(&self) -> Box<dyn AnyStates> {
        let mut states = States::<N::State>::new(N::IS_EXTENSIBLE);
        if N::TIMED {
            states.set_due(Time::MIN);
        }
        Box::new(states)
    }

    fn feed(&self, cx: &mut Cx<'_>, states: &mut dyn AnyStates, inputs: &mut [Message]) -> Message {
        Node::feed(self, cx, own::<N>(states), inputs)
    }

    fn turn(&self, cx: &mut Cx<'_>, states: &mut dyn AnyStates, turn: Turn<'_>) -> Vec<Flow> {
        let states = own::<N>(states);
        match turn {
            Turn::Mark(input, marks) => self.mark(cx, states, input, marks),
            Turn::Tick => {
                let flows = self.tick(cx, states);
                // Otherwise a node that does not set the next time would be called forever.
                if states.due() <= cx.now {
                    states.set_due(Time::MAX);
                }
                flows
            }
            Turn::Response(response) => self.on_response(cx, states, response),
            Turn::Expire(groups) => {
                self.expire(cx, states, groups);
                Vec::new()
            }
            Turn::Finish => self.finish(cx, states),
        }
    }

    fn forget(&self, states: &mut dyn AnyStates, group: u32) {
        Node::forget(self, own::<N>(states), group);
    }

    fn release_series(&self, states: &mut dyn AnyStates, series: &SeriesTable) {
        let states = own::<N>(states);
        states.clear_bindings();
        Node::release_series(self, states, series);
    }

    fn reshard(&self, states: &mut dyn AnyStates, to: AnyTargets<'_>) {
        let states = own::<N>(states);
        let mut to = to.typed();
        match to.only() {
            Some(only) if !N::BY_GROUP => {
                std::mem::swap(only, states);
                return only.transfer();
            }
            Some(only) => only.set_due(states.due()),
            None => to.each(|target| target.wake_by(states.due())),
        }

        Node::reshard(self, states, &mut to);
    }

    fn expiring(&self, states: &dyn AnyStates) -> Vec<u32> {
        let states: &dyn Any = states;
        Node::expiring(self, states.downcast_ref().expect("states that this node made"))
    }

    fn latest(&self, states: &dyn AnyStates, request: &LatestRequest<'_>) -> Vec<Event> {
        let states: &dyn Any = states;
        Node::latest(self, states.downcast_ref().expect("states that this node made"), request)
    }

    fn live(&self, states: &dyn AnyStates, request: &LiveRequest<'_>) -> Vec<String> {
        let states: &dyn Any = states;
        Node::live(self, states.downcast_ref().expect("states that this node made"), request)
    }

    fn skip_gap(&self, states: &mut dyn AnyStates, gap: Gap) {
        Node::skip_gap(self, own::<N>(states), gap);
    }

    fn by_group(&self) -> bool {
        N::BY_GROUP
    }

    fn show(&self, states: &dyn AnyStates, shard: u32) -> Vec<crate::endpoint::EndpointRow> {
        let states: &dyn Any = states;
        let states = states.downcast_ref().expect("states that this node made");
        Node::show(self, states, shard)
    }

    #[cfg(test)]
    fn declare_state(&self, samples: &mut test_support::golden::Samples, format: &str) -> &'static str {
        crate::golden::declare_state::<N>(samples, format);
        std::any::type_name::<N>()
    }
}

/// The context in which a node runs.
pub struct Cx<'a> {
    pub series: &'a SeriesTable,
    /// The groups of every grouping in the shard.
    pub spaces: &'a mut [GroupTable],
    /// Index in `spaces` of the groups of the first input.
    pub space_in: usize,
    /// Index in `spaces` of the groups of the output.
    pub space_out: usize,
    /// The entry's clock.
    pub now: Time,
    /// The same clock for lambdas, with the zone of their time functions.
    pub env: &'a lambda::Env,
    /// The shard and the entry; the sequence grows with each event.
    pub identity: &'a mut Identity,
    pub stats: &'a NodeStats,
    pub task: &'a Name,
    pub(crate) placement: &'a Placement,
    /// Name of the node.
    pub name: &'a Name,
    pub effects: &'a mut Effects,
    /// Event states that topics remember, for alerts of a group seen for the first time.
    pub restored: &'a crate::restored::RestoredLevels,
    /// The groups that have reached the node in this shard.
    pub seen: &'a mut crate::group_set::GroupSet,
    /// Present if the node [traces a value](Definition::traced) and the shard has memory for that.
    pub traces: Option<&'a mut crate::traces::Traces>,
    /// Present for an alert node, if the shard has memory for summaries.
    pub(crate) readings: Option<&'a mut crate::summary::Records<crate::summary::Readings>>,
    /// Limits the memory for values that are not state.
    pub(crate) budget: Option<&'a Arc<crate::budget::Budget>>,
    /// Errors are counted, not logged.
    pub quiet: bool,
    /// Memory that the task may still take.
    pub allowance: crate::memory::Allowance,
    pub(crate) points: &'a crate::memory::Points,
    /// Points of its input that the node could not use in this call.
    pub(crate) errors: u64,
    pub(crate) timeliness: Timeliness,
    pub(crate) observation: Option<&'a Observation>,
}

/// The shard that does what a task must do only once.
pub(crate) fn home_shard(task: &Name, shards: u32) -> u32 {
    Placement::Whole(task.clone()).shard(&TagSet::empty(), shards)
}

impl Cx<'_> {
    /// Must be called before a node takes memory out of proportion to its input. Ends the task if
    /// `bytes` more are too many.
    pub fn expect_bytes(&self, bytes: usize) {
        self.allowance.expect(bytes, self.name);
    }

    /// Must be called before a node processes points far more often than once. Ends the task if
    /// `points` more are too many.
    pub fn expect_points(&self, points: u64) {
        self.points.add(points, self.name);
    }

    /// True in the shard that has the nodes of the task which cannot be in several.
    pub fn is_home(&self) -> bool {
        home_shard(self.task, self.shards()) == self.identity.shard
    }

    /// True if the points of the task are in several shards.
    pub(crate) fn is_divided(&self) -> bool {
        self.shards() > 1 && !matches!(self.placement, Placement::Whole(_))
    }

    /// True in the shard that has the group without tags.
    pub(crate) fn has_untagged_group(&self) -> bool {
        self.placement.shard(&TagSet::empty(), self.shards()) == self.identity.shard
    }

    pub(crate) fn shards(&self) -> u32 {
        // There is a count of groups for each shard.
        self.stats.groups.len() as u32
    }

    /// The group with that number in the input.
    pub fn group(&self, group: u32) -> Group {
        self.spaces[self.space_in].get(group)
    }

    /// Index in `spaces` of the groups of a parent that is not the first, by its grouping. Only
    /// right if points have come in these groups.
    pub fn space_of(&self, by: &GroupBy) -> usize {
        // Tasks with another TTL have their own tables for the same grouping.
        let ttl = self.spaces[self.space_in].ttl;
        let found =
            self.spaces.iter().position(|space| space.by == *by && space.ttl == ttl && !space.is_empty());
        found.unwrap_or(self.space_in)
    }

    /// The group of the output that a point with these tags belongs to.
    pub fn regroup(&mut self, tags: &TagSet, origin: &Arc<Origin>) -> u32 {
        self.spaces[self.space_out].of_tags(tags, origin)
    }

    /// The group of a point whose tags a node has changed: the same group-by tags with their new
    /// values.
    pub fn regroup_changed(&mut self, group: u32, tags: &TagSet) -> u32 {
        let old = self.spaces[self.space_in].get(group);
        let keys: Vec<&str> = old.tags.iter().map(|(key, _)| key).collect();
        let new = Group { tags: tags.project(&keys), name: old.name.clone() };
        if self.space_in == self.space_out && new.tags == old.tags {
            return group;
        }
        self.spaces[self.space_out].intern(new)
    }

    /// Counts points that the node could not use, and logs the reason once per entry.
    pub fn error(&mut self, points: u64, error: NodeError) {
        self.error_with(points, error, String::new);
    }

    /// Like [`Self::error`], with more pairs for the log line (see [`Log::pairs`]).
    pub fn error_with(&mut self, points: u64, error: NodeError, pairs: impl FnOnce() -> String) {
        self.errors += points;
        let stats = self.stats;
        let name = self.name;
        self.error_of((stats, name), points, error, pairs);
    }

    /// Like [`Self::error_with`], for another node whose work this one does, or for an error that does not mean
    /// that the input was unusable.
    pub fn error_of(
        &mut self,
        (stats, name): (&NodeStats, &Name),
        points: u64,
        error: NodeError,
        pairs: impl FnOnce() -> String,
    ) {
        stats.error(points, &error, self.now);
        if self.quiet {
            return;
        }

        self.effects.logs.push(Log {
            level: LogLevel::Error,
            task: self.task.clone(),
            node: name.clone(),
            message: error.what,
            why: error.why,
            pairs: pairs(),
            points,
        });
    }

    /// The identity of the next event, call or write. Each can be large, so this checks the memory limit.
    pub fn next_identity(&mut self) -> Identity {
        self.expect_bytes(0);
        let identity = *self.identity;
        self.identity.sequence += 1;
        identity
    }

    /// Requests a [`Call`]. Returns its index and sequence, which its response repeats if it is `answered`.
    pub fn call(&mut self, request: Request, answered: bool) -> (u64, u32) {
        let identity = self.next_identity();
        let task = self.task.clone();
        let node = self.name.clone();
        self.effects.calls.push(Call { identity, task, node, quiet: self.quiet, answered, request });
        (identity.index, identity.sequence)
    }
}
