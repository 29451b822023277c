//! Selects from the [summaries](pipeline::summary) of all shards what concerns some groups of one task.

pub mod watchers;

pub use watchers::watchers;

use alert_types::labels::Matcher;
use futures::future::join;
use member::calls::{Call, kind};
use member::host::Host;
use member::membership::Membership;
use model::units::{HOUR, MINUTE};
use model::{Level, TagSet, Time};
use pipeline::group::{Group, GroupTable};
use pipeline::summary::{Activity, Hour, Readings, Record, Records, Summary};
use pipeline::{Shard, Task};
use serde::{Deserialize, Serialize};
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// A shorter time without points is normal for every series.
const SILENCE_MIN: i64 = 5 * MINUTE;

const WORKER_TIMEOUT: Duration = Duration::from_millis(900);

#[derive(Clone, Serialize, Deserialize)]
pub struct GetSummary {
    pub task: String,
    /// A group must match those whose tags it has. A series must match all. To explain, a group with other tags must have
    /// such a series.
    pub matchers: Vec<String>,
    pub at: Time,
    pub purpose: Purpose,
    /// The number of groups to return.
    pub limit: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    /// Ranks groups by their latest state.
    List,
    /// Ranks groups by how close they came to firing in the [`period`], and includes the nodes above the alerts.
    Explain,
}

impl Call for GetSummary {
    type Response = TaskSummary;
    const KIND: u32 = kind::SUMMARY;
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct TaskSummary {
    /// The number of shards that have responded.
    pub shards: u32,
    /// The time of the task's first record.
    pub since: Option<Time>,
    /// Some series or groups have no record, for lack of memory.
    pub is_partial: bool,
    /// By `from` node, when points of the matching series have arrived.
    pub arrived: BTreeMap<usize, Activity>,
    /// By node, when it has emitted points of the matching groups. For an alert node, when it has received them.
    pub passed: BTreeMap<usize, Activity>,
    /// The groups of the alert nodes, the worst first.
    pub groups: Vec<GroupSummary>,
    /// All matching groups by their state.
    pub counts: BTreeMap<State, usize>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct GroupSummary {
    pub node: usize,
    pub group: Group,
    pub state: State,
    pub readings: Readings,
}

/// The mildest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum State {
    Ok,
    NoData,
    Pending,
    Firing(Level),
}

/// The hour that contains a time, and the one before it.
pub fn period(at: Time) -> Range<Time> {
    let start = at.saturating_sub(at.rem_euclid(HOUR));
    start.saturating_sub(HOUR)..start.saturating_add(HOUR)
}

pub fn hours_around(readings: &Readings, at: Time) -> impl DoubleEndedIterator<Item = &Hour> {
    readings.hours().filter(move |hour| period(at).contains(&hour.start()))
}

/// No point came between this time and `at`.
pub fn last_point(activity: &Activity, at: Time) -> Option<Time> {
    activity.periods().find(|period| period.start <= at).map(|period| period.end.min(at))
}

/// Whether the next point was overdue at a time. `latency` is the longest time between two points that the script causes.
pub fn is_silent(activity: &Activity, at: Time, latency: i64) -> bool {
    let Some(silence) = last_point(activity, at).map(|last| at - last) else { return true };
    if silence <= SILENCE_MIN.max(latency.saturating_mul(2)) {
        return false;
    }
    // The shortest of the last intervals, because a longer one may have been an outage.
    let starts: Vec<Time> =
        activity.periods().map(|period| period.start).filter(|start| *start <= at).take(4).collect();
    let interval = starts.array_windows().map(|[before, after]| before - after).min().unwrap_or(0);
    silence > 2 * (interval - SILENCE_MIN)
}

/// How far a value is beyond its threshold, relative to that. Negative if it has not reached it.
pub fn excess(readings: &Readings, value: f32, threshold: Option<f32>) -> f32 {
    let distance = threshold.map_or(value, |limit| (value - limit) / limit.abs().max(f32::EPSILON));
    if readings.is_falling { -distance } else { distance }
}

/// Greater is worse.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
struct Rank {
    is_reporting: bool,
    state: State,
    /// Nanoseconds of the longest pending period that was reset.
    reset: i64,
    excess: f32,
}

fn worst_first(left: &Rank, right: &Rank) -> Ordering {
    right.partial_cmp(left).unwrap_or(Ordering::Equal)
}

impl GetSummary {
    fn rank(&self, readings: &Readings, state: State) -> Rank {
        let lowest = |excess: Option<f32>| excess.filter(|excess| !excess.is_nan()).unwrap_or(f32::MIN);
        if self.purpose == Purpose::List {
            let excess = lowest(readings.latest.map(|value| excess(readings, value, readings.threshold())));
            return Rank { is_reporting: true, state, reset: 0, excess };
        }

        let hours = || hours_around(readings, self.at);
        let peaks = hours().filter_map(|hour| hour.peak);
        let is_reporting = state != State::NoData;
        let state = match hours().map(|hour| hour.worst).max().unwrap_or_default() {
            Level::Ok if readings.pending_since.is_some_and(|since| since <= self.at) => State::Pending,
            Level::Ok => State::Ok,
            level => State::Firing(level),
        };

        Rank {
            is_reporting,
            state,
            reset: hours().filter_map(Hour::reset).map(|reset| reset.end - reset.start).max().unwrap_or(0),
            excess: lowest(peaks.map(|peak| excess(readings, peak.value, peak.threshold)).reduce(f32::max)),
        }
    }

