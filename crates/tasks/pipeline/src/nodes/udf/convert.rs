//! Points and batches of the pipeline as data for agents, and back.

use super::data::{Begin, Data, End, Point};
use crate::buffer::column_of;
use crate::edge::{Batch, Message, Run};
use crate::group::Group;
use crate::node::Cx;
use model::{Column, Field, Name, Origin, OriginColumn, Rows, TagColumn, TagSet};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;

/// Bytes after which a piece of input ends. Responses for small pieces come sooner.
const PIECE_BYTES: usize = 32 << 10;

/// Encoded input for an agent: points, or whole batches.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Input {
    /// Points and ends of batches.
    pub count: u64,
    /// Without the ends of batches.
    pub points: u64,
    pub data: Arc<ByteBuf>,
}

#[derive(Default)]
struct Pieces {
    done: Vec<Input>,
    count: u64,
    points: u64,
    data: Vec<u8>,
}

impl Pieces {
    fn push(&mut self, data: &Data) {
        data.encode(&mut self.data);
        self.count += 1;
        self.points += u64::from(matches!(data, Data::Point(_)));
    }

    /// Ends the piece if it has more than so many bytes.
    fn cut(&mut self, bytes: usize) {
        if self.data.len() > bytes {
            let data = Arc::new(take(&mut self.data).into());
            self.done.push(Input { count: take(&mut self.count), points: take(&mut self.points), data });
        }
    }
}

/// Encodes the input of a node, in pieces.
pub fn encode(cx: &Cx<'_>, input: &Message) -> Vec<Input> {
    let mut pieces = Pieces::default();
    match input {
        Message::None => {}
        Message::Stream(run) => {
            let mut groups: BTreeMap<u32, AgentGroup> = BTreeMap::new();
            for (row, &group) in run.groups.iter().enumerate() {
                let AgentGroup { id, dimensions, by_name } =
                    groups.entry(group).or_insert_with(|| AgentGroup::new(&cx.group(group)));
                let origin = run.rows.origins.get(row);
                pieces.push(&Data::Point(Point {
                    name: origin.name.clone(),
                    database: origin.db.clone(),
                    retention_policy: origin.rp.clone(),
                    dimensions: dimensions.clone(),
                    by_name: *by_name,
                    ..point(cx, &run.rows, row, id)
                }));
                pieces.cut(PIECE_BYTES);
            }
        }
        Message::Batches(batches) => {
            for batch in batches {
                let AgentGroup { id, by_name, .. } = AgentGroup::new(&cx.group(batch.group));
                let name = batch.origin.name.clone();
                let tags = batch.tags.clone();
                let begun = name.clone();
                let group = id.clone();
                let size = batch.rows.len() as i64;
                pieces.push(&Data::Begin(Begin { name: begun, group, tags: tags.clone(), size, by_name }));

                for row in 0..batch.rows.len() {
                    pieces.push(&Data::Point(point(cx, &batch.rows, row, &id)));
                }

                pieces.push(&Data::End(End { name, group: id, time: batch.time, tags, by_name }));
                pieces.cut(PIECE_BYTES);
            }
        }
    }

    pieces.cut(0);
    pieces.done
}

/// A group as agents see it.
struct AgentGroup {
    id: Name,
    dimensions: Vec<Name>,
    by_name: bool,
}

impl AgentGroup {
    fn new(group: &Group) -> AgentGroup {
        AgentGroup {
            id: group.id().into(),
            dimensions: group.tags.iter().map(|(key, _)| key.into()).collect(),
            by_name: group.name.is_some(),
        }
    }
}

/// The part of a point that points of a stream and of a batch have.
fn point(cx: &Cx<'_>, rows: &Rows, row: usize, group: &Name) -> Point {
    cx.expect_bytes(0);
    Point {
        time: rows.times[row],
        name: Name::default(),
        database: Name::default(),
        retention_policy: Name::default(),
        group: group.clone(),
        dimensions: Vec::new(),
        by_name: false,
        tags: rows.tags.get(row, cx.series).clone(),
        fields: rows.values(row).map(|(name, value)| (name.clone(), value)).collect(),
    }
}

/// The output of an agent: the points of a stream, or whole batches. They are in the groups that the agent names.
pub fn decode(cx: &mut Cx<'_>, output: &[u8]) -> Result<Message, String> {
    let mut points = Vec::new();
    let mut batches = Vec::new();
    let mut is_in_batch = false;
    for data in Data::decode_all(output)? {
        match data {
            Data::Begin(_) => is_in_batch = true,
            Data::Point(point) => points.push(point),
            Data::End(end) => {
                let ordinal = batches.len() as u32;
                batches.push(batch(cx, end, take(&mut points), ordinal));
                is_in_batch = false;
            }
        }
    }

    Ok(if !batches.is_empty() {
        Message::Batches(batches)
    } else if points.is_empty() || is_in_batch {
        Message::None
    } else {
        Message::Stream(run(cx, points))
    })
}

fn run(cx: &mut Cx<'_>, points: Vec<Point>) -> Run {
    let space = &mut cx.spaces[cx.space_out];
    let group = |point: &Point| {
        let name = point.by_name.then(|| point.name.clone());
        space.intern(Group { tags: point.tags.project(&point.dimensions), name })
    };
    let groups: Vec<u32> = points.iter().map(group).collect();

    let origin = |point: &Point| {
        let db = point.database.clone();
        let rp = point.retention_policy.clone();
        let name = point.name.clone();
        Arc::new(Origin { db, rp, name })
    };
    let origins = OriginColumn::Many(Arc::new(points.iter().map(origin).collect()));
    let ordinals = (0..points.len() as u32).collect();

    let groups_end = groups.iter().max().map_or(0, |last| last + 1);
    Run {
        rows: Rows { ordinals: Arc::new(ordinals), ..rows(points, origins) },
        groups: Arc::new(groups),
        groups_end,
    }
}

fn batch(cx: &mut Cx<'_>, end: End, points: Vec<Point>, ordinal: u32) -> Batch {
    let name = end.by_name.then(|| end.name.clone());
    let origin = Arc::new(Origin { db: Name::default(), rp: Name::default(), name: end.name });
    Batch {
        group: cx.spaces[cx.space_out].intern(Group { tags: end.tags.clone(), name }),
        ordinal,
        rows: rows(points, OriginColumn::One(origin.clone())),
        origin,
        tags: end.tags,
        time: end.time,
    }
}

fn rows(points: Vec<Point>, origins: OriginColumn) -> Rows {
    let mut fields: Vec<(Name, Column)> = Vec::new();
    let mut times = Vec::with_capacity(points.len());
    let mut tags: Vec<TagSet> = Vec::with_capacity(points.len());
    for (row, point) in points.into_iter().enumerate() {
        for (name, value) in point.fields {
            let column = column_of(&mut fields, &name);
            column.pad_sparse(row);
            column.push(value);
        }
        times.push(point.time);
        tags.push(point.tags);
    }

    let field = |(name, mut column): (Name, Column)| {
        column.pad_sparse(times.len());
        Field { name, column: Arc::new(column) }
    };

    Rows {
        origins,
        fields: fields.into_iter().map(field).collect(),
        times: Arc::new(times),
        ordinals: Arc::default(),
        tags: TagColumn::Sets(Arc::new(tags)),
    }
}
