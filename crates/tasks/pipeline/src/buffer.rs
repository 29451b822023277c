//! The points that a window holds of one group, as columns. They are added at the back and dropped
//! at the front.

use model::{Column, Field, Name, Origin, OriginColumn, Rows, SeriesTable, TagColumn, TagSet, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The part of each point that is kept.
#[derive(Clone, Debug, PartialEq)]
pub enum Projection {
    All,
    /// One field and the time, which is all that an aggregate needs.
    Field(String),
}

/// Dropped points stay at the front until they are half of the buffer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Buffer {
    /// Number of dropped points at the front.
    dropped: usize,
    times: Vec<Time>,
    /// Tags of each point. Empty if they are not needed.
    #[serde(with = "crate::repeated")]
    tags: Vec<TagSet>,
    /// Sorted by name. A column ends with the last point that has the field.
    fields: Vec<(Name, Column)>,
}

/// Up to this many fields, a linear search is the fastest.
const FEW: usize = 16;

/// Finds the column of a field among columns that are sorted by name, or inserts an empty one.
pub fn column_of<'a>(fields: &'a mut Vec<(Name, Column)>, name: &Name) -> &'a mut Column {
    let known = match fields.len() {
        0..=FEW => fields.iter().position(|(other, _)| Arc::ptr_eq(other, name) || other == name),
        _ => fields.binary_search_by(|(other, _)| other.cmp(name)).ok(),
    };

    let at = known.unwrap_or_else(|| {
        let at = fields.partition_point(|(other, _)| other < name);
        fields.insert(at, (name.clone(), Column::default()));
        at
    });
    &mut fields[at].1
}

impl Buffer {
    pub fn len(&self) -> usize {
        self.times.len() - self.dropped
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Approximate size of a copy of the points.
    pub fn bytes(&self) -> usize {
        let columns = self.fields.iter().map(|(_, column)| column.stored());
        (self.len() * 2 + columns.sum::<usize>()) * size_of::<f64>()
    }

    pub fn push(&mut self, rows: &Rows, row: usize, series: &SeriesTable, wanted: &Projection) {
        let before = self.times.len();
        self.times.push(rows.times[row]);
        match wanted {
            Projection::Field(name) => {
                if let Some(field) = rows.fields.iter().find(|f| *f.name == **name) {
                    self.push_field(field, row, before);
                }
            }
            Projection::All => {
                self.tags.push(rows.tags.get(row, series).clone());
                for field in &rows.fields {
                    if field.column.mask.get(row) {
                        self.push_field(field, row, before);
                    }
                }
            }
        }
    }

    fn push_field(&mut self, field: &Field, row: usize, before: usize) {
        let column = column_of(&mut self.fields, &field.name);
        column.pad_sparse(before);
        column.push_from(&field.column, row);
    }

    /// Drops points from the front until `keep` holds for the time of one.
    pub fn drop_until(&mut self, keep: impl Fn(Time) -> bool) {
        while self.dropped < self.times.len() && !keep(self.times[self.dropped]) {
            self.dropped += 1;
        }
        self.compact();
    }

    /// The times of the points, in the order of their arrival.
    pub fn times(&self) -> &[Time] {
        &self.times[self.dropped..]
    }

    /// Drops the first point for whose time `is_wrong` holds, and all that arrived after it.
    pub fn drop_from(&mut self, is_wrong: impl Fn(Time) -> bool) {
        let end = self.dropped + self.times().iter().take_while(|time| !is_wrong(**time)).count();
        self.times.truncate(end);
        self.tags.truncate(end);
        for (_, column) in self.fields.iter_mut() {
            column.truncate(end);
        }
        self.compact();
    }

    pub fn keep_last(&mut self, n: usize) {
        self.dropped = self.dropped.max(self.times.len().saturating_sub(n));
        self.compact();
    }

    fn compact(&mut self) {
        let dropped = self.dropped;
        let end = self.times.len();
        if dropped == end {
            // Keep the columns' memory for the next points of the group.
            self.times.clear();
            self.tags.clear();
            self.fields.retain_mut(|(_, column)| {
                let used = column.mask.count() > 0;
                column.truncate(0);
                used
            });
        } else if dropped > 16 && dropped * 2 > end {
            self.times.drain(..dropped);
            if !self.tags.is_empty() {
                self.tags.drain(..dropped);
            }
            // Fields that no point has any more must go, too.
            self.fields.retain_mut(|(_, column)| {
                *column = column.slice(dropped.min(column.len()), column.len());
                !column.is_empty()
            });
        } else {
            return;
        }
        self.dropped = 0;
    }

    /// A copy of the points.
    pub fn rows(&self, origin: &Arc<Origin>) -> Rows {
        let from = self.dropped;
        let to = self.times.len();
        let tags = if self.tags.is_empty() {
            vec![TagSet::empty(); to - from]
        } else {
            self.tags[from..to].to_vec()
        };

        let fields = self.fields.iter().filter(|(_, column)| column.len() > from).map(|(name, column)| {
            let mut column = column.slice(from, column.len());
            column.pad_sparse(to - from);
            Field { name: name.clone(), column: Arc::new(column) }
        });

        Rows {
            origins: OriginColumn::One(origin.clone()),
            times: Arc::new(self.times[from..to].to_vec()),
            ordinals: Arc::default(),
            tags: TagColumn::Sets(Arc::new(tags)),
            fields: fields.filter(|f| f.column.mask.count() > 0).collect(),
        }
    }
}
