//! States a group's latest value and its thresholds, and where those come from.

use super::{Case, step, timed_step};
use crate::thresholds::LoadedThreshold;
use api_types::{Stage, Step};
use catalog::Catalog;
use engine::summaries::{GroupSummary, is_silent, last_point};
use model::Level;
use serde_json::Value;

/// A number with the unit of the value that an alert node compares.
pub(super) fn number(case: &Case<'_>, title: &str, value: f32) -> String {
    chart::number(value.into(), chart::unit_of(title, case.task.graph.word_after(title)))
}

/// `None` for an alert that compares no number.
pub(super) fn latest(case: &Case<'_>, catalog: &Catalog, group: &GroupSummary) -> Option<Step> {
    let title = case.task.graph.nodes[group.node].definition.traced()?;
    let value = group.readings.latest.filter(|value| !case.task.graph.is_never(&title, *value))?;
    let name = match &*title {
        "value" => title.clone(),
        "emitted" => "count of points".to_owned(),
        _ => format!("value of {title}"),
    };
    let mut text = format!("The latest {name} is {}.", number(case, &title, value));

    // Each threshold with its level, and with its source.
    let mut thresholds = Vec::new();
    for (level, threshold) in Level::ALL[1..].iter().zip(group.readings.thresholds) {
        let Some(threshold) = threshold else { continue };
        let shown = format!("{} for {}", number(case, &title, threshold), level.name());
        thresholds.push((shown, source(case, catalog, group, *level, threshold)));
    }

    for alike in thresholds.chunk_by(|(_, source), (_, next)| source == next) {
        let shown: Vec<&str> = alike.iter().map(|(shown, _)| shown.as_str()).collect();
        text += &format!(" The threshold is {}, {}.", shown.join(" and "), alike[0].1);
    }

    let activity = &group.readings.activity;
    let is_stale = case.is_now && is_silent(activity, case.at, case.task.alert_lookback().1);
    Some(match last_point(activity, case.at).filter(|_| is_stale) {
        Some(last) => timed_step(Stage::Condition, None, last, |time| {
            format!("{text} No point has reached the alert since {time}.")
        }),
        None => step(Stage::Condition, None, text),
    })
}

fn source(case: &Case<'_>, catalog: &Catalog, group: &GroupSummary, level: Level, threshold: f32) -> String {
    let Some(loaded) = LoadedThreshold::of(case.task, group.node, level) else {
        return "from the script".to_owned();
    };
    let key = loaded.key;
    let Some(name) = loaded.table else {
        return format!("from the key {key} of {}, or else the script", loaded.sideload.source);
    };

    let table = catalog.tables().get(name);
    let cell = |row: &str| table?.get(row)?.get(key);
    match loaded
        .rows(&group.group.tags, table.map(|table| &**table))
        .into_iter()
        .find(|row| cell(row).is_some())
    {
        Some(row) if cell(&row).and_then(as_number) == Some(threshold) => {
            format!("from the row {row:?} of the table {name}")
        }
        None if loaded.sideload.default_number(key).map(|default| default as f32) == Some(threshold) => {
            format!("from the script, as the table {name} has no row for it")
        }
        _ => format!("from the key {key} of the table {name}"),
    }
}

fn as_number(cell: &Value) -> Option<f32> {
    let number = cell.as_f64().or_else(|| cell.as_str()?.parse().ok())?;
    Some(number as f32)
}
