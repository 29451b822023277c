//! Gathers alerts, their history and silences.

use super::{Asked, Page};
use crate::reply::Reply;
use crate::routes::alerts::{Alert, is_inhibited, matchers, silences_of};
use crate::state::Server;
use alert::labels::{self, Matcher};
use alert::{Change, Labels, Topic};
use catalog::{Catalog, Failing, Task};
use console::Place;
use console::alerts::{Outcome, Told};
use console::url::Query;
use hashbrown::HashTable;
use hashbrown::hash_table::Entry;
use model::{EventState, Level, Name, TagSet, Time};
use serde_json::{Map, Value};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Matches the id of an alert, as the API's matchers do.
fn matcher_of(id: &str) -> String {
    labels::write("id", id, false, false)
}

/// The conditions that an address has for alerts.
struct Filter {
    matchers: Vec<Matcher>,
    min_level: Level,
    topic: String,
    task: String,
}

impl Filter {
    fn of(query: &Query) -> Result<Filter, Reply> {
        let texts: Vec<String> =
            query.all("match").filter(|text| !text.is_empty()).map(str::to_owned).collect();
        Ok(Filter {
            matchers: matchers(&texts)?,
            min_level: Level::parse(query.get("level")).unwrap_or(Level::Info).max(Level::Info),
            topic: query.get("topic").to_owned(),
            task: query.get("task").to_owned(),
        })
    }

    fn takes_topic(&self, name: &str, topic: &Topic) -> bool {
        (self.topic.is_empty() || self.topic == name) && topic.level() >= self.min_level
    }

    /// Whether an alert of a topic passes. Its tags are only looked for if a matcher may ask for them.
    fn takes(&self, catalog: &Catalog, (name, topic): (&Name, &Topic), state: &EventState) -> bool {
        let has_labels = || {
            let tags = topic.tags(&state.id).cloned().unwrap_or_else(TagSet::empty);
            let labels = Labels { topic: name, id: &state.id, level: state.level, tags: &tags };
            self.matchers.iter().all(|matcher| matcher.matches(&labels))
        };
        (self.matchers.is_empty() || has_labels())
            && (self.task.is_empty() || task_of(catalog, name, &state.id) == self.task)
    }
}

/// The task that an alert comes from; empty if none is known.
fn task_of(catalog: &Catalog, topic: &Name, id: &str) -> String {
    if let Some(task) = Task::of_topic(topic) {
        return task.to_owned();
    }
    let history = catalog.history();
    let change = history.last(id, topic, Time::MAX).and_then(|number| history.get(number));
    change.map_or_else(String::new, |change| change.task.to_string())
}

/// An event in a topic, with what decides its place in the list.
struct Found<'c> {
    level: Level,
    time: Time,
    number: usize,
    topic: &'c Name,
    state: &'c Arc<EventState>,
}

impl Found<'_> {
    fn key(&self) -> (Reverse<Level>, Reverse<Time>, usize) {
        (Reverse(self.level), Reverse(self.time), self.number)
    }

    /// It is the same alert in another topic. Two tasks may name theirs alike, and have them at the same time.
    fn is(&self, state: &EventState) -> bool {
        let own: &EventState = self.state;
        std::ptr::eq(own, state)
            || (own.time, own.level) == (state.time, state.level)
                && (&own.id, &own.message) == (&state.id, &state.message)
    }
}

