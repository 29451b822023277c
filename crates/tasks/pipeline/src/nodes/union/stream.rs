//! The union of points. While an entry is fed, a point is represented by the number of its row. The output is
//! gathered column by column from the entry's runs and from the points that were kept.

use super::queues::{ItemKind, ReleasedItem};
use super::{Edge, InputTimes, Rules};
use crate::edge::{Message, Run};
use crate::group::Group;
use crate::merge::limit::shrink_if_oversized;
use crate::merge::queue::{RowQueue, own_tags};
use crate::merge::{Pick, gather};
use crate::node::Cx;
use model::{Rows, SeriesTable};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::VecDeque;
use std::sync::Arc;

pub struct Stream;

/// The points of one parent that wait.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Points {
    rows: RowQueue,
    /// The parent's group of each point. The number of a group may belong to another one by the time the
    /// point is sent.
    #[serde(with = "crate::repeated")]
    groups: VecDeque<Group>,
}

fn as_run(message: &Message) -> Option<&Run> {
    match message {
        Message::Stream(run) => Some(run),
        _ => None,
    }
}

impl Edge for Stream {
    type Backlog = Points;

    fn arrived(message: &Message) -> InputTimes<'_> {
        as_run(message).map_or_else(InputTimes::default, |run| InputTimes {
            times: Cow::Borrowed(&run.rows.times),
            ordinals: Cow::Borrowed(&run.rows.ordinals),
        })
    }

    fn send(
        cx: &mut Cx<'_>,
        rules: &Rules,
        kept: &mut [Points],
        inputs: &mut [Message],
        released: &[ReleasedItem],
        ordinals: &[u32],
    ) -> Message {
        if released.is_empty() {
            return Message::None;
        }

        let (picks, groups) = picked(cx, rules, kept, inputs, released);
        let none = Rows::empty(rules.origin(&Arc::new(model::Origin {
            db: "".into(),
            rp: "".into(),
            name: "".into(),
        })));
        let new = inputs.iter().map(|input| as_run(input).map_or(&none, |run| &run.rows));
        let parts: Vec<&Rows> = kept.iter().map(|kept| kept.rows.rows()).chain(new).collect();
        let mut rows = gather(&parts, &picks, cx.series);
        rows.ordinals = Arc::new(ordinals.to_vec());

        if rules.rename.is_some() {
            rows.origins = rules.origins(rows.origins);
            // The points no longer have the measurement of their series.
            own_tags(&mut rows.tags, cx.series);
        }

        for (source, kept) in kept.iter_mut().enumerate() {
            let gone = picks.iter().filter(|pick| pick.part as usize == source).count();
            kept.rows.remove_front(gone);
            kept.groups.drain(..gone);
            shrink_if_oversized(&mut kept.groups);
        }

        let groups_end = groups.iter().max().map_or(0, |max| max + 1);
        Message::Stream(Run { rows, groups: Arc::new(groups), groups_end })
    }

    fn release_series(kept: &mut Points, series: &SeriesTable) {
        kept.rows.release_series(series);
    }

    fn inside(_kept: &Points) -> usize {
        0
    }

    fn weight(_kept: &Points, _at: usize) -> usize {
        1
    }

    fn keep(cx: &Cx<'_>, space: usize, kept: &mut Points, input: &Message, rows: &[u32]) {
        let Some(run) = as_run(input) else { return };
        kept.rows.append(&run.rows, rows, cx.series);
        kept.groups.extend(rows.iter().map(|&row| cx.spaces[space].get(run.groups[row as usize])));
    }
}

/// Returns the places of the points and their groups. The parts are the kept points of each parent, then the
/// entry's runs.
fn picked(
    cx: &mut Cx<'_>,
    rules: &Rules,
    kept: &[Points],
    inputs: &[Message],
    released: &[ReleasedItem],
) -> (Vec<Pick>, Vec<u32>) {
    let runs: Vec<Option<&Run>> = inputs.iter().map(as_run).collect();
    let spaces: Vec<usize> = (0..runs.len()).map(|source| rules.space(cx, source)).collect();
    let mut taken = vec![0; kept.len()];
    let mut picks = Vec::with_capacity(released.len());
    let mut groups = Vec::with_capacity(released.len());
    for ReleasedItem { source, what } in released {
        let at = *source as usize;
        if let (ItemKind::New(row), Some(run)) = (what, runs[at]) {
            picks.push(Pick { part: (kept.len() + at) as u32, row: *row });
            groups.push(rules.group(cx, spaces[at], run.groups[*row as usize]));
        } else {
            picks.push(Pick { part: *source, row: (kept[at].rows.first() + taken[at]) as u32 });
            let group = rules.renamed(kept[at].groups[taken[at]].clone());
            groups.push(cx.spaces[cx.space_out].intern(group));
            taken[at] += 1;
        }
    }
    (picks, groups)
}
