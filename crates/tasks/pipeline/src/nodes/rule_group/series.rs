//! Turns tracked alerts into points for the alert nodes, and into series for the store.

use super::{LEVEL_FIELD, PENDING_FIELD, RULE_FIELD, VALUE_FIELD};
use crate::edge::Run;
use crate::node::Cx;
use crate::rule_state::status::{GroupStatus, RuleStatus, TrackedAlert};
use model::{Column, Event, Field, Level, Origin, OriginColumn, Rows, TagColumn, TagSet};
use prometheus_rules::RuleKey;
use prometheus_rules::results::{ALERTS_FOR_STATE, NAME_LABEL};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A point for each of some alerts of a rule. Their measurement is the rule's name.
pub(super) fn points(
    cx: &mut Cx<'_>,
    key: RuleKey,
    name: &str,
    rule: &RuleStatus,
    alerts: &[&TrackedAlert],
) -> Run {
    let origin = Arc::new(Origin { db: "".into(), rp: "".into(), name: name.into() });
    let tags: Vec<TagSet> = alerts.iter().map(|alert| alert.latest.tags.clone()).collect();
    let groups: Vec<u32> = tags.iter().map(|tags| cx.regroup(tags, &origin)).collect();
    let count = tags.len();

    let rows = Rows {
        origins: OriginColumn::One(origin),
        ordinals: Arc::new((0..count as u32).collect()),
        tags: TagColumn::Sets(Arc::new(tags)),
        times: Arc::new(vec![rule.evaluated_at; count]),
        fields: fields(key, rule, alerts),
    };
    Run { rows, groups_end: groups.iter().max().map_or(0, |last| last + 1), groups: Arc::new(groups) }
}

/// Sorted by name.
fn fields(key: RuleKey, rule: &RuleStatus, alerts: &[&TrackedAlert]) -> Vec<Field> {
    let mut annotations: BTreeMap<&str, Column> = BTreeMap::new();
    let mut levels = Column::default();
    let mut pending_starts: Option<Column> = None;
    let mut keys = Column::default();
    let mut values = Column::default();

    for (row, TrackedAlert { latest, absent_since, .. }) in alerts.iter().enumerate() {
        for (name, text) in latest.annotations.iter() {
            let column = annotations.entry(name).or_default();
            column.pad(row);
            column.push_str(text);
        }

        let level = if absent_since.is_some() { Level::Ok } else { latest.level };
        levels.push_str(level.name());
        keys.push_int(key.number());

        if let Some(since) =
            rule.assessment().and_then(|assessment| assessment.pending_since.get(&latest.tags))
        {
            let column = pending_starts.get_or_insert_default();
            column.pad(row);
            column.push_int(*since);
        }

        // Handlers send fields as JSON, which has no NaN and no infinity.
        if latest.value.is_finite() {
            values.push_float(latest.value);
        } else {
            values.push_missing();
        }
    }

    let annotations =
        annotations.into_iter().map(|(name, column)| (format!("{}{name}", Event::ANNOTATION_PREFIX), column));
    let own = [
        (LEVEL_FIELD, Some(levels)),
        (PENDING_FIELD, pending_starts),
        (RULE_FIELD, Some(keys)),
        (VALUE_FIELD, Some(values)),
    ];
    let columns =
        annotations.chain(own.into_iter().filter_map(|(name, column)| Some((name.to_owned(), column?))));

    let field = |(name, mut column): (String, Column)| {
        column.pad(alerts.len());
        Field { name: name.into(), column: Arc::new(column) }
    };
    columns.map(field).collect()
}

/// `ALERTS` and `ALERTS_FOR_STATE`, with their values. Rules with equal alerts share their series.
pub(super) fn alert_series(status: &GroupStatus) -> Vec<(TagSet, f64)> {
    let mut series = BTreeMap::new();
    for alert in status.rules.values().flat_map(RuleStatus::active_alerts) {
        let labels = &alert.latest.labels;
        series.insert(labels.with(NAME_LABEL, "ALERTS").with("alertstate", alert.state.name()), 1.0);
        series.insert(labels.with(NAME_LABEL, ALERTS_FOR_STATE), (alert.active_at / 1_000_000_000) as f64);
    }
    series.into_iter().collect()
}
