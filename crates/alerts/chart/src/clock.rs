//! The clock times on the time axis of an SVG.

use jiff::Timestamp;
use model::Time;
use model::units::SECOND;
use std::ops::RangeInclusive;

const DAY: i64 = 86_400;

/// The seconds between two labels.
const STEPS: [i64; 16] =
    [5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10_800, 21_600, 43_200, DAY];

pub(crate) struct Tick {
    seconds: i64,
    step: i64,
}

/// At most `count` round times in a span.
pub(crate) fn ticks(span: RangeInclusive<Time>, count: i64) -> impl Iterator<Item = Tick> {
    let first = span.start().saturating_sub(1).div_euclid(SECOND);
    let last = span.end().div_euclid(SECOND);
    let least = (last - first) / count + 1;
    let step = STEPS.into_iter().find(|step| *step >= least).unwrap_or((least / DAY + 1) * DAY);
    (first.div_euclid(step) + 1..=last.div_euclid(step)).map(move |at| Tick { seconds: at * step, step })
}

impl Tick {
    pub fn time(&self) -> Time {
        self.seconds.saturating_mul(SECOND)
    }

    /// A `text` element in UTC, centered below a position. The console's script converts it to the reader's time zone.
    pub fn label(&self, (x, y): (i32, i32)) -> String {
        let (unit, format) = match self.step {
            ..60 => ("second", "%H:%M:%S"),
            60..DAY => ("minute", "%H:%M"),
            DAY.. => ("day", "%b %-d"),
        };
        let time = Timestamp::from_second(self.seconds).unwrap_or_default();
        let y = y + 17;
        let text = time.strftime(format);
        format!(r#"<text class="clock" x="{x}" y="{y}" data-time="{time}" data-unit="{unit}">{text}</text>"#)
    }
}
