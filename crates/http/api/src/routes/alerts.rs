//! Shows the alerts of all topics together, and acknowledges and resolves them.

use crate::call::{Call, number, one_of};
use crate::json::{pretty_list, rfc3339, strings};
use crate::merged_alerts::{MergedAlert, Retry, find, matchers};
use crate::pagers::acknowledgement_warnings;
use crate::query;
use crate::reply::Reply;
use alert_types::Ack;
use api_types::{Acknowledged, AcknowledgedAlerts, Acknowledgement, Suppressed};
use bytes::Bytes;
use catalog::Catalog;
use insight::current::{CurrentMessages, ShownAlerts};
use model::units::SECOND;
use model::{EventState, Level, Name, TagSet, Time};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The length of the list, unless the request gives another.
const LIMIT: i64 = 100;

const LIMIT_MAX: usize = 10_000;

/// Responds with a streamed list. `find` returns the size of the list's content in bytes, and the content. It runs twice:
/// to measure, and again once that much memory is reserved.
pub async fn long_list<T, P: Iterator<Item = Bytes> + Send + 'static>(
    call: Call,
    find: impl Fn(&Call) -> Result<(usize, T), Reply>,
    write: impl FnOnce(T) -> P,
) -> Result<Reply, Reply> {
    let permit = call.server.cpu.acquire().await;
    let bytes = permit.run(|| find(&call).map(|(bytes, _)| bytes))?;
    let share = call.server.response_memory.reserve(bytes).await?;

    let permit = call.server.cpu.acquire().await;
    let pieces = permit.run(|| find(&call).map(|(_, found)| write(found)))?;
    Ok(Reply::pieces(&call.parts.headers, pieces, share))
}

/// A snapshot of an alert for a streamed response. It shares its strings with the topics.
struct AlertView {
    state: Arc<EventState>,
    /// Nanoseconds.
    firing_duration: i64,
    task: Name,
    tags: TagSet,
    topics: Vec<Name>,
    silences: Vec<Name>,
    acknowledged: Option<Acknowledged>,
    inhibited: bool,
    muted: bool,
    no_receiver: bool,
    suppressed: Vec<Suppressed>,
}

/// GET /alerts
pub async fn list(call: Call) -> Result<Reply, Reply> {
    let mut asked = ShownAlerts::default();
    if one_of(&call, "current", &["false", "true"])? == "true" {
        let permit = call.server.cpu.acquire().await;
        permit.run(|| page(&call, |_, alert| asked.add(alert.first())))?;
    }
    let current = asked.fetch(&call.server.engine).await;

    let write = move |(total, alerts): (usize, Vec<AlertView>)| {
        let alerts = alerts.into_iter().map(move |view| view.into_alert(&current));
        pretty_list(&json!({ "total": total }), "alerts", alerts)
    };
    long_list(call, found, write).await
}

/// Returns the size of the requested page in bytes, the total number of matching alerts, and the page.
fn found(call: &Call) -> Result<(usize, (usize, Vec<AlertView>)), Reply> {
    let now = engine::clock::wall();
    let (total, shown) = page(call, |catalog, alert| show(catalog, alert, now))?;
    Ok((shown.iter().map(AlertView::bytes).sum(), (total, shown)))
}

