//! Rounds and converts durations as Go does.

pub(crate) const SECOND: i64 = 1_000_000_000;
pub(crate) const MINUTE: i64 = 60 * SECOND;
pub(crate) const HOUR: i64 = 60 * MINUTE;

/// `Duration.Truncate`: rounds towards zero to a multiple of `step`. A `step` that is not positive
/// changes nothing.
pub(crate) fn truncate(nanos: i64, step: i64) -> i64 {
    if step <= 0 { nanos } else { nanos - nanos % step }
}

/// `Duration.Round`: rounds to the nearest multiple of `step`, with halves away from zero, and
/// saturates.
pub(crate) fn round(nanos: i64, step: i64) -> i64 {
    if step <= 0 {
        return nanos;
    }

    let rest = (nanos % step).unsigned_abs();
    let down = nanos - nanos % step;
    if rest + rest < step as u64 {
        down
    } else if nanos < 0 {
        down.saturating_sub(step)
    } else {
        down.saturating_add(step)
    }
}

/// Converts a duration to a number of `unit`s, in the same two steps as Go so that the rounding
/// agrees.
pub(crate) fn in_units(nanos: i64, unit: i64) -> f64 {
    (nanos / unit) as f64 + (nanos % unit) as f64 / unit as f64
}
