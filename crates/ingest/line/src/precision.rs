//! The unit of timestamps.

use model::Time;

/// The unit of a write's timestamps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Precision {
    #[default]
    Nano,
    Micro,
    Milli,
    Second,
    Minute,
    Hour,
    /// Inferred from the magnitude of each timestamp, as in InfluxDB 3.
    Auto,
}

impl Precision {
    /// Reads the `precision` parameter: `u`, `ms`, `s`, `m` or `h`. Any other text, `us` and `ns`
    /// among them, means nanoseconds, as it does in Kapacitor.
    pub fn parse(text: &str) -> Precision {
        match text {
            "u" => Precision::Micro,
            "ms" => Precision::Milli,
            "s" => Precision::Second,
            "m" => Precision::Minute,
            "h" => Precision::Hour,
            _ => Precision::Nano,
        }
    }

    /// The unit of the timestamp `count`. [`Self::Auto`] picks the largest in which it is within about 158 years of 1970.
    #[inline]
    pub(crate) fn of(self, count: i64) -> Precision {
        if self != Precision::Auto {
            return self;
        }
        match count.unsigned_abs() {
            0..5_000_000_000 => Precision::Second,
            5_000_000_000..5_000_000_000_000 => Precision::Milli,
            5_000_000_000_000..5_000_000_000_000_000 => Precision::Micro,
            _ => Precision::Nano,
        }
    }

    /// Length of the unit in nanoseconds; the smallest for [`Self::Auto`].
    pub fn nanos(self) -> i64 {
        match self {
            Precision::Nano | Precision::Auto => 1,
            Precision::Micro => 1_000,
            Precision::Milli => 1_000_000,
            Precision::Second => 1_000_000_000,
            Precision::Minute => 60_000_000_000,
            Precision::Hour => 3_600_000_000_000,
        }
    }

    /// The last whole unit at or before `time`: what a line without a timestamp gets.
    pub fn truncate(self, time: Time) -> Time {
        time.saturating_sub(time.rem_euclid(self.nanos()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_parsed() {
        let cases = [
            ("n", 1),
            ("ns", 1),
            ("", 1),
            ("us", 1),
            ("x", 1),
            ("u", 1_000),
            ("ms", 1_000_000),
            ("s", 1_000_000_000),
            ("m", 60_000_000_000),
            ("h", 3_600_000_000_000),
        ];

        for (text, nanos) in cases {
            assert_eq!(Precision::parse(text).nanos(), nanos, "{text}");
        }
    }

    #[test]
    fn auto_follows_the_magnitude() {
        for (limit, below, from) in [
            (5_000_000_000, Precision::Second, Precision::Milli),
            (5_000_000_000_000, Precision::Milli, Precision::Micro),
            (5_000_000_000_000_000, Precision::Micro, Precision::Nano),
        ] {
            let found = [limit - 1, 1 - limit, limit, -limit].map(|count| Precision::Auto.of(count));
            assert_eq!(found, [below, below, from, from], "{limit}");
        }
        assert_eq!(Precision::Auto.of(i64::MIN), Precision::Nano);
    }

    #[test]
    fn truncation_goes_down() {
        assert_eq!(Precision::Second.truncate(1_999_999_999), 1_000_000_000);
        assert_eq!(Precision::Second.truncate(-1), -1_000_000_000);
        assert_eq!(Precision::Nano.truncate(-1), -1);
    }
}
