//! States a group's latest value and its thresholds, and where those come from.

use super::{Case, step};
use api_types::{Stage, Step};
use catalog::Catalog;
use engine::summaries::GroupSummary;
use model::Level;
use pipeline::nodes::sideload::SideloadDefinition;
use serde_json::Value;

/// A number with the unit of the value that an alert node compares.
pub(super) fn number(title: &str, value: f32) -> String {
    chart::number(value.into(), chart::unit_of(title))
}

/// `None` for an alert that compares no number.
pub(super) fn latest(case: &Case<'_>, catalog: &Catalog, group: &GroupSummary) -> Option<Step> {
    let title = case.task.graph.nodes[group.node].definition.traced()?;
    let value = group.readings.latest.filter(|value| !case.task.graph.is_never(&title, *value))?;
    let name = if title == "value" { String::new() } else { format!(" of {title}") };
    let mut text = format!("The latest value{name} is {}.", number(&title, value));

    // Each threshold with its level, and with its source.
    let mut thresholds = Vec::new();
    for (level, threshold) in Level::ALL[1..].iter().zip(group.readings.thresholds) {
        let Some(threshold) = threshold else { continue };
        let shown = format!("{} for {}", number(&title, threshold), level.name());
        thresholds.push((shown, source(case, catalog, group, *level, threshold)));
    }

    for alike in thresholds.chunk_by(|(_, source), (_, next)| source == next) {
        let shown: Vec<&str> = alike.iter().map(|(shown, _)| shown.as_str()).collect();
        text += &format!(" The threshold is {}, {}.", shown.join(" and "), alike[0].1);
    }
    Some(step(Stage::Condition, None, text))
}

fn source(case: &Case<'_>, catalog: &Catalog, group: &GroupSummary, level: Level, threshold: f32) -> String {
    let graph = &case.task.graph;
    let condition = graph.nodes[group.node].definition.condition(level).unwrap_or_default();

    for node in graph.above(group.node) {
        let Some(sideload) = graph.nodes[node].downcast::<SideloadDefinition>() else { continue };
        let is_threshold = |key: &&str| condition.contains(&format!("\"{key}\""));
        let Some(key) = sideload.numeric_keys().find(is_threshold) else { continue };

        let need = case.task.sideloads.iter().find(|need| need.node == case.task.names[node]);
        let Some(name) = need.and_then(|need| need.table()) else {
            return format!("from the key {key} of {}, or else the script", sideload.source);
        };

        // The node also sees the tags that the alert is not grouped by, so it may have found another row.
        let table = catalog.tables().get(name);
        let cell = |row: &str| table?.get(row)?.get(key);
        let row = sideload.places(&group.group.tags).into_iter().find(|row| cell(row).is_some());
        return match row {
            Some(row) if cell(&row).and_then(as_number) == Some(threshold) => {
                format!("from the row {row:?} of the table {name}")
            }
            None if sideload.default_number(key).map(|default| default as f32) == Some(threshold) => {
                format!("from the script, as the table {name} has no row for it")
            }
            _ => format!("from the key {key} of the table {name}"),
        };
    }
    "from the script".to_owned()
}

fn as_number(cell: &Value) -> Option<f32> {
    let number = cell.as_f64().or_else(|| cell.as_str()?.parse().ok())?;
    Some(number as f32)
}
