//! Finds the gaps without which a pending period would have been completed, to explain a failed rule test. This is only a
//! diagnosis: it is not saved, and no event depends on it.

use super::delays::Clocks;
use model::{Level, Time};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Further gaps are not recorded.
const GAPS_MAX: usize = 1000;

/// A gap that has restarted the pending period of a level.
#[derive(Clone, Debug)]
pub struct DataGap {
    /// The alert's ID.
    pub id: String,
    pub level: Level,
    /// From the point before the gap to the one after it.
    pub times: Range<Time>,
    /// When the period would have ended.
    pub due: Time,
}

#[derive(Debug, Default)]
pub(super) struct GapLog(Mutex<Gaps>);

#[derive(Debug, Default)]
struct Gaps {
    /// By group and level: gaps since which the condition has held, and whose period is not due yet.
    undecided: BTreeMap<(u32, Level), DataGap>,
    delaying: Vec<DataGap>,
}

impl GapLog {
    /// Call this before the clocks restart. `pending` is the length of the period.
    pub fn add_gap(&self, group: u32, clocks: &Clocks, times: Range<Time>, pending: i64) {
        let mut gaps = self.lock();
        for (level, since) in clocks.starts() {
            let due = since.saturating_add(pending);
            let gap = DataGap { id: clocks.id().to_owned(), level, times: times.clone(), due };
            gaps.undecided.entry((group, level)).or_insert(gap);
        }
    }

    /// Adds a point whose conditions give `reached`, and after which its alert has `level`.
    pub fn add_point(&self, group: u32, reached: Level, level: Level, time: Time) {
        let mut gaps = self.lock();
        for candidate in Level::ALL {
            let Some(gap) = gaps.undecided.remove(&(group, candidate)) else { continue };
            let is_pending = level < candidate && candidate <= reached;
            if !is_pending {
                continue;
            }

            if time < gap.due {
                gaps.undecided.insert((group, candidate), gap);
            } else if gaps.delaying.len() < GAPS_MAX {
                gaps.delaying.push(gap);
            }
        }
    }

    pub fn delaying(&self) -> Vec<DataGap> {
        self.lock().delaying.clone()
    }

    fn lock(&self) -> MutexGuard<'_, Gaps> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
