//! Finds firing alerts for the console's lists. There may be a hundred thousand, so only those on a page are looked at closely.

use super::search::Subject;
use crate::routes::alerts::{Alert, is_inhibited, silences_of};
use crate::state::Server;
use alert::{Labels, Topic};
use catalog::{Catalog, Task};
use hashbrown::{HashMap, HashSet};
use model::{EventState, Level, Name, TagSet, Time};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

pub struct Firing<'c> {
    pub catalog: &'c Catalog,
    pub now: Time,
    server: &'c Server,
    publishers: BTreeMap<String, Vec<Name>>,
    /// The topics that can have the same alert as another topic.
    overlapping: HashSet<&'c str>,
    no_tags: TagSet,
}

/// An alert in one topic.
#[derive(Clone, Copy)]
pub struct Found<'c> {
    pub topic: &'c Name,
    pub state: &'c Arc<EventState>,
    pub tags: &'c TagSet,
    /// The name of its task, or else its `alertname` or its topic.
    pub rule: &'c str,
    /// Another topic may have it too.
    may_repeat: bool,
}

/// The same for an alert in all of its topics. Two tasks may use the same id, but hardly with the same message and time.
type Identity<'c> = (&'c str, Time, Level, &'c str);

impl<'c> Found<'c> {
    pub fn identity(&self) -> Identity<'c> {
        (&self.state.id, self.state.time, self.state.level, &self.state.message)
    }

    pub fn subject(&self) -> Subject<'c> {
        let labels =
            Labels { topic: self.topic, id: &self.state.id, level: self.state.level, tags: self.tags };
        Subject { labels, rule: self.rule, message: &self.state.message }
    }
}

/// Drops alerts that were seen in another topic.
pub fn distinct<'c>(all: impl Iterator<Item = Found<'c>>) -> impl Iterator<Item = Found<'c>> {
    let mut seen = HashSet::new();
    all.filter(move |one| !one.may_repeat || seen.insert(one.identity()))
}

/// A JSON value as text: a string without its quotes.
pub fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// The topics of tasks that have several, and both ends of handlers that forward alerts.
fn overlapping<'c>(catalog: &'c Catalog, publishers: &BTreeMap<String, Vec<Name>>) -> HashSet<&'c str> {
    let mut counts: HashMap<&Name, usize> = HashMap::new();
    publishers.values().flatten().for_each(|task| *counts.entry(task).or_default() += 1);
    let mut found = HashSet::new();
    for (name, topic) in catalog.topics() {
        let targets = || topic.handlers().iter().flat_map(|handler| handler.role.topics());
        let has_siblings = publishers.get(&**name).into_iter().flatten().any(|task| counts[task] > 1);
        if has_siblings || targets().next().is_some() {
            found.extend(targets().chain([name]).map(|name| &**name));
        }
    }
    found
}

