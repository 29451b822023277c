//! Formats strings, times and numbers for display.

use maud::{Html, html};
use model::units::SECOND;
use model::{Time, Value};
use std::borrow::Cow;
use template::number::{format_float_g, format_time_rfc3339nano};

/// Replaces the control characters in a user's string with visible symbols. That includes bidirectional overrides, which
/// could make it look like another string.
pub fn shown(text: &str) -> Cow<'_, str> {
    let symbol = |char: char| match char {
        '\n' | '\t' => None,
        '\0'..='\x1f' => char::from_u32(0x2400 + char as u32),
        '\x7f' => Some('\u{2421}'),
        '\u{80}'..='\u{9f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => Some('\u{fffd}'),
        _ => None,
    };

    if !text.chars().any(|char| symbol(char).is_some()) {
        return Cow::Borrowed(text);
    }
    Cow::Owned(text.chars().map(|char| symbol(char).unwrap_or(char)).collect())
}

/// The beginning of a long text.
pub fn short(text: &str, chars_max: usize) -> Cow<'_, str> {
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => Cow::Owned(format!("{}…", shown(&text[..end]))),
        None => shown(text),
    }
}

/// A moment in UTC. The browser shows it in the reader's time zone.
pub fn moment(time: Time) -> Html {
    let mut text = String::new();
    format_time_rfc3339nano(&mut text, time.div_euclid(SECOND) * SECOND);
    let plain = text.trim_end_matches('Z').replacen('T', " ", 1);
    html! { time datetime=(text) { (plain) " UTC" } }
}

/// A [`moment`] that is given in RFC 3339.
pub fn timestamp(text: &str) -> Html {
    moment(text.parse::<jiff::Timestamp>().map_or(0, |time| time.as_second().saturating_mul(SECOND)))
}

/// A duration in its two largest units: `2 h 5 min`. Seconds are shown only up to a minute, so that pages change rarely.
pub fn span(nanos: i64) -> String {
    let seconds = nanos.max(0) / SECOND;
    let units = [(86_400, "d"), (3600, "h"), (60, "min"), (1, "s")];
    let Some(at) = units.iter().position(|(length, _)| seconds >= *length) else { return "0 s".to_owned() };
    let (length, unit) = units[at];
    let first = format!("{} {unit}", seconds / length);
    match units.get(at + 1) {
        Some((next, unit)) if *next > 1 && seconds % length >= *next => {
            format!("{first} {} {unit}", seconds % length / next)
        }
        _ => first,
    }
}

/// A count in at most five characters: `987`, `12.3k`, `4.5M`.
pub fn count(count: u64) -> String {
    let units = [(1_000_000_000_000, "T"), (1_000_000_000, "G"), (1_000_000, "M"), (1000, "k")];
    match units.iter().find(|(size, _)| count >= *size) {
        Some((size, unit)) if count / size >= 100 => format!("{}{unit}", count / size),
        Some((size, unit)) => format!("{}.{}{unit}", count / size, count % size * 10 / size),
        None => count.to_string(),
    }
}

/// Bytes with a binary unit.
pub fn bytes(bytes: u64) -> String {
    let units = ["KiB", "MiB", "GiB", "TiB"];
    let at = (0..units.len()).rev().find(|at| bytes >> (10 * (at + 1)) > 0);
    at.map_or_else(|| format!("{bytes} B"), |at| format!("{} {}", bytes >> (10 * (at + 1)), units[at]))
}

/// Points a second.
pub fn rate(rate: f64) -> String {
    if rate >= 100.0 { count(rate as u64) } else { format!("{rate:.1}") }
}

/// `1 task`, `2 tasks`.
pub fn plural(count: usize, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}

/// The name of a setting in a person's words: `channel-url` as `Channel URL`.
pub fn label(name: &str) -> String {
    const ACRONYMS: [&str; 8] = ["api", "ca", "html", "id", "sasl", "ssl", "tls", "url"];
    let spelled = |word: &str| if ACRONYMS.contains(&word) { word.to_uppercase() } else { word.to_owned() };
    let words = name.split(['-', '_']).map(spelled).collect::<Vec<_>>().join(" ");
    let mut chars = words.chars();
    chars.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(chars).collect()
}

/// The label of a script's variable. The library's short names are spelled out.
pub fn variable_label(name: &str) -> String {
    match name {
        "warn" => "Warning at".to_owned(),
        "crit" => "Critical at".to_owned(),
        "pending" => "Pending period".to_owned(),
        _ => label(name),
    }
}

pub fn value(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::Float(number) => {
            let mut text = String::new();
            // Six digits are enough for a person.
            let rounded = format!("{number:.5e}").parse().unwrap_or(*number);
            format_float_g(&mut text, rounded);
            text
        }
        Value::Int(number) => number.to_string(),
        Value::Bool(truth) => truth.to_string(),
        Value::Str(text) => short(text, 200).into_owned(),
        Value::Time(time) => {
            let mut text = String::new();
            format_time_rfc3339nano(&mut text, *time);
            text
        }
        Value::Duration(nanos) => span(*nanos),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_visible() {
        for (text, expected) in [
            ("plain ö\n\t", "plain ö\n\t"),
            ("a\0b\x1b[31m\x7f", "a␀b␛[31m␡"),
            ("user\u{202e}gpj.exe\u{2066}\u{9b}", "user�gpj.exe��"),
        ] {
            assert_eq!(shown(text), expected);
        }
        assert_eq!(short("äöü", 2), "äö…");
        assert_eq!(short("äöü", 3), "äöü");
    }

    #[test]
    fn durations_and_counts() {
        for (seconds, expected) in [
            (-5, "0 s"),
            (59, "59 s"),
            (60, "1 min"),
            (119, "1 min"),
            (7500, "2 h 5 min"),
            (86_400 * 3 + 59, "3 d"),
        ] {
            assert_eq!(span(seconds * SECOND), expected);
        }

        for (number, expected) in [
            (0, "0"),
            (999, "999"),
            (1000, "1.0k"),
            (12_345, "12.3k"),
            (123_456, "123k"),
            (4_560_000, "4.5M"),
        ] {
            assert_eq!(count(number), expected);
        }

        assert_eq!([bytes(5), bytes(2048), bytes(3 << 30)], ["5 B", "2 KiB", "3 GiB"]);
        assert_eq!([rate(0.04), rate(99.94), rate(1234.0)], ["0.0", "99.9", "1.2k"]);
        assert_eq!(
            moment(1_500_000_000).into_string(),
            "<time datetime=\"1970-01-01T00:00:01Z\">1970-01-01 00:00:01 UTC</time>"
        );
    }
}