    fn state(&self, readings: &Readings, latency: i64) -> State {
        let is_silent = || is_silent(&readings.activity, self.at, latency);
        match readings.level {
            _ if self.purpose == Purpose::Explain && is_silent() => State::NoData,
            Level::Ok if is_silent() => State::NoData,
            Level::Ok if readings.pending_since.is_some() => State::Pending,
            Level::Ok => State::Ok,
            level => State::Firing(level),
        }
    }
}

impl TaskSummary {
    fn add(&mut self, other: TaskSummary, request: &GetSummary) {
        self.shards += other.shards;
        self.since = self.since.into_iter().chain(other.since).min();
        self.is_partial |= other.is_partial;
        for (own, other) in [(&mut self.arrived, other.arrived), (&mut self.passed, other.passed)] {
            for (node, activity) in other.iter() {
                own.entry(*node).or_default().merge(activity);
            }
        }

        for (state, count) in other.counts {
            *self.counts.entry(state).or_default() += count;
        }

        self.groups.extend(other.groups);
        let rank = |summary: &GroupSummary| request.rank(&summary.readings, summary.state);
        self.groups
            .sort_by(|a, b| worst_first(&rank(a), &rank(b)).then_with(|| a.group.tags.cmp(&b.group.tags)));
        self.groups.truncate(request.limit);
    }
}

/// A request with its matchers, each with the name of its tag.
struct Selection {
    request: GetSummary,
    matchers: Vec<(String, Matcher)>,
}

/// The values that each tag has in the matching series of a shard. They lead to the groups that lack a matcher's tag.
type SeriesTags<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

/// The groups of one node.
#[derive(Clone, Copy)]
struct Groups<'a> {
    table: &'a GroupTable,
    /// `None` if they do not decide.
    series: Option<&'a SeriesTags<'a>>,
}

/// The tag that a matcher tests.
pub fn tag_of(matcher: &Matcher) -> String {
    let name = matcher.parts().0;
    name.trim_prefix("tag:").to_owned()
}

/// Each with the name of its tag.
fn parse_matchers(sources: &[String]) -> Vec<(String, Matcher)> {
    let matchers = sources.iter().filter_map(|text| Matcher::parse(text).ok());
    matchers.map(|matcher| (tag_of(&matcher), matcher)).collect()
}

fn has_tags(matchers: &[(String, Matcher)], tags: &TagSet) -> bool {
    matchers.iter().all(|(tag, matcher)| matcher.matches_value(tags.get(tag).unwrap_or_default()))
}

impl Selection {
    fn has_group(&self, groups: Groups<'_>, group: u32) -> bool {
        if self.matchers.is_empty() {
            return true;
        }
        if group >= groups.table.end() {
            return false;
        }

        let tags = groups.table.get(group).tags;
        let mut lacks_tag = false;
        for (tag, matcher) in &self.matchers {
            match tags.get(tag) {
                Some(value) if !matcher.matches_value(value) => return false,
                Some(_) => {}
                None => lacks_tag = true,
            }
        }

        // Nodes can add tags that no series has.
        let Some(series) = groups.series.filter(|_| lacks_tag) else { return true };
        tags.iter()
            .all(|(tag, value)| series.get(tag).map_or(!series.is_empty(), |values| values.contains(value)))
    }

