//! The latest point or batch of a firing group, if it made no event. Reminders take their values from it. It is not state: it
//! is never saved, no event depends on it, and it uses the memory for traces unless a [`Search`] needs it.

use crate::budget::Reservation;
use crate::edge::Batch;
use crate::node::Cx;
use crate::rowshape::batch_row;
use model::{Name, Row, Rows, SeriesTable, TagColumn, TagSet, Time, Value};
use std::cell::OnceCell;
use std::iter::once;
use std::sync::Arc;

#[derive(Debug)]
pub(super) struct SuppressedPoint {
    pub name: Name,
    pub tags: TagSet,
    pub time: Time,
    pub fields: Vec<(Name, Value)>,
    /// The alert's ID, rendered for the first request.
    pub id: OnceCell<Option<String>>,
    /// The batch's rows have tags instead of series numbers, which the shard may reuse.
    batch: Option<Box<Batch>>,
    memory: Option<Reservation>,
}

/// What the search for unlisted alerts knows of a firing group.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum Search {
    #[default]
    Unvisited,
    /// The group's next point is kept even if the memory for traces is full, as it usually is after a flood.
    NeedsPoint,
    Listed,
}

/// The point that decides the level of a group.
#[derive(Clone, Copy)]
pub(super) struct Observation<'a> {
    pub name: &'a Name,
    pub tags: &'a TagSet,
    pub time: Time,
    pub rows: &'a Rows,
    pub row: usize,
    pub batch: Option<&'a Batch>,
}

impl SuppressedPoint {
    /// Reuses the buffers of the point `before`. Returns `None` if there is no memory.
    pub fn keep(cx: &Cx<'_>, before: Option<Box<Self>>, point: Observation<'_>) -> Option<Box<Self>> {
        let Observation { name, tags, time, rows, row, batch } = point;
        let mut kept = before.filter(|kept| kept.memory.is_some()).or_else(|| {
            let memory =
                Reservation::new(cx.budget.filter(|budget| budget.has_trace_capacity(true))?.clone());
            let name = name.clone();
            let tags = tags.clone();
            let fields = Vec::new();
            let id = OnceCell::new();
            Some(Box::new(SuppressedPoint {
                name,
                tags,
                time,
                fields,
                id,
                batch: None,
                memory: Some(memory),
            }))
        })?;

        if kept.name != *name || kept.tags != *tags {
            kept.name = name.clone();
            kept.tags = tags.clone();
            kept.id = OnceCell::new();
        }

        kept.time = time;
        kept.fields.clear();
        kept.fields.extend(rows.values(row).map(|(name, value)| (name.clone(), value)));

        let string_lengths =
            kept.fields.iter().map(|(_, value)| if let Value::Str(text) = value { text.len() } else { 0 });
        let point_bytes = size_of_val(&*kept.fields) + string_lengths.sum::<usize>();

        let points = 1 + batch.map_or(0, |batch| batch.rows.len());
        if !kept.memory.as_mut()?.resize(size_of::<SuppressedPoint>() + points * point_bytes) {
            return None;
        }

        kept.batch = batch.map(|batch| {
            let mut batch = Box::new(batch.clone());
            let tags = (0..rows.len()).map(|row| rows.tags.get(row, cx.series).clone());
            batch.rows.tags = TagColumn::Sets(Arc::new(tags.collect()));
            batch
        });
        Some(kept)
    }

    /// Keeps a point without its batch, outside of the memory for traces.
    pub fn unreserved(point: Observation<'_>) -> Box<Self> {
        Box::new(SuppressedPoint {
            name: point.name.clone(),
            tags: point.tags.clone(),
            time: point.time,
            fields: point.rows.values(point.row).map(|(name, value)| (name.clone(), value)).collect(),
            id: OnceCell::new(),
            batch: None,
            memory: None,
        })
    }

    /// The data of its event.
    pub fn data(&self) -> Row {
        if let Some(batch) = &self.batch {
            return batch_row(batch, &SeriesTable::default());
        }
        let cells = once(("time".into(), Value::Time(self.time))).chain(self.fields.iter().cloned());
        let (columns, values) = cells.map(|(name, value)| (name, Some(value))).unzip();
        Row { name: self.name.clone(), tags: self.tags.clone(), columns, values: vec![values] }
    }
}
