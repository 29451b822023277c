//! Finds the points that would bring back an old level around an isolation. A shard's leader marks most of a backfill's as
//! overtaken, but none if the newer point is of another series, or precedes the leader's log.

use super::Operator;
use crate::edge::Run;
use crate::node::{Cx, Timeliness};
use crate::nodes::alert::state::AlertState;
use crate::nodes::alert::templates::Subject;
use crate::nodes::alert::timeline::series_key;
use crate::state::States;
use model::Time;
use std::sync::PoisonError;

/// Which points of an entry an alert skips.
#[derive(Clone, Copy)]
pub(super) enum SkippedPoints {
    /// The points that a writer has repeated to this isolated member.
    Resent,
    BeforeLastEvent,
    All,
}

impl Operator {
    /// `None` for the live points of a member with quorum.
    pub(super) fn skipped_points(&self, cx: &Cx<'_>) -> Option<SkippedPoints> {
        let isolation = self.isolation.as_deref();
        if cx.timeliness == Timeliness::Live {
            return isolation.map(|_| SkippedPoints::Resent);
        }

        // The member that has backfilled them has notified of their events, and this copy has no record of that.
        if isolation.is_some_and(|isolation| isolation.lacks_merge_of(cx.identity)) {
            return Some(SkippedPoints::All);
        }

        // The topics would drop the event of an older point, and then differ from the node.
        Some(SkippedPoints::BeforeLastEvent)
    }

    pub(super) fn skips(
        &self,
        skipped: SkippedPoints,
        cx: &Cx<'_>,
        states: &States<AlertState>,
        run: &Run,
        row: usize,
    ) -> bool {
        let last_event = states.peek(run.groups[row]).and_then(AlertState::last);
        match skipped {
            SkippedPoints::Resent => self.is_resent(last_event, cx, run, row),
            SkippedPoints::BeforeLastEvent => self.precedes(last_event, cx, run, row),
            SkippedPoints::All => true,
        }
    }

    fn is_resent(&self, last_event: Option<Time>, cx: &Cx<'_>, run: &Run, row: usize) -> bool {
        let series = series_key(run.rows.name(row), run.rows.tags.get(row, cx.series));
        let mut seen = self.seen_series.lock().unwrap_or_else(PoisonError::into_inner);
        let is_resent = seen.is_resent(series, run.rows.times[row], last_event, cx.now);

        // The entries from before the isolation must have the results that they had in the cluster.
        is_resent
            && self.isolation.as_ref().is_some_and(|isolation| isolation.began_by(cx.identity).is_some())
    }

    fn precedes(&self, last_event: Option<Time>, cx: &Cx<'_>, run: &Run, row: usize) -> bool {
        let later = run.rows.times[row].saturating_add(1)..=cx.now.saturating_add(Timeliness::AHEAD_MAX);
        if !last_event.is_some_and(|last| later.contains(&last)) {
            return false;
        }

        // If the ID depends on tags that the group lacks, the last event may be that of another alert.
        let group = cx.group(run.groups[row]);
        let group_id = group.id();
        let id = |tags| {
            let subject = Subject { name: run.rows.name(row), task: cx.task, group: &group_id, tags };
            self.templates.id(subject, &mut String::new()).ok()
        };
        id(run.rows.tags.get(row, cx.series)) == id(&group.tags)
    }
}
