//! The alerts whose conditions hold, but not yet for their pending periods. Only the shards know them.

use crate::engine::Engine;
use futures::{StreamExt, stream};
use model::{Name, TagSet, Time, Value};
use pipeline::nodes::alert::Alert;
use std::any::Any;
use std::collections::BTreeSet;

/// Maximum alert nodes that are queried concurrently.
const CONCURRENT_NODES_MAX: usize = 16;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PendingAlert {
    /// When it fires if its condition still holds, in the time of the data.
    pub due: Time,
    pub since: Time,
    pub task: Name,
    pub id: String,
    pub level: String,
    pub tags: TagSet,
}

impl Engine {
    /// The pending alerts of the tasks with wanted IDs, the next to fire first, and the members that did not respond.
    pub async fn pending_alerts(
        &self,
        is_wanted: impl Fn(&str) -> bool,
    ) -> (Vec<PendingAlert>, BTreeSet<String>) {
        let mut nodes = Vec::new();
        for task in self.host.router.tasks().iter().filter(|task| is_wanted(&task.id)) {
            for (at, node) in task.graph.nodes.iter().enumerate() {
                let period = (&*node.definition as &dyn Any).downcast_ref().map_or(0, Alert::pending_period);
                if period > 0 {
                    nodes.push((task.id.clone(), at, period));
                }
            }
        }

        let queries = nodes.into_iter().map(|(task, node, period)| async move {
            let (rows, missing) = self.shown(&task, node).await;
            let pending = rows.into_iter().flatten().filter_map(|row| match &row.values.first()?[..] {
                [Some(Value::Time(since)), Some(Value::Str(id)), Some(Value::Str(level))] => {
                    Some(PendingAlert {
                        due: since.saturating_add(period),
                        since: *since,
                        task: task.clone(),
                        id: id.to_string(),
                        level: level.to_string(),
                        tags: row.tags.clone(),
                    })
                }
                _ => None,
            });
            (pending.collect::<Vec<_>>(), missing)
        });

        let (pending, missing): (Vec<_>, Vec<_>) =
            stream::iter(queries).buffer_unordered(CONCURRENT_NODES_MAX).unzip().await;
        let mut pending = pending.concat();
        pending.sort();
        (pending, missing.into_iter().flatten().collect())
    }
}
