//! Adds the values of an alert's points to the traces of their groups.

use super::Operator;
use crate::edge::Batch;
use crate::node::Cx;
use crate::nodes::alert::scope::RowScope;
use crate::nodes::alert::templates::Subject;
use model::{Level, Rows, Time};

impl Operator {
    /// `level` is that of the group after the point, which may be part of a `batch`.
    #[inline]
    pub(super) fn trace(
        &self,
        cx: &mut Cx<'_>,
        group: u32,
        rows: &Rows,
        row: usize,
        level: Level,
        batch: Option<&Batch>,
    ) {
        // A point from the future would hide all that follow it.
        let time = rows.times[row].min(cx.now);
        if cx.traces.as_deref().is_some_and(|traces| traces.wants(group, time, level)) {
            self.sample(cx, group, (rows, row), (time, level), batch);
        }
    }

    #[inline(never)]
    fn sample(
        &self,
        cx: &mut Cx<'_>,
        group: u32,
        (rows, row): (&Rows, usize),
        (time, level): (Time, Level),
        batch: Option<&Batch>,
    ) {
        let Some(traces) = cx.traces.as_deref_mut() else { return };
        let scope = RowScope { rows, row, series: cx.series };
        let Some(reading) =
            self.watched.as_ref().and_then(|watched| watched.read(&scope, cx.env, time, level))
        else {
            return;
        };

        traces.add(group, reading, || {
            let (name, tags) = match batch {
                Some(batch) => (&batch.origin.name, &batch.tags),
                None => (rows.name(row), rows.tags.get(row, cx.series)),
            };
            let group = cx.spaces[cx.space_in].get(group).id();
            let subject = Subject { name, task: cx.task, group: &group, tags };
            self.templates.id(subject, &mut String::new()).ok().map(Into::into)
        });
    }
}
