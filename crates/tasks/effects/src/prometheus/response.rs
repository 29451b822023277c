//! Reads the responses of Prometheus' query API.

use model::{TagSet, Time};
use pipeline::rule_state::evaluation::Fault;
use prometheus_rules::Sample;
use reqwest::StatusCode;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// The part of an unexpected body that an error shows.
const SHOWN_BYTES_MAX: usize = 200;

/// Begins the warnings that are about an expression, and not about missing data.
const EXPRESSION_WARNING: &str = "PromQL ";

/// Ends the line with which Prometheus counts further warnings or infos.
const OMITTED: &str = "annotations omitted";

/// The result of an instant query.
#[derive(Debug)]
pub(super) struct Answer {
    pub samples: Vec<Sample>,
    /// The store's report that it lacks some data.
    pub warning: Option<String>,
}

/// One series of a range query.
pub struct RangeSeries {
    pub labels: TagSet,
    pub values: Vec<(Time, f64)>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Envelope<'a> {
    status: String,
    #[serde(borrow)]
    data: Option<Data<'a>>,
    error: Option<String>,
    warnings: Option<Vec<String>>,
    /// VictoriaMetrics' mark of missing data.
    #[serde(default)]
    is_partial: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Data<'a> {
    result_type: String,
    #[serde(borrow)]
    result: &'a RawValue,
}

/// Seconds, and the value as text.
type Point = (f64, String);

#[derive(Deserialize)]
struct Series {
    #[serde(default)]
    metric: BTreeMap<String, String>,
    value: Option<Point>,
    histogram: Option<IgnoredAny>,
    #[serde(default)]
    values: Vec<Point>,
}

pub(super) fn instant(status: StatusCode, body: &[u8]) -> Result<Answer, Fault> {
    let (data, warning) = data(status, body)?;
    let samples = match data.result_type.as_str() {
        "vector" => all_series(&data)?.into_iter().map(sample).collect::<Result<_, _>>()?,
        "scalar" => {
            let (_, text): Point = serde_json::from_str(data.result.get()).map_err(invalid)?;
            vec![Sample { labels: TagSet::empty(), value: number(&text)?, is_histogram: false }]
        }
        other => return Err(Fault::of_rule(format!("its result is a {other}, and not a vector or scalar"))),
    };
    Ok(Answer { samples, warning })
}

/// The time for which the store has evaluated an instant query, if the result has a series.
pub(super) fn time(status: StatusCode, body: &[u8]) -> Result<Option<Time>, Fault> {
    let (data, _) = data(status, body)?;
    let point = all_series(&data)?.into_iter().find_map(|series| series.value);
    Ok(point.map(|(seconds, _)| to_time(seconds)))
}

pub(super) fn range(status: StatusCode, body: &[u8]) -> Result<Vec<RangeSeries>, Fault> {
    let convert = |series: Series| {
        let values = series.values.iter().map(|(seconds, text)| Ok((to_time(*seconds), number(text)?)));
        Ok(RangeSeries { values: values.collect::<Result<_, Fault>>()?, labels: TagSet::new(series.metric) })
    };
    all_series(&data(status, body)?.0)?.into_iter().map(convert).collect()
}

/// Also returns the first warning about missing data.
fn data(status: StatusCode, body: &[u8]) -> Result<(Data<'_>, Option<String>), Fault> {
    let envelope = serde_json::from_slice::<Envelope<'_>>(body).ok();
    let Some(envelope) = envelope else {
        let shown = String::from_utf8_lossy(&body[..body.len().min(SHOWN_BYTES_MAX)]);
        return Err(refusal(status, shown.trim()));
    };

    let is_success = status.is_success() && envelope.status == "success";
    let Some(data) = envelope.data.filter(|_| is_success) else {
        return Err(refusal(status, &envelope.error.unwrap_or_default()));
    };

    let is_about_data =
        |warning: &String| !warning.starts_with(EXPRESSION_WARNING) && !warning.ends_with(OMITTED);
    let warning = envelope.warnings.into_iter().flatten().find(is_about_data);
    Ok((data, warning.or(envelope.is_partial.then(|| "the result is partial".to_owned()))))
}

