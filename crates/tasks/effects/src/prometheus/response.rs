//! Reads the responses of Prometheus' query API.

use model::{TagSet, Time};
use pipeline::nodes::rule_group::evaluation::Fault;
use prometheus_rules::results::Sample;
use reqwest::StatusCode;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// The part of an unexpected body that an error shows.
const SHOWN_BYTES_MAX: usize = 200;

/// Begins the warnings that are about an expression, and not about missing data.
const EXPRESSION_WARNING: &str = "PromQL ";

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

pub(super) fn instant(status: StatusCode, body: &[u8], accepts_partial: bool) -> Result<Vec<Sample>, Fault> {
    let data = data(status, body, accepts_partial)?;
    match data.result_type.as_str() {
        "vector" => all_series(&data)?.into_iter().map(sample).collect(),
        "scalar" => {
            let (_, text): Point = serde_json::from_str(data.result.get()).map_err(invalid)?;
            Ok(vec![Sample { labels: TagSet::empty(), value: number(&text)?, is_histogram: false }])
        }
        other => Err(Fault::of_rule(format!("its result is a {other}, and not a vector or scalar"))),
    }
}

pub(super) fn range(status: StatusCode, body: &[u8]) -> Result<Vec<RangeSeries>, Fault> {
    let convert = |series: Series| {
        let values = series.values.iter().map(|(seconds, text)| Ok(((seconds * 1e9) as Time, number(text)?)));
        Ok(RangeSeries { values: values.collect::<Result<_, Fault>>()?, labels: TagSet::new(series.metric) })
    };
    all_series(&data(status, body, true)?)?.into_iter().map(convert).collect()
}

fn data(status: StatusCode, body: &[u8], accepts_partial: bool) -> Result<Data<'_>, Fault> {
    let envelope = serde_json::from_slice::<Envelope<'_>>(body).ok();
    let Some(envelope) = envelope else {
        let shown = String::from_utf8_lossy(&body[..body.len().min(SHOWN_BYTES_MAX)]);
        return Err(refusal(status, shown.trim()));
    };

    let is_success = status.is_success() && envelope.status == "success";
    let Some(data) = envelope.data.filter(|_| is_success) else {
        return Err(refusal(status, &envelope.error.unwrap_or_default()));
    };

    let warning =
        envelope.warnings.into_iter().flatten().find(|warning| !warning.starts_with(EXPRESSION_WARNING));
    if !accepts_partial && (envelope.is_partial || warning.is_some()) {
        let why = warning.map(|warning| format!(": {warning}")).unwrap_or_default();
        return Err(Fault::of_store(format!("the store has returned a partial result{why}")));
    }
    Ok(data)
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
    use pipeline::nodes::rule_group::evaluation::Culprit;
    use serde_json::{Value, json};

    fn values(body: &Value, accepts_partial: bool) -> Result<Vec<String>, Culprit> {
        let samples = instant(StatusCode::OK, body.to_string().as_bytes(), accepts_partial);
        Ok(samples.map_err(|fault| fault.culprit)?.iter().map(|sample| sample.value.to_string()).collect())
    }

    fn success(kind: &str, result: Value) -> Value {
        json!({"status": "success", "data": {"resultType": kind, "result": result}})
    }

    #[test]
    fn vectors_and_scalars_are_results() {
        let vector =
            json!([{"metric": {}, "value": [1, "+Inf"]}, {"value": [1, "NaN"]}, {"histogram": [1, {}]}]);
        assert_eq!(values(&success("vector", vector), false).unwrap(), ["inf", "NaN", "0"]);
        assert_eq!(values(&success("scalar", json!([1.5, "2"])), false).unwrap(), ["2"]);
        assert_eq!(values(&success("vector", Value::Null), false), Ok(Vec::new()));
        assert_eq!(values(&success("matrix", json!([])), false), Err(Culprit::Rule));
    }

    #[test]
    fn missing_data_is_no_empty_result() {
        for (key, value, is_partial) in [
            ("isPartial", json!(true), true),
            ("warnings", json!(["receive series from store-1: connection refused"]), true),
            ("warnings", json!(["PromQL warning: bucket label \"le\" is missing"]), false),
        ] {
            let mut body = success("vector", json!([]));
            body[key] = value;
            assert_eq!(values(&body, false).err(), is_partial.then_some(Culprit::Store), "{body}");
            assert_eq!(values(&body, true), Ok(Vec::new()));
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
            let fault = instant(StatusCode::from_u16(status).unwrap(), body.as_bytes(), false).unwrap_err();
            assert_eq!(fault.culprit, culprit, "{status} {body}");
        }
    }
}
