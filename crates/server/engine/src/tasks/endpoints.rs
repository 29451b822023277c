//! The rows that the nodes of a task show, gathered from all members.

use crate::engine::Engine;
use member::host::queries::{GetEndpoint, GetEndpointBytes};
use member::membership::Responses;
use model::Row;
use pipeline::endpoint::EndpointRow;
use std::collections::BTreeSet;
use std::sync::Arc;

impl Engine {
    /// Gathers the rows of an endpoint from all shards. Groups come in the order in which they were first
    /// seen, and a group without a row gives `None`. The second list names the members whose rows are
    /// missing. Returns `None` if there is no such endpoint.
    pub async fn endpoint(&self, task: &str, endpoint: &str) -> Option<(Vec<Option<Arc<Row>>>, Vec<String>)> {
        let (rows, missing) = self.gather_rows(task, self.endpoint_node(task, endpoint)?).await;
        Some((each_group_once(rows), missing))
    }

    /// The rows that a node shows in all shards, and the members that did not respond.
    pub(crate) async fn shown(&self, task: &str, node: usize) -> (Vec<Option<Arc<Row>>>, Vec<String>) {
        let (rows, missing) = self.gather_rows(task, node).await;
        (rows.into_iter().map(|row| row.row).collect(), missing)
    }

    async fn gather_rows(&self, task: &str, node: usize) -> (Vec<EndpointRow>, Vec<String>) {
        let mut rows = self.host.shown(task, node).await;
        let Responses { received, missing } =
            self.membership.call_all(&GetEndpoint(task.to_owned(), node)).await;
        rows.extend(received.into_iter().flat_map(|(_, rows)| rows));
        rows.sort_by_key(|row| row.since);
        (rows, missing)
    }

    /// About how many bytes the rows of an endpoint take. Returns `None` if there is no such endpoint.
    pub async fn endpoint_bytes(&self, task: &str, endpoint: &str) -> Option<usize> {
        let node = self.endpoint_node(task, endpoint)?;
        let own = self.host.shown_bytes(task, node).await;
        let others = self.membership.call_all(&GetEndpointBytes(task.to_owned(), node)).await;
        Some(own + others.values().sum::<usize>())
    }

    fn endpoint_node(&self, task: &str, endpoint: &str) -> Option<usize> {
        let running = self.host.router.task(task)?;
        Some(running.endpoints.iter().find(|(name, _)| name == endpoint)?.1)
    }
}

/// If a shard moves while its rows are gathered, both its old and its new leader report them.
fn each_group_once(rows: Vec<EndpointRow>) -> Vec<Option<Arc<Row>>> {
    let mut groups = BTreeSet::new();
    let is_new = |shown: &EndpointRow| {
        let group = shown.row.as_ref().map(|row| (row.name.clone(), row.tags.clone()));
        groups.insert((shown.since, group))
    };
    rows.into_iter().filter(is_new).map(|shown| shown.row).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::TagSet;

    #[test]
    fn a_group_that_two_leaders_report_has_one_row() {
        let shown = |host: &str| {
            let tags = TagSet::new([("host", host)]);
            let row = Row { name: "m".into(), tags, columns: Vec::new(), values: Vec::new() };
            EndpointRow { since: (1, 0), row: Some(row.into()) }
        };
        assert_eq!(each_group_once(["a", "b", "a"].map(shown).into()), [shown("a").row, shown("b").row]);
    }
}
