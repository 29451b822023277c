//! `ExportMetricsServiceRequest` in JSON.

use super::{DataPoint, InheritedTags, Kind, Output, Reader, any, check_parts};
use crate::json::{Number, check_length, elements};
use crate::lines::Tags;
use crate::{Error, Value};
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

/// A list whose elements are read later, one after the other.
type List<'a> = Option<&'a RawValue>;

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Request<'a> {
    #[serde(borrow)]
    resource_metrics: List<'a>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ResourceMetrics<'a> {
    #[serde(borrow)]
    resource: Option<Resource<'a>>,
    #[serde(borrow)]
    scope_metrics: List<'a>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Resource<'a> {
    #[serde(borrow)]
    attributes: List<'a>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ScopeMetrics<'a> {
    #[serde(borrow)]
    scope: Option<Scope<'a>>,
    #[serde(borrow)]
    metrics: List<'a>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Scope<'a> {
    #[serde(borrow)]
    name: Cow<'a, str>,
    #[serde(borrow)]
    version: Cow<'a, str>,
    #[serde(borrow)]
    attributes: List<'a>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Metric<'a> {
    #[serde(borrow)]
    name: Cow<'a, str>,
    #[serde(borrow)]
    gauge: Option<Data<'a>>,
    #[serde(borrow)]
    sum: Option<Data<'a>>,
    #[serde(borrow)]
    histogram: Option<Data<'a>>,
    #[serde(borrow)]
    exponential_histogram: Option<Data<'a>>,
    #[serde(borrow)]
    summary: Option<Data<'a>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Data<'a> {
    #[serde(borrow)]
    data_points: List<'a>,
    aggregation_temporality: u64,
    is_monotonic: bool,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Point<'a> {
    #[serde(borrow)]
    attributes: List<'a>,
    start_time_unix_nano: Number<u64>,
    time_unix_nano: Number<u64>,
    flags: u64,
    as_double: Option<Number<f64>>,
    as_int: Option<Number<i64>>,
    count: Number<u64>,
    sum: Option<Number<f64>>,
    min: Option<Number<f64>>,
    max: Option<Number<f64>>,
    bucket_counts: Vec<Number<u64>>,
    explicit_bounds: Vec<Number<f64>>,
    quantile_values: Vec<Quantile>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Quantile {
    quantile: Number<f64>,
    value: Number<f64>,
}

#[derive(Deserialize)]
struct Attribute<'a> {
    #[serde(borrow)]
    key: Cow<'a, str>,
    #[serde(borrow, default)]
    value: List<'a>,
}

fn read<'a, T: Deserialize<'a>>(text: &'a str) -> Result<T, Error> {
    serde_json::from_str(text).map_err(|error| Error::new(format!("invalid JSON: {error}")))
}

fn for_each_element<'a>(
    list: List<'a>,
    visit: impl FnMut(&'a str) -> Result<(), Error>,
) -> Result<(), Error> {
    list.map_or(Ok(()), |list| elements(list.get(), visit))
}

/// Reads a request.
pub fn request(body: &[u8], reader: Reader<'_>, output: &mut Output<'_, '_>) -> Result<(), Error> {
    let body = std::str::from_utf8(body).map_err(|_| Error::new("the body is not UTF-8"))?;
    for_each_element(read::<Request<'_>>(body)?.resource_metrics, |text| {
        let ResourceMetrics { resource, scope_metrics } = read(text)?;
        let resource = with_attributes(Tags::default(), resource.unwrap_or_default().attributes);
        for_each_element(scope_metrics, |text| {
            let ScopeMetrics { scope, metrics } = read(text)?;
            let inherited = match scope {
                Some(scope) => resource.clone().and_then(|tags| with_scope(tags, scope, reader)),
                None => resource.clone(),
            };
            for_each_element(metrics, |text| metric(&read(text)?, &inherited, output))
        })
    })
}

fn with_scope<'a>(mut tags: Tags<'a>, scope: Scope<'a>, reader: Reader<'_>) -> InheritedTags<'a> {
    tags.push("otel.library.name".into(), scope.name)?;
    tags.push("otel.library.version".into(), scope.version)?;
    with_attributes(tags, if reader.scope_attributes { scope.attributes } else { None })
}

fn with_attributes<'a>(mut tags: Tags<'a>, list: List<'a>) -> InheritedTags<'a> {
    for_each_element(list, |text| {
        let Attribute { key, value } = read(text)?;
        let value = value.map_or("null", RawValue::get);
        any::check_length(value.len())?;
        // It is valid JSON, but may be nested too deeply.
        let value =
            read(value).map_err(|error| Error::Rejected(format!("an attribute cannot be read: {error}")))?;
        tags.push(key, any::tag(any::from_json(value)))
    })?;
    Ok(tags)
}

fn metric(
    metric: &Metric<'_>,
    inherited: &InheritedTags<'_>,
    output: &mut Output<'_, '_>,
) -> Result<(), Error> {
    let kind_of_sum = |sum: &Data<'_>| Kind::of_sum(sum.aggregation_temporality, sum.is_monotonic);
    let all = [
        (Kind::Gauge, &metric.gauge),
        (metric.sum.as_ref().map_or_default(kind_of_sum), &metric.sum),
        (Kind::Histogram, &metric.histogram),
        (Kind::Histogram, &metric.exponential_histogram),
        (Kind::Summary, &metric.summary),
    ];

    for (kind, data) in all {
        let points = data.as_ref().and_then(|data| data.data_points);
        for_each_element(points, |text| {
            let point = match check_length(text) {
                Ok(()) => data_point(read(text)?),
                Err(error) => Err(error),
            };
            let written = point.and_then(|point| point.write(kind, &metric.name, inherited, output));
            output.lines.or_reject(written)
        })?;
    }
    Ok(())
}

fn data_point(point: Point<'_>) -> Result<DataPoint<'_>, Error> {
    check_parts(point.bucket_counts.len().max(point.explicit_bounds.len()).max(point.quantile_values.len()))?;
    let float = |number: Option<Number<f64>>| number.map(|number| number.0);
    let integer = point.as_int.map(|number| Value::Int(number.0));
    Ok(DataPoint {
        attributes: with_attributes(Tags::default(), point.attributes)?,
        start: point.start_time_unix_nano.0,
        time: point.time_unix_nano.0,
        flags: point.flags,
        value: integer.or(float(point.as_double).map(Value::Float)),
        count: point.count.0,
        sum: float(point.sum),
        min: float(point.min),
        max: float(point.max),
        bucket_counts: point.bucket_counts.iter().map(|count| count.0).collect(),
        bounds: point.explicit_bounds.iter().map(|bound| bound.0).collect(),
        quantiles: point.quantile_values.iter().map(|pair| (pair.quantile.0, pair.value.0)).collect(),
    })
}
