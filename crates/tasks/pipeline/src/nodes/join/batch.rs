//! Joins batches. Those with the same rounded time make a set, and their points are joined by rounded time.
//! The output is a batch even if it has no points.

use super::columns::{Fields, SparseColumns};
use super::ends::State;
use super::on::{Arrival, OnBuffer, Piece};
use super::sets::Set;
use super::{OVERLAP_ROW, Rules};
use crate::edge::{Batch, Flow, Mark, Message};
use crate::endpoint::EndpointRow;
use crate::merge::order::InOrder;
use crate::node::{Cx, Node};
use crate::observed::Gap;
use crate::state::States;
use model::{Column, Field, Name, OriginColumn, Row, Rows, TagColumn, TagSet, Time, Value};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use std::sync::Arc;

pub struct BatchOperator {
    pub(super) rules: Rules,
}

/// A batch that waits. It shares the columns of the batch that arrived.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct HeldBatch {
    name: Name,
    tags: TagSet,
    times: Arc<Vec<Time>>,
    fields: Vec<(Name, Arc<Column>)>,
}

impl HeldBatch {
    fn of(batch: &Batch) -> HeldBatch {
        let fields = batch.rows.fields.iter();
        HeldBatch {
            name: batch.origin.name.clone(),
            tags: batch.tags.clone(),
            times: batch.rows.times.clone(),
            fields: fields.map(|field| (field.name.clone(), field.column.clone())).collect(),
        }
    }
}

impl Piece for HeldBatch {
    fn adopted(&self, specific: &HeldBatch) -> HeldBatch {
        HeldBatch { tags: specific.tags.clone(), ..self.clone() }
    }

    fn weight(&self) -> usize {
        1 + self.times.len()
    }
}

impl Node for BatchOperator {
    type State = State<HeldBatch>;

    /// For parents that fall silent.
    const TIMED: bool = true;

    fn feed(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<State<HeldBatch>>,
        inputs: &mut [Message],
    ) -> Message {
        let parts: Vec<&[Batch]> = inputs.iter().map(as_batches).collect();
        let ordinals: Vec<Vec<u32>> =
            parts.iter().map(|part| part.iter().map(|batch| batch.ordinal).collect()).collect();
        let spaces = self.rules.spaces(cx, |source| !parts[source].is_empty());
        let mut out = Vec::new();
        self.rules.shed(cx, states, |cx, set, group| out.extend(self.join(cx, set, group, 0)));

        let mut added = 0;
        for (source, at) in InOrder::new(ordinals.iter().map(Vec::as_slice)) {
            let batch = &parts[source][at];
            cx.expect_bytes(0);
            let group = self.rules.group(cx, spaces[source], batch.group);
            let time = self.rules.round(batch.time);
            let group = cx.spaces[cx.space_in].get(group);
            let new =
                Arrival { group, source: source as u32, time, now: cx.now, piece: HeldBatch::of(batch) };
            added += new.piece.weight();

            for sent in self.matched(cx, states, new) {
                added += sent.piece.weight();
                let mut sets = Vec::new();
                self.rules.collect(cx, states, sent, |set, group| sets.push((set, group)));
                for (set, group) in sets {
                    let has_points =
                        |held: &Option<HeldBatch>| held.as_ref().is_some_and(|held| !held.times.is_empty());
                    let all_have_points = set.points.iter().all(has_points);
                    let Some(joined) = self.join(cx, set, group, batch.ordinal) else { continue };

                    let overlap = &mut states.get(0).overlap;
                    if !joined.rows.is_empty() {
                        overlap.joined += 1;
                    } else if all_have_points {
                        overlap.disjoint += 1;
                    }
                    out.push(joined);
                }
            }
        }

        self.rules.count_arrived(states, added);
        self.rules.wake(cx, states);
        if out.is_empty() { Message::None } else { Message::Batches(out) }
    }

    fn mark(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<State<HeldBatch>>,
        input: usize,
        marks: Vec<Mark>,
    ) -> Vec<Flow> {
        let mut out = Vec::new();
        self.rules.mark(cx, states, input, &marks, |cx, set, group| out.extend(self.join(cx, set, group, 0)));
        let data = (!out.is_empty()).then(|| Message::Batches(out).into());
        data.into_iter().chain(self.rules.passed(cx, input, marks)).collect()
    }

    fn show(&self, states: &States<Self::State>, _shard: u32) -> Vec<EndpointRow> {
        let overlap = states.peek(0).map_or_default(|state| state.overlap);
        let counts = [overlap.joined, overlap.disjoint].map(|count| Some(Value::Int(count as i64)));
        let row = Row {
            name: OVERLAP_ROW.into(),
            tags: TagSet::empty(),
            columns: vec!["joined".into(), "disjoint".into()],
            values: vec![counts.into()],
        };

        let mut rows = self.rules.show_waiting(states);
        rows.push(EndpointRow { since: (0, 0), row: Some(row.into()) });
        rows
    }

    fn skip_gap(&self, states: &mut States<Self::State>, gap: Gap) {
        self.rules.skip_gap(states, gap);
    }

    fn tick(&self, cx: &mut Cx<'_>, states: &mut States<State<HeldBatch>>) -> Vec<Flow> {
        let ended = self.rules.idle(cx, states);
        self.flow(cx, ended)
    }

    fn finish(&self, cx: &mut Cx<'_>, states: &mut States<State<HeldBatch>>) -> Vec<Flow> {
        let ended = self.rules.end(cx, states);
        self.flow(cx, ended)
    }
}

fn as_batches(message: &Message) -> &[Batch] {
    match message {
        Message::Batches(batches) => batches,
        _ => &[],
    }
}

