//! Shows the alerts of all topics together, and acknowledges them.

use super::recordings::read;
use super::tasks::failed;
use crate::call::{Call, number};
use crate::go_json::member;
use crate::json::{pretty_list, rfc3339, strings};
use crate::query;
use crate::reply::Reply;
use crate::task_request::text;
use alert::labels::Matcher;
use alert::{Ack, Labels};
use api_types::{Acknowledged, Suppressed};
use bytes::Bytes;
use catalog::{Catalog, Failing};
use http::StatusCode;
use model::{EventState, Level, Name, TagSet, Time};
use serde_json::{Value, json};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The length of the list, unless the request gives another.
const LIMIT: i64 = 100;

const LIMIT_MAX: usize = 10_000;

/// Matchers of a request.
const MATCHERS_MAX: usize = 20;
/// The result of [`Catalog::failing`].
type FailingAlerts<'c> = BTreeMap<(&'c str, &'c str), BTreeMap<&'c str, Failing>>;

/// An event in all topics that have it in the same state.
pub struct Alert<'c> {
    pub state: &'c Arc<EventState>,
    pub topics: Vec<&'c Name>,
    pub tags: TagSet,
}

/// Answers with a long list that is made while it is sent. `find` returns the bytes that the content of the list takes, and
/// the content. It is called again when there is room for so much.
pub async fn long_list<T, P: Iterator<Item = Bytes> + Send + 'static>(
    call: Call,
    find: impl Fn(&Call) -> Result<(usize, T), Reply>,
    write: impl FnOnce(T) -> P,
) -> Result<Reply, Reply> {
    let permit = call.server.cpu.acquire().await;
    let bytes = permit.run(|| find(&call).map(|(bytes, _)| bytes))?;
    let share = call.server.answer_memory.reserve(bytes).await?;
    let permit = call.server.cpu.acquire().await;
    let pieces = permit.run(|| find(&call).map(|(_, found)| write(found)))?;
    Ok(Reply::pieces(&call.parts.headers, pieces, share))
}

/// An alert for an answer that is made later. Its texts are those in the topics.
struct Shown {
    state: Arc<EventState>,
    /// Nanoseconds.
    lasts: i64,
    tags: TagSet,
    topics: Vec<Name>,
    silences: Vec<Name>,
    acknowledged: Option<Acknowledged>,
    inhibited: bool,
    suppressed: Vec<Suppressed>,
}

/// GET /alerts
pub async fn list(call: Call) -> Result<Reply, Reply> {
    let write = |(total, alerts): (usize, Vec<Shown>)| {
        pretty_list(&json!({ "total": total }), "alerts", alerts.into_iter().map(Shown::into_alert))
    };
    long_list(call, found, write).await
}

/// The number of all alerts that a request asks for, and those that it shows, with their bytes.
fn found(call: &Call) -> Result<(usize, (usize, Vec<Shown>)), Reply> {
    let texts: Vec<_> = query::all(call.query(), "match").map(|text| text.into_owned()).collect();
    let matchers = matchers(&texts)?;
    let given = call.param("min-level");
    let unknown = || Reply::bad_request(&format!("unknown alert level '{}'", given.to_uppercase()));
    let min_level = if given.is_empty() { Level::Info } else { Level::parse(&given).ok_or_else(unknown)? };
    let offset = usize::try_from(number(call, "offset", 0)?).unwrap_or(0);
    let limit = limit(call)?;
    let now = engine::clock::wall();
    let catalog = call.server.engine.catalog_in_turn();
    let found = find(&catalog, min_level, |labels| matchers.iter().all(|matcher| matcher.matches(labels)));
    let failing = catalog.failing();
    let shown = found.iter().skip(offset).take(limit).map(|alert| show(&catalog, alert, &failing, now));
    let shown: Vec<Shown> = shown.collect();
    Ok((shown.iter().map(Shown::bytes).sum(), (found.len(), shown)))
}

/// About how many bytes an alert takes in memory until it is sent.
pub fn alert_bytes(state: &EventState, tags: &TagSet) -> usize {
    let texts = state.id.len() + state.message.len() + state.details.len() + tags.as_bytes().len();
    size_of::<EventState>() + texts + 200
}

/// The length of a list of alerts that a request asks for.
pub fn limit(call: &Call) -> Result<usize, Reply> {
    Ok(usize::try_from(number(call, "limit", LIMIT)?).unwrap_or(LIMIT_MAX).min(LIMIT_MAX))
}

pub fn matchers(texts: &[String]) -> Result<Vec<Matcher>, Reply> {
    if texts.len() > MATCHERS_MAX {
        return Err(Reply::bad_request(&format!("give at most {MATCHERS_MAX} matchers")));
    }
    let matchers = texts.iter().map(|text| Matcher::parse(text));
    matchers.collect::<Result<_, _>>().map_err(|error| Reply::bad_request(&error.to_string()))
}

