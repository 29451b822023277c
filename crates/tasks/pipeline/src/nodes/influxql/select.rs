//! Functions that select a point: first, last, min, max, percentile.

use super::number::Number;
use super::points::Values;
use super::reduction::Reduction;
use model::{Time, Value};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The earliest point.
    First,
    /// The latest point.
    Last,
}

/// Selects the earliest or the latest point. Among points with the same time, the greatest value wins. Among
/// booleans, `First` prefers FALSE and `Last` prefers TRUE.
pub fn by_time(times: &[Time], values: &Values<'_>, end: End) -> Reduction {
    match values {
        Values::Float(v) => at_end(times, v, end, |a, b| a > b, |&v| Value::Float(v)),
        Values::Int(v) => at_end(times, v, end, |a, b| a > b, |&v| Value::Int(v)),
        Values::Str(v) => at_end(times, v, end, |a, b| a > b, |v| Value::str(v)),
        Values::Bool(v) => {
            let better = |a: &bool, b: &bool| a != b && *a == (end == End::Last);
            at_end(times, v, end, better, |&v| Value::Bool(v))
        }
    }
}

fn at_end<T>(
    times: &[Time],
    values: &[T],
    end: End,
    better: impl Fn(&T, &T) -> bool,
    value: impl Fn(&T) -> Value,
) -> Reduction {
    let mut best = 0;
    for at in 1..values.len() {
        let nearer = match end {
            End::First => times[at] < times[best],
            End::Last => times[at] > times[best],
        };
        if nearer || (times[at] == times[best] && better(&values[at], &values[best])) {
            best = at;
        }
    }

    Reduction { time: Some(times[best]), value: value(&values[best]), at: Some(best) }
}

/// Selects the point with the best value. Among equal values the earliest point wins.
pub fn extreme<T: Number>(times: &[Time], values: &[T], better: impl Fn(T, T) -> bool) -> Reduction {
    let mut best = 0;
    for at in 1..values.len() {
        let equal = values[at] == values[best];
        if better(values[at], values[best]) || (equal && times[at] < times[best]) {
            best = at;
        }
    }
    Reduction { time: Some(times[best]), value: values[best].value(), at: Some(best) }
}

/// Selects the point at rank `floor(n * percent / 100 + 0.5)` of the sorted values, if that rank exists.
pub fn percentile<T: Number>(times: &[Time], values: &[T], percent: f64) -> Option<Reduction> {
    let rank = (values.len() as f64 * percent / 100.0 + 0.5).floor();
    if !(1.0..=values.len() as f64).contains(&rank) {
        return None;
    }
    let mut order: Vec<usize> = (0..values.len()).collect();
    order.sort_by(|&a, &b| values[a].order(values[b]));
    let at = *order.get(rank as usize - 1)?;
    Some(Reduction { time: Some(times[at]), value: values[at].value(), at: Some(at) })
}
