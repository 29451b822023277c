//! Frees the series of a shard. Series numbers only abbreviate tags: nodes keep their state by group, and whatever is indexed
//! by series is a cache. So all series can be freed together, and those that are still written are defined again.

use super::Shard;
use crate::group::GroupTable;

/// Statistics that show whether freeing the series is worthwhile.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SeriesUse {
    pub series: u64,
    /// The groups of the grouping that has most.
    pub groups: u64,
    /// Estimated number of series whose group has ended since the series were last freed or loaded.
    pub orphaned: u64,
}

impl Shard {
    pub fn series_use(&self) -> SeriesUse {
        let groups = self.spaces.iter().map(GroupTable::len).max().unwrap_or(0) as u64;
        SeriesUse { series: self.series.len().into(), groups, orphaned: self.orphaned }
    }

    /// Empties the series table without changing any result. The next entry numbers its series from 0.
    pub fn free_series(&mut self) {
        let series = std::mem::take(&mut self.series);
        for running in self.tasks.iter_mut() {
            for (operator, states) in running.task.operators.iter().zip(&mut running.states) {
                if let (Some(operator), Some(states)) = (operator, states) {
                    operator.node.release_series(&mut **states, &series);
                }
            }
        }

        for space in &mut self.spaces {
            space.forget_series();
        }
        self.views.forget_series();
        self.tasks.forget_series();
        self.ended.forget_series();
        self.reset_arrivals();
        self.saved.series_freed();
        self.orphaned = 0;
    }
}
