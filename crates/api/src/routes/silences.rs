//! Defines, lists, shows and ends silences.

use super::alerts::{count, long_list, texts};
use super::recordings::{instant, read, span};
use super::tasks::failed;
use crate::call::Call;
use crate::json::{link, pretty_list, rfc3339};
use crate::path::BASE;
use crate::reply::Reply;
use crate::task_request::text;
use alert::silence::{DAY, Zone};
use alert::{Silence, SilenceSpec};
use http::StatusCode;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use model::Time;
use serde_json::{Value, json};
use std::sync::Arc;
use tick::duration::format_influx;

const PREFIX: &str = "/kapacitor/v1/alerts/silences/";

/// How far ahead a silence follows the changes of its zone's offset. After that it keeps the last one.
const ZONE_HORIZON: i64 = 30 * 365 * DAY;

/// GET /alerts/silences
pub async fn list(call: Call) -> Result<Reply, Reply> {
    let now = engine::clock::wall();
    let write = move |silences: Vec<Arc<Silence>>| {
        let members = json!({"link": link("self", &format!("{BASE}/alerts/silences"))});
        pretty_list(&members, "silences", silences.into_iter().map(move |silence| view(&silence.spec, now)))
    };
    let all = move |call: &Call| {
        let mut silences: Vec<Arc<Silence>> =
            call.server.engine.catalog_in_turn().silences().iter().cloned().collect();
        silences.sort_by_key(|silence| (silence.spec.state(now), silence.spec.over_at()));
        let bytes: usize = silences.iter().map(|silence| silence.spec.bytes()).sum();
        Ok::<_, Reply>((bytes, silences))
    };
    long_list(call, all, write).await
}

/// GET /alerts/silences/ID
pub async fn show(call: Call) -> Reply {
    let permit = call.server.cpu.acquire().await;
    permit.run(|| whole(&call, call.rest(PREFIX)))
}

/// A silence with the number of alerts that it matches now.
fn whole(call: &Call, id: &str) -> Reply {
    let catalog = call.server.engine.catalog_in_turn();
    let Some(silence) = catalog.silences().get(id) else {
        let text = format!("unknown silence: {}", tick::quote(id));
        return Reply::error(StatusCode::NOT_FOUND, &text);
    };
    let alerts = Some(count(&catalog, silence) as u64);
    Reply::object(api_types::Silence { alerts, ..view(&silence.spec, engine::clock::wall()) })
}

/// Of a repeated silence, start and end are those of its next window.
fn view(spec: &SilenceSpec, now: Time) -> api_types::Silence {
    let (start, end) = spec.window(now);
    api_types::Silence {
        link: link("self", &format!("{BASE}/alerts/silences/{}", spec.id)),
        id: spec.id.to_string(),
        state: spec.state(now).name().into(),
        matchers: spec.matchers.clone(),
        start: rfc3339(start),
        end: rfc3339(end),
        author: spec.author.clone(),
        comment: spec.comment.clone(),
        every: if spec.every > 0 { format_influx(spec.every) } else { String::new() },
        first_start: if spec.every > 0 { rfc3339(spec.start) } else { String::new() },
        first_end: if spec.every > 0 { rfc3339(spec.end) } else { String::new() },
        until: if spec.until < Time::MAX { rfc3339(spec.until) } else { String::new() },
        time_zone: spec.zone.as_ref().map_or_else(String::new, |zone| zone.name.clone()),
        alerts: None,
    }
}

/// POST /alerts/silences
pub async fn create(mut call: Call) -> Result<Reply, Reply> {
    let spec = spec(&read(&mut call).await?)?;
    let id = spec.id.clone();
    call.server.engine.put_silence(spec, call.user()).await.map_err(|error| failed(&error))?;
    let permit = call.server.cpu.acquire().await;
    Ok(permit.run(|| whole(&call, &id)))
}

pub fn new_id() -> String {
    uuid::Uuid::new_v4().simple().to_string()[..8].to_owned()
}

/// Without an id it gets one, without a start it begins now.
pub(crate) fn spec(body: &Value) -> Result<SilenceSpec, Reply> {
    let id = match text(body, "id")? {
        id if id.is_empty() => new_id(),
        id => id,
    };
    let start = instant(body, "start")?.unwrap_or_else(engine::clock::wall);
    let end = match (instant(body, "end")?, duration(body, "duration")?) {
        (Some(end), None) => end,
        (None, Some(duration)) => start.saturating_add(duration),
        _ => return Err(Reply::bad_request("must provide either end, a time, or duration, such as \"2h\"")),
    };
    let until = instant(body, "until")?.unwrap_or(Time::MAX);
    let zone = match text(body, "time-zone")?.as_str() {
        "" => None,
        name => {
            Some(Arc::new(offsets(&time_zone(name).map_err(|why| Reply::bad_request(&why))?, start, until)))
        }
    };
    Ok(SilenceSpec {
        id: id.into(),
        matchers: texts(body, "matchers")?,
        start,
        end,
        every: duration(body, "every")?.unwrap_or(0),
        until,
        zone,
        author: text(body, "author")?,
        comment: text(body, "comment")?,
    })
}

pub fn time_zone(name: &str) -> Result<TimeZone, String> {
    let zone = TimeZone::get(name).ok().filter(|zone| zone.iana_name().is_some());
    zone.ok_or_else(|| format!("{} is not a time zone such as Europe/Berlin or UTC", tick::quote(name)))
}

pub fn timestamp(time: Time) -> Timestamp {
    Timestamp::from_nanosecond(time.into())
        .expect("timestamps have a wider range than 64 bits of nanoseconds")
}

/// Copies a zone's offsets for the lifetime of a silence.
fn offsets(zone: &TimeZone, start: Time, until: Time) -> Zone {
    let horizon = until.min(start.max(engine::clock::wall()).saturating_add(ZONE_HORIZON));
    let transitions = zone.following(timestamp(start)).map_while(|transition| {
        let at = Time::try_from(transition.timestamp().as_nanosecond()).ok().filter(|at| *at <= horizon)?;
        Some((at, transition.offset().seconds()))
    });
    Zone {
        name: zone.iana_name().unwrap_or_default().to_owned(),
        offset: zone.to_offset(timestamp(start)).seconds(),
        transitions: transitions.collect(),
    }
}

fn duration(body: &Value, name: &str) -> Result<Option<i64>, Reply> {
    span(&text(body, name)?, name)
}

/// DELETE /alerts/silences/ID
pub async fn delete(call: Call) -> Result<Reply, Reply> {
    call.server.engine.end_silence(call.rest(PREFIX), call.user()).await.map_err(|error| failed(&error))?;
    Ok(Reply::no_content())
}
