//! The ranges of a chart's axes, and numbers as people read them.

use crate::Chart;
use model::Time;
use std::ops::{Range, RangeInclusive};

const SECOND: f64 = 1e9;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    None,
    Percent,
    Bytes,
    Seconds,
    Milliseconds,
    Hours,
}

/// The unit of a field. `word` follows its value in a message, and may be empty.
pub fn unit_of(field: &str, word: &str) -> Unit {
    match word {
        "%" | "percent" => Unit::Percent,
        "B" | "bytes" => Unit::Bytes,
        "s" | "seconds" => Unit::Seconds,
        "ms" | "milliseconds" => Unit::Milliseconds,
        "h" | "hours" => Unit::Hours,
        _ => unit_in_name(field),
    }
}

/// By the naming conventions of Telegraf and Prometheus.
fn unit_in_name(field: &str) -> Unit {
    if field.contains(['"', ' ']) {
        return Unit::None;
    }

    let has = |words: &[&str]| field.split(['_', '.']).any(|word| words.contains(&word));
    let units = [
        (&["percent", "pct"][..], Unit::Percent),
        (&["bytes"], Unit::Bytes),
        (&["seconds"], Unit::Seconds),
        (&["ms", "milliseconds"], Unit::Milliseconds),
    ];

    let is_cpu =
        ["usage_idle", "usage_user", "usage_system", "usage_iowait", "usage_active"].contains(&field);
    let named = units.into_iter().find(|(words, _)| has(words)).map(|(_, unit)| unit);
    named.unwrap_or(if is_cpu { Unit::Percent } else { Unit::None })
}

/// A number with four significant digits and its unit: `90.14%`, `1.5 GiB`, `12.35k`.
pub fn number(value: f64, unit: Unit) -> String {
    let (base, prefixes, first): (f64, &[&str], f64) = match unit {
        Unit::Bytes => (1024.0, &[" B", " KiB", " MiB", " GiB", " TiB", " PiB"], 1024.0),
        Unit::None => (1000.0, &["", "k", "M", "G", "T", "P"], 10_000.0),
        Unit::Percent => (1.0, &["%"], f64::INFINITY),
        Unit::Seconds => (1.0, &[" s"], f64::INFINITY),
        Unit::Milliseconds => (1.0, &[" ms"], f64::INFINITY),
        Unit::Hours => (1.0, &[" h"], f64::INFINITY),
    };

    let power =
        if value.abs() < first { 0 } else { (value.abs().log(base) as usize).min(prefixes.len() - 1) };
    let scaled = value / base.powi(power as i32);
    let rounded = format!("{scaled:.3e}").parse().unwrap_or(scaled) + 0.0;
    let is_plain = rounded == 0.0 || (1e-5..1e7).contains(&rounded.abs());
    format!("{}{}", if is_plain { format!("{rounded}") } else { format!("{rounded:e}") }, prefixes[power])
}

/// The time axis counts back from the end of the chart.
pub(crate) struct Axes {
    end: Time,
    /// Nanoseconds in one unit of the time axis, and its symbol.
    step: (f64, &'static str),
    pub times: Range<f64>,
    pub values: Range<f64>,
}

impl Axes {
    /// `None` if there is nothing to draw.
    pub fn of(chart: &Chart) -> Option<Axes> {
        let (first, end) = chart.span()?;
        let span = (end as f64 - first as f64).max(10.0 * SECOND);
        let steps =
            [(86_400.0, "d"), (3600.0, "h"), (60.0, "min")].map(|(seconds, name)| (seconds * SECOND, name));
        let step = steps.into_iter().find(|(length, _)| span >= 4.0 * length).unwrap_or((SECOND, "s"));

        let values = chart
            .points()
            .map(|(_, value)| value)
            .chain(chart.thresholds.iter().map(|threshold| threshold.value));
        let values = values.filter(|value| value.is_finite()).map(drawable);
        let (low, high) =
            values.fold((f64::MAX, f64::MIN), |(low, high), value| (low.min(value), high.max(value)));

        let magnitude = high.abs().max(low.abs());
        let margin_min = if high == low { 0.5 } else { 1e-9 };
        let margin = ((high - low) * 0.12).max(magnitude * 0.01).max(margin_min);
        let bottom = if low > 0.0 { (low - margin).max(0.0) } else { low - margin / 4.0 };
        Some(Axes { end, step, times: -span / step.0..0.0, values: bottom..high + margin })
    }

    pub fn x(&self, time: Time) -> f64 {
        ((time as f64 - self.end as f64) / self.step.0).clamp(self.times.start, 0.0)
    }

    /// The times from one end of the axis to the other.
    pub fn span(&self) -> RangeInclusive<Time> {
        self.end.saturating_add((self.times.start * self.step.0).round() as i64)..=self.end
    }

    /// For an image, which must read the same in every time zone.
    pub fn time_label(&self, x: f64, chart: &Chart) -> String {
        let is_end = x.abs() < 1e-6;
        if !is_end {
            return format!("−{} {}", number(-x, Unit::None), self.step.1);
        }
        if chart.now.is_some() { "now".to_owned() } else { "latest".to_owned() }
    }
}

/// Differences of larger values would overflow.
pub(crate) fn drawable(value: f64) -> f64 {
    value.clamp(-1e100, 1e100)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_rounded_and_have_the_unit_of_their_field() {
        for (field, value, expected) in [
            ("busy", 90.143_233_333_333_34, "90.14"),
            ("used_percent", 91.0, "91%"),
            ("usage_idle", 0.5, "0.5%"),
            ("bytes_sent", 1_610_612_736.0, "1.5 GiB"),
            ("requests", 9999.0, "9999"),
            ("requests", -12_346.0, "-12.35k"),
            ("latency_ms", 12_000.0, "12000 ms"),
            (r#""a_bytes" / "b_bytes""#, -0.0, "0"),
            ("tiny", 1.234_56e-9, "1.235e-9"),
        ] {
            assert_eq!(number(value, unit_of(field, "")), expected);
        }
    }
}
