//! The result of a replay, as the catalog keeps it.

use engine::tasks::node_figures_of;
use pipeline::task::Task;
use replay::Report;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Outcome {
    /// The figures of each node by Kapacitor's names.
    pub nodes: BTreeMap<String, BTreeMap<String, u64>>,
    pub report: Report,
}

impl Outcome {
    pub fn of(task: &Task, report: Report) -> Outcome {
        let figures = node_figures_of(task, |node| task.stats(node)).into_iter();
        let named = |(node, figures): (String, BTreeMap<&'static str, u64>)| {
            (node, figures.into_iter().map(|(name, figure)| (name.to_owned(), figure)).collect())
        };
        Outcome { nodes: figures.map(named).collect(), report }
    }

    pub fn encode(&self) -> Arc<[u8]> {
        postcard::to_allocvec(self).expect("plain values always encode").into()
    }

    /// Returns `None` if there is none, or if another version of Farad has written it.
    pub fn decode(bytes: &[u8]) -> Option<Outcome> {
        postcard::from_bytes(bytes).ok()
    }
}
