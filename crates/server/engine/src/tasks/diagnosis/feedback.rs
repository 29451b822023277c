//! Output that InfluxDB's subscription sends back to the task that wrote it.

use effects::clusters::Clusters;
use pipeline::Task;
use pipeline::node::needs::Source;
use pipeline::nodes::from::From;
use pipeline::nodes::influxdb_out::InfluxDbOut;

/// A filter on the way may tell the output from the input, so only paths without one get a warning.
pub(super) fn own_output(task: &Task, clusters: &Clusters) -> Vec<String> {
    (0..task.graph.nodes.len()).filter_map(|at| feedback(task, clusters, at)).collect()
}

fn feedback(task: &Task, clusters: &Clusters, at: usize) -> Option<String> {
    let node = &task.graph.nodes[at];
    let output = node.downcast::<InfluxDbOut>()?;
    let above = task.graph.above(at);
    if above.iter().any(|at| is_filter(task, *at)) {
        return None;
    }

    let subscribed = clusters.find(node.definition.influxdb()?).ok()?.subscriptions.as_ref()?;
    let mut forwarded =
        task.dbrps.iter().filter(|(db, rp)| output.writes_to(db, rp) && subscribed.selects(db, rp));

    let is_renamed = above.iter().any(|at| matches!(task.graph.nodes[*at].kind.name, "join" | "union"));
    let sources = task.sources.iter().filter(|source| above.contains(&source.node));
    let readers: Vec<&Source> =
        sources.filter(|source| reads_measurement(source, output, is_renamed)).collect();
    let (db, rp) = forwarded.find(|(db, rp)| readers.iter().any(|source| source.reads_from(db, rp)))?;

    Some(format!(
        "{} writes what this task reads from {db:?}.{rp:?}, so InfluxDB sends the output back as input; write to \
         another measurement or retention policy",
        task.names[at]
    ))
}

fn is_filter(task: &Task, at: usize) -> bool {
    let node = &task.graph.nodes[at];
    node.kind.name == "where" || node.downcast::<From>().is_some_and(|from| from.filter.is_some())
}

/// `is_renamed` if a node between the two may give the points another measurement.
fn reads_measurement(source: &Source, output: &InfluxDbOut, is_renamed: bool) -> bool {
    match (source.measurement.as_deref(), output.measurement()) {
        (None, _) => true,
        (Some(_), None) => !is_renamed,
        (Some(read), Some(written)) => read == written,
    }
}
