//! Output that InfluxDB's subscription sends back to the task that wrote it.

use effects::clusters::Clusters;
use model::Name;
use pipeline::Task;
use pipeline::nodes::from::From;
use pipeline::nodes::influxdb_out::InfluxDbOut;

/// A filter on the way may tell the output from the input, so only paths without one get a warning.
pub(super) fn own_output(task: &Task, clusters: &Clusters) -> Vec<String> {
    let nodes = &task.graph.nodes;
    let diagnosis = |at: usize| {
        let output = nodes[at].downcast::<InfluxDbOut>()?;
        let above = task.graph.above(at);
        let filters = |at: &usize| {
            nodes[*at].kind.name == "where"
                || nodes[*at].downcast::<From>().is_some_and(|from| from.filter.is_some())
        };
        if above.iter().any(filters) {
            return None;
        }

        let subscribed = clusters.find(nodes[at].definition.influxdb()?).ok()?.subscriptions.as_ref()?;
        let is_forwarded = |(db, rp): &&(Name, Name)| output.writes_to(db, rp) && subscribed.selects(db, rp);
        let is_renamed = above.iter().any(|at| matches!(nodes[*at].kind.name, "join" | "union"));
        let (db, rp) = task.dbrps.iter().filter(is_forwarded).find(|(db, rp)| {
            let mut sources = task.sources.iter().filter(|source| above.contains(&source.node));
            sources.any(|source| {
                let is_read = match (source.measurement.as_deref(), output.measurement()) {
                    (None, _) => true,
                    (Some(_), None) => !is_renamed,
                    (Some(read), Some(written)) => read == written,
                };
                is_read && source.reads_from(db, rp)
            })
        })?;

        Some(format!(
            "{} writes what this task reads from {db:?}.{rp:?}, so InfluxDB sends the output back as input; write to \
             another measurement or retention policy",
            task.names[at]
        ))
    };
    (0..nodes.len()).filter_map(diagnosis).collect()
}
