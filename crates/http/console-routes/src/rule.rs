//! Gathers the groups of a task's alerts from the summaries of all shards.

use super::{PageRequest, search};
use alert_types::labels::quoted;
use alerting::{Alert, Alerting, HoldScope};
use api::Server;
use chart::{Chart, Line};
use console_pages::rule::{Group, Groups, LENGTH, State};
use engine::summaries::{self, GetSummary, GroupSummary, Purpose, TaskSummary, is_silent, last_point};
use hashbrown::{HashMap, HashSet};
use model::{Level, Name, TagSet, Time};
use pipeline::Task;
use pipeline::nodes::alert::Alert as AlertNode;

const HALF_HOUR: i64 = 1_800_000_000_000;

/// Groups with the tags of one alert: one for each alert node.
pub const NODES_MAX: usize = 16;

pub fn matchers_of(tags: &TagSet) -> Vec<String> {
    let prefix = |name: &str| if ["id", "level", "topic"].contains(&name) { "tag:" } else { "" };
    tags.iter().map(|(name, value)| format!("{}{name}={}", prefix(name), quoted(value))).collect()
}

pub async fn list(server: &Server, task: &str, matchers: Vec<String>, limit: usize) -> TaskSummary {
    let request = GetSummary {
        task: task.to_owned(),
        matchers,
        at: engine::clock::wall(),
        purpose: Purpose::List,
        limit,
    };
    server.engine.summary(&request).await
}

fn state(state: summaries::State) -> State {
    match state {
        summaries::State::Ok => State::Ok,
        summaries::State::NoData => State::NoData,
        summaries::State::Pending => State::Pending,
        summaries::State::Firing(level) => State::Firing(level),
    }
}

/// `None` for a task without alert nodes.
pub async fn groups(server: &Server, request: &PageRequest, task: &Task) -> Option<Groups> {
    task.alerts.first()?;
    let matchers: Vec<String> =
        search::split(request.query.get("q")).into_iter().map(str::to_owned).collect();
    let query = request.query.clone();
    let tags = match insight::tag_matchers(&matchers) {
        Ok(tags) => tags,
        Err(why) => return Some(Groups { query, problems: vec![why.to_string()], ..Groups::default() }),
    };
    let mut summary = list(server, &task.id, matchers, LENGTH).await;
    let mut problems = insight::gaps(&server.engine, &summary);

    let lacks = |tag: &str| summary.groups.first().is_some_and(|first| first.group.tags.get(tag).is_none());
    let ungrouped = tags.iter().filter(|(tag, _)| lacks(tag));
    problems.extend(
        ungrouped.map(|(tag, _)| format!("The alert is not grouped by {tag}, so that does not filter.")),
    );

    let shown = server.cpu.acquire().await.run(|| {
        let catalog = server.engine.catalog_in_turn();
        end_resolved(catalog.alerting(), task, &mut summary);
        rows(catalog.alerting(), task, &summary.groups)
    });

    let counts = summary.counts.iter().rev().filter(|(_, count)| **count > 0);
    let counts = counts.map(|(group_state, count)| (state(*group_state), *count)).collect();
    Some(Groups { query, problems, counts, shown })
}

/// A node learns that a user has resolved its alert only with the group's next point.
fn end_resolved(alerting: &Alerting, task: &Task, summary: &mut TaskSummary) {
    let resets = alerting.resets.all().iter().filter(|(_, reset)| reset.level == Level::Ok);
    let alerts = resets.filter_map(|(key, _)| alerting.alert_of_reset(key));
    let own = alerts.filter(|alert| alert.source.task == task.id && !alert.is_firing());
    let resolved: HashSet<(&str, &str)> = own.map(|alert| (&*alert.source.node, &*alert.group)).collect();
    for entry in summary.groups.iter_mut().filter(|entry| matches!(entry.state, summaries::State::Firing(_)))
    {
        if task.names.get(entry.node).is_some_and(|node| resolved.contains(&(&**node, &*entry.group.id()))) {
            summary.counts.entry(entry.state).and_modify(|count| *count -= 1);
            entry.state = summaries::State::Ok;
            *summary.counts.entry(entry.state).or_default() += 1;
        }
    }
}