/// The numbers of alerts by level from INFO, and those of one page: the worst and latest first.
fn select<'c>(catalog: &'c Catalog, filter: &Filter, page: usize) -> ([usize; 3], Vec<Alert<'c>>) {
    let (mut all, mut counts): (Vec<Found<'c>>, _) = (Vec::new(), [0; 3]);
    // An alert with handlers of its own and a named topic is in two topics. By hash and number, and those found again.
    let (mut known, mut again) = (HashTable::<(u64, usize)>::new(), Vec::new());
    let topics: Vec<(&Name, &Topic)> =
        catalog.topics().filter(|(name, topic)| filter.takes_topic(name, topic)).collect();
    for topic in &topics {
        for state in topic.1.events(filter.min_level).filter(|state| filter.takes(catalog, *topic, state)) {
            let number = all.len();
            if topics.len() > 1 {
                let hash = xxh3_64_with_seed(state.id.as_bytes(), state.time as u64);
                let is_it = |known: &(u64, usize)| known.0 == hash && all[known.1].is(state);
                match known.entry(hash, is_it, |known| known.0) {
                    Entry::Occupied(known) => {
                        again.push((known.get().1, topic.0));
                        continue;
                    }
                    Entry::Vacant(place) => drop(place.insert((hash, number))),
                }
            }
            counts[state.level as usize - 1] += 1;
            all.push(Found { level: state.level, time: state.time, number, topic: topic.0, state });
        }
    }
    // Only this page is sorted: there may be a hundred thousand.
    let length = console::alerts::LENGTH;
    let end = page.saturating_mul(length).min(all.len());
    let start = (page - 1).saturating_mul(length).min(end);
    if end < all.len() {
        all.select_nth_unstable_by_key(end, Found::key);
        all.truncate(end);
    }
    if start < end {
        all.select_nth_unstable_by_key(start, Found::key);
    }
    all.drain(..start);
    all.sort_unstable_by_key(Found::key);
    let mut topics: BTreeMap<usize, Vec<&Name>> =
        all.iter().map(|found| (found.number, vec![found.topic])).collect();
    for (number, topic) in again {
        if let Some(topics) = topics.get_mut(&number) {
            topics.push(topic);
        }
    }
    let whole = |found: &Found<'c>| {
        let is_in = |topic: &Topic| topic.event(&found.state.id).is_some_and(|state| found.is(state));
        let topics = match filter.topic.is_empty() {
            true => topics.remove(&found.number).unwrap_or_default(),
            // The others have not been looked at.
            false => catalog.topics().filter(|(_, topic)| is_in(topic)).map(|(name, _)| name).collect(),
        };
        let tags = topics.iter().find_map(|topic| catalog.topic(topic)?.tags(&found.state.id));
        let tags = tags.cloned().unwrap_or_else(TagSet::empty);
        Alert { state: found.state, topics, tags }
    };
    let shown = all.iter().map(whole).collect();
    (counts, shown)
}

pub async fn alerts(server: &Arc<Server>, asked: &Asked) -> Result<Page, Reply> {
    let filter = Filter::of(&asked.query)?;
    let permit = server.cpu.acquire().await;
    let alerts = permit.run(|| {
        let (catalog, now) = (server.engine.catalog_in_turn(), engine::clock::wall());
        let (counts, found) = select(&catalog, &filter, asked.page());
        let failing = catalog.failing();
        let shown = found.iter().map(|alert| show(server, &catalog, alert, &failing, now)).collect();
        let (query, page) = (asked.query.clone(), asked.page());
        console::alerts::Alerts { query, counts, page, shown, may_change: asked.may_change }
    });
    Ok(Page::new(Place::Alerts, "Alerts", console::alerts::alerts(&alerts)).live())
}