impl<'c> Firing<'c> {
    pub fn new(server: &'c Server, catalog: &'c Catalog) -> Firing<'c> {
        let (now, publishers) = (engine::clock::wall(), server.engine.publishers());
        let overlapping = overlapping(catalog, &publishers);
        Firing { catalog, now, server, publishers, overlapping, no_tags: TagSet::empty() }
    }

    pub fn all(&self) -> impl Iterator<Item = Found<'_>> {
        self.catalog.topics().flat_map(|(name, topic)| self.of_topic(name, topic))
    }

    fn of_topic<'a>(&'a self, name: &'a Name, topic: &'a Topic) -> impl Iterator<Item = Found<'a>> {
        let (only, may_repeat) = (self.only_task(name), self.overlapping.contains(&**name));
        topic.firing().map(move |(state, tags)| Found {
            may_repeat,
            ..self.found(name, state, tags, only.or_else(|| self.task(name, &state.id)))
        })
    }

    fn overlapping_topics(&self) -> impl Iterator<Item = (&Name, &Topic)> {
        self.catalog.topics().filter(|(name, _)| self.overlapping.contains(&***name))
    }

    /// An alert at any level. Without a topic, the worst one with that id.
    pub fn get(&self, topic: &str, id: &str) -> Option<Found<'_>> {
        let topics = self.catalog.topics().filter(|(name, _)| topic.is_empty() || ***name == *topic);
        let found = topics.filter_map(|(name, topic)| {
            Some(self.found(name, topic.shared_event(id)?, topic.tags(id), self.task(name, id)))
        });
        found.max_by_key(|found| found.state.level)
    }

    fn found<'a>(
        &'a self,
        topic: &'a Name,
        state: &'a Arc<EventState>,
        tags: Option<&'a TagSet>,
        task: Option<&'a str>,
    ) -> Found<'a> {
        let tags = tags.unwrap_or(&self.no_tags);
        Found {
            topic,
            state,
            tags,
            rule: task.or_else(|| tags.get("alertname")).unwrap_or(topic),
            may_repeat: true,
        }
    }

    fn only_task<'a>(&'a self, topic: &'a str) -> Option<&'a str> {
        match self.publishers.get(topic).map(Vec::as_slice) {
            Some([task]) => Some(&**task),
            _ => Task::of_topic(topic),
        }
    }

    pub fn task<'a>(&'a self, topic: &'a str, id: &str) -> Option<&'a str> {
        let history = self.catalog.history();
        let recorded = || Some(&*history.get(history.last(id, topic, Time::MAX)?)?.task);
        recorded().filter(|task| !task.is_empty()).or_else(|| self.only_task(topic))
    }

    /// Whether it is acknowledged, silenced or inhibited in its topic.
    pub fn is_handled(&self, found: &Found<'_>) -> bool {
        let (catalog, state) = (self.catalog, found.state);
        catalog.topic(found.topic).is_some_and(|topic| topic.ack(&state.id).is_some())
            || catalog.silences().covering(&found.subject().labels, self.now).is_some()
            || catalog.unsettled().keys().next().is_some()
                && is_inhibited(
                    catalog,
                    &Alert { state, topics: vec![found.topic], tags: found.tags.clone() },
                )
    }

    /// The alerts that are handled in one topic, but still notify in another.
    pub fn partly_handled(&self) -> HashSet<Identity<'_>> {
        let all = || self.overlapping_topics().flat_map(|(name, topic)| self.of_topic(name, topic));
        let handled: HashSet<_> =
            all().filter(|one| self.is_handled(one)).map(|one| one.identity()).collect();
        if handled.is_empty() {
            return handled;
        }
        let others = all().filter(|one| handled.contains(&one.identity()) && !self.is_handled(one));
        others.map(|one| one.identity()).collect()
    }

    /// The alert in all topics that have it.
    pub fn whole<'a>(&'a self, found: &Found<'a>) -> Alert<'a> {
        let Found { topic, state, tags, may_repeat, .. } = *found;
        if !may_repeat {
            return Alert { state, topics: vec![topic], tags: tags.clone() };
        }
        let is_same = |other: &EventState| {
            (other.time, other.level, &other.message) == (state.time, state.level, &state.message)
        };
        let topics = self.catalog.topics().filter(|(_, topic)| topic.event(&state.id).is_some_and(is_same));
        Alert { state, topics: topics.map(|(name, _)| name).collect(), tags: tags.clone() }
    }

    /// The condition of the alert's level, and the fields of the point that reached it.
    pub fn cause(&self, found: &Found<'_>) -> (String, Map<String, Value>) {
        let (history, Found { topic, state, .. }) = (self.catalog.history(), found);
        let cause = history.last(&state.id, topic, Time::MAX).and_then(|number| history.cause(number));
        let task = self.server.engine.running_task(found.rule);
        (
            task.and_then(|task| task.condition(topic, state.level)).unwrap_or_default(),
            cause.and_then(|cause| serde_json::from_str(&cause.fields).ok()).unwrap_or_default(),
        )
    }

    pub fn row(&self, found: &Found<'_>) -> console::alerts::Alert {
        let (catalog, alert, state) = (self.catalog, self.whole(found), found.state);
        let (condition, fields) = self.cause(found);
        let mut values: Vec<_> = fields
            .iter()
            .filter_map(|(name, value)| Some((condition.find(&format!("\"{name}\""))?, name, value)))
            .collect();
        values.sort_by_key(|(at, ..)| *at);
        let rounded = |(_, name, value): (usize, &String, &Value)| {
            let number = value.as_f64().map(|number| chart::number(number, chart::unit_of(name)));
            (name.clone(), number.unwrap_or_else(|| plain(value)))
        };
        let topics = || alert.topics.iter().filter_map(|name| Some((*name, catalog.topic(name)?)));
        let states = [
            ("Acknowledged", topics().any(|(_, topic)| topic.ack(&state.id).is_some())),
            ("Silenced", !silences_of(catalog, &alert, self.now).is_empty()),
            ("Inhibited", is_inhibited(catalog, &alert)),
        ];
        let elapsed = if state.level == Level::Ok { 0 } else { self.now.saturating_sub(state.time).max(0) };
        console::alerts::Alert {
            topic: found.topic.to_string(),
            id: state.id.clone(),
            key: json!([state.id, state.level.name(), alert.topics]).to_string(),
            level: state.level,
            message: state.message.clone(),
            lasts: state.duration.saturating_add(elapsed),
            tags: found.tags.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
            values: values.into_iter().map(rounded).collect(),
            states: states.into_iter().filter_map(|(name, holds)| holds.then_some(name)).collect(),
            is_handled: false,
            has_failed_delivery: topics().any(|(name, _)| catalog.lost(name, &state.id).next().is_some()),
        }
    }
}
