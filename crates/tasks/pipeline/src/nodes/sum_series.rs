//! `|sumSeries()`: the sum of the latest values of a group's series, whose points have different timestamps.
//!
//! A result is due when a series reports for the second time since the last one. All others have then had a whole interval to
//! report, so the first sum after a start or an outage is complete.

use super::increase::finite;
use super::influxql::{Place, PointBuilder};
use crate::cadence::Cadence;
use crate::edge::{EdgeKind, Message};
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node, TimeOrder};
use crate::per_series::{PerSeries, is_late, key};
use crate::reasons::NodeError;
use crate::state::States;
use model::{Time, Value};
use serde::{Deserialize, Serialize};

pub static KIND: Kind = Kind {
    name: "sumSeries",
    stem: "sum_series",
    go: "SumSeriesNode",
    wants: Some(EdgeKind::Stream),
    provides: Some(EdgeKind::Stream),
    joins: false,
    grouped: true,
    create: |args| Ok(Box::new(SumSeries { field: args.one()? })),
    properties: &[],
    counters: &[],
};

/// Nanoseconds by which a series may lag, because its agent writes in batches or has another clock.
const LAG_MAX: i64 = 90_000_000_000;

#[derive(Clone, Debug)]
pub struct SumSeries {
    field: String,
}

impl Definition for SumSeries {
    fn cadence(&self, parents: &[Cadence], _edge: EdgeKind) -> Cadence {
        Cadence::of(parents).buffered()
    }

    fn time_order(&self) -> TimeOrder {
        TimeOrder::Required
    }

    fn is_stateful(&self) -> bool {
        true
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        Ok(Box::new(self.clone()))
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct LatestSamples(PerSeries<Sample>);

#[derive(Debug, Default, Serialize, Deserialize)]
struct Sample {
    time: Option<Time>,
    value: f64,
    /// Nanoseconds since the series' previous point. 0 if it had none.
    interval: i64,
    /// It has arrived since the last result.
    is_new: bool,
}

impl Sample {
    /// Whether it has missed fewer than two points. Until its interval is known, it is assumed to be `interval`.
    fn is_current(&self, time: Time, interval: i64) -> bool {
        let interval = if self.interval > 0 { self.interval } else { interval };
        self.is_within(time, interval.saturating_mul(5) / 2)
    }

    fn is_within(&self, time: Time, nanos: i64) -> bool {
        self.time.is_some_and(|own| time.abs_diff(own) <= nanos.unsigned_abs())
    }
}

impl LatestSamples {
    /// Adds a point. Returns the sum and the number of the series before it, if a result is due.
    fn add(&mut self, series: u64, time: Time, value: f64, now: Time) -> Option<(f64, i64)> {
        let previous = self.0.get(series, now);
        let interval = previous.time.map_or(0, |then| time.saturating_sub(then));
        if previous.time.is_some_and(|then| is_late(time, then, now)) {
            return None;
        }

        let mut sum = 0.0;
        let mut count = 0;
        if previous.is_new {
            for sample in self.0.values_mut() {
                sample.is_new = false;
                if sample.is_current(time, interval) || sample.is_within(time, LAG_MAX) {
                    sum += sample.value;
                    count += 1;
                }
            }
        }

        let sample = self.0.get(series, now);
        // After an outage, the sum would have only the series that report rarely.
        let is_continued = sample.is_current(time, interval);
        *sample = Sample { time: Some(time), value, interval: interval.max(0), is_new: true };
        (count > 0 && is_continued).then_some((sum, count))
    }
}

impl Node for SumSeries {
    type State = LatestSamples;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<LatestSamples>, inputs: &mut [Message]) -> Message {
        let Message::Stream(run) = &inputs[0] else { return Message::None };
        let mut output = PointBuilder::default();
        let mut unusable = 0;
        for row in 0..run.rows.len() {
            let Some(value) = run.rows.value(&self.field, row).as_ref().and_then(finite) else {
                unusable += 1;
                continue;
            };
            let group = run.groups[row];
            let time = run.rows.times[row];
            let series = key(run.rows.tags.get(row, cx.series));
            let Some((sum, count)) = states.get(group).add(series, time, value, cx.now) else { continue };
            output.push_field(&"count".into(), Value::Int(count));
            output.push_field(&"sum".into(), Value::Float(sum));

            let ordinal = run.rows.ordinals[row];
            let name = run.rows.name(row);
            output.push_place(Place { group, ordinal, name, tags: cx.group(group).tags, time });
        }

        if unusable > 0 {
            let field = &self.field;
            let why = format!("field {field:?} is missing or not a finite number");
            cx.error(unusable, NodeError::new("cannot sum series", why));
        }
        output.into_message()
    }
}
