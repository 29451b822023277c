//! Finds firing alerts for the console's lists. There may be a hundred thousand, so only those on a page are looked at closely.

use super::search::Subject;
use alert_types::{Change, Labels};
use alerting::{Alert, Alerting};
use api::Server;
use api::merged_alerts::{MergeKey, MergedAlert};
use catalog::Catalog;
use hashbrown::HashSet;
use insight::current::CurrentMessages;
use model::{Level, Name, Time};
use serde_json::{Map, Value, json};

pub struct FiringAlerts<'c> {
    pub catalog: &'c Catalog,
    pub now: Time,
    server: &'c Server,
    /// The topics that can have the same alert as another topic.
    overlapping: HashSet<&'c Name>,
}

/// An alert in one topic.
#[derive(Clone, Copy)]
pub struct TopicAlert<'c> {
    pub topic: &'c Name,
    pub alert: &'c Alert,
    alerting: &'c Alerting,
    /// Another topic may have it too.
    may_repeat: bool,
}

impl<'c> TopicAlert<'c> {
    pub fn merge_key(&self) -> MergeKey<'c> {
        MergeKey::of(self.alert)
    }

    pub fn labels(&self) -> Labels<'c> {
        self.alerting.labels(self.topic, self.alert)
    }

    pub fn rule(&self) -> &'c str {
        self.labels().rule()
    }

    pub fn subject(&self) -> Subject<'c> {
        Subject { labels: self.labels(), message: &self.alert.state.message }
    }

    /// Its changes with their numbers, the latest first.
    pub fn changes(self) -> impl Iterator<Item = (u64, &'c Change)> {
        let task = &self.alert.source.task;
        self.alerting.history.of_alert(&self.alert.state.id).rev().filter(move |(_, change)| {
            let is_of_other_task = change.task != *task && !change.task.is_empty() && !task.is_empty();
            change.topics.contains(self.topic) && !is_of_other_task
        })
    }
}

/// Drops alerts that were seen in another topic.
pub fn distinct<'c>(all: impl Iterator<Item = TopicAlert<'c>>) -> impl Iterator<Item = TopicAlert<'c>> {
    let mut seen = HashSet::new();
    all.filter(move |found| !found.may_repeat || seen.insert(found.merge_key()))
}

/// Gives a row the message of its alert's latest point.
pub fn refresh(row: &mut console_pages::alerts::Alert, current: &CurrentMessages) {
    if let Some(message) = current.get(&row.source, &row.id) {
        row.message = message.to_owned();
    }
}

/// A JSON value as text: a string without its quotes.
pub fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// The open topics of the tasks that have firing alerts in more than one.
fn overlapping(catalog: &Catalog) -> HashSet<&Name> {
    let topics = &catalog.alerting().topics;
    let is_open = |topic: &str| topics.get(topic).is_some_and(|topic| topic.is_open());
    let firing: Vec<_> = topics.firing_tasks().filter(|(_, topic)| is_open(topic)).collect();
    let of_tasks = firing.chunk_by(|(task, _), (next, _)| task == next);
    of_tasks.filter(|topics| topics.len() > 1).flatten().map(|(_, topic)| topic).collect()
}

