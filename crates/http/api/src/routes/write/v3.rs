//! POST /api/v3/write_lp: InfluxDB 3's write API. It has no retention policies, so `db` is `DATABASE/POLICY`, or `DATABASE`
//! for the default retention policy.

use super::{Destination, Dialect, split_policy, write_to};
use crate::call::{Call, one_of};
use crate::reply::Reply;
use http::StatusCode;
use line::Precision;
use serde_json::{Value, json};

pub async fn write(call: Call) -> Reply {
    match parameters(&call) {
        Ok((destination, dialect)) => write_to(call, destination, dialect).await,
        Err(reply) => reply.closing(),
    }
}

fn parameters(call: &Call) -> Result<(Destination, Dialect), Reply> {
    let precision = match &*call.param("precision") {
        "" | "auto" => Precision::Auto,
        "nanosecond" | "ns" | "n" => Precision::Nano,
        "microsecond" | "us" | "u" => Precision::Micro,
        "millisecond" | "ms" => Precision::Milli,
        "second" | "s" => Precision::Second,
        other => {
            let valid = "auto, nanosecond, microsecond, millisecond or second";
            return Err(Reply::bad_request(&format!("invalid precision {other:?} (use {valid})")));
        }
    };

    let accept_partial = one_of(call, "accept_partial", &["true", "false"])? == "true";
    // It permits an earlier response but does not require one: `[farad] sync` decides for all writes.
    one_of(call, "no_sync", &["false", "true"])?;

    let name = call.param("db");
    let (db, rp) = split_policy(&name).ok_or_else(|| {
        Reply::bad_request(&format!("invalid db {name:?}: write DATABASE/RETENTION-POLICY, or DATABASE"))
    })?;
    Ok((Destination { db, rp, precision }, Dialect::InfluxDb3 { accept_partial }))
}

/// The response to invalid lines. Clients recognize InfluxDB's wording in `error`, and read the details from `data`.
pub(super) fn invalid_lines(error: &line::Error) -> Reply {
    let detail = |line: &line::BadLine| json!({ "error_message": line.message, "line_number": line.number, "original_line": line.text });
    let (summary, data) = match error {
        line::Error::Partial { listed, .. } => {
            ("partial write of line protocol occurred", listed.iter().map(detail).collect::<Value>())
        }
        other => {
            let first = if let line::Error::BadLines { listed, .. } = other { listed.first() } else { None };
            let mut data = first.map_or_else(|| json!({}), detail);
            data["error_message"] = other.to_string().into();
            ("parsing failed for write_lp endpoint", data)
        }
    };
    let body = json!({"error": summary, "message": error.to_string(), "data": data});
    Reply { status: StatusCode::BAD_REQUEST, ..Reply::json(&body) }
}
