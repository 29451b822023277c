//! The body of a request, or the file, that defines a silence.

use crate::fields::{instant, span, texts};
use crate::reply::Reply;
use crate::task_request::text;
use alert::SilenceSpec;
use alert::silence::{DAY, Zone};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use model::Time;
use serde_json::Value;
use std::sync::Arc;

/// How far ahead a silence follows the changes of its zone's offset. After that it keeps the last one.
const ZONE_HORIZON: i64 = 30 * 365 * DAY;

pub fn new_id() -> String {
    uuid::Uuid::new_v4().simple().to_string()[..8].to_owned()
}

/// Without an id it gets one, without a start it begins now.
pub fn spec(body: &Value) -> Result<SilenceSpec, Reply> {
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
