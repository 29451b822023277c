//! OpenTelemetry metrics (OTLP): the bodies of `POST /v1/metrics`, in protobuf and in JSON.
//!
//! Points are those of Telegraf with its default `metrics_schema = "prometheus-v1"`: the metric's name is the measurement,
//! attributes of the resource, the data point and optionally the scope are tags, and the kind of the metric decides the fields:
//!
//! | kind | fields |
//! |---|---|
//! | sum that is cumulative and only grows | `counter` |
//! | gauge, other sums | `gauge` |
//! | histogram | `count`, `sum`, `min`, `max`, and the points up to each bound under its number, such as `0.5`, `+Inf` |
//! | exponential histogram | `count`, `sum`, `min`, `max` |
//! | summary | `count`, `sum`, and the value of each quantile under its number, such as `0.99` |
//!
//! `start_time_unix_nano` is a field of each. Exemplars are left out.

mod any;
mod json;
mod protobuf;
mod response;

use crate::lines::Tags;
use crate::{Error, Lines, Series, Staleness, Value};
use model::ended::Measurements;
pub use response::{json_response, protobuf_error, protobuf_response};
use std::borrow::Cow;

/// Reads requests.
#[derive(Clone, Copy, Debug)]
pub struct Reader<'w> {
    /// Makes tags of the attributes of the instrumentation scope.
    pub scope_attributes: bool,
    /// The measurements whose stale markers count.
    pub watched: &'w Measurements,
}

impl<'w> Reader<'w> {
    pub fn json(self, body: &[u8], lines: &mut Lines<'_>) -> Result<Staleness, Error> {
        let mut output = self.output(lines);
        json::request(body, self, &mut output)?;
        Ok(output.staleness)
    }

    pub fn protobuf(self, body: &[u8], lines: &mut Lines<'_>) -> Result<Staleness, Error> {
        let mut output = self.output(lines);
        protobuf::request(body, self, &mut output)?;
        Ok(output.staleness)
    }

    fn output<'s>(self, lines: &'w mut Lines<'s>) -> Output<'w, 's> {
        Output { lines, watched: self.watched, staleness: Staleness::default() }
    }
}

/// Receives the data points of one request.
struct Output<'o, 's> {
    lines: &'o mut Lines<'s>,
    watched: &'o Measurements,
    staleness: Staleness,
}

/// Most buckets, bounds or quantiles of a data point.
const PARTS_MAX: usize = 10_000;

/// Aggregation that counts from the start.
const CUMULATIVE: u64 = 2;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Kind {
    #[default]
    Gauge,
    Counter,
    Histogram,
    Summary,
}

impl Kind {
    fn of_sum(aggregation: u64, is_monotonic: bool) -> Kind {
        if is_monotonic && aggregation == CUMULATIVE { Kind::Counter } else { Kind::Gauge }
    }
}

/// The flag of a data point without a value, which is how the Collector sends a stale marker.
const NO_VALUE: u64 = 1;

/// The tags of resource and scope, or the error that all data points below them get.
type InheritedTags<'a> = Result<Tags<'a>, Error>;

/// A data point of any kind.
#[derive(Debug, Default)]
struct DataPoint<'a> {
    attributes: Tags<'a>,
    start: u64,
    /// 0 if unknown.
    time: u64,
    flags: u64,
    value: Option<Value>,
    count: u64,
    sum: Option<f64>,
    min: Option<f64>,
    max: Option<f64>,
    bucket_counts: Vec<u64>,
    bounds: Vec<f64>,
    quantiles: Vec<(f64, f64)>,
}

impl DataPoint<'_> {
    /// Writes the point. Its own tags override the inherited ones.
    fn write(
        &self,
        kind: Kind,
        metric: &str,
        inherited: &InheritedTags<'_>,
        output: &mut Output<'_, '_>,
    ) -> Result<(), Error> {
        let is_stale = self.flags & NO_VALUE != 0;
        let time = (self.time > 0).then_some(self.time.cast_signed());
        if is_stale && (time.is_none() || !output.watched.contains(metric)) {
            return Ok(());
        }

        let mut series = Series::new(metric);
        let inherited = inherited.as_ref().map_err(Error::clone)?;
        series.tags.append(inherited)?;
        series.tags.append(&self.attributes)?;

        if let Some(time) = time {
            if is_stale {
                return output.staleness.note_marker(&mut series, time, output.lines);
            }
            let is_zero = self.value == Some(Value::Float(0.0)) || self.value == Some(Value::Int(0));
            output.staleness.note_sample(metric, is_zero, time);
        }

        let mut fields: Vec<(Cow<'_, str>, Value)> = Vec::new();
        let mut add =
            |name: &'static str, value: Option<Value>| fields.extend(value.map(|value| (name.into(), value)));
        match kind {
            Kind::Gauge => add("gauge", self.value),
            Kind::Counter => add("counter", self.value),
            Kind::Histogram | Kind::Summary => {
                add("count", Some(Value::Float(self.count as f64)));
                add("sum", self.sum.map(Value::Float));
                add("min", self.min.map(Value::Float));
                add("max", self.max.map(Value::Float));
            }
        }

        self.add_buckets(&mut fields)?;
        fields.extend(
            self.quantiles
                .iter()
                .map(|(quantile, value)| (quantile.to_string().into(), Value::Float(*value))),
        );

        if self.start > 0 && !fields.is_empty() {
            fields.push(("start_time_unix_nano".into(), Value::Int(self.start.cast_signed())));
        }

        let fields: Vec<(&str, Value)> = fields.iter().map(|(name, value)| (&**name, *value)).collect();
        output.lines.point(&mut series, &fields, time)
    }

    /// Adds how many values were at or below each bound.
    fn add_buckets(&self, fields: &mut Vec<(Cow<'_, str>, Value)>) -> Result<(), Error> {
        let counts = self.bucket_counts.len();
        let bounds = self.bounds.len();

        // The last bucket has no bound, and may be missing.
        if counts > 0 && counts != bounds && counts != bounds + 1 {
            return Err(Error::Rejected(format!("a histogram has {counts} buckets and {bounds} bounds")));
        }

        let mut total = 0_u64;
        for (number, count) in self.bucket_counts.iter().enumerate() {
            total = total.saturating_add(*count);
            let name = self.bounds.get(number).map_or("+Inf".into(), |bound| bound.to_string().into());
            fields.push((name, Value::Float(total as f64)));
        }
        Ok(())
    }
}

/// Fails when a data point has too many parts of one kind.
fn check_parts(parts: usize) -> Result<(), Error> {
    if parts > PARTS_MAX {
        return Err(Error::Rejected(format!(
            "a data point has more than {PARTS_MAX} buckets, bounds or quantiles"
        )));
    }
    Ok(())
}
