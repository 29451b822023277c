//! Prometheus' text format and OpenMetrics, as scrapers read them.

use crate::error::shown;
use crate::{Error, Lines, NANOS_PER_MILLI, Series, Value, seconds};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// Rewrites the labels of a sample, among them `__name__` and those of its target. Returns false to drop the sample.
pub type Relabel<'r> = &'r dyn Fn(&mut BTreeMap<String, String>) -> bool;

/// The two formats, which look nearly the same.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Format {
    /// Timestamps are in milliseconds.
    #[default]
    Text,
    /// Timestamps are in seconds, and the last line is `# EOF`.
    OpenMetrics,
}

impl Format {
    /// The format that a `Content-Type` header names.
    pub fn of(content_type: &str) -> Format {
        if content_type.trim_start().starts_with("application/openmetrics-text") {
            Format::OpenMetrics
        } else {
            Format::Text
        }
    }
}

/// How the samples of one scrape become points.
#[derive(Clone, Copy, Default)]
pub struct Options<'a> {
    /// The labels of the target. One without a value only reserves its name.
    pub target: &'a [(String, String)],
    /// A sample's label replaces the target's. Otherwise it becomes `exported_NAME`.
    pub honor_labels: bool,
    /// All samples get the time of the scrape, not only those without a timestamp.
    pub ignore_timestamps: bool,
    pub relabel: Option<Relabel<'a>>,
    /// The time of the scrape.
    pub now: i64,
}

/// Reads the response of a target. Points are those of Kapacitor's scraper: the metric's name is the measurement, all
/// labels are tags (`__name__` too), the field is `value`. A `NaN` sample means that there is no current value, and becomes
/// no point. Returns the number of samples before relabelling.
pub fn scrape(text: &str, format: Format, options: Options<'_>, lines: &mut Lines<'_>) -> Result<u64, Error> {
    let mut samples = 0;
    let mut rest = text;
    while let Some((line, after)) = next_line(rest) {
        rest = after;
        let line = line.trim_matches([' ', '\t', '\r']);
        if format == Format::OpenMetrics && line == "# EOF" {
            return Ok(samples);
        }
        if line.is_empty() || line.starts_with('#') {
            continue;
        }

        let sample = Sample { line, rest: line };
        sample.write(format, options, lines)?;
        samples += 1;
    }

    match format {
        Format::Text => Ok(samples),
        Format::OpenMetrics => Err(Error::new("the metrics are incomplete: the last line is not `# EOF`")),
    }
}

/// Adds labels with the prefix `exported_`, which is repeated until the name is free. As in Prometheus, short names
/// choose first.
fn export<'a>(
    labels: BTreeMap<(usize, Cow<'a, str>), Cow<'a, str>>,
    series: &mut Series<'a>,
) -> Result<(), Error> {
    for ((_, name), value) in labels.into_iter().filter(|(_, value)| !value.is_empty()) {
        let mut name = format!("exported_{name}");
        while series.tags.iter().any(|(taken, value)| taken == name && !value.is_empty()) {
            name.insert_str(0, "exported_");
        }
        series.tag(name, value)?;
    }
    Ok(())
}

fn next_line(text: &str) -> Option<(&str, &str)> {
    (!text.is_empty()).then(|| text.split_once('\n').unwrap_or((text, "")))
}

/// A line such as `name{label="value"} 1.5 1700000000000`, read from the left.
struct Sample<'a> {
    line: &'a str,
    rest: &'a str,
}

