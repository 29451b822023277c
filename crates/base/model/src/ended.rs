//! Markers: points that say that their series has ended. They reach a shard like other points, but no task.
//!
//! A series ends in two steps. Its source may need time to be sure, and a point that arrives meanwhile must cancel the end.

use crate::Name;
use std::collections::BTreeSet;

/// The only field of a marker.
pub const FIELD: &str = "__ended__";

/// The value of a marker that is in order with the points of its series.
pub const SUSPECTED: i64 = 1;

/// The value of a marker that ends a series, if it has had no point since it was suspected.
pub const CONFIRMED: i64 = 2;

/// The measurements whose series need markers.
#[derive(Clone, Debug, Default)]
pub struct Measurements {
    pub all: bool,
    pub names: BTreeSet<Name>,
}

impl Measurements {
    pub fn contains(&self, name: &str) -> bool {
        self.all || self.names.contains(name)
    }
}
