//! Gathers the page of one alert.

use super::firing::{FiringAlerts, TopicAlert, distinct, plain, refresh};
use super::{Page, PageRequest, rule};
use alert_types::labels::quoted;
use alert_types::{LostDelivery, Role};
use alerting::plan::Reason;
use alerting::{Alerting, explain};
use api::Server;
use api::merged_alerts::MergedAlert;
use api::operations::ACKNOWLEDGE;
use api::pagers::acknowledgement_warnings;
use api::reply::Reply;
use catalog::Status;
use console_pages::Place;
use console_pages::alert::{Detail, Receiver, Silence, host};
use http::Method;
use insight::current::ShownAlerts;
use insight::names;
use model::{Event, Name, TagSet, Time};
use serde_json::{Map, Value};
use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

const OCCURRENCES_MAX: usize = 10;
const RELATED_MAX: usize = 8;

/// The member that has the chart may hang. A later update of the page then shows the chart.
const CHART_TIMEOUT: Duration = Duration::from_secs(1);

pub async fn alert(server: &Arc<Server>, request: &PageRequest) -> Result<Page, Reply> {
    let topic = request.query.get("topic");
    let id = request.query.get("id");
    let permit = server.cpu.acquire().await;
    let mut shown = ShownAlerts::default();
    let found = permit.run(|| {
        let catalog = server.engine.catalog_in_turn();
        let firing = FiringAlerts::new(server, &catalog);
        let found = firing.get(topic, id, request.query.get("task"))?;
        shown.add(found.alert);
        Some(detail(server, &firing, &found))
    });

    // A link in an old notification can outlive its alert.
    let Some(mut detail) = found else {
        let search = format!("id={}", quoted(id));
        return Err(Reply::see_other(&console_pages::url::page(&["history"], &[("q", &search)])));
    };

    let chart = timeout(CHART_TIMEOUT, server.engine.alert_chart(&detail.alert.topic, id));
    let (chart, current) = tokio::join!(chart, shown.fetch(&server.engine));
    detail.chart = chart.ok().flatten();
    refresh(&mut detail.alert, &current);
    detail.query = request.query.clone();

    detail.range = match (&detail.chart, request.query.get("range")) {
        (Some(chart), "15m") => Some(last(chart, 15 * 60_000_000_000)),
        (Some(chart), "24h") => {
            let tags =
                TagSet::new(detail.alert.tags.iter().map(|(name, value)| (name.as_str(), value.as_str())));
            Some(rule::day(server, &detail.task, &tags, chart).await)
        }
        _ => None,
    };

    detail.may_act = request.may(server, &Method::POST, ACKNOWLEDGE);
    Ok(Page::new(Place::Alerts, id, console_pages::alert::alert(&detail)).live())
}

/// The last nanoseconds of a chart.
fn last(chart: &chart::Chart, nanos: i64) -> chart::Chart {
    let start = chart.span().map_or(0, |(_, end)| end.saturating_sub(nanos));
    let mut chart = chart.clone();
    for line in chart.lines.iter_mut() {
        line.points.retain(|(time, _)| *time >= start);
    }
    chart
}

fn detail(server: &Server, firing: &FiringAlerts<'_>, found: &TopicAlert<'_>) -> Detail {
    let catalog = firing.catalog;
    let now = firing.now;
    let merged = firing.merged(found);
    let alerting::Alert { state, source, annotations, .. } = found.alert;
    let (condition, _) = firing.cause(found);
    let mut annotations: Map<String, Value> =
        annotations.iter().map(|(name, text)| (name.to_owned(), Value::from(text))).collect();
    annotations.retain(|_, text| *text != state.message && *text != state.details);

    let silence = |id: &Name| {
        let spec = &catalog.silences().get(id)?.spec;
        Some(Silence {
            id: id.to_string(),
            author: spec.author.clone(),
            comment: spec.comment.clone(),
            until: spec.window(now).1,
        })
    };

    let row = firing.row(found);
    Detail {
        since: state.begun(),
        task: source.task.to_string(),
        is_stopped: catalog.task(&source.task).is_some_and(|task| task.status == Status::Disabled),
        condition,
        rule_number: firing.prometheus_rule(found).map(|(number, _)| number),
        details: state.description().to_owned(),
        runbook: annotations.get(Event::RUNBOOK).map_or_default(plain),
        annotations: annotations.iter().map(|(name, text)| (name.clone(), plain(text))).collect(),
        acknowledged: merged.ack().map(|ack| (ack.author.clone(), ack.comment.clone(), ack.time)),
        pager_warnings: acknowledgement_warnings(&merged).into_iter().collect(),
        silences: merged.silences(now).iter().filter_map(silence).collect(),
        quick_silences: quick_silences(found, &row),
        group: rule::matchers_of(&found.alert.tags).join(" "),
        receivers: receivers(&merged, now),
        timeline: insight::timeline(&server.engine, catalog, &state.id, &source.task, OCCURRENCES_MAX),
        related: related(firing, found),
        alert: row,
        ..Detail::default()
    }
}

