//! The result of a replay, as the catalog keeps it.

use engine::tasks::node_counters_of;
use pipeline::task::Task;
use replay::Report;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Outcome {
    /// The statistics of each node, under Kapacitor's names.
    pub nodes: BTreeMap<String, BTreeMap<String, u64>>,
    pub report: Report,
}

impl Outcome {
    pub fn of(task: &Task, report: Report) -> Outcome {
        let stats = node_counters_of(task, |node| task.stats(node)).into_iter();
        let named = |(node, stats): (String, BTreeMap<&'static str, u64>)| {
            (node, stats.into_iter().map(|(name, value)| (name.to_owned(), value)).collect())
        };
        Outcome { nodes: stats.map(named).collect(), report }
    }

    pub fn encode(&self) -> Arc<[u8]> {
        postcard::to_vec(self).expect("plain values always encode").into()
    }

    /// Returns `None` if there is none, or if another version of Farad has written it.
    pub fn decode(bytes: &[u8]) -> Option<Outcome> {
        postcard::from_bytes(bytes).ok()
    }
}
