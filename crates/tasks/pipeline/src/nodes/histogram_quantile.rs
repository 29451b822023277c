//! `|histogramQuantile()`: estimates a quantile from the cumulative buckets of a Prometheus histogram in each batch.

use super::increase::finite;
use super::influxql::{Place, PointBuilder};
use crate::edge::{Batch, EdgeKind, Message};
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node};
use crate::reasons::NodeError;
use crate::state::States;
use model::Value;

pub static KIND: Kind = Kind {
    name: "histogramQuantile",
    stem: "histogram_quantile",
    go: "HistogramQuantileNode",
    wants: Some(EdgeKind::Batch),
    provides: Some(EdgeKind::Stream),
    joins: false,
    grouped: false,
    create: |args| {
        args.exactly(2)?;
        Ok(Box::new(HistogramQuantile { field: args.get(0)?, quantile: args.get(1)? }))
    },
    properties: &[],
    counters: &[],
};

/// The tag with the upper bound of a bucket.
const BOUND_TAG: &str = "le";

#[derive(Clone, Debug)]
pub struct HistogramQuantile {
    field: String,
    quantile: f64,
}

impl Definition for HistogramQuantile {
    fn validate(&self, _parents: usize) -> Result<(), String> {
        if !(0.0..=1.0).contains(&self.quantile) {
            return Err("the quantile of histogramQuantile must be from 0 to 1, such as 0.95".into());
        }
        Ok(())
    }

    fn is_stateful(&self) -> bool {
        false
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        Ok(Box::new(self.clone()))
    }
}

#[derive(Clone, Copy)]
struct Bucket {
    bound: f64,
    /// The observations up to the bound.
    count: f64,
}

/// Buckets in the order of their bounds, of which the last is infinite.
struct Histogram(Vec<Bucket>);

impl Histogram {
    /// Sums the samples that have the same bound. `None` without both a finite and an infinite bound.
    fn of(mut samples: Vec<Bucket>) -> Option<Histogram> {
        samples.sort_by(|a, b| a.bound.total_cmp(&b.bound));

        let mut buckets = Vec::new();
        let mut count = 0.0_f64;
        for same in samples.chunk_by(|a, b| a.bound == b.bound) {
            // A bucket includes those below it, even if the batch lacks some of its samples.
            count = count.max(same.iter().map(|sample| sample.count).sum());
            buckets.push(Bucket { bound: same[0].bound, count });
        }

        let is_complete = buckets.len() >= 2 && buckets[buckets.len() - 1].bound == f64::INFINITY;
        is_complete.then_some(Histogram(buckets))
    }

    fn count(&self) -> f64 {
        self.0[self.0.len() - 1].count
    }

    /// Assumes that the observations of a bucket are spread evenly. `None` without observations.
    fn quantile(&self, quantile: f64) -> Option<f64> {
        let rank = quantile * self.count();
        let at = self.0.iter().position(|bucket| bucket.count > 0.0 && bucket.count >= rank)?;
        let upper = self.0[at];
        let lower = match at {
            0 => Bucket { bound: upper.bound.min(0.0), count: 0.0 },
            _ => self.0[at - 1],
        };

        if upper.bound == f64::INFINITY {
            return Some(lower.bound);
        }

        let share = (rank - lower.count) / (upper.count - lower.count);
        Some(lower.bound + (upper.bound - lower.bound) * share)
    }
}

impl Node for HistogramQuantile {
    type State = ();

    fn feed(&self, cx: &mut Cx<'_>, _states: &mut States<()>, inputs: &mut [Message]) -> Message {
        let Message::Batches(batches) = &inputs[0] else { return Message::None };
        let mut batches: Vec<_> = batches.iter().filter(|batch| !batch.rows.is_empty()).collect();
        // A stream is ordered by ordinal.
        batches.sort_by_key(|batch| batch.ordinal);

        let mut output = PointBuilder::default();
        for batch in batches {
            let Some(histogram) = self.histogram(cx, batch) else { continue };
            output.push_field(&"count".into(), Value::Float(histogram.count()));
            if let Some(value) = histogram.quantile(self.quantile) {
                output.push_field(&"quantile".into(), Value::Float(value));
            }

            output.push_place(Place {
                group: batch.group,
                ordinal: batch.ordinal,
                name: &batch.origin.name,
                tags: batch.tags.clone(),
                time: batch.time,
            });
        }
        output.into_message()
    }
}

impl HistogramQuantile {
    /// Points that are no buckets, or that make no histogram, count as errors.
    fn histogram(&self, cx: &mut Cx<'_>, batch: &Batch) -> Option<Histogram> {
        let rows = &batch.rows;
        let sample = |row: usize| {
            let bound: f64 = rows.tags.get(row, cx.series).get(BOUND_TAG)?.parse().ok()?;
            let count = finite(&rows.value(&self.field, row)?)?;
            (bound > f64::NEG_INFINITY).then_some(Bucket { bound, count })
        };
        let samples: Vec<Bucket> = (0..rows.len()).filter_map(sample).collect();
        let usable = samples.len();
        let histogram = Histogram::of(samples);

        let mut fail = |points: usize, why: String| {
            cx.error(points as u64, NodeError::new("cannot estimate a quantile", why));
        };
        if usable < rows.len() {
            let why =
                format!("a bucket needs a number in the tag {BOUND_TAG:?} and in the field {:?}", self.field);
            fail(rows.len() - usable, why);
        }

        if histogram.is_none() && usable > 0 {
            fail(
                usable,
                format!("a group needs the bucket +Inf and another one: do not group by {BOUND_TAG:?}"),
            );
        }
        histogram
    }
}
