//! Points that a node keeps until a response comes.

use crate::buffer::{Buffer, Projection};
use crate::group::Group;
use model::{Name, Origin, Rows, SeriesTable};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Points of one origin in one group.
#[derive(Debug, Serialize, Deserialize)]
pub struct PendingPoints {
    pub group: Group,
    origin: (Name, Name, Name),
    points: Buffer,
}

impl PendingPoints {
    pub fn new(origin: &Origin, group: Group) -> PendingPoints {
        let origin = (origin.db.clone(), origin.rp.clone(), origin.name.clone());
        PendingPoints { group, origin, points: Buffer::default() }
    }

    pub fn push(&mut self, rows: &Rows, row: usize, series: &SeriesTable) {
        self.points.push(rows, row, series, &Projection::All);
    }

    pub fn origin(&self) -> Arc<Origin> {
        let (db, rp, name) = self.origin.clone();
        Arc::new(Origin { db, rp, name })
    }

    pub fn rows(&self) -> Rows {
        self.points.rows(&self.origin())
    }
}