/// The alerts of the open topics, the worst first, then by id.
pub fn find(catalog: &Catalog, min_level: Level, matches: impl Fn(&Labels<'_>) -> bool) -> Vec<Alert<'_>> {
    let none = TagSet::empty();
    // Two tasks may name an alert alike, and have it at the same time.
    let mut found: BTreeMap<(Reverse<Level>, &str, Time, &str), Alert<'_>> = BTreeMap::new();
    for (name, topic) in catalog.topics() {
        for state in topic.events(min_level) {
            let tags = topic.tags(&state.id).unwrap_or(&none);
            if matches(&Labels { topic: name, id: &state.id, level: state.level, tags }) {
                let alert = found.entry((
                    Reverse(state.level),
                    state.id.as_str(),
                    state.time,
                    state.message.as_str(),
                ));
                alert
                    .or_insert_with(|| Alert { state, topics: Vec::new(), tags: tags.clone() })
                    .topics
                    .push(name);
            }
        }
    }
    found.into_values().collect()
}

/// The number of alerts that a silence would cover now.
pub fn count(catalog: &Catalog, silence: &alert::Silence) -> usize {
    find(catalog, Level::Info, |labels| silence.matches(labels)).len()
}

/// The ids of the silences that cover an alert in any of its topics.
pub fn silences_of<'c>(catalog: &'c Catalog, alert: &Alert<'_>, now: Time) -> Vec<&'c Name> {
    let Alert { state, topics, tags } = alert;
    let covering = topics.iter().filter_map(|topic| {
        let labels = Labels { topic, id: &state.id, level: state.level, tags };
        Some(catalog.silences().covering(&labels, now)?.0)
    });
    let mut silences: Vec<&Name> = covering.collect();
    silences.dedup();
    silences
}

/// True if an inhibitor holds back a firing alert. Only its unsettled entries have its category.
pub fn is_inhibited(catalog: &Catalog, alert: &Alert<'_>) -> bool {
    let id: Name = alert.state.id.as_str().into();
    let mut withheld =
        alert.topics.iter().filter_map(|topic| catalog.unsettled().get(topic, &id)?.event.as_ref());
    alert.state.level != Level::Ok
        && withheld.any(|event| catalog.inhibitors().holding(&event.category, &event.tags).is_some())
}

fn show(catalog: &Catalog, alert: &Alert<'_>, failing: &FailingAlerts<'_>, now: Time) -> Shown {
    let Alert { state, topics, tags } = alert;
    let in_topics = || topics.iter().filter_map(|name| Some((*name, catalog.topic(name)?)));
    let ack = in_topics().find_map(|(_, topic)| topic.ack(&state.id));
    let id: Name = state.id.as_str().into();
    let silenced = topics.iter().filter_map(|name| Some((*name, catalog.silenced(name, &id)?)));
    let suppressed = silenced
        .map(|(topic, one)| show_silenced(catalog, topic, one))
        .chain(in_topics().filter_map(|(name, topic)| show_acknowledged(name, topic.ack(&id)?)))
        .chain(in_topics().flat_map(|(name, _)| catalog.lost(name, &id)).map(show_lost))
        .chain(
            topics.iter().flat_map(|topic| show_failing(topic, failing.get(&(&***topic, state.id.as_str())))),
        );
    Shown {
        state: Arc::clone(state),
        lasts: lasts(state, now),
        tags: tags.clone(),
        topics: topics.iter().copied().cloned().collect(),
        silences: silences_of(catalog, alert, now).into_iter().cloned().collect(),
        acknowledged: ack.map(|ack| Acknowledged {
            author: ack.author.clone(),
            comment: ack.comment.clone(),
            time: rfc3339(ack.time),
        }),
        inhibited: is_inhibited(catalog, alert),
        suppressed: suppressed.collect(),
    }
}

impl Shown {
    fn bytes(&self) -> usize {
        // Each has the comment of a silence.
        alert_bytes(&self.state, &self.tags) + self.suppressed.len() * 2500
    }

    fn into_alert(self) -> api_types::Alert {
        api_types::Alert {
            id: self.state.id.clone(),
            level: self.state.level.name().into(),
            message: self.state.message.clone(),
            time: rfc3339(self.state.time),
            duration: gofmt::duration(self.lasts),
            tags: show_tags(&self.tags),
            topics: strings(self.topics),
            silences: strings(self.silences),
            acknowledged: self.acknowledged,
            inhibited: self.inhibited,
            suppressed: self.suppressed,
        }
    }
}

pub fn show_tags(tags: &TagSet) -> BTreeMap<String, String> {
    tags.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// How long the alert has lasted, in whole seconds.
fn lasts(state: &EventState, now: Time) -> i64 {
    const SECOND: i64 = 1_000_000_000;
    let since = if state.level == Level::Ok { 0 } else { now.saturating_sub(state.time).max(0) };
    state.duration.saturating_add(since) / SECOND * SECOND
}

/// Deliveries of an alert that were given up.
pub fn show_lost(lost: &alert::Lost) -> Suppressed {
    let handlers = [(&lost.handler, &lost.count)];
    Suppressed { error: Some(lost.error.clone()), ..suppressed(&lost.topic, lost.reason.name(), handlers) }
}

/// Deliveries of an alert that have failed and are tried again.
fn show_failing(topic: &str, handlers: Option<&BTreeMap<&str, Failing>>) -> Vec<Suppressed> {
    let one = |(handler, failing): (&&str, &Failing)| Suppressed {
        error: Some(failing.error.clone()),
        ..suppressed(topic, "tried again", [(handler, &failing.count)])
    };
    handlers.into_iter().flatten().map(one).collect()
}

/// Deliveries of an event that a silence kept from the handlers of a topic.
fn show_silenced(
    catalog: &Catalog,
    topic: &str,
    (id, withheld): (&Name, &BTreeMap<Name, u64>),
) -> Suppressed {
    let silence = catalog.silences().get(id).map(|silence| &silence.spec);
    Suppressed {
        silence: id.to_string(),
        author: Some(silence.map(|silence| silence.author.clone())),
        comment: Some(silence.map(|silence| silence.comment.clone())),
        ..suppressed(topic, "silenced", withheld)
    }
}

/// Deliveries that were not made because the event is acknowledged; `None` if there are none.
fn show_acknowledged(topic: &str, ack: &Ack) -> Option<Suppressed> {
    (!ack.deliveries.is_empty()).then(|| Suppressed {
        author: Some(Some(ack.author.clone())),
        comment: Some(Some(ack.comment.clone())),
        ..suppressed(topic, "acknowledged", &ack.deliveries)
    })
}

/// The fields that all reasons have. `counts` are deliveries by handler.
fn suppressed<'c, H: ToString>(
    topic: &str,
    reason: &str,
    counts: impl IntoIterator<Item = (H, &'c u64)>,
) -> Suppressed {
    let handlers = counts.into_iter().map(|(handler, count)| (handler.to_string(), *count)).collect();
    Suppressed { topic: topic.into(), reason: reason.into(), handlers, ..Suppressed::default() }
}

/// POST /alerts/acknowledge
pub async fn acknowledge(mut call: Call) -> Result<Reply, Reply> {
    let body = read(&mut call).await?;
    let Selected { alerts, shown, author, comment } = select(&call, &body)?;
    let engine = &call.server.engine;
    let changed = if matches!(member(&body, "undo"), Some(Value::Bool(true))) {
        engine.unacknowledge(alerts.into_iter().map(|(topic, id, _)| (topic, id)).collect()).await
    } else {
        engine.acknowledge(alerts, author, comment).await
    };
    changed.map_err(|error| failed(&error))?;
    Ok(Reply::json(&json!({ "alerts": shown })))
}

/// The alerts that a request is about, and who makes it.
pub struct Selected {
    /// Topic, event id and level.
    pub alerts: Vec<(Name, Name, Level)>,
    /// The same for the answer.
    pub shown: Vec<Value>,
    pub author: String,
    pub comment: String,
}

/// Finds the alerts that all `matchers` of a request match.
pub fn select(call: &Call, body: &Value) -> Result<Selected, Reply> {
    let texts = texts(body, "matchers")?;
    if texts.is_empty() {
        return Err(Reply::bad_request("must provide matchers, such as [\"id=cpu db1\"]"));
    }
    let matchers = matchers(&texts)?;
    let (author, comment) = (text(body, "author")?, text(body, "comment")?);
    let catalog = call.server.engine.catalog_in_turn();
    let found = find(&catalog, Level::Info, |labels| matchers.iter().all(|one| one.matches(labels)));
    if found.is_empty() {
        let text = "no alert matches; GET /kapacitor/v1/alerts or kapacitor alerts shows them";
        return Err(Reply::error(StatusCode::NOT_FOUND, text));
    }
    let alerts = found.iter().flat_map(|alert| {
        let id: Name = alert.state.id.as_str().into();
        alert.topics.iter().map(move |topic| ((*topic).clone(), id.clone(), alert.state.level))
    });
    let shown = found.iter().map(
        |alert| json!({"id": alert.state.id, "level": alert.state.level.name(), "topics": alert.topics}),
    );
    Ok(Selected { alerts: alerts.collect(), shown: shown.collect(), author, comment })
}

/// A list of texts; empty when it is missing.
pub fn texts(body: &Value, name: &str) -> Result<Vec<String>, Reply> {
    let wrong = || Reply::bad_request(&format!("{name} must be a list of strings"));
    match member(body, name) {
        None | Some(Value::Null) => Ok(Vec::new()),
        Some(Value::Array(list)) => {
            list.iter().map(|one| one.as_str().map(str::to_owned)).collect::<Option<_>>().ok_or_else(wrong)
        }
        Some(_) => Err(wrong()),
    }
}
