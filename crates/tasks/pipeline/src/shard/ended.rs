//! Resolves the alerts of `resolveOnExpiry()` whose series have all ended, as [markers](model::ended) tell. Their groups
//! stay until the TTL, so windows keep their points and deadmen keep watching.

#[cfg(test)]
mod tests;

use super::Shard;
use super::checkpoint::{Error, MARKS, Sink, Source, decode, encode, number, with_number};
use super::walk::Cause;
use crate::node::Effects;
use crate::reach::Reach;
use model::ended::{CONFIRMED, FIELD, SUSPECTED};
use model::{Identity, Series, SourceRun, TagSet, Time, Value};
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// The checkpoint's key of [`EndedSeries::complete_from`].
const COMPLETE_FROM: &[u8] = b"c";

/// The number of series in a chunk of marks.
const CHUNK: usize = 4096;

/// Every series that is still written has a point within this time: Prometheus' lookback of five minutes.
const INTERVAL_MAX: i64 = 300_000_000_000;

/// The mark of a series whose latest point is no marker.
const LIVE: u8 = 0;

#[derive(Default)]
pub(super) struct EndedSeries {
    /// The value of each series' latest marker that counts. Empty until there is one.
    marks: Vec<u8>,
    unsaved_chunks: BTreeSet<usize>,
    /// Before this time, groups may have series that are missing from the shard's table.
    complete_from: Time,
    is_unsaved: bool,
}

impl EndedSeries {
    fn mark(&self, series: u32) -> u8 {
        self.marks.get(series as usize).copied().unwrap_or(LIVE)
    }

    fn has_ended(&self, series: u32) -> bool {
        i64::from(self.mark(series)) == CONFIRMED
    }

    fn set_mark(&mut self, series: u32, mark: u8) {
        if self.mark(series) != mark {
            let at = series as usize;
            self.marks.resize(self.marks.len().max(at + 1), LIVE);
            self.marks[at] = mark;
            self.unsaved_chunks.insert(at / CHUNK);
        }
    }

    /// Removes the markers from a run, and adds the series that they end to `ended`.
    pub fn take_markers(&mut self, run: &mut SourceRun, ended: &mut Vec<u32>) {
        let Some(position) = run.fields.iter().position(|(name, _)| **name == *FIELD) else {
            if !self.marks.is_empty() {
                for &series in &run.series {
                    self.set_mark(series, LIVE);
                }
            }
            return;
        };

        let (_, markers) = run.fields.remove(position);
        let mut points = Vec::new();
        for (row, &series) in (0..).zip(&run.series) {
            match markers.get(row as usize) {
                Some(Value::Int(SUSPECTED)) => self.set_mark(series, SUSPECTED as u8),
                Some(Value::Int(CONFIRMED)) if self.mark(series) == LIVE => {}
                Some(Value::Int(CONFIRMED)) => {
                    self.set_mark(series, CONFIRMED as u8);
                    ended.push(series);
                }
                _ => {
                    self.set_mark(series, LIVE);
                    points.push(row);
                }
            }
        }
        *run = run.gather(&points);
    }

    pub fn forget_series(&mut self) {
        self.marks = Vec::new();
        self.unsaved_chunks.clear();
    }

    pub fn save(&mut self, sink: &mut dyn Sink) {
        if std::mem::take(&mut self.is_unsaved) {
            sink.put(COMPLETE_FROM.to_vec(), encode(&self.complete_from));
        }
        for at in std::mem::take(&mut self.unsaved_chunks) {
            let marks = self.marks.chunks(CHUNK).nth(at).unwrap_or_default();
            sink.put(with_number(MARKS.to_vec(), at as u32), marks.to_vec());
        }
    }

    pub fn load(&mut self, source: &dyn Source) -> Result<(), Error> {
        source.scan(COMPLETE_FROM, &mut |key, value| {
            self.complete_from = decode(key, value)?;
            Ok(())
        })?;
        source.scan(MARKS, &mut |key, marks| {
            self.marks.resize(number(key)? as usize * CHUNK, LIVE);
            self.marks.extend(marks);
            Ok(())
        })
    }
}

