//! Compares what a task reads with what is written.

use super::Evidence;
use inspect::samples::Measurement;
use member::task_stats::Ingress;
use pipeline::Task;
use pipeline::node::needs::Source;

/// Measurements that agents write all the time, so that their absence is no rare event.
const PERIODIC: [&str; 8] = ["cpu", "disk", "diskio", "mem", "net", "processes", "system", "up"];

/// The node exporter writes the metrics with this prefix all the time.
const PERIODIC_PREFIX: &str = "node_";

const KEEPING_FIELDS: [&str; 4] = ["from", "groupBy", "where", "window"];

/// Why a source that has had no point will get none.
pub(super) fn wrong_place(task: &Task, source: &Source, ingress: &[Ingress]) -> Option<String> {
    let places: Vec<_> = task.inputs().into_iter().filter(|(db, rp)| source.reads_from(db, rp)).collect();
    let is_read =
        |written: &&Ingress| places.iter().any(|(db, rp)| **db == *written.db && **rp == *written.rp);
    let (here, elsewhere): (Vec<&Ingress>, Vec<&Ingress>) = ingress.iter().partition(is_read);
    let node = &task.names[source.node];

    let wanted = source.measurement.as_deref();
    if here.iter().any(|written| wanted.is_none_or(|wanted| wanted == written.measurement)) {
        return None;
    }

    let is_similar =
        |written: &Ingress| places.iter().any(|(db, _)| **db == *written.db || is_typo(db, &written.db));
    let has_measurement = |written: &Ingress| wanted == Some(&written.measurement);
    let is_periodic =
        wanted.is_some_and(|wanted| PERIODIC.contains(&wanted) || wanted.starts_with(PERIODIC_PREFIX));

    // A rare event may occur in another database first.
    let candidates = elsewhere.into_iter().filter(|written| {
        if has_measurement(written) {
            here.is_empty() || is_periodic || is_similar(written)
        } else {
            here.is_empty() && is_similar(written)
        }
    });

    if let Some(Ingress { db, rp, .. }) =
        candidates.max_by_key(|written| (has_measurement(written), is_similar(written)))
    {
        let remedy = match places.first() {
            Some((read, _)) if places.iter().all(|(read, _)| **read != **db) => {
                format!("add that database and retention policy to the task, which reads \"{read}\"")
            }
            _ if rp.is_empty() => {
                "set default-retention-policy in the configuration, or have the writer name the policy"
                    .to_owned()
            }
            _ => "add that database and retention policy to the task".to_owned(),
        };
        return Some(format!("{node} receives no points: they are written to \"{db}\".\"{rp}\"; {remedy}"));
    }

    let wanted = wanted?;
    let other = here.first()?;
    if let Some(near) = here.iter().find(|written| is_typo(wanted, &written.measurement)) {
        let near = &near.measurement;
        return Some(format!(
            "{node} receives no points: no measurement {wanted:?} arrives; did you mean {near:?}?"
        ));
    }

    is_periodic.then(|| {
        let Ingress { db, rp, measurement, .. } = other;
        format!(
            "{node} receives no points: \"{db}\".\"{rp}\" gets measurements such as {measurement:?}, but not {wanted:?}; \
             have an agent write it there, or change the task's database"
        )
    })
}

/// The names that filters and failing nodes read, if no point has them.
pub(super) fn misspelled_references(evidence: &Evidence<'_>) -> Vec<String> {
    let task = evidence.task;
    let idle = task.sources.iter().filter(|source| evidence.emitted(source.node) == 0);
    let in_filters = idle.flat_map(|source| {
        let references = source.filter.iter().flat_map(|filter| filter.references());
        references.map(|name| (source.node, name.to_string()))
    });
    let mut read: Vec<(usize, String)> = in_filters.chain(missing_reference(evidence)).collect();
    read.sort();
    read.dedup();

    read.iter().filter_map(|(node, name)| misspelled_reference(evidence, *node, name)).collect()
}

fn misspelled_reference(evidence: &Evidence<'_>, node: usize, name: &str) -> Option<String> {
    let task = evidence.task;
    let sources = evidence.sources_above(node);
    let known: Vec<&str> =
        sources.iter().flat_map(|source| evidence.samples(source)).flat_map(names).collect();
    if known.contains(&name) {
        return None;
    }

    let problem = format!("{} reads {name:?}, which no point has", task.names[node]);
    if let Some(near) = known.iter().find(|known| is_typo(name, known)) {
        return Some(format!("{problem}; did you mean {near:?}?"));
    }

    // A filter may wait for a field that few points have, and other nodes may have replaced the fields.
    let keeps_fields = |above: &usize| KEEPING_FIELDS.contains(&task.graph.nodes[*above].kind.name);
    let is_certain =
        evidence.view.failing_node() == Some(node) && task.graph.above(node).iter().all(keeps_fields);
    (is_certain && !known.is_empty()).then(|| format!("{problem}; they have {}", known.join(", ")))
}

fn names(measurement: &Measurement) -> impl Iterator<Item = &str> {
    measurement.fields.keys().chain(measurement.tags.keys()).map(|name| &**name)
}

/// The node that fails on every point, and the name that its last error quotes.
fn missing_reference(evidence: &Evidence<'_>) -> Option<(usize, String)> {
    let node = evidence.view.failing_node()?;
    let name = evidence.view.stats(evidence.task, node).reasons().latest()?.missing_name()?;
    Some((node, name))
}

/// True if two names differ in letter case, or by one typing error. Names that differ in a digit, such as `http_4xx` and
/// `http_5xx`, are meant to.
pub(super) fn is_typo(name: &str, other: &str) -> bool {
    let chars = |name: &str| name.to_lowercase().chars().collect::<Vec<char>>();
    let left = chars(name);
    let right = chars(other);
    let mut left = &left[..];
    let mut right = &right[..];
    while let ([a, rest @ ..], [b, other_rest @ ..]) = (left, right)
        && a == b
    {
        left = rest;
        right = other_rest;
    }

    while let ([rest @ .., a], [other_rest @ .., b]) = (left, right)
        && a == b
    {
        left = rest;
        right = other_rest;
    }

    let is_one_edit = match (left, right) {
        ([a, b], [c, d]) => a == d && b == c,
        _ => left.len().max(right.len()) <= 1,
    };
    name != other
        && name.len().min(other.len()) > 1
        && is_one_edit
        && !left.iter().chain(right).any(char::is_ascii_digit)
}

#[cfg(test)]
mod tests {
    use super::is_typo;

    #[test]
    fn a_typo_is_one_edit_of_a_letter() {
        for (name, other) in
            [("cpuu", "cpu"), ("cup", "cpu"), ("CPU", "cpu"), ("dsk", "disk"), ("disc", "disk")]
        {
            assert!(is_typo(name, other) && is_typo(other, name), "{name}");
        }

        for (name, other) in
            [("cpu", "cpu"), ("oom", "mem"), ("http_5xx", "http_4xx"), ("http_errors", "http"), ("a", "b")]
        {
            assert!(!is_typo(name, other), "{name}");
        }
    }
}