impl<'c> FiringAlerts<'c> {
    pub fn new(server: &'c Server, catalog: &'c Catalog) -> FiringAlerts<'c> {
        FiringAlerts { catalog, now: engine::clock::wall(), server, overlapping: overlapping(catalog) }
    }

    pub fn all(&self) -> impl Iterator<Item = TopicAlert<'_>> {
        self.catalog.topics().flat_map(|(name, _)| self.of_topic(name))
    }

    fn of_topic<'a>(&'a self, topic: &'a Name) -> impl Iterator<Item = TopicAlert<'a>> {
        let alerting = self.catalog.alerting();
        let may_repeat = self.overlapping.contains(&topic);
        let firing = self.catalog.topic(topic).into_iter().flat_map(|topic| topic.firing());
        firing.map(move |(_, alert)| TopicAlert { topic, alert, alerting, may_repeat })
    }

    /// The alerts with an ID, at any level.
    fn with_id<'a>(&'a self, id: &'a str) -> impl Iterator<Item = (&'a Name, &'a Alert)> {
        self.catalog
            .topics()
            .flat_map(move |(name, topic)| topic.with_id(id).iter().map(move |alert| (name, alert)))
    }

    /// The worst alert with an ID. An empty topic or task stands for any.
    pub fn get<'a>(&'a self, topic: &str, id: &'a str, task: &str) -> Option<TopicAlert<'a>> {
        // Links in routed notifications have `alertname` here, which need not be a task.
        let is_task = self.catalog.task(task).is_some() || self.catalog.alerting().topics.has_firing(task);
        let task = if is_task { task } else { "" };
        let matches = |wanted: &str, name: &str| wanted.is_empty() || wanted == name;
        let found = self
            .with_id(id)
            .filter(|(name, alert)| matches(topic, name) && matches(task, &alert.source.task));
        let (topic, alert) = found.max_by_key(|(_, alert)| alert.level())?;
        Some(TopicAlert { topic, alert, alerting: self.catalog.alerting(), may_repeat: true })
    }

    /// Whether it is acknowledged, silenced or inhibited in its topic.
    pub fn is_handled(&self, found: &TopicAlert<'_>) -> bool {
        found.alert.ack.is_some()
            || self.catalog.silences().covering(&found.labels(), self.now).is_some()
            || found.alerting.is_inhibited(found.topic, found.alert, self.now)
    }

    /// The alerts that are handled in one topic, but still notify in another.
    pub fn partly_handled(&self) -> HashSet<MergeKey<'_>> {
        let all = || self.overlapping.iter().flat_map(|name| self.of_topic(name));
        let handled: HashSet<_> =
            all().filter(|found| self.is_handled(found)).map(|found| found.merge_key()).collect();
        if handled.is_empty() {
            return handled;
        }
        let others = all().filter(|found| handled.contains(&found.merge_key()) && !self.is_handled(found));
        others.map(|found| found.merge_key()).collect()
    }

    /// The alert in all topics that have it.
    pub fn merged<'a>(&'a self, found: &TopicAlert<'a>) -> MergedAlert<'a> {
        let TopicAlert { topic, alert, alerting, may_repeat } = *found;
        if !may_repeat {
            return MergedAlert { alerting, records: vec![(topic, alert)] };
        }
        let records =
            self.with_id(&alert.state.id).filter(|(_, other)| MergeKey::of(other) == found.merge_key());
        MergedAlert { alerting, records: records.collect() }
    }

    /// The condition of the alert's level, and the fields of the point that reached it.
    pub fn cause(&self, found: &TopicAlert<'_>) -> (String, Map<String, Value>) {
        if let Some((_, expr)) = self.prometheus_rule(found) {
            return (expr, Map::new());
        }

        let cause = found.changes().next().and_then(|(number, _)| self.catalog.history().cause(number));
        let task = self.server.engine.running_task(&found.alert.source.task);
        (
            task.and_then(|task| task.condition(found.topic, found.alert.level())).unwrap_or_default(),
            cause.and_then(|cause| serde_json::from_str(&cause.fields).ok()).unwrap_or_default(),
        )
    }

    /// The Prometheus rule of an alert: its number in its group, from 1, and its expression.
    pub fn prometheus_rule(&self, found: &TopicAlert<'_>) -> Option<(usize, String)> {
        let Alert { source, tags, .. } = found.alert;
        let task = self.server.engine.running_task(&source.task)?;
        let rules = &task.rule_group()?.task.group.rules;

        // Rules with one name differ in labels such as `severity`.
        let has_label = |(name, value): (&String, &String)| {
            value.contains("{{") || tags.get(name).unwrap_or_default() == value
        };
        let at = rules
            .iter()
            .position(|rule| *rule.alert == *source.measurement && rule.labels.iter().all(has_label))?;
        Some((at + 1, rules[at].expr.clone()))
    }

    pub fn row(&self, found: &TopicAlert<'_>) -> console_pages::alerts::Alert {
        let alert = self.merged(found);
        let Alert { state, source, tags, .. } = found.alert;
        let (condition, fields) = self.cause(found);
        let mut values: Vec<_> = fields
            .iter()
            .filter_map(|(name, value)| Some((condition.find(&format!("\"{name}\""))?, name, value)))
            .collect();
        values.sort_by_key(|(at, ..)| *at);

        let task = self.server.engine.running_task(&source.task);
        let rounded = |(_, name, value): (usize, &String, &Value)| {
            let unit = chart::unit_of(name, task.as_ref().map_or("", |task| task.graph.word_after(name)));
            let number = value.as_f64().map(|number| chart::number(number, unit));
            (name.clone(), number.unwrap_or_else(|| plain(value)))
        };
        let shares_id = found.alerting.topics.with_id(found.topic, &state.id).len() > 1;

        let states = [
            ("Acknowledged", alert.ack().is_some()),
            ("Silenced", !alert.silences(self.now).is_empty()),
            ("Inhibited", alert.is_inhibited(self.now)),
            ("Muted", alert.is_muted(self.now)),
            ("No receiver", alert.lacks_receiver()),
        ];

        let elapsed = if state.level == Level::Ok { 0 } else { self.now.saturating_sub(state.time).max(0) };
        console_pages::alerts::Alert {
            topic: found.topic.to_string(),
            id: state.id.clone(),
            source: source.task.to_string(),
            task: shares_id.then(|| source.task.to_string()),
            key: json!([state.id, state.level.name(), alert.topics(), source.task]).to_string(),
            level: state.level,
            message: state.message.clone(),
            lasts: state.duration.saturating_add(elapsed),
            tags: tags.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
            values: values.into_iter().map(rounded).collect(),
            states: states.into_iter().filter_map(|(name, holds)| holds.then_some(name)).collect(),
            is_handled: false,
            has_failed_delivery: !alert.lost().is_empty() || !alert.retries().is_empty(),
        }
    }
}
