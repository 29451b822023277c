//! `|copyTags()`: gives points the tags of the points that they were computed from. Aggregations keep only the tags of the
//! group, but routes and silences need the others. Groups do not change.

use crate::cadence::Cadence;
use crate::edge::{EdgeKind, Flow, Mark, Message, Run};
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node};
use crate::state::States;
use model::{TagColumn, TagSet};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub static KIND: Kind = Kind {
    name: "copyTags",
    stem: "copy_tags",
    go: "CopyTagsNode",
    wants: Some(EdgeKind::Stream),
    provides: Some(EdgeKind::Stream),
    joins: true,
    grouped: true,
    create: |_| Ok(Box::new(CopyTags)),
    properties: &[],
    counters: &[],
};

#[derive(Clone, Copy, Debug)]
pub struct CopyTags;

impl Definition for CopyTags {
    fn validate(&self, parents: usize) -> Result<(), String> {
        if parents == 2 { Ok(()) } else { Err("copyTags takes one node, whose points have the tags".into()) }
    }

    fn cadence(&self, parents: &[Cadence], _edge: EdgeKind) -> Cadence {
        parents.first().copied().unwrap_or_default()
    }

    fn is_stateful(&self) -> bool {
        true
    }

    fn build(&self, cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        if cx.parents.iter().any(|by| *by != cx.parents[0]) {
            return Err("both inputs of copyTags must be grouped by the same tags".into());
        }
        Ok(Box::new(*self))
    }
}

/// The tags in which a group's source points since its last result agree. Without such points, the previous tags stay.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct CommonTags {
    tags: TagSet,
    /// There have been source points since the last result.
    is_collecting: bool,
}

impl CommonTags {
    fn add(&mut self, tags: &TagSet) {
        if !std::mem::replace(&mut self.is_collecting, true) {
            self.tags = tags.clone();
        } else if self.tags != *tags && self.tags.iter().any(|(tag, value)| tags.get(tag) != Some(value)) {
            self.tags = TagSet::new(self.tags.iter().filter(|(tag, value)| tags.get(tag) == Some(value)));
        }
    }

    /// A point's own tags take precedence.
    fn copy_to(&mut self, own: &TagSet) -> TagSet {
        self.is_collecting = false;
        TagSet::new(self.tags.iter().filter(|(tag, _)| own.get(tag).is_none()).chain(own))
    }
}

impl Node for CopyTags {
    type State = CommonTags;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<CommonTags>, inputs: &mut [Message]) -> Message {
        let mut output = std::mem::take(&mut inputs[0]);
        let mut next = 0;

        // In the order of the ordinals, so that the result does not depend on how the points were split into entries.
        let mut collect_up_to = |states: &mut States<CommonTags>, ordinal: u32| {
            let Message::Stream(Run { rows, groups, .. }) = &inputs[1] else { return };
            while next < rows.len() && rows.ordinals[next] <= ordinal {
                states.get(groups[next]).add(rows.tags.get(next, cx.series));
                next += 1;
            }
        };

        if let Message::Stream(run) = &mut output {
            let tags = (0..run.rows.len()).map(|row| {
                collect_up_to(states, run.rows.ordinals[row]);
                states.get(run.groups[row]).copy_to(run.rows.tags.get(row, cx.series))
            });
            run.rows.tags = TagColumn::Sets(Arc::new(tags.collect()));
        }

        collect_up_to(states, u32::MAX);
        output
    }

    fn mark(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<CommonTags>,
        input: usize,
        marks: Vec<Mark>,
    ) -> Vec<Flow> {
        self.forget_marked(cx, states, &marks);
        if input == 0 { vec![Flow::Marks(marks)] } else { Vec::new() }
    }
}
