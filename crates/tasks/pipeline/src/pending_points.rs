//! Points that a node keeps until an answer comes.

use crate::buffer::{Buffer, Wanted};
use crate::group::Group;
use model::{Name, Origin, Rows, SeriesTable};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Points of one origin in one group.
#[derive(Debug, Serialize, Deserialize)]
pub struct Kept {
    pub group: Group,
    origin: (Name, Name, Name),
    points: Buffer,
}

impl Kept {
    pub fn new(origin: &Origin, group: Group) -> Kept {
        let origin = (origin.db.clone(), origin.rp.clone(), origin.name.clone());
        Kept { group, origin, points: Buffer::default() }
    }

    pub fn push(&mut self, rows: &Rows, row: usize, series: &SeriesTable) {
        self.points.push(rows, row, series, &Wanted::All);
    }

    pub fn origin(&self) -> Arc<Origin> {
        let (db, rp, name) = self.origin.clone();
        Arc::new(Origin { db, rp, name })
    }

    pub fn rows(&self) -> Rows {
        self.points.rows(&self.origin())
    }
}
