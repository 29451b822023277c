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
        let group = run.groups[row];
        let memory = states.peek(group);
        let event_series = memory.and_then(|memory| memory.event_series);
        let is_other_series = |series| series != series_hash(cx, run, row);
        let age_max = match skipped {
            SkippedPoints::All => return true,
            SkippedPoints::Resent if event_series.is_some_and(is_other_series) => return false,
            SkippedPoints::Resent => RETRY_AGE_MAX,
            SkippedPoints::BeforeLastEvent => Time::MAX,
        };

        let time = run.rows.times[row];
        let latest = time.saturating_add(age_max).min(cx.now.saturating_add(Timeliness::AHEAD_MAX));
        let later = time.saturating_add(1)..=latest;
        if !memory.and_then(Memory::last).is_some_and(|last| later.contains(&last)) {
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

fn series_hash(cx: &Cx<'_>, run: &Run, row: usize) -> NonZeroU16 {
    let key = series_key(run.rows.name(row), run.rows.tags.get(row, cx.series));
    NonZeroU16::new(key as u16).unwrap_or(NonZeroU16::MIN)
}