fn pairs(tags: &TagSet) -> Vec<(String, String)> {
    tags.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

fn show(
    server: &Server,
    catalog: &Catalog,
    alert: &Alert<'_>,
    failing: &BTreeMap<(&str, &str), BTreeMap<&str, Failing>>,
    now: Time,
) -> console::alerts::Alert {
    let Alert { state, topics, tags } = alert;
    let history = catalog.history();
    let last = topics.iter().find_map(|topic| Some((*topic, history.last(&state.id, topic, Time::MAX)?)));
    let cause = last.and_then(|(_, number)| history.cause(number));
    let task = topics.first().map_or_else(String::new, |topic| task_of(catalog, topic, &state.id));
    let running = server.engine.running_task(&task);
    let names: Vec<String> = topics.iter().map(|topic| regex::escape(topic)).collect();
    let condition =
        running.and_then(|task| topics.iter().find_map(|topic| task.condition(topic, state.level)));
    let condition = condition.unwrap_or_default();
    let fields: Map<String, Value> =
        cause.and_then(|cause| serde_json::from_str(&cause.fields).ok()).unwrap_or_default();
    let values = fields.into_iter().filter(|(name, _)| condition.contains(&format!("\"{name}\"")));
    let told = |(topic, id): &(Name, Name)| {
        let kind = catalog.topic(topic).and_then(|topic| topic.handler(id)).map(|handler| &handler.spec.kind);
        let lost = catalog.lost(topic, &state.id).find(|lost| lost.handler == *id);
        let trying = failing.get(&(&**topic, state.id.as_str())).and_then(|handlers| handlers.get(&**id));
        let outcome = match (lost, trying) {
            (Some(lost), _) if lost.error.is_empty() => Outcome::Lost(lost.reason.name().to_owned()),
            (Some(lost), _) => Outcome::Lost(lost.error.clone()),
            (None, Some(trying)) => Outcome::Trying(trying.error.clone()),
            (None, None) => Outcome::Told,
        };
        Told { handler: kind.unwrap_or(id).to_string(), outcome }
    };
    let ack = topics.iter().find_map(|name| catalog.topic(name)?.ack(&state.id));
    let lasts = state.duration.saturating_add(now.saturating_sub(state.time).max(0));
    console::alerts::Alert {
        id: state.id.clone(),
        level: state.level,
        message: state.message.clone(),
        since: state.time.saturating_sub(state.duration),
        lasts,
        tags: pairs(tags),
        topics: topics.iter().map(ToString::to_string).collect(),
        task,
        values: values.map(|(name, value)| (name, plain(&value))).collect(),
        condition,
        told: cause.map(|cause| cause.notified.iter().map(told).collect()),
        silences: silences_of(catalog, alert, now).into_iter().map(ToString::to_string).collect(),
        acknowledged: ack.map(|ack| (ack.author.clone(), ack.comment.clone())),
        inhibited: is_inhibited(catalog, alert),
        matcher: matcher_of(&state.id),
        in_topics: labels::write("topic", &names.join("|"), true, false),
    }
}

/// A value of JSON, a text without its quotes.
pub fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

pub async fn history(server: &Arc<Server>, asked: &Asked) -> Result<Page, Reply> {
    let filter = Filter::of(&asked.query)?;
    let permit = server.cpu.acquire().await;
    let history = permit.run(|| {
        let catalog = server.engine.catalog_in_turn();
        let matches = |change: &Change| {
            let in_topic = |topic: &Name| {
                let labels = Labels { topic, id: &change.id, level: change.level, tags: &change.tags };
                (filter.topic.is_empty() || *filter.topic == **topic)
                    && filter.matchers.iter().all(|matcher| matcher.matches(&labels))
            };
            (filter.task.is_empty() || *filter.task == *change.task) && change.topics.iter().any(in_topic)
        };
        let found: Vec<(u64, &Arc<Change>)> =
            catalog.history().iter().filter(|(_, change)| matches(change)).collect();
        let (length, page) = (console::history::LENGTH, asked.page());
        let shown = found.iter().skip((page - 1) * length).take(length).map(|(number, change)| {
            let lost = catalog.history().lost(*number).iter();
            let lost = lost
                .map(|lost| format!("delivery to {} failed: {} {}", lost.handler, lost.reason, lost.error));
            let silenced = (!change.silence.is_empty()).then(|| format!("silenced by {}", change.silence));
            let inhibited = change.inhibited.then(|| "inhibited by another alert".to_owned());
            console::history::Change {
                id: change.id.to_string(),
                time: change.time,
                from: change.previous_level,
                to: change.level,
                message: change.message.clone(),
                task: change.task.to_string(),
                lasted: change.duration,
                remarks: silenced.into_iter().chain(inhibited).chain(lost).collect(),
                matcher: matcher_of(&change.id),
            }
        });
        console::history::History {
            query: asked.query.clone(),
            total: found.len(),
            page,
            shown: shown.collect(),
        }
    });
    Ok(Page::new(Place::Alerts, "History", console::history::history(&history)).live())
}