fn refusal(status: StatusCode, text: &str) -> Fault {
    match status {
        StatusCode::BAD_REQUEST | StatusCode::UNPROCESSABLE_ENTITY => Fault::of_rule(text),
        _ if status.is_success() => {
            Fault::of_store(format!("the response is not that of Prometheus' query API: {text}"))
        }
        _ => Fault::of_store(format!("the store responds with {status}: {text}")),
    }
}

fn all_series(data: &Data<'_>) -> Result<Vec<Series>, Fault> {
    let series: Option<Vec<Series>> = serde_json::from_str(data.result.get()).map_err(invalid)?;
    Ok(series.unwrap_or_default())
}

fn sample(series: Series) -> Result<Sample, Fault> {
    let is_histogram = series.histogram.is_some();
    let value = match &series.value {
        Some((_, text)) => number(text)?,
        None if is_histogram => 0.0,
        None => return Err(invalid("a series has no value")),
    };
    Ok(Sample { labels: TagSet::new(series.metric), value, is_histogram })
}

fn to_time(seconds: f64) -> Time {
    ((seconds * 1000.0).round() as Time).saturating_mul(1_000_000)
}

/// Includes `NaN`, `+Inf` and `-Inf`.
fn number(text: &str) -> Result<f64, Fault> {
    text.parse().map_err(invalid)
}

fn invalid(why: impl std::fmt::Display) -> Fault {
    Fault::of_store(format!("the store's response is invalid: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use pipeline::rule_state::evaluation::Culprit;
    use serde_json::{Value, json};

    fn values(body: &Value) -> Result<Vec<String>, Culprit> {
        let answer = instant(StatusCode::OK, body.to_string().as_bytes()).map_err(|fault| fault.culprit)?;
        Ok(answer.samples.iter().map(|sample| sample.value.to_string()).collect())
    }

    fn success(kind: &str, result: Value) -> Value {
        json!({"status": "success", "data": {"resultType": kind, "result": result}})
    }

    #[test]
    fn vectors_and_scalars_are_results() {
        let vector =
            json!([{"metric": {}, "value": [1, "+Inf"]}, {"value": [1, "NaN"]}, {"histogram": [1, {}]}]);
        assert_eq!(values(&success("vector", vector)).unwrap(), ["inf", "NaN", "0"]);
        assert_eq!(values(&success("scalar", json!([1.5, "2"]))).unwrap(), ["2"]);
        assert_eq!(values(&success("vector", Value::Null)), Ok(Vec::new()));
        assert_eq!(values(&success("matrix", json!([]))), Err(Culprit::Rule));
    }

    #[test]
    fn only_warnings_about_data_are_reported() {
        for (key, value, is_partial) in [
            ("isPartial", json!(true), true),
            ("warnings", json!(["receive series from store-1: connection refused"]), true),
            ("warnings", json!(["PromQL warning: bucket label \"le\" is missing"]), false),
            ("warnings", json!(["1 more warning annotations omitted"]), false),
        ] {
            let mut body = success("vector", json!([]));
            body[key] = value;
            let answer = instant(StatusCode::OK, body.to_string().as_bytes()).unwrap();
            assert_eq!(answer.warning.is_some(), is_partial, "{body}");
        }
    }

    #[test]
    fn an_error_blames_the_rule_only_if_the_store_does() {
        let error = r#"{"status":"error","error":"why"}"#;
        for (status, body, culprit) in [
            (400, error, Culprit::Rule),
            (422, error, Culprit::Rule),
            (503, error, Culprit::Store),
            (200, "<html>Sign in</html>", Culprit::Store),
            (200, r#"{"status":"success"}"#, Culprit::Store),
        ] {
            let fault = instant(StatusCode::from_u16(status).unwrap(), body.as_bytes()).unwrap_err();
            assert_eq!(fault.culprit, culprit, "{status} {body}");
        }
    }
}
