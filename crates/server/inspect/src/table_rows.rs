//! Finds the rows of a table that select none of the series which its readers get.

use futures::future::join;
use member::calls::{Call, kind};
use member::host::Host;
use member::membership::Membership;
use pipeline::nodes::sideload::SideloadDefinition;
use pipeline::{Shard, Task};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

const WORKER_TIMEOUT: Duration = Duration::from_secs(1);

/// The search holds up a shard. If a node has more series there, any of its rows may be in use.
const SERIES_MAX: usize = 20_000;

#[derive(Clone, Serialize, Deserialize)]
pub struct GetRowUse {
    table: String,
    /// The other members may not know the latest rows yet.
    rows: Vec<String>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct RowUse {
    /// The number of shards that have responded.
    shards: u32,
    /// The rows that a node with series could read.
    readable: BTreeSet<String>,
    /// The rows that select a series, or may do so.
    selecting: BTreeSet<String>,
}

impl Call for GetRowUse {
    type Response = RowUse;
    const KIND: u32 = kind::ROW_USE;
}

impl RowUse {
    fn merge(mut self, mut other: RowUse) -> RowUse {
        self.shards += other.shards;
        self.readable.append(&mut other.readable);
        self.selecting.append(&mut other.selecting);
        self
    }

    fn add_node(&mut self, shard: &Shard, (task, node): (&Task, usize), rows: &[String]) {
        let Some(sideload) = task.graph.nodes[node].downcast::<SideloadDefinition>() else { return };
        let mut unused: BTreeSet<&String> = rows.iter().filter(|row| sideload.may_read(row)).collect();
        let readable = unused.clone();

        let is_read =
            |origin| task.sources.iter().any(|source| source.matches(origin)) && task.in_dbrps(origin);
        let series = shard.series().since(0).iter().filter(|series| is_read(&series.origin));
        let series: Vec<_> = series.take(SERIES_MAX).collect();

        if series.len() == SERIES_MAX || !has_tags_of_series(task, node) {
            unused.clear();
        }
        let places = sideload.places(rows.iter().map(String::as_str));
        for series in &series {
            if unused.is_empty() {
                break;
            }
            for place in places(&series.tags) {
                unused.remove(&place);
            }
        }

        self.selecting.extend(readable.difference(&unused).map(|row| (*row).clone()));
        if !series.is_empty() {
            self.readable.extend(readable.into_iter().cloned());
        }
    }
}

/// False if the node's points come from a query, or if a node above may give them other tags.
fn has_tags_of_series(task: &Task, node: usize) -> bool {
    let changes_tags = |at: usize| {
        let node = &task.graph.nodes[at];
        !node.definition.changes_tags().is_empty() || node.kind.go == "UDFNode"
    };
    !task.sources.is_empty() && !task.graph.above(node).into_iter().any(changes_tags)
}

fn of_shard(shard: &Shard, table: &str, rows: &[String]) -> RowUse {
    let mut found = RowUse { shards: 1, ..RowUse::default() };
    for task in shard.tasks() {
        let readers = task.sideloads.iter().filter(|need| need.table() == Some(table));
        for node in readers.filter_map(|need| task.names.iter().position(|name| *name == need.node)) {
            found.add_node(shard, (task, node), rows);
        }
    }
    found
}

async fn of_shards(host: &Host, GetRowUse { table, rows }: GetRowUse) -> RowUse {
    let found = host.read_shards(WORKER_TIMEOUT, move |shard| of_shard(shard, &table, &rows)).await;
    found.into_iter().map(|(_, found)| found).fold(RowUse::default(), RowUse::merge)
}

pub(crate) fn serve(host: &Arc<Host>) {
    host.calls.serve(host, |host, request: GetRowUse| async move { of_shards(&host, request).await });
}

/// Empty unless all shards respond.
pub async fn unused_rows(host: &Host, membership: &dyn Membership, table: &str) -> Vec<String> {
    let rows = host.catalog().tables().get(table).iter().flat_map(|rows| rows.keys().cloned()).collect();
    let request = GetRowUse { table: table.to_owned(), rows };
    let (own, responses) = join(of_shards(host, request.clone()), membership.call_all(&request)).await;
    let all = responses.values().fold(own, RowUse::merge);
    if all.shards < host.options.shards {
        return Vec::new();
    }
    all.readable.difference(&all.selecting).cloned().collect()
}
