//! The body of a request, or the file, that defines a silence.

use crate::error::ApiError;
use crate::fields::{moment, span};
use crate::task_request::given;
use alert_types::SilenceSpec;
use alert_types::silence::Zone;
use api_types::NewSilence;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use model::Time;
use model::units::DAY;
use std::sync::Arc;

/// How far ahead a silence follows the changes of its zone's offset. After that it keeps the last one.
const ZONE_HORIZON: i64 = 30 * 365 * DAY;

pub fn new_id() -> String {
    uuid::Uuid::new_v4().simple().to_string()[..8].to_owned()
}

/// The ID defaults to a random one, and the start to now.
pub fn spec(request: NewSilence) -> Result<SilenceSpec, ApiError> {
    let start = moment(&request.start, "start")?.unwrap_or_else(engine::clock::wall);
    let end = match (moment(&request.end, "end")?, span(&request.duration, "duration")?) {
        (Some(end), None) => end,
        (None, Some(duration)) => start.saturating_add(duration),
        _ => return Err(ApiError::invalid("must provide either end, a time, or duration, such as \"2h\"")),
    };

    let until = moment(&request.until, "until")?.unwrap_or(Time::MAX);
    let zone =
        given(request.time_zone).map(|name| time_zone(&name)).transpose().map_err(ApiError::Invalid)?;
    Ok(SilenceSpec {
        id: given(request.id).unwrap_or_else(new_id).into(),
        matchers: request.matchers,
        start,
        end,
        every: span(&request.every, "every")?.unwrap_or(0),
        until,
        zone: zone.map(|zone| Arc::new(offsets(&zone, start, until))),
        author: request.author,
        comment: request.comment,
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