    fn read(&self, shard: &Shard) -> TaskSummary {
        let mut found = TaskSummary { shards: 1, ..TaskSummary::default() };
        let Some(task) = shard.task(&self.request.task) else { return found };
        let latency = task.alert_lookback().1;
        let is_explaining = self.request.purpose == Purpose::Explain;
        let series = if is_explaining { self.read_arrivals(shard, task, &mut found) } else { None };

        for (node, summary, table) in shard.summaries(&self.request.task) {
            let groups = Groups { table, series: series.as_ref() };
            match summary {
                Summary::Output(records) => self.read_activity(node, records, groups, &mut found),
                Summary::Alert(records) => {
                    self.read_activity(node, records, groups, &mut found);
                    found.add(self.read_groups(node, records, groups, latency), &self.request);
                }
            }
        }
        found
    }

    fn read_activity<T: Record>(
        &self,
        node: usize,
        records: &Records<T>,
        groups: Groups<'_>,
        found: &mut TaskSummary,
    ) {
        found.since = found.since.into_iter().chain(records.since()).min();
        found.is_partial |= records.is_partial();
        if self.request.purpose == Purpose::Explain {
            let passed = found.passed.entry(node).or_default();
            let matching = records.iter().filter(|(group, _)| self.has_group(groups, *group));
            for (_, record) in matching {
                passed.merge(record.activity());
            }
        }
    }

    fn read_groups(
        &self,
        node: usize,
        records: &Records<Readings>,
        groups: Groups<'_>,
        latency: i64,
    ) -> TaskSummary {
        let mut found = TaskSummary::default();
        let mut ranked = Vec::new();
        for (group, readings) in records.iter().filter(|(group, _)| self.has_group(groups, *group)) {
            let state = self.request.state(readings, latency);
            *found.counts.entry(state).or_default() += 1;
            ranked.push((self.request.rank(readings, state), group, state, readings));
        }

        if ranked.len() > self.request.limit {
            ranked.select_nth_unstable_by(self.request.limit, |a, b| {
                worst_first(&a.0, &b.0).then(a.1.cmp(&b.1))
            });
            ranked.truncate(self.request.limit);
        }

        for (_, group, state, readings) in ranked {
            found.groups.push(GroupSummary {
                node,
                group: groups.table.get(group),
                state,
                readings: readings.clone(),
            });
        }
        found
    }

    /// Returns the tags of the matching series, unless the task has none because it queries.
    fn read_arrivals<'a>(
        &self,
        shard: &'a Shard,
        task: &Task,
        found: &mut TaskSummary,
    ) -> Option<SeriesTags<'a>> {
        let arrivals = shard.arrivals().filter(|_| !task.sources.is_empty())?;
        found.is_partial |= arrivals.is_partial();

        let mut tags = SeriesTags::new();
        for source in &task.sources {
            let arrived = found.arrived.entry(source.node).or_default();
            for (number, activity) in arrivals.iter().filter(|(number, _)| *number < shard.series().len()) {
                let series = shard.series().get(number);
                if source.matches(&series.origin)
                    && task.in_dbrps(&series.origin)
                    && has_tags(&self.matchers, &series.tags)
                {
                    arrived.merge(activity);
                    for (tag, value) in series.tags.iter().filter(|_| !self.matchers.is_empty()) {
                        tags.entry(tag).or_default().insert(value);
                    }
                }
            }
        }
        Some(tags)
    }
}

async fn of_shards(host: &Host, request: &GetSummary) -> TaskSummary {
    let selection = Selection { request: request.clone(), matchers: parse_matchers(&request.matchers) };
    let mut all = TaskSummary::default();
    for (_, found) in host.read_shards(WORKER_TIMEOUT, move |shard| selection.read(shard)).await {
        all.add(found, request);
    }
    all
}

pub(crate) fn serve(host: &Arc<Host>) {
    host.calls.serve(host, |host, request: GetSummary| async move { of_shards(&host, &request).await });
    watchers::serve(host);
}

/// Asks all members. The matchers must be valid.
pub async fn gather(host: &Host, membership: &dyn Membership, request: &GetSummary) -> TaskSummary {
    let (mut all, responses) = join(of_shards(host, request), membership.call_all(request)).await;
    for found in responses.values() {
        all.add(found, request);
    }
    all
}
