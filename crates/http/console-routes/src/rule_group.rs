//! Gathers a group of Prometheus rules, and the chart of one rule.

use super::{Page, PageRequest, task_state};
use api::Server;
use api::reply::Reply;
use chart::{Chart, Line, Threshold};
use console_pages::Place;
use console_pages::rule_group::{Health, Rule, RuleAlert, RuleGroup};
use engine::prometheus::RangeSeries;
use engine::rule_files::GroupView;
use engine::rule_health::RuleHealth;
use engine::{GetRuleGroups, TaskView};
use pipeline::nodes::rule_group::alert_id;
use pipeline::rule_state::status::{AlertState, RuleStatus, TrackedAlert};
use prometheus_rules::results::selector;
use prometheus_rules::{GroupTask, RuleKey};
use promql::Comparison;
use std::time::Duration;

const CHART_PERIOD: i64 = 3_600_000_000_000;
const CHART_POINTS: i64 = 240;

/// A chart has as many colors.
const LINES_MAX: usize = 8;

/// How long a page waits for the store.
const CHART_TIMEOUT: Duration = Duration::from_secs(10);

pub async fn group(server: &Server, request: &PageRequest, view: &TaskView, task: &GroupTask) -> Page {
    let group = gather(server, request, view, task).await;
    Page::new(Place::Tasks, &group.id, console_pages::rule_group::group(&group)).live()
}

/// `number` counts the rules of the group from 1. The page is not live, because each update would query the store.
pub async fn rule(
    server: &Server,
    request: &PageRequest,
    view: &TaskView,
    task: &GroupTask,
    number: &str,
) -> Result<Page, Reply> {
    let at = number.parse::<usize>().ok().and_then(|number| number.checked_sub(1));
    let (at, defined) =
        at.and_then(|at| Some((at, task.group.rules.get(at)?))).ok_or_else(Reply::not_found)?;

    let (group, chart) = tokio::join!(gather(server, request, view, task), chart(server, task, defined));
    Ok(Page::new(
        Place::Tasks,
        defined.name(),
        console_pages::rule_group::rule(&group, &group.rules[at], &chart),
    ))
}

async fn gather(server: &Server, request: &PageRequest, view: &TaskView, task: &GroupTask) -> RuleGroup {
    let wanted = GetRuleGroups { task: Some(view.task.id.clone()), with_alerts: true };
    let (mut running, diagnoses) =
        tokio::join!(server.engine.rule_groups(wanted), server.engine.diagnose(view));
    let running = running.pop();

    let (state, problem) = task_state::health(view, diagnoses);

    let keys = task.group.keys();
    let rules =
        keys.iter().zip(&task.group.rules).map(|(key, rule)| shown_rule(task, *key, rule, running.as_ref()));
    RuleGroup {
        id: view.task.id.to_string(),
        name: task.group.name.clone(),
        file: task.file.clone(),
        state,
        problem,
        is_shadow: task.shadow,
        interval: task.interval(),
        evaluated_at: running.as_ref().and_then(|running| running.status.as_ref()?.evaluated_at),
        rules: rules.collect(),
        may_change: request.may_change,
    }
}

fn shown_rule(
    task: &GroupTask,
    key: RuleKey,
    rule: &prometheus_rules::Rule,
    running: Option<&GroupView>,
) -> Rule {
    let status = running.and_then(|running| running.rule_status(key));
    let labels = task.group.labels_of(rule);
    let alert = |alert: &TrackedAlert| {
        let is_own = |name: &str, value: &str| name == "alertname" || labels.get(name) == Some(&value);
        let distinct = alert.latest.labels.iter().filter(|(name, value)| !is_own(name, value));
        let distinct: Vec<String> = distinct.map(|(name, value)| format!("{name}={value}")).collect();
        RuleAlert {
            labels: if distinct.is_empty() { rule.alert.clone() } else { distinct.join(", ") },
            level: (alert.state == AlertState::Firing).then_some(alert.latest.level),
            active_at: alert.active_at,
            value: alert.latest.value,
            address: console_pages::alerts::address(task.topic(), &alert_id(key, &alert.latest.tags)),
        }
    };
    let mut alerts: Vec<RuleAlert> =
        status.into_iter().flat_map(RuleStatus::active_alerts).map(alert).collect();
    alerts.sort_by_key(|alert| alert.level.is_none());

    Rule {
        name: rule.name().to_owned(),
        is_alerting: rule.is_alerting(),
        expr: rule.expr.clone(),
        pending_period: rule.pending_period(),
        keep_firing_for: rule.keep_firing_for(),
        labels: labels.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
        annotations: rule.annotations.clone().into_iter().collect(),
        health: running.map_or(Health::Unknown, |running| health(running, key)),
        alerts,
    }
}

fn health(group: &GroupView, key: RuleKey) -> Health {
    match group.health(key, engine::clock::wall()) {
        RuleHealth::Unknown => Health::Unknown,
        RuleHealth::Ok => Health::Ok,
        RuleHealth::Holding(notice) => Health::Holding(notice.to_owned()),
        RuleHealth::Failing { fault, .. } => Health::Failing(fault.why),
    }
}

/// The last hour of the value that an alerting rule compares, or else of the whole expression.
async fn chart(server: &Server, task: &GroupTask, rule: &prometheus_rules::Rule) -> Result<Chart, String> {
    let store = server.engine.stores().find(&task.store).map_err(|why| why.to_string())?;
    let comparison = promql::comparison(&rule.expr).filter(|_| rule.is_alerting());
    let expr = comparison.as_ref().map_or(&rule.expr, |comparison| &comparison.value);

    let now = engine::clock::wall();
    let query = store.query_range(expr, now - CHART_PERIOD..now, CHART_PERIOD / CHART_POINTS);
    let response = tokio::time::timeout(CHART_TIMEOUT, query).await;
    let response = response.map_err(|_| "There is no chart, because the store is slow.".to_owned())?;
    let mut series = response.map_err(|fault| format!("There is no chart: {}", fault.why))?;
    if series.is_empty() {
        return Err("The expression has returned no series in the last hour.".to_owned());
    }

    let total = series.len();
    series.sort_by(|a, b| rank(b, comparison.as_ref()).total_cmp(&rank(a, comparison.as_ref())));
    series.truncate(LINES_MAX);

    let severity = task.group.labels_of(rule).get("severity").copied().unwrap_or_default();
    let level = server.engine.catalog().alerting().severities().level(severity);
    Ok(Chart {
        title: if total > LINES_MAX {
            format!("The top {LINES_MAX} of {total} series")
        } else {
            "The last hour".to_owned()
        },
        lines: series
            .into_iter()
            .map(|series| Line { name: selector(&series.labels), points: series.values })
            .collect(),
        thresholds: Vec::from_iter(
            comparison.map(|comparison| Threshold { level, value: comparison.threshold }),
        ),
        now: Some(now),
        ..Chart::default()
    })
}

/// Series whose latest values are closest to firing, or else the highest, are drawn.
fn rank(series: &RangeSeries, comparison: Option<&Comparison>) -> f64 {
    let latest = series.values.last().map(|(_, value)| *value).filter(|value| !value.is_nan());
    latest
        .map_or(f64::NEG_INFINITY, |value| comparison.map_or(value, |comparison| comparison.severity(value)))
}
