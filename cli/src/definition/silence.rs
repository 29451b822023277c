//! Recurring silences in one form, whether they come from a file or from a server.

use config::silence_file::KEYS;
use jiff::Timestamp;
use serde_json::{Map, Value, json};
use tick::duration::{format_influx, parse_influx};

/// The request for the members of a file, with times in UTC and durations in their shortest form.
pub fn of_file(mut file: Map<String, Value>) -> Result<Map<String, Value>, String> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    for (key, value) in &mut file {
        match key.as_str() {
            "start" | "until" => {
                let wrong = |_| format!("{key} must be a time such as 2026-12-24T18:00:00Z");
                *value = json!(text(value).parse::<Timestamp>().map_err(wrong)?.to_string());
            }
            "duration" | "every" => {
                let wrong = |_| format!("{key} must be a duration such as 90m, 2h or 1w");
                *value = json!(format_influx(parse_influx(&text(value)).map_err(wrong)?));
            }
            _ => {}
        }
    }
    Ok(file)
}

/// `None` for a silence that is over or does not recur: no file manages it.
pub fn of_server(mut shown: Map<String, Value>) -> Option<Map<String, Value>> {
    if !shown.contains_key("every") || shown.get("state")? == "expired" {
        return None;
    }
    // Earlier releases show only the next window.
    let time = |name: &str| {
        shown.get(&format!("first-{name}")).or(shown.get(name))?.as_str()?.parse::<Timestamp>().ok()
    };
    let (start, end) = (time("start")?, time("end")?);
    let duration = i64::try_from(end.as_nanosecond() - start.as_nanosecond()).ok()?;
    shown.insert("start".to_owned(), json!(start.to_string()));
    shown.insert("duration".to_owned(), json!(format_influx(duration)));
    shown.retain(|name, _| KEYS.contains(&name.as_str()));
    of_file(shown).ok()
}

/// Whether a request is for a silence without a window from now on.
pub fn is_over(request: &Map<String, Value>) -> bool {
    let time =
        |name: &str| request.get(name)?.as_str()?.parse::<Timestamp>().ok().map(Timestamp::as_nanosecond);
    let span =
        |name: &str| parse_influx(request.get(name)?.as_str()?).ok().map(i128::from).filter(|span| *span > 0);
    let last_end = || {
        let (start, until, every) = (time("start")?, time("until")?, span("every")?);
        Some(until.min(start + (until - start).max(0) / every * every + span("duration")?))
    };
    last_end().is_some_and(|end| end <= Timestamp::now().as_nanosecond())
}