impl Shard {
    /// Must be called before an empty table gets its first series. Groups that exist then have series that were freed,
    /// or were in another shard, and that are unknown until their next point.
    pub(super) fn expect_earlier_series(&mut self, now: Time) {
        let has_groups = self.tasks.iter().any(|running| {
            let mut spaces =
                running.task.sources.iter().map(|source| &self.spaces[running.spaces[source.node].1]);
            running.task.graph.resolves_on_expiry() && spaces.any(|space| !space.is_empty())
        });
        if has_groups {
            self.ended.complete_from = now.saturating_add(INTERVAL_MAX);
            self.ended.is_unsaved = true;
        }
    }

    /// Resolves the alerts whose last series are among `ended`.
    pub(super) fn resolve_ended(
        &mut self,
        ended: &[u32],
        now: Time,
        identity: &mut Identity,
        effects: &mut Effects,
    ) {
        if ended.is_empty() || now < self.ended.complete_from {
            return;
        }

        for at in self.tasks.slots().collect::<Vec<_>>() {
            let groups = self.ended_groups(at, ended);
            if !groups.is_empty() {
                self.walk(at, Cause::Ended(&groups), now, identity, effects);
            }
        }
    }

    /// The firing groups of a task's alert nodes whose last series are among `ended`, by node.
    fn ended_groups(&self, at: usize, ended: &[u32]) -> BTreeMap<usize, Vec<u32>> {
        let running = &self.tasks[at];
        let task = &running.task;
        let mut by_node = BTreeMap::new();
        if running.failed.is_some() || !task.graph.resolves_on_expiry() {
            return by_node;
        }

        for (node, (operator, states)) in task.operators.iter().zip(&running.states).enumerate() {
            let (Some(operator), Some(states)) = (operator, states) else { continue };
            let firing = operator.node.expiring(&**states);
            if firing.is_empty() {
                continue;
            }
            let Some(reach) = Reach::of_node(task, node).filter(Reach::ends_with_its_series) else {
                continue;
            };

            let space = &self.spaces[running.spaces[node].0];
            let mut groups: Vec<(u32, TagSet)> =
                firing.into_iter().map(|group| (group, reach.source_tags(&space.get(group).tags))).collect();
            self.retain_ended(&mut groups, &reach, ended);

            if !groups.is_empty() {
                by_node.insert(node, groups.into_iter().map(|(group, _)| group).collect());
            }
        }
        by_node
    }

    /// Keeps the groups that have a series among `ended`, and no live one. Each comes with the tags that its series have.
    fn retain_ended(&self, groups: &mut Vec<(u32, TagSet)>, reach: &Reach<'_>, ended: &[u32]) {
        let ended = ended.iter().filter(|series| self.ended.has_ended(**series));
        let fed = fed_by(ended.map(|series| self.series.get(*series)), groups, reach);
        groups.retain(|(_, tags)| fed.contains(tags));
        if groups.is_empty() {
            return;
        }

        let live = (0..).zip(self.series.since(0)).filter(|(number, _)| !self.ended.has_ended(*number));
        let fed = fed_by(live.map(|(_, series)| series), groups, reach);
        groups.retain(|(_, tags)| !fed.contains(tags));
    }
}

/// The tags of those `groups` that one of the series may feed.
fn fed_by<'s>(
    series: impl Iterator<Item = &'s Series>,
    groups: &[(u32, TagSet)],
    reach: &Reach<'_>,
) -> HashSet<TagSet> {
    // The groups of one node differ in the names of their tags only after `groupBy(*)`.
    let names: BTreeSet<Vec<&str>> =
        groups.iter().map(|(_, tags)| tags.iter().map(|(name, _)| name).collect()).collect();
    let wanted: HashSet<&TagSet> = groups.iter().map(|(_, tags)| tags).collect();

    let mut fed = HashSet::new();
    for series in series.filter(|series| reach.reads(&series.origin)) {
        for names in &names {
            let tags =
                TagSet::new(names.iter().map(|name| (*name, series.tags.get(name).unwrap_or_default())));
            if wanted.contains(&tags) && !fed.contains(&tags) && !reach.is_filtered(&series.tags) {
                fed.insert(tags);
            }
        }
    }
    fed
}