/// The total number of matching alerts, and the requested page of them.
fn page<T>(
    call: &Call,
    mut show: impl FnMut(&Catalog, &MergedAlert<'_>) -> T,
) -> Result<(usize, Vec<T>), Reply> {
    let expressions: Vec<_> = query::all(call.query(), "match").map(|text| text.into_owned()).collect();
    let matchers = matchers(&expressions)?;
    let given = call.param("min-level");
    let unknown = || Reply::bad_request(&format!("unknown alert level '{}'", given.to_uppercase()));
    let min_level = if given.is_empty() { Level::Info } else { Level::parse(&given).ok_or_else(unknown)? };
    let offset = usize::try_from(number(call, "offset", 0)?).unwrap_or(0);
    let limit = limit(call)?;

    let catalog = call.server.engine.catalog_in_turn();
    let found = find(&catalog, min_level, |labels, _| matchers.iter().all(|matcher| matcher.matches(labels)));
    let shown = found.iter().skip(offset).take(limit).map(|alert| show(&catalog, alert));
    Ok((found.len(), shown.collect()))
}

/// About how many bytes an alert takes in memory until it is sent.
pub fn alert_bytes(state: &EventState, tags: &TagSet) -> usize {
    let string_bytes = state.id.len() + state.message.len() + state.details.len() + tags.as_bytes().len();
    size_of::<EventState>() + string_bytes + 200
}

/// The requested length of a list of alerts.
pub fn limit(call: &Call) -> Result<usize, Reply> {
    Ok(usize::try_from(number(call, "limit", LIMIT)?).unwrap_or(LIMIT_MAX).min(LIMIT_MAX))
}

/// The number of alerts that a silence would cover now.
pub fn count(catalog: &Catalog, silence: &alert_types::Silence) -> usize {
    find(catalog, Level::Info, |labels, _| silence.matches(labels)).len()
}

fn show(catalog: &Catalog, alert: &MergedAlert<'_>, now: Time) -> AlertView {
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

    AlertView {
        state: Arc::clone(state),
        firing_duration: firing_duration(state, now),
        task: source.task.clone(),
        tags: tags.clone(),
        topics: alert.topics(),
        silences: alert.silences(now),
        acknowledged: alert.ack().map(|ack| Acknowledged {
            author: ack.author.clone(),
            comment: ack.comment.clone(),
            time: rfc3339(ack.time),
        }),
        inhibited: alert.is_inhibited(now),
        muted: alert.is_muted(now),
        no_receiver: alert.lacks_receiver(),
        suppressed: suppressed.collect(),
    }
}

impl AlertView {
    fn bytes(&self) -> usize {
        // Each suppression may include the comment of a silence.
        alert_bytes(&self.state, &self.tags)
            + self.suppressed.len() * (alert_types::silence::COMMENT_BYTES_MAX + 500)
    }

    fn into_alert(self, current: &CurrentMessages) -> api_types::Alert {
        api_types::Alert {
            current_message: current.get(&self.task, &self.state.id).map(str::to_owned),
            id: self.state.id.clone(),
            level: self.state.level.name().into(),
            message: self.state.message.clone(),
            time: rfc3339(self.state.time),
            duration: gofmt::duration(self.firing_duration),
            tags: show_tags(&self.tags),
            topics: strings(self.topics),
            silences: strings(self.silences),
            acknowledged: self.acknowledged,
            inhibited: self.inhibited,
            muted: self.muted,
            no_receiver: self.no_receiver,
            suppressed: self.suppressed,
            task: self.task.to_string(),
        }
    }
}

pub fn show_tags(tags: &TagSet) -> BTreeMap<String, String> {
    tags.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// How long the alert has been firing, in nanoseconds, rounded down to whole seconds.
fn firing_duration(state: &EventState, now: Time) -> i64 {
    let since = if state.level == Level::Ok { 0 } else { now.saturating_sub(state.time).max(0) };
    state.duration.saturating_add(since) / SECOND * SECOND
}

/// Deliveries of an alert that were dropped.
pub fn show_lost(lost: &alert_types::LostDelivery) -> Suppressed {
    let handlers = [(&lost.handler, &lost.count)];
    Suppressed { error: Some(lost.error.clone()), ..suppressed(&lost.topic, lost.reason.name(), handlers) }
}

/// Deliveries of an alert that have failed and are being retried.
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
    let request: Acknowledgement = call.read().await?;
    let server = call.server.clone();
    let alerts = call.into_actor().acknowledge(request.clone()).await?.alerts;
    if request.undo {
        return Ok(Reply::object(AcknowledgedAlerts { alerts, warnings: Vec::new() }));
    }

    let matchers = matchers(&request.matchers)?;
    let catalog = server.engine.catalog_in_turn();
    let found =
        find(&catalog, Level::Info, |labels, _| matchers.iter().all(|matcher| matcher.matches(labels)));
    let warnings: BTreeSet<String> = found.iter().flat_map(acknowledgement_warnings).collect();
    Ok(Reply::object(AcknowledgedAlerts { alerts, warnings: warnings.into_iter().collect() }))
}

/// POST /alerts/resolve
pub async fn resolve(mut call: Call) -> Result<Reply, Reply> {
    let request = call.read().await?;
    Ok(Reply::object(call.into_actor().resolve(request).await?))
}
