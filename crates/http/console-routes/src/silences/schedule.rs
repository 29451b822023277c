//! Converts between the times of a silence and the local times in its form.

use alert_types::SilenceSpec;
use api::json::rfc3339;
use api::silence_request::{time_zone, timestamp};
use api_types::NewSilence;
use console_pages::url::Query;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use model::Time;
use model::units::DAY;
use tick::duration::{format_influx, parse_influx};

const UTC: &str = "UTC";

pub fn zone_name(spec: &SilenceSpec) -> &str {
    spec.zone.as_ref().map_or(UTC, |zone| &zone.name)
}

/// The end of the only window, or of the first one.
fn end_of(spec: &SilenceSpec) -> Time {
    if spec.every > 0 { spec.end } else { spec.over_at() }
}

/// As `<input type="datetime-local">` has it.
fn local(time: Time, zone: &TimeZone) -> String {
    zone.to_datetime(timestamp(time)).strftime("%Y-%m-%dT%H:%M").to_string()
}

/// The fields of a stored silence. One that does not repeat has no zone, so the browser shows it in its own.
pub fn fields(spec: &SilenceSpec) -> Vec<(&'static str, String)> {
    let zone = time_zone(zone_name(spec)).unwrap_or(TimeZone::UTC);
    let mut fields = vec![("start", local(spec.start, &zone)), ("end", local(end_of(spec), &zone))];
    if spec.every > 0 {
        fields.push(("every", format_influx(spec.every)));
        fields.push(("zone", zone.iana_name().unwrap_or(UTC).to_owned()));
        if spec.until < Time::MAX {
            fields.push(("until", local(spec.until, &zone)));
        }
    }
    fields
}

/// The members of the API request that define when a silence is active. `stored` is the silence that the form edits.
pub fn read(form: &Query, stored: Option<&SilenceSpec>) -> Result<NewSilence, String> {
    let name = Some(form.get("zone").trim()).filter(|name| !name.is_empty()).unwrap_or(UTC);
    let zone = time_zone(name)?;
    let time = |field: &str, before: Option<Time>| -> Result<String, String> {
        let text = form.get(field).trim();
        if text.is_empty() {
            return Ok(String::new());
        }

        // The form has no seconds, and cannot distinguish the two hours that a change of the clocks repeats.
        let unchanged = before.filter(|time| local(*time, &zone) == text);
        let parsed = || {
            let moment = zone.to_timestamp(text.parse::<DateTime>().ok()?).ok()?;
            Time::try_from(moment.as_nanosecond()).ok()
        };
        let invalid = || format!("{} is not a date and time such as 2026-12-24T18:00", tick::quote(text));
        unchanged.or_else(parsed).map(rfc3339).ok_or_else(invalid)
    };
    let end = time("end", stored.map(end_of))?;

    let duration = form.get("duration").replace(' ', "");
    if end.is_empty() == duration.is_empty() {
        return Err("Enter either a duration or an end time.".to_owned());
    }

    let every = form.get("every");
    let until = time("until", stored.map(|spec| spec.until))?;
    if every.is_empty() && !until.is_empty() {
        return Err("Choose how often the silence repeats, or clear \"Stop repeating\".".to_owned());
    }

    let is_local = name != UTC && parse_influx(every).is_ok_and(|every| every % DAY == 0);
    Ok(NewSilence {
        start: time("start", stored.map(|spec| spec.start))?,
        end,
        duration,
        every: every.to_owned(),
        until,
        time_zone: if is_local { name.to_owned() } else { String::new() },
        ..NewSilence::default()
    })
}
