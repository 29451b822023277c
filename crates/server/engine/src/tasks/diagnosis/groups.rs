//! Groupings that merge series which differ.

use super::Evidence;
use super::input::is_typo;
use model::{Name, Row, Value};
use pipeline::Task;
use pipeline::nodes::alert::{Alert, CONFLICT};

/// The tag with the name of a scraped metric.
pub(super) const METRIC_NAME: &str = "__name__";

/// The `from` nodes whose points have none of the grouping tags, or a misspelled one. One absent tag of several often does
/// no harm.
pub(super) fn absent_tags(evidence: &Evidence<'_>) -> Vec<String> {
    evidence.task.sources.iter().filter_map(|source| absent_tag(evidence, source)).collect()
}

fn absent_tag(evidence: &Evidence<'_>, source: &pipeline::node::needs::Source) -> Option<String> {
    let task = evidence.task;
    let grouping = &task.operators[source.node].as_ref()?.by_out.tags;
    evidence.samples(source).next()?;
    let known: Vec<&Name> = evidence.samples(source).flat_map(|sample| sample.tags.keys()).collect();
    let absent: Vec<&Name> = grouping.iter().filter(|tag| !known.contains(tag)).collect();
    let node = &task.names[source.node];

    let typo = absent.iter().find_map(|tag| Some((tag, known.iter().find(|known| is_typo(tag, known))?)));
    if let Some((tag, near)) = typo {
        return Some(format!("{node} groups by {tag:?}, which no point has; did you mean {near:?}?"));
    }

    let others: Vec<&str> = known.iter().map(|tag| &***tag).filter(|tag| *tag != METRIC_NAME).collect();
    if absent.len() != grouping.len() || others.is_empty() {
        return None;
    }
    let tag = absent.first()?;
    Some(format!(
        "{node} groups by {tag:?}, which no point has, so all series share one group; group by a tag that they have: {}",
        others.join(", ")
    ))
}

/// The alert nodes whose groups can have several series.
pub(super) fn shared_alerts(task: &Task) -> Vec<usize> {
    let is_shared = |at: &usize| {
        let is_by_series = task.operators[*at]
            .as_ref()
            .is_some_and(|operator| operator.by_in.all && operator.by_in.exclude.is_empty());
        task.graph.nodes[*at].downcast::<Alert>().is_some() && !is_by_series
    };
    (0..task.names.len()).filter(is_shared).collect()
}

/// Describes a row that an alert node shows, if it is a conflict.
pub(super) fn conflict(node: &str, row: &Row) -> Option<String> {
    if &*row.name != CONFLICT {
        return None;
    }
    let values = row.values.first()?;
    let mut raising = Vec::new();
    let mut lowering = Vec::new();
    for (tag, value) in row.columns.iter().zip(values) {
        let Some(Value::Str(value)) = value else { continue };
        raising.push(format!("{tag}={}", row.tags.get(tag).unwrap_or_default()));
        lowering.push(format!("{tag}={value}"));
    }

    Some(format!(
        "series with opposite levels share one alert of {node}: {} keeps resetting what {} raises; group by {} too",
        lowering.join(","),
        raising.join(","),
        row.columns.join(" or ")
    ))
}
