//! Go's `Duration.String`.

use std::fmt::NumBuffer;

const SECOND: u64 = 1_000_000_000;

/// Formats nanoseconds as Go does: `0s`, `1.5µs`, `100ms`, `2h0m0.25s`.
pub fn duration(nanos: i64) -> String {
    let mut out = String::new();
    write_duration(nanos, |text| out.push_str(text));
    out
}

/// Passes the text of [`duration`] to `put` in pieces, without allocating.
pub fn write_duration(nanos: i64, mut put: impl FnMut(&str)) {
    if nanos == 0 {
        return put("0s");
    }
    if nanos < 0 {
        put("-");
    }

    let rest = nanos.unsigned_abs();
    if rest < SECOND {
        let (unit, scale) = match rest {
            0..1_000 => ("ns", 1),
            1_000..1_000_000 => ("µs", 1_000),
            _ => ("ms", 1_000_000),
        };
        put_fraction(&mut put, rest, scale);
        return put(unit);
    }

    let hours = rest / (3600 * SECOND);
    let minutes = rest / (60 * SECOND) % 60;
    if hours > 0 {
        put(hours.format_into(&mut NumBuffer::new()));
        put("h");
    }

    if hours > 0 || minutes > 0 {
        put(minutes.format_into(&mut NumBuffer::new()));
        put("m");
    }

    put_fraction(&mut put, rest % (60 * SECOND), SECOND);
    put("s");
}

/// Appends `value / scale` without trailing zeros in the fraction. `scale` is a power of ten.
fn put_fraction(mut put: impl FnMut(&str), value: u64, scale: u64) {
    put((value / scale).format_into(&mut NumBuffer::new()));
    let mut fraction = value % scale;
    if fraction == 0 {
        return;
    }

    let mut text = [b'0'; 10];
    text[0] = b'.';
    let width = scale.ilog10() as usize;
    for slot in text[1..=width].iter_mut().rev() {
        *slot += (fraction % 10) as u8;
        fraction /= 10;
    }

    let end = text[..=width].iter().rposition(|byte| *byte != b'0').unwrap_or(0);
    put(std::str::from_utf8(&text[..=end]).unwrap_or_default());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations() {
        for (nanos, shown) in [
            (0, "0s"),
            (1, "1ns"),
            (-1, "-1ns"),
            (999, "999ns"),
            (1_100, "1.1µs"),
            (1_500, "1.5µs"),
            (2_000, "2µs"),
            (100_000_000, "100ms"),
            (1_500_000_000, "1.5s"),
            (-90_000_000_000, "-1m30s"),
            (2_200_000, "2.2ms"),
            (3_300_000_000, "3.3s"),
            (60_000_000_000, "1m0s"),
            (90_500_000_000, "1m30.5s"),
            (3_600_000_000_000, "1h0m0s"),
            (245_000_000_000, "4m5s"),
            (245_001_000_000, "4m5.001s"),
            (18_367_001_000_000, "5h6m7.001s"),
            (480_000_000_001, "8m0.000000001s"),
            (i64::MAX, "2562047h47m16.854775807s"),
            (i64::MIN, "-2562047h47m16.854775808s"),
        ] {
            assert_eq!(duration(nanos), shown);
        }
    }
}
