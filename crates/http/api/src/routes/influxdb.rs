//! The requests that clients send to InfluxDB before they write, so that Telegraf and others can write here directly.

use crate::call::Call;
use crate::json;
use crate::query;
use crate::reply::{Content, Reply};
use http::StatusCode;
use http::header::CONTENT_TYPE;
use serde_json::{Value, json};

/// The longest query that is read.
const QUERY_BYTES_MAX: usize = 64 << 10;

/// GET, HEAD /ping
pub async fn ping(_: Call) -> Reply {
    Reply::new(StatusCode::NO_CONTENT, Content::InfluxDb, "")
}

/// GET, POST /query: accepts and ignores statements that create databases and retention policies.
pub async fn query(mut call: Call) -> Result<Reply, Reply> {
    let mut text = call.param("q").into_owned();
    if text.is_empty() && call.header(CONTENT_TYPE).starts_with("application/x-www-form-urlencoded") {
        let form = call.read_body(QUERY_BYTES_MAX).await?;
        text = query::get(&String::from_utf8_lossy(&form), "q").unwrap_or_default().into_owned();
    }

    let (status, body) = match influxql::count_creations(&text) {
        Some(0) => (StatusCode::BAD_REQUEST, json!({"error": "missing required parameter \"q\""})),
        Some(count) => {
            let results: Vec<Value> = (0..count).map(|number| json!({"statement_id": number})).collect();
            (StatusCode::OK, json!({ "results": results }))
        }
        None => (StatusCode::BAD_REQUEST, json!({ "error": NO_INFLUXDB })),
    };
    Ok(Reply::new(status, Content::InfluxDb, [json::compact(&body), b"\n".to_vec()].concat()))
}

const NO_INFLUXDB: &str = "this is Kapacitor (Farad), not InfluxDB: it accepts points but does not store them; send queries to the InfluxDB that has the data";
