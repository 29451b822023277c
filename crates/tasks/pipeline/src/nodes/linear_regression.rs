//! `|linearRegression()`: fits a line to a field by least squares, over each batch or over a sliding period of a stream. On a
//! stream it keeps a few sums for each step instead of the points.

use super::increase::finite;
use super::influxql::{Place, PointBuilder};
use crate::args::Duration;
use crate::edge::{EdgeKind, Message};
use crate::node::{AnyNode, Build, Cx, Definition, Demand, Kind, Node, TimeOrder};
use crate::properties;
use crate::reasons::NodeError;
use crate::state::States;
use model::{Rows, Time, Value};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub static KIND: Kind = Kind {
    name: "linearRegression",
    stem: "linear_regression",
    go: "LinearRegressionNode",
    wants: None,
    provides: Some(EdgeKind::Stream),
    joins: false,
    grouped: true,
    create: |args| {
        Ok(Box::new(Regression { field: args.one()?, unit: 1_000_000_000, ..Regression::default() }))
    },
    properties: properties!(Regression {
        "period" => |node, args| node.period = args.set::<Duration>()?.0,
        "every" => |node, args| node.every = args.set::<Duration>()?.0,
        "unit" => |node, args| node.unit = args.set::<Duration>()?.0,
        "sustained" => |node, args| node.is_sustained = args.flag()?,
        "forecast" => |node, args| node.horizon = Some(args.set::<Duration>()?.0),
        "risesTo" => |node, args| node.threshold = Some((args.set()?, 1.0)),
        "fallsTo" => |node, args| node.threshold = Some((args.set()?, -1.0)),
    }),
    counters: &[],
};

/// Steps in a period. Each result merges them all.
const STEPS_MAX: i64 = 10_000;

/// The parts of a period with `.sustained()`. A step, or a ramp as long as one part, touches at most two of them.
const PARTS: i64 = 3;

/// The longest time to a threshold, which also stands for never: 100 years in nanoseconds. JSON has no infinity.
const NEVER: f64 = 100.0 * 365.0 * 86_400e9;

/// Durations are in nanoseconds.
#[derive(Clone, Debug, Default)]
pub struct Regression {
    field: String,
    period: i64,
    every: i64,
    unit: i64,
    horizon: Option<i64>,
    /// The slope is the one that all parts of the period have reached.
    is_sustained: bool,
    /// With the sign of the direction in which it is crossed.
    threshold: Option<(f64, f64)>,
}

impl Regression {
    /// Whether a field of its results means that the threshold is never reached.
    pub(crate) fn is_never(&self, field: &str, value: f32) -> bool {
        field == "time_to_threshold" && value == (NEVER / self.unit as f64) as f32
    }
}

impl Definition for Regression {
    fn demand(&self) -> Demand {
        Demand::Field(self.field.clone())
    }

    fn time_order(&self) -> TimeOrder {
        TimeOrder::Required
    }

    fn is_stateful(&self) -> bool {
        true
    }

    fn shapes_state(&self, property: &str) -> bool {
        matches!(property, "period" | "every")
    }

    fn build(&self, cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        let Regression { period, every, .. } = *self;
        let has_steps = every > 0 && period % every == 0 && (1..=STEPS_MAX).contains(&(period / every));
        match cx.edge {
            _ if self.unit <= 0 => Err("the unit of linearRegression must be positive".into()),
            EdgeKind::Stream if !has_steps => Err(format!(
                "linearRegression of a stream needs every, and a period that is 1 to {STEPS_MAX} times as long: .period(1h).every(1m)"
            )),
            EdgeKind::Batch if (period, every) != (0, 0) => {
                Err("linearRegression of batches takes neither period nor every".into())
            }
            EdgeKind::Batch if self.is_sustained => {
                Err("linearRegression of batches cannot be sustained".into())
            }
            _ => Ok(Box::new(self.clone())),
        }
    }
}

/// Sums of deviations from the means, which keep their precision for large values. Times count from some origin.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Moments {
    count: f64,
    mean_time: f64,
    mean_value: f64,
    time_squares: f64,
    products: f64,
}

/// A line: its value at the time of the result, and its change in a nanosecond.
#[derive(Clone, Copy)]
struct Line {
    value: f64,
    slope: f64,
}

impl Moments {
    /// The least-squares line at the origin. Without two different times it is not finite.
    fn line(&self) -> Line {
        let slope = self.products / self.time_squares;
        Line { value: self.mean_value - slope * self.mean_time, slope }
    }

    fn point(value: f64) -> Moments {
        Moments { count: 1.0, mean_value: value, ..Moments::default() }
    }

