//! Rows that wait for a later entry, as columns. They are added at the back and removed at the front.

use super::{Pick, gather};
use crate::repeated;
use model::{Column, Field, Name, Origin, OriginColumn, Rows, SeriesTable, TagColumn, TagSet, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Removed rows stay at the front until they are half of all.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "Plain", into = "Plain")]
pub struct RowQueue {
    rows: Rows,
    removed: usize,
}

impl Default for RowQueue {
    fn default() -> RowQueue {
        RowQueue { rows: nothing(), removed: 0 }
    }
}

fn nothing() -> Rows {
    Rows {
        origins: OriginColumn::Many(Arc::default()),
        times: Arc::default(),
        ordinals: Arc::default(),
        tags: TagColumn::Sets(Arc::default()),
        fields: Vec::new(),
    }
}

impl RowQueue {
    pub fn len(&self) -> usize {
        self.rows.len() - self.removed
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// All rows as they are stored, for picks. The waiting rows begin at [`Self::first`].
    pub fn rows(&self) -> &Rows {
        &self.rows
    }

    /// See [`Self::rows`].
    pub fn first(&self) -> usize {
        self.removed
    }

    /// The waiting rows.
    pub fn into_rows(mut self) -> Rows {
        self.compact();
        self.rows
    }

    /// Adds the picked rows of a run.
    pub fn append(&mut self, rows: &Rows, picked: &[u32], series: &SeriesTable) {
        let all = picked.len() == rows.len() && picked.iter().zip(0..).all(|(&row, at)| row == at);
        if self.is_empty() {
            self.removed = 0;
            self.rows = if all { rows.clone() } else { rows.gather(picked) };
            self.rows.ordinals = Arc::default();
            return;
        }

        let len = self.rows.len();
        let end = len + picked.len();
        let old = &mut self.rows;
        Arc::make_mut(&mut old.times).extend(picked.iter().map(|&row| rows.times[row as usize]));
        append_origins(&mut old.origins, len, rows, picked);
        append_tags(&mut old.tags, rows, picked, series);

        for new in &rows.fields {
            let at = old.fields.binary_search_by(|field| field.name.cmp(&new.name)).unwrap_or_else(|at| {
                old.fields.insert(at, Field { name: new.name.clone(), column: Arc::default() });
                at
            });
            let column = Arc::make_mut(&mut old.fields[at].column);
            column.pad_sparse(len);
            for &row in picked.iter() {
                column.push_from(&new.column, row as usize);
            }
        }

        for field in old.fields.iter_mut().filter(|field| field.column.len() < end) {
            Arc::make_mut(&mut field.column).pad_sparse(end);
        }
    }

    /// Replaces the series numbers of the rows with tags.
    pub fn release_series(&mut self, series: &SeriesTable) {
        own_tags(&mut self.rows.tags, series);
    }

    /// Removes rows at the front.
    pub fn remove_front(&mut self, rows: usize) {
        self.removed += rows;
        if self.is_empty() {
            *self = RowQueue::default();
        } else if self.removed > 16 && self.removed * 2 > self.rows.len() {
            self.compact();
        }
    }

    fn compact(&mut self) {
        if self.removed > 0 {
            let remaining: Vec<u32> = (self.removed as u32..self.rows.len() as u32).collect();
            self.rows = self.rows.gather(&remaining);
            // Otherwise columns would pile up if points always wait and the names of their fields
            // always change.
            self.rows.fields.retain(|field| field.column.mask.count() > 0);
            self.removed = 0;
        }
    }

    /// The waiting rows, sorted by time. Rows of the same time keep their order.
    pub fn into_sorted(self, series: &SeriesTable) -> Rows {
        let rows = self.into_rows();
        if rows.times.is_sorted() {
            return rows;
        }
        let mut order: Vec<Pick> = (0..rows.len() as u32).map(|row| Pick { part: 0, row }).collect();
        order.sort_by_key(|pick| rows.times[pick.row as usize]);
        gather(&[&rows], &order, series)
    }
}

fn append_origins(old: &mut OriginColumn, len: usize, rows: &Rows, picked: &[u32]) {
    if let (OriginColumn::One(old), OriginColumn::One(new)) = (&*old, &rows.origins)
        && old == new
    {
        return;
    }

    if let OriginColumn::One(origin) = old {
        *old = OriginColumn::Many(Arc::new(vec![origin.clone(); len]));
    }
    if let OriginColumn::Many(many) = old {
        Arc::make_mut(many).extend(picked.iter().map(|&row| rows.origins.get(row as usize).clone()));
    }
}

/// Replaces series numbers with their tags.
pub fn own_tags(tags: &mut TagColumn, series: &SeriesTable) {
    if let TagColumn::Series(ids) = tags {
        let sets = ids.iter().map(|&id| series.get(id).tags.clone()).collect();
        *tags = TagColumn::Sets(Arc::new(sets));
    }
}

fn append_tags(old: &mut TagColumn, rows: &Rows, picked: &[u32], series: &SeriesTable) {
    if let (TagColumn::Series(old), TagColumn::Series(new)) = (&mut *old, &rows.tags) {
        Arc::make_mut(old).extend(picked.iter().map(|&row| new[row as usize]));
        return;
    }
    own_tags(old, series);
    if let TagColumn::Sets(sets) = old {
        Arc::make_mut(sets).extend(picked.iter().map(|&row| rows.tags.get(row as usize, series).clone()));
    }
}

/// The waiting rows as a checkpoint holds them.
#[derive(Serialize, Deserialize)]
struct Plain {
    origins: Vec<(Name, Name, Name)>,
    /// Index of each row's origin in `origins`. Empty if all rows have the only one.
    origin_of: Vec<u32>,
    times: Vec<Time>,
    tags: PlainTags,
    fields: Vec<(Name, Column)>,
}

#[derive(Serialize, Deserialize)]
enum PlainTags {
    /// Numbers of series, which the shard's checkpoint holds too.
    Series(Vec<u32>),
    Sets(#[serde(with = "repeated")] Vec<TagSet>),
}

impl From<RowQueue> for Plain {
    fn from(kept: RowQueue) -> Plain {
        let rows = kept.into_rows();
        let parts = |o: &Arc<Origin>| (o.db.clone(), o.rp.clone(), o.name.clone());
        let (origins, origin_of) = match &rows.origins {
            OriginColumn::One(origin) => (vec![origin], Vec::new()),
            OriginColumn::Many(many) => repeated::split(&**many),
        };

        Plain {
            origins: origins.into_iter().map(parts).collect(),
            origin_of,
            times: rows.times.to_vec(),
            tags: match &rows.tags {
                TagColumn::Series(ids) => PlainTags::Series(ids.to_vec()),
                TagColumn::Sets(sets) => PlainTags::Sets(sets.to_vec()),
            },
            fields: rows.fields.iter().map(|f| (f.name.clone(), (*f.column).clone())).collect(),
        }
    }
}

/// The parts of saved rows do not fit one another.
#[derive(Debug, thiserror::Error)]
#[error("rows that wait are damaged: {0} do not fit the times")]
struct DamagedRows(&'static str);

impl TryFrom<Plain> for RowQueue {
    type Error = DamagedRows;

    fn try_from(plain: Plain) -> Result<RowQueue, DamagedRows> {
        let len = plain.times.len();
        let tags = match plain.tags {
            PlainTags::Series(ids) => TagColumn::Series(Arc::new(ids)),
            PlainTags::Sets(sets) => TagColumn::Sets(Arc::new(sets)),
        };

        if tags.len() != len {
            return Err(DamagedRows("tags"));
        }

        let whole = |(_, column): &(Name, Column)| column.len() == len && column.is_whole();
        if !plain.fields.iter().all(whole) {
            return Err(DamagedRows("fields"));
        }

        let origins: Vec<Arc<Origin>> =
            plain.origins.into_iter().map(|(db, rp, name)| Arc::new(Origin { db, rp, name })).collect();
        let origins = match (&*origins, plain.origin_of.is_empty()) {
            ([origin], true) => OriginColumn::One(origin.clone()),
            _ => {
                let many: Option<Vec<_>> = repeated::join(&origins, &plain.origin_of);
                let many = many.filter(|many| many.len() == len).ok_or(DamagedRows("origins"))?;
                OriginColumn::Many(Arc::new(many))
            }
        };

        let fields = plain.fields.into_iter().map(|(name, column)| Field { name, column: Arc::new(column) });
        let rows = Rows {
            origins,
            times: Arc::new(plain.times),
            ordinals: Arc::default(),
            tags,
            fields: fields.collect(),
        };
        Ok(RowQueue { rows, removed: 0 })
    }
}
