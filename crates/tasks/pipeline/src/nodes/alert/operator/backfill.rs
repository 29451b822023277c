//! Finds the backfilled points that would bring back an old level, although the shard's leader has not marked them as
//! overtaken. It marks none if the newer point is of another series, or precedes the leader's log.

use super::Operator;
use crate::edge::Run;
use crate::node::{Cx, Timeliness};
use crate::nodes::alert::memory::Memory;
use crate::nodes::alert::templates::Subject;
use crate::state::States;

impl Operator {
    /// Whether a point is older than the last event of its alert. The topics would drop its event, and then differ from the node.
    pub(super) fn precedes_last_event(
        &self,
        cx: &Cx<'_>,
        states: &States<Memory>,
        run: &Run,
        row: usize,
    ) -> bool {
        let group = run.groups[row];
        let later = run.rows.times[row].saturating_add(1)..=cx.now.saturating_add(Timeliness::AHEAD_MAX);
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