impl<'a> Sample<'a> {
    fn write(mut self, format: Format, options: Options<'a>, lines: &mut Lines<'_>) -> Result<(), Error> {
        let Options { target, honor_labels, ignore_timestamps, relabel, now } = options;
        let mut series = Series::default();
        for (key, value) in target {
            series.tag(&**key, &**value)?;
        }

        if !self.rest.starts_with('{') {
            series.measurement = self.until(&['{', ' ', '\t']).into();
        }

        self.skip_space();
        if self.consume('{') {
            // Of two tags with one name, the last counts.
            self.labels(if honor_labels { &[] } else { target }, &mut series)?;
        }
        if series.measurement.is_empty() {
            return Err(self.error("the metric has no name"));
        }

        series.tag("__name__", series.measurement.clone())?;
        let value = self.word();
        let value: f64 = value.parse().map_err(|_| self.error("the value is not a number"))?;
        let time = match self.word() {
            // An exemplar follows.
            "" | "#" => now,
            _ if ignore_timestamps => now,
            time if format == Format::OpenMetrics => {
                seconds(time).ok_or_else(|| self.error("invalid timestamp"))?
            }
            time => {
                let nanos = time.parse().ok().and_then(|time: i64| time.checked_mul(NANOS_PER_MILLI));
                nanos.ok_or_else(|| self.error("invalid timestamp"))?
            }
        };

        if let Some(relabel) = relabel {
            let mut labels: BTreeMap<String, String> =
                series.tags.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
            labels.retain(|_, value| !value.is_empty());
            if !relabel(&mut labels) {
                return Ok(());
            }

            series = Series::new(labels.get("__name__").cloned().unwrap_or_default());
            for (name, value) in labels {
                if let Err(error) = series.tag(name, value) {
                    return lines.or_reject(Err(error));
                }
            }
        }

        if value.is_nan() {
            Ok(())
        } else {
            lines.point(&mut series, &[("value", Value::Float(value))], Some(time))
        }
    }

    /// Reads labels up to the closing brace. A name in quotes without a value is that of the metric. Labels whose
    /// names are `reserved` are renamed.
    fn labels(&mut self, reserved: &[(String, String)], series: &mut Series<'a>) -> Result<(), Error> {
        let mut colliding = BTreeMap::new();
        loop {
            self.skip_space();
            if self.consume('}') {
                return export(colliding, series);
            }

            let is_quoted = self.rest.starts_with('"');
            let name =
                if is_quoted { self.quoted()? } else { self.until(&['=', ' ', '\t', ',', '}']).into() };
            self.skip_space();

            if self.consume('=') {
                self.skip_space();
                let value = self.quoted()?;
                if reserved.iter().any(|(key, _)| *key == name) {
                    colliding.insert((name.len(), name), value);
                } else {
                    series.tag(name, value)?;
                }
            } else if is_quoted && series.measurement.is_empty() {
                series.measurement = name;
            } else {
                return Err(self.error("a label is written NAME=\"VALUE\""));
            }

            self.skip_space();
            if !self.consume(',') && !self.rest.starts_with('}') {
                return Err(self.error("labels are separated by commas and end with `}`"));
            }
        }
    }

    fn skip_space(&mut self) {
        self.rest = self.rest.trim_start_matches([' ', '\t']);
    }

    fn consume(&mut self, expected: char) -> bool {
        let rest = self.rest.strip_prefix(expected);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn until(&mut self, ends: &[char]) -> &'a str {
        let (taken, rest) = self.rest.split_at(self.rest.find(ends).unwrap_or(self.rest.len()));
        self.rest = rest;
        taken
    }

    fn word(&mut self) -> &'a str {
        self.skip_space();
        self.until(&[' ', '\t'])
    }

    /// Reads a quoted string. A backslash escapes a quote, another backslash or an `n`.
    fn quoted(&mut self) -> Result<Cow<'a, str>, Error> {
        if !self.consume('"') {
            return Err(self.error("the value of a label must be quoted"));
        }

        let mut text = Cow::Borrowed(self.until(&['"', '\\']));
        while self.consume('\\') {
            let mut characters = self.rest.chars();
            let text = text.to_mut();
            match characters.next() {
                Some('n') => text.push('\n'),
                Some(escaped @ ('"' | '\\')) => text.push(escaped),
                Some(other) => text.extend(['\\', other]),
                None => break,
            }

            self.rest = characters.as_str();
            text.push_str(self.until(&['"', '\\']));
        }

        if self.consume('"') { Ok(text) } else { Err(self.error("a quote is missing")) }
    }

    fn error(&self, what: &str) -> Error {
        Error::new(format!("{what}: {}", shown(self.line)))
    }
}