impl BatchOperator {
    /// Joins batches that have waited.
    fn flow(&self, cx: &mut Cx<'_>, ended: Vec<(Set<HeldBatch>, u32)>) -> Vec<Flow> {
        let out: Vec<Batch> =
            ended.into_iter().filter_map(|(set, group)| self.join(cx, set, group, 0)).collect();
        if out.is_empty() { Vec::new() } else { vec![Message::Batches(out).into()] }
    }

    /// Returns the batches that go to the sets after `new` has arrived. Without `on` that is `new` itself.
    fn matched(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<State<HeldBatch>>,
        new: Arrival<HeldBatch>,
    ) -> Vec<Arrival<HeldBatch>> {
        if self.rules.on.is_empty() {
            return vec![new];
        }
        let (on, specific) = self.rules.on_group(cx, &new.group);
        let fresh = || Box::new(OnBuffer::new(self.rules.sources()));
        states.get(on).on.get_or_insert_with(fresh).arrive(new, specific)
    }

    /// Returns the joined batch of a set. If a batch is missing, the joined one has no points unless there is
    /// `fill`.
    fn join(&self, cx: &mut Cx<'_>, set: Set<HeldBatch>, group: u32, ordinal: u32) -> Option<Batch> {
        let first = set.points.iter().flatten().next()?;
        let name = self.rules.stream_name.as_ref().unwrap_or(&first.name);
        let origin = self.rules.origin(name);
        let zipped = MatchedRows::of(&self.rules, &set.points);

        let rows = Rows {
            origins: OriginColumn::One(origin.clone()),
            tags: TagColumn::Sets(Arc::new(vec![first.tags.clone(); zipped.times.len()])),
            fields: zipped.fields(&self.rules, &set.points),
            times: Arc::new(zipped.times),
            ordinals: Arc::default(),
        };

        let group = self.rules.out(cx, group, name);
        Some(Batch { group, ordinal, tags: first.tags.clone(), time: set.time, origin, rows })
    }
}

/// The points of several batches, matched by time.
struct MatchedRows {
    times: Vec<Time>,
    /// For each time the row of each batch, if it has one.
    rows: Vec<SmallVec<Option<u32>, 2>>,
    /// Names of the fields that replace those of a missing point. They come from the first point that has
    /// fields.
    names: Vec<Name>,
    /// The first row after the names were known.
    named: usize,
}

impl MatchedRows {
    /// Matches points as Kapacitor does. This expects batches that are sorted by time. Points of an unsorted
    /// batch are joined in the order in which they are reached.
    fn of(rules: &Rules, batches: &[Option<HeldBatch>]) -> MatchedRows {
        let mut zipped = MatchedRows { times: Vec::new(), rows: Vec::new(), names: Vec::new(), named: 0 };
        let len = |source: usize| batches[source].as_ref().map_or(0, |batch| batch.times.len());
        let mut next: SmallVec<usize, 2> = SmallVec::from_elem(0, batches.len());
        loop {
            let mut picked: SmallVec<Option<u32>, 2> = SmallVec::from_elem(None, batches.len());
            let mut time: Option<Time> = None;
            for (source, batch) in batches.iter().enumerate() {
                let Some(batch) = batch.as_ref() else { continue };
                if next[source] >= len(source) {
                    continue;
                }
                let at = next[source];
                let t = rules.round(batch.times[at]);
                let least = *time.get_or_insert(t);
                if t > least {
                    continue;
                }

                if t < least {
                    time = Some(t);
                    for (next, picked) in next.iter_mut().zip(&mut picked) {
                        *next -= usize::from(picked.take().is_some());
                    }
                } else if zipped.names.is_empty() {
                    let there = batch.fields.iter().filter(|(_, column)| column.mask.get(at));
                    zipped.names = there.map(|(name, _)| name.clone()).collect();
                    zipped.named = zipped.times.len();
                }

                picked[source] = Some(at as u32);
                next[source] += 1;
            }

            let Some(time) = time else { return zipped };
            if rules.fill.is_some() || picked.iter().all(Option::is_some) {
                zipped.times.push(time);
                zipped.rows.push(picked);
            }
        }
    }

    fn fields(&self, rules: &Rules, batches: &[Option<HeldBatch>]) -> Vec<Field> {
        let mut fields = Fields::default();
        for (source, (prefix, batch)) in rules.prefixes.iter().zip(batches).enumerate() {
            let rows: Option<Vec<u32>> = self.rows.iter().map(|row| row[source]).collect();
            match (batch, rows) {
                (Some(batch), Some(rows)) => {
                    for (name, column) in &batch.fields {
                        fields.put(prefix, name, Arc::new(column.gather(&rows)));
                    }
                }
                _ => fields.put_grown(prefix, self.grown(rules, source, batch.as_ref()), self.times.len()),
            }
        }
        fields.finish()
    }

    /// Returns the fields of a parent whose batch is missing or lacks some points.
    fn grown(&self, rules: &Rules, source: usize, batch: Option<&HeldBatch>) -> SparseColumns {
        let mut grown = SparseColumns::default();
        for (row, picked) in self.rows.iter().enumerate() {
            match (picked[source], batch, &rules.fill) {
                (Some(at), Some(batch), _) => {
                    let there = batch.fields.iter().filter(|(_, column)| column.mask.get(at as usize));
                    for (name, column) in there {
                        grown.at(name, row).push_from(column, at as usize);
                    }
                }
                (_, _, Some(fill)) if row >= self.named => {
                    for name in self.names.iter() {
                        grown.push(name, fill.clone(), row);
                    }
                }
                _ => {}
            }
        }
        grown
    }
}