fn quick_silences(
    found: &TopicAlert<'_>,
    row: &console_pages::alerts::Alert,
) -> Vec<(&'static str, Vec<String>)> {
    let equal = |label: &str, value: &str| format!("{label}={}", quoted(value));
    let labels = found.labels();

    // A tag hides the derived label with its name.
    let rule = match labels.tags.get("alertname") {
        Some(name) if labels.task.is_empty() || found.alert.source.is_prometheus() => {
            Some(equal("alertname", name))
        }
        _ if labels.task.is_empty() || labels.tags.get("task").is_some() => None,
        _ => Some(equal("task", labels.task)),
    };

    let scope = rule.clone().unwrap_or_else(|| equal("topic", labels.topic));
    let mut silences = vec![("This alert", vec![equal("id", labels.id), scope])];
    silences.extend(host(&row.tags).map(|(tag, name)| ("This host", vec![equal(tag, name)])));
    silences.extend(rule.map(|rule| ("This rule", vec![rule])));
    silences
}

/// Other alerts of the same host or instance, and then those of the same rule.
fn related(firing: &FiringAlerts<'_>, found: &TopicAlert<'_>) -> Vec<console_pages::alerts::Alert> {
    let source =
        ["host", "instance", "pod"].into_iter().find_map(|key| Some((key, found.alert.tags.get(key)?)));
    let others = || {
        firing
            .all()
            .filter(|other| other.rule() != found.rule() || other.alert.state.id != found.alert.state.id)
    };

    let of_source =
        others().filter(|other| source.is_some_and(|(key, value)| other.alert.tags.get(key) == Some(value)));
    let all = distinct(of_source.chain(others().filter(|other| other.rule() == found.rule())));
    let mut rows: Vec<_> = all.take(RELATED_MAX).map(|other| firing.row(&other)).collect();
    rows.sort_by_key(|row| Reverse(row.level));
    rows
}

/// The handlers of the alert's topics, and the receivers of its groups in the routing tree.
fn receivers(alert: &MergedAlert<'_>, now: Time) -> Vec<Receiver> {
    let first = alert.first();
    let topics = alert.topics();
    let lost = alert.lost();
    let explained = alert.alerting.explain(&first.state.id, now);
    let own = explained
        .iter()
        .filter(|topic| topics.contains(topic.topic) && topic.alert.source.task == first.source.task);

    // The topics and the receivers that these forward to are listed instead.
    let all = own
        .flat_map(|topic| &topic.receivers)
        .filter(|status| !matches!(status.handler.role, Role::Route | Role::Publish(_)));
    all.map(|status| receiver(alert.alerting, status, &lost, now)).collect()
}

fn receiver(
    alerting: &Alerting,
    status: &explain::ReceiverExplanation<'_>,
    lost: &[&LostDelivery],
    now: Time,
) -> Receiver {
    let spec = &status.handler.spec;
    let lost = lost.iter().find(|lost| lost.topic == status.topic && lost.handler == spec.id);
    let (progress, error) = match (&status.pending, lost) {
        (Some(pending), _) => (format!("{} is pending.", pending.level.name()), pending.error.as_str()),
        (_, Some(lost)) => ("Dropped.".to_owned(), lost.why()),
        _ if status.reason == Reason::Unwanted && !spec.matching.is_empty() => {
            (format!("Accepts only alerts with {}.", spec.matching), "")
        }
        _ if status.is_behind => ("Not sent.".to_owned(), ""),
        _ if status.sent.is_some() => ("Delivered.".to_owned(), ""),
        _ => ("Nothing is pending.".to_owned(), ""),
    };

    let plan = match &status.hold {
        Some(hold) => Some(format!(" Held back: {}.", names::hold(hold))),
        None => status.due.filter(|due| *due > now).and_then(|due| describe_next(status.reason, due - now)),
    };

    Receiver {
        sent: status.sent.map(|sent| (sent.level, sent.at)),
        status: format!("{progress}{}", plan.unwrap_or_default()),
        error: error.to_owned(),
        name: names::receiver(alerting, &status.topic, &spec.id),
        topic: status.topic.to_string(),
        handler: spec.id.to_string(),
    }
}

fn describe_next(reason: Reason, wait: i64) -> Option<String> {
    let what = match reason {
        Reason::Firing | Reason::Resolved => "The next notification of its group",
        Reason::Reminder => "A reminder",
        Reason::Escalation => "The escalation",
        Reason::Acknowledged => "The acknowledgement",
        Reason::UpToDate | Reason::Queued | Reason::Held | Reason::Unwanted => return None,
    };
    Some(format!(" {what} is due in {}.", console_pages::text::span(wait)))
}
