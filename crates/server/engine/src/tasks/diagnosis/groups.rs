//! Groupings that merge series which differ, or that separate points which are to be joined.

use super::Evidence;
use super::input::is_typo;
use model::{Name, Row, Value};
use pipeline::Task;
use pipeline::nodes::alert::{Alert, CONFLICT};

/// The tag with the name of a scraped metric.
const METRIC_NAME: &str = "__name__";

/// Messages of each parent after which a join should have matched.
const JOIN_INPUT_MIN: u64 = 10;

/// Nodes below which a join may match rarely, or only much later.
const SELECTIVE: [&str; 5] = ["alert", "changeDetect", "sample", "shift", "where"];

/// The `from` nodes whose points have none of the grouping tags, or a misspelled one. One absent tag of several often does
/// no harm.
pub(super) fn absent_tags(evidence: &Evidence<'_>) -> Vec<String> {
    let task = evidence.task;
    let diagnosis = |source: &pipeline::node::needs::Source| {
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
    };
    task.sources.iter().filter_map(diagnosis).collect()
}

/// The joins that have had much input from all parents, and no output.
pub(super) fn unmatched_joins(evidence: &Evidence<'_>) -> Vec<String> {
    let task = evidence.task;
    let diagnosis = |at: usize| {
        let node = &task.graph.nodes[at];
        let has_input = || node.parents.iter().all(|parent| evidence.emitted(*parent) >= JOIN_INPUT_MIN);
        if node.kind.name != "join" || evidence.emitted(at) > 0 || !has_input() {
            return None;
        }

        let sources = evidence.sources_above(at);
        let filters_fields = sources.iter().any(|source| {
            let mut read = source.filter.iter().flat_map(|filter| filter.references());
            read.any(|name| evidence.samples(source).any(|sample| sample.fields.contains_key(name)))
        });

        let is_selective = |above: &usize| SELECTIVE.contains(&task.graph.nodes[*above].kind.name);
        if filters_fields || task.graph.above(at).iter().any(is_selective) {
            return None;
        }

        let by = &task.operators[at].as_ref()?.by_in;
        let is_scraped = sources
            .iter()
            .flat_map(|source| evidence.samples(source))
            .any(|sample| sample.tags.contains_key(METRIC_NAME));

        let remedy = if by.all && is_scraped && !by.exclude.iter().any(|tag| &**tag == METRIC_NAME) {
            "its groups differ in the tag __name__; use |groupBy(*).exclude('__name__') above it"
        } else {
            "points match only in the same group and at the same time; check the grouping, or set .tolerance()"
        };
        Some(format!("{} has never matched: {remedy}", task.names[at]))
    };
    (0..task.names.len()).filter_map(diagnosis).collect()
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