    /// Adds points whose origin is `offset` later.
    fn add(&mut self, other: &Moments, offset: Time) {
        let time = other.mean_time + offset as f64 - self.mean_time;
        let value = other.mean_value - self.mean_value;
        let share = other.count / (self.count + other.count);
        self.time_squares += other.time_squares + time * time * self.count * share;
        self.products += other.products + time * value * self.count * share;
        self.mean_time += time * share;
        self.mean_value += value * share;
        self.count += other.count;
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Steps {
    /// By their starts, which are their origins.
    moments: BTreeMap<Time, Moments>,
    /// The start of the first step since the last gap of a whole period.
    begun: Time,
}

impl Steps {
    /// The latest value, with the least of the slopes of the parts of a period; 0 if they differ in direction. `None` if the
    /// period has a single step.
    fn sustained_line(&self, from: Time, period: i64) -> Option<Line> {
        let last = self.moments.last_key_value()?;
        let first_of = |part: i64| self.moments.range(from.saturating_add(period / PARTS * part)..).next();
        let mut ends: Vec<_> = (0..PARTS).filter_map(first_of).chain([last]).collect();
        ends.dedup_by_key(|(start, _)| **start);

        let slopes = ends.iter().zip(&ends[1..]).map(|((start, before), (end, after))| {
            let elapsed = (**end - **start) as f64 + after.mean_time - before.mean_time;
            (after.mean_value - before.mean_value) / elapsed
        });
        let least = |a: f64, b: f64| if a > 0.0 { a.min(b).max(0.0) } else { a.max(b).min(0.0) };
        Some(Line { value: last.1.mean_value, slope: slopes.reduce(least)? })
    }
}

impl Node for Regression {
    type State = Steps;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<Steps>, inputs: &mut [Message]) -> Message {
        let mut output = PointBuilder::default();
        match &inputs[0] {
            Message::None => {}
            Message::Stream(run) => {
                for (row, value) in self.values(cx, &run.rows) {
                    let group = run.groups[row];
                    let ordinal = run.rows.ordinals[row];
                    let name = run.rows.name(row);
                    if let Some((time, line)) =
                        self.slide(states.get(group), run.rows.times[row], value, cx.now)
                    {
                        self.emit(
                            &mut output,
                            line,
                            Place { group, ordinal, name, tags: cx.group(group).tags, time },
                        );
                    }
                }
            }
            Message::Batches(batches) => {
                let mut batches: Vec<_> = batches.iter().collect();
                // A stream is ordered by ordinal.
                batches.sort_by_key(|batch| batch.ordinal);
                for batch in batches {
                    let mut moments = Moments::default();
                    let time = batch.time;
                    for (row, value) in self.values(cx, &batch.rows) {
                        moments.add(&Moments::point(value), batch.rows.times[row].saturating_sub(time));
                    }

                    let group = batch.group;
                    let ordinal = batch.ordinal;
                    let name = &batch.origin.name;
                    self.emit(
                        &mut output,
                        moments.line(),
                        Place { group, ordinal, name, tags: batch.tags.clone(), time },
                    );
                }
            }
        }
        output.into_message()
    }
}

impl Regression {
    /// The rows in which the field is a finite number. The others count as errors.
    fn values(&self, cx: &mut Cx<'_>, rows: &Rows) -> Vec<(usize, f64)> {
        let column = rows.column(&self.field);
        let number = |row: usize| Some((row, finite(&column?.get(row)?)?));
        let values: Vec<_> = (0..rows.len()).filter_map(number).collect();
        if values.len() < rows.len() {
            let why = format!("field {:?} is missing or not a finite number", self.field);
            cx.error((rows.len() - values.len()) as u64, NodeError::new("cannot fit a line", why));
        }
        values
    }

    /// Adds a point. If it begins a step and a whole period has been observed, returns the end and the line of that period.
    fn slide(&self, steps: &mut Steps, time: Time, value: f64, now: Time) -> Option<(Time, Line)> {
        let start = time.saturating_sub(time.rem_euclid(self.every));
        let newest = steps.moments.last_key_value().map(|(start, _)| *start);
        match newest.filter(|newest| start < newest.saturating_sub(self.period)) {
            // A wrong timestamp has moved the period into the future.
            Some(newest) if newest > now.saturating_add(self.period) => steps.moments.clear(),
            Some(_) => return None,
            None => {}
        }

        let from = start.saturating_sub(self.period);
        let mut result = None;
        if newest.is_some_and(|newest| start > newest) {
            steps.moments.retain(|start, _| *start >= from);
            result = (steps.begun <= from).then(|| (start, self.line(steps, start)));
        }

        if steps.moments.is_empty() {
            steps.begun = start;
        }

        steps.moments.entry(start).or_default().add(&Moments::point(value), time - start);
        result
    }

    /// The line of the period that ends at `end`.
    fn line(&self, steps: &Steps, end: Time) -> Line {
        if self.is_sustained
            && let Some(line) = steps.sustained_line(end.saturating_sub(self.period), self.period)
        {
            return line;
        }

        let mut all = Moments::default();
        for (origin, step) in steps.moments.iter() {
            all.add(step, origin - end);
        }
        all.line()
    }

    fn emit(&self, output: &mut PointBuilder, Line { value, slope }: Line, place: Place<'_>) {
        if !value.is_finite() {
            return;
        }

        let remaining = self.threshold.map(|(threshold, direction)| match (threshold - value) * direction {
            distance if distance <= 0.0 => 0.0,
            distance if slope * direction > 0.0 => (distance / slope.abs()).min(NEVER),
            _ => NEVER,
        });

        let fields = [
            ("value", Some(value)),
            ("slope", Some(slope * self.unit as f64)),
            ("forecast", self.horizon.map(|horizon| value + slope * horizon as f64)),
            ("time_to_threshold", remaining.map(|nanos| nanos / self.unit as f64)),
        ];

        for (name, value) in fields {
            if let Some(value) = value {
                output.push_field(&name.into(), Value::Float(value));
            }
        }
        output.push_place(place);
    }
}
