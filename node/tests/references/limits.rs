//! `limits.md`: each number on the page is read from the code.
//!
//! A directive is `UNIT FILE WHERE`. The file is relative to `crates/`. `WHERE` is the name of a constant, or the code
//! that precedes the number.

use super::check;
use crate::surface::source::{captures, code};

/// The value of the expression at the start of `code`: integers with `*` or `<<`, perhaps as a `Duration`, in seconds.
fn evaluate(code: &str) -> Option<u64> {
    let number = r"([\d_]+)";
    let pattern = format!(
        r"^\s*(?:Duration::from_(secs|mins|hours)\()?{number}(?: (\*|<<) {number})?(?:[;,)]| [/}}]|$)"
    );
    let [unit, left, operator, right] = captures(&pattern, code).pop()?;
    let parse = |digits: &str| digits.replace('_', "").parse::<u64>().ok();
    let value = match operator.as_str() {
        "*" => parse(&left)? * parse(&right)?,
        "<<" => parse(&left)? << parse(&right)?,
        _ => parse(&left)?,
    };
    match unit.as_str() {
        "hours" => Some(value * 3600),
        "mins" => Some(value * 60),
        _ => Some(value),
    }
}

fn read(file: &str, place: &str) -> u64 {
    let code = code(&format!("crates/{file}"));
    let is_constant = place.chars().all(|c| c.is_ascii_uppercase() || c == '_');
    let before = if is_constant { format!(r"const {place}: \w+ =") } else { regex::escape(place) };
    let found = captures(&format!("{before}(.*)"), &code);
    let values: Vec<u64> = found.iter().filter_map(|[rest]| evaluate(rest)).collect();
    assert_eq!(values.len(), 1, "limits.md.in: `{place}` must precede exactly one number in {file}");
    values[0]
}

fn count(value: u64) -> String {
    if value < 1000 { value.to_string() } else { format!("{},{:03}", count(value / 1000), value % 1000) }
}

/// In the largest unit that divides the value.
fn scaled(value: u64, units: &[(u64, &str)]) -> String {
    let (size, name) = units.iter().find(|(size, _)| value.is_multiple_of(*size)).expect("a unit of size 1");
    format!("{} {name}", count(value / size))
}

#[test]
fn the_page_is_current() {
    check("limits", |unit, arguments| {
        let (file, place) = arguments.split_once(' ').expect("a file and a place");
        let value = read(file, place);
        match unit {
            "count" => count(value),
            "fraction" => format!("1/{value}"),
            "bytes" => scaled(value, &[(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB"), (1, "bytes")]),
            "seconds" => scaled(value, &[(3600, "h"), (1, "s")]),
            _ => panic!("unknown unit {unit}"),
        }
    });
}

#[test]
fn only_whole_expressions_are_evaluated() {
    for (code, value) in [
        (" 16 << 20;", Some(16 << 20)),
        (" 10_000;", Some(10_000)),
        ("Duration::from_hours(24),", Some(86_400)),
        ("8 / TARGET_BYTES)", Some(8)),
        (" 5 * 24 * 3600;", None),
        (" 4 * STREAMS_MAX;", None),
        (" OTHER_MAX;", None),
    ] {
        assert_eq!(evaluate(code), value, "{code}");
    }
}
