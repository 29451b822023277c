//! Shows the alerts of all topics together, and acknowledges them.

pub mod merged;

use super::recordings::read;
use super::tasks::failed;
use crate::call::{Call, number};
use crate::fields::texts;
use crate::go_json::member;
use crate::json::{pretty_list, rfc3339, strings};
use crate::query;
use crate::reply::Reply;
use crate::task_request::text;
use alert::Ack;
use alert::labels::Matcher;
use alert::silence::MATCHERS_MAX;
use alerting::record::Selected;
use api_types::{Acknowledged, Suppressed};
use bytes::Bytes;
use catalog::Catalog;
use http::StatusCode;
use merged::{Merged, Retry, find};
use model::{EventState, Level, Name, TagSet, Time};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The length of the list, unless the request gives another.
const LIMIT: i64 = 100;

const LIMIT_MAX: usize = 10_000;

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
    task: Name,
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
    let found = find(&catalog, min_level, |labels, _| matchers.iter().all(|matcher| matcher.matches(labels)));
    let shown = found.iter().skip(offset).take(limit).map(|alert| show(&catalog, alert, now));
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

/// The number of alerts that a silence would cover now.
pub fn count(catalog: &Catalog, silence: &alert::Silence) -> usize {
    find(catalog, Level::Info, |labels, _| silence.matches(labels)).len()
}

fn show(catalog: &Catalog, alert: &Merged<'_>, now: Time) -> Shown {
    let alerting::Alert { state, tags, source, .. } = alert.first();
    let id: Name = state.id.as_str().into();
    let withheld = alert.records.iter().filter(|(_, record)| record.withheld.is_some());
    let suppressed = withheld
        .filter_map(|(topic, _)| {
            Some(show_silenced(catalog, topic, &alert.alerting.silenced(topic, &id, now)?))
        })
        .chain(
            alert
                .records
                .iter()
                .filter_map(|(topic, record)| show_acknowledged(topic, record.ack.as_deref()?)),
        )
        .chain(alert.lost().into_iter().map(show_lost))
        .chain(alert.retries().into_iter().map(show_retry));
    Shown {
        state: Arc::clone(state),
        lasts: lasts(state, now),
        task: source.task.clone(),
        tags: tags.clone(),
        topics: alert.topics(),
        silences: alert.silences(now),
        acknowledged: alert.ack().map(|ack| Acknowledged {
            author: ack.author.clone(),
            comment: ack.comment.clone(),
            time: rfc3339(ack.time),
        }),
        inhibited: alert.is_inhibited(),
        suppressed: suppressed.collect(),
    }
}

impl Shown {
    fn bytes(&self) -> usize {
        // Each has the comment of a silence.
        alert_bytes(&self.state, &self.tags)
            + self.suppressed.len() * (alert::silence::COMMENT_BYTES_MAX + 500)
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
            task: self.task.to_string(),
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
fn show_retry(Retry { topic, handler, count, error }: Retry<'_>) -> Suppressed {
    Suppressed { error: Some(error.to_owned()), ..suppressed(&topic, "tried again", [(handler, &count)]) }
}

/// Deliveries of an event that a silence kept from the handlers of a topic.
fn show_silenced(catalog: &Catalog, topic: &str, (id, withheld): &(Name, BTreeMap<Name, u64>)) -> Suppressed {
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
    let Selection { alerts, shown, author, comment, .. } = select(&call, &body)?.require_alerts()?;
    let engine = &call.server.engine;
    let changed = if matches!(member(&body, "undo"), Some(Value::Bool(true))) {
        engine
            .unacknowledge(alerts.into_iter().map(|alert| (alert.topic, alert.id)).collect(), call.user())
            .await
    } else {
        engine.acknowledge(alerts, author, comment, call.user()).await
    };
    changed.map_err(|error| failed(&error))?;
    Ok(Reply::json(&json!({ "alerts": shown })))
}

/// The alerts that a request is about, and who makes it.
pub struct Selection {
    pub alerts: Vec<Selected>,
    /// The same for the answer.
    pub shown: Vec<Value>,
    /// The tags that the matchers require. Empty if one of them does more than compare a tag with a value.
    pub tags: TagSet,
    pub author: String,
    pub comment: String,
}

impl Selection {
    pub fn require_alerts(self) -> Result<Selection, Reply> {
        let text = "no alert matches; GET /kapacitor/v1/alerts or kapacitor alerts shows them";
        if self.alerts.is_empty() { Err(Reply::error(StatusCode::NOT_FOUND, text)) } else { Ok(self) }
    }
}

/// Finds the alerts that all `matchers` of a request match.
pub fn select(call: &Call, body: &Value) -> Result<Selection, Reply> {
    let texts = texts(body, "matchers")?;
    if texts.is_empty() {
        return Err(Reply::bad_request("must provide matchers, such as [\"id=cpu db1\"]"));
    }
    let matchers = matchers(&texts)?;
    let (author, comment) = (text(body, "author")?, text(body, "comment")?);
    let catalog = call.server.engine.catalog_in_turn();
    let found = find(&catalog, Level::Info, |labels, _| matchers.iter().all(|one| one.matches(labels)));
    let tags: Option<Vec<_>> = matchers.iter().map(Matcher::required_tag).collect();
    let tags = tags.map(TagSet::new).filter(|tags| tags.len() == matchers.len()).unwrap_or_default();
    let alerts = found.iter().flat_map(|alert| &alert.records).map(|&(topic, record)| Selected {
        topic: topic.clone(),
        id: record.state.id.as_str().into(),
        task: Some(record.source.task.clone()),
        level: record.level(),
    });
    let shown = found.iter().map(|alert| {
        let state = &alert.first().state;
        json!({"id": state.id, "level": state.level.name(), "topics": alert.topics()})
    });
    Ok(Selection { alerts: alerts.collect(), shown: shown.collect(), tags, author, comment })
}
