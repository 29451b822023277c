//! Finds the points that would bring back an old level around an isolation. A shard's leader marks most of a backfill's as
//! overtaken, but none if the newer point is of another series, or precedes the leader's log.

use super::Operator;
use crate::edge::Run;
use crate::node::{Cx, Timeliness};
use crate::nodes::alert::memory::Memory;
use crate::nodes::alert::templates::Subject;
use crate::nodes::alert::timeline::series_key;
use crate::state::States;
use model::Time;
use std::num::NonZeroU16;

/// A live point that is further behind its alert is no retry. Its source's clock may have been set back.
const RETRY_AGE_MAX: Time = 300_000_000_000;

/// Which points of an entry an alert skips.
#[derive(Clone, Copy)]
pub(super) enum SkippedPoints {
    /// Those of the series of its last event, from shortly before that.
    Resent,
    /// Those of any series, however old.
    BeforeLastEvent,
    All,
}

impl Operator {
    /// `None` for the live points of a member with quorum.
    pub(super) fn skipped_points(&self, cx: &Cx<'_>) -> Option<SkippedPoints> {
        let isolation = self.isolation.as_deref();
        if cx.timeliness == Timeliness::Live {
            // The writes that have waited for an isolation arrive in any order, and their writers may have repeated them.
            return isolation?.began_by(cx.identity).map(|_| SkippedPoints::Resent);
        }

        // The member that has backfilled them has notified of their events, and this copy has no record of that.
        if isolation.is_some_and(|isolation| isolation.lacks_merge_of(cx.identity)) {
            return Some(SkippedPoints::All);
        }

        // The topics would drop the event of an older point, and then differ from the node.
        Some(SkippedPoints::BeforeLastEvent)
    }

    /// Call this for a point that has caused an event.
    pub(super) fn note_event_series(&self, cx: &Cx<'_>, states: &mut States<Memory>, run: &Run, row: usize) {
        if self.isolation.is_some() {
            states.get(run.groups[row]).event_series = Some(series_hash(cx, run, row));
        }
    }

    pub(super) fn skips(
        &self,
        skipped: SkippedPoints,
        cx: &Cx<'_>,
        states: &States<Memory>,
        run: &Run,
        row: usize,
    ) -> bool {
        match skipped {
            SkippedPoints::Resent => {
                let event_series = states.peek(run.groups[row]).and_then(|memory| memory.event_series);
                self.precedes_last_event(RETRY_AGE_MAX, cx, states, run, row)
                    && event_series.is_none_or(|series| series == series_hash(cx, run, row))
            }
            SkippedPoints::BeforeLastEvent => self.precedes_last_event(Time::MAX, cx, states, run, row),
            SkippedPoints::All => true,
        }
    }

    /// An older point of another series may be new or resent. It can therefore raise the level, but not lower it.
    pub(super) fn may_be_resent(&self, cx: &Cx<'_>, states: &States<Memory>, run: &Run, row: usize) -> bool {
        matches!(self.skipped_points(cx), Some(SkippedPoints::Resent))
            && self.precedes_last_event(RETRY_AGE_MAX, cx, states, run, row)
    }

    /// Whether a point is from up to `age_max` nanoseconds before the last event of its alert.
    fn precedes_last_event(
        &self,
        age_max: Time,
        cx: &Cx<'_>,
        states: &States<Memory>,
        run: &Run,
        row: usize,
    ) -> bool {
        let group = run.groups[row];
        let time = run.rows.times[row];
        let latest = time.saturating_add(age_max).min(cx.now.saturating_add(Timeliness::AHEAD_MAX));
        let later = time.saturating_add(1)..=latest;
        if !states.peek(group).and_then(Memory::last).is_some_and(|last| later.contains(&last)) {
            return false;
        }

        // If the ID depends on tags that the group lacks, the last event may be that of another alert.
        let group = cx.group(group);
        let group_id = group.id();
        let id = |tags| {
            let subject = Subject { name: run.rows.name(row), task: cx.task, group: &group_id, tags };
            self.templates.id(subject, &mut String::new()).ok()
        };
        id(run.rows.tags.get(row, cx.series)) == id(&group.tags)
    }
}

/// It is short, because every group has room for one. A rare collision skips an older point of another series.
fn series_hash(cx: &Cx<'_>, run: &Run, row: usize) -> NonZeroU16 {
    let key = series_key(run.rows.name(row), run.rows.tags.get(row, cx.series));
    NonZeroU16::new(key as u16).unwrap_or(NonZeroU16::MIN)
}