/// The firing alerts of some groups with their topics, by the ID of the group.
fn firing<'a>(
    alerting: &'a Alerting,
    task: &Task,
    groups: &[GroupSummary],
) -> HashMap<String, Vec<(&'a Name, &'a Alert)>> {
    let firing = groups.iter().filter(|entry| entry.readings.level != Level::Ok);
    let mut found: HashMap<_, _> = firing.map(|entry| (entry.group.id(), Vec::new())).collect();
    if found.is_empty() {
        return found;
    }

    let is_fed = |name: &str| task.nodes_feeding(name).next().is_some();
    for (name, topic) in alerting.topics.iter().filter(|(name, _)| is_fed(name)) {
        for (_, alert) in topic.firing().filter(|(_, alert)| alert.source.task == task.id) {
            if let Some(all) = found.get_mut(&*alert.group) {
                all.push((name, alert));
            }
        }
    }
    found
}

fn rows(alerting: &Alerting, task: &Task, groups: &[GroupSummary]) -> Vec<Group> {
    let firing = firing(alerting, task, groups);
    let now = engine::clock::wall();
    let latency = task.alert_lookback().1;
    let row = |GroupSummary { node, group, state: of_group, readings }: &GroupSummary| {
        let is_own =
            |(topic, _): &&(&Name, &Alert)| task.nodes_feeding(topic).any(|feeding| feeding == *node);
        let own = firing.get(&group.id()).into_iter().flatten().filter(is_own);
        let alert = own.max_by_key(|(_, alert)| alert.source.node == task.names[*node]);
        let hold = |(topic, alert): &(&Name, &Alert)| alerting.hold(HoldScope::Tree, topic, alert, now);
        let node = &task.graph.nodes[*node];

        let is_silent = is_silent(&readings.activity, now, latency);
        let period = node.downcast::<AlertNode>().map_or(0, AlertNode::pending_period);
        let thresholds = Level::ALL[1..].iter().zip(readings.thresholds);
        let title = node.definition.traced().unwrap_or_default();
        let shown =
            |value: f32| if task.graph.is_never(&title, value) { f64::INFINITY } else { value.into() };

        Group {
            tags: group.tags.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            search: matchers_of(&group.tags).join(" "),
            value: readings.latest.map(shown),
            unit: chart::unit_of(&title, task.graph.word_after(&title)),
            title,
            thresholds: thresholds.filter_map(|(level, value)| Some((*level, value?.into()))).collect(),
            state: state(*of_group),
            pending: match readings.pending_since {
                Some(since) if !is_silent => Some((now.saturating_sub(since).min(period), period)),
                _ => None,
            },
            silent_since: if is_silent { last_point(&readings.activity, now) } else { None },
            alert: alert.map(|(topic, alert)| (topic.to_string(), alert.state.id.clone())),
            hold: alert.and_then(hold).map(|hold| insight::names::hold(&hold)),
        }
    };

    // A member that has not applied an edit yet may report another script's nodes.
    let mut rows: Vec<Group> = groups.iter().filter(|entry| entry.node < task.names.len()).map(row).collect();
    rows.sort_by_key(|row| (!matches!(row.state, State::Firing(_)), row.hold.is_some()));
    rows
}

/// The chart of an alert with the worst value of each hour instead of its points.
pub async fn day(server: &Server, task: &str, tags: &TagSet, chart: &Chart) -> Chart {
    let summary = list(server, task, matchers_of(tags), NODES_MAX).await;
    let running = server.engine.running_task(task);
    let title = |node: usize| running.as_ref()?.graph.nodes.get(node)?.definition.traced();
    let group =
        summary.groups.iter().find(|entry| title(entry.node).is_some_and(|title| title == chart.title));
    let now = chart.now.unwrap_or(Time::MAX);
    let hours = group.into_iter().flat_map(|entry| entry.readings.hours());
    let is_never = |value: f32| running.as_ref().is_some_and(|task| task.graph.is_never(&chart.title, value));
    let points = hours.filter_map(|hour| {
        let peak = hour.peak.filter(|peak| !is_never(peak.value))?;
        Some(((hour.start() + HALF_HOUR).min(now), f64::from(peak.value)))
    });
    Chart {
        lines: vec![Line { name: "worst value of each hour".to_owned(), points: points.collect() }],
        ..chart.clone()
    }
}
