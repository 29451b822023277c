//! Writes in other formats than line protocol: Prometheus remote write, OpenTelemetry, OpenTSDB.

pub mod grpc;

use super::write::not_taken;
use crate::body;
use crate::call::Call;
use crate::query;
use crate::reply::{Content, Reply};
use engine::incoming::Reservation;
use engine::{Engine, WriteError};
use http::StatusCode;
use http::header::{CONTENT_ENCODING, CONTENT_TYPE};
use inputs::{Error, Lines, Packed, Written, opentsdb, otlp, remote_write};
use line::Precision;
use serde_json::{Value, json};
use xxhash_rust::xxh3::xxh3_128;

/// Longest body, before and after it is unpacked.
const BODY_BYTES_MAX: usize = 64 << 20;

/// Most memory that the points of a body may take.
const POINTS_BYTES_MAX: usize = 256 << 20;

/// Longest body that does not wait for long ones, after it is unpacked, and most memory of its points.
const SHORT_BYTES: usize = 1 << 20;

/// The message of Prometheus remote write 2.0.
const REMOTE_WRITE_2: &str = "io.prometheus.write.v2.Request";

/// The destination of points, and the name under which they are counted.
struct Destination {
    input: &'static str,
    db: String,
    rp: String,
}

impl Destination {
    fn of(call: &Call, input: &'static str) -> Destination {
        Destination { input, db: call.param("db").into_owned(), rp: call.param("rp").into_owned() }
    }
}

/// POST /api/v1/prom/write
pub async fn prometheus(call: Call) -> Reply {
    let reply = remote_write(call).await;
    if reply.body.is_empty() {
        return reply;
    }
    // Prometheus logs the first line of an answer.
    let body = reply.error_text().replace('\n', " ").into();
    Reply { body, ..reply }
}

async fn remote_write(mut call: Call) -> Reply {
    let destination = Destination::of(&call, "prometheus");
    if destination.db.is_empty() {
        return Reply::bad_request("database is required: add ?db=NAME to the URL of remote_write").closing();
    }
    let is_v2 = call.header(CONTENT_TYPE).contains(REMOTE_WRITE_2);
    let parse = if is_v2 { remote_write::v2 } else { remote_write::v1 };
    let taken = take(&mut call, destination, |body| Ok(Packed::Snappy(body)), parse);
    let (written, samples) = match taken.await {
        Ok(taken) => taken,
        Err(reply) => return reply,
    };
    let reply = match written.rejected {
        0 => Reply::no_content(),
        // Prometheus does not send the samples again (docs/internals/interfaces.md).
        rejected => {
            let why = &written.rejection;
            Reply::bad_request(&format!("{rejected} of {samples} samples were rejected: {why}"))
        }
    };
    if is_v2 { reply.samples_written(samples - written.rejected) } else { reply }
}

/// POST /v1/metrics
pub async fn otlp(mut call: Call) -> Reply {
    let mut destination = Destination::of(&call, "opentelemetry");
    if destination.db.is_empty() {
        // The URL of an SDK often cannot have parameters.
        (destination.db, destination.rp) = call.server.settings.opentelemetry.clone();
    }
    let is_json = call.header(CONTENT_TYPE).starts_with("application/json");
    let is_gzip = is_gzip(&call);
    let parse = if is_json { otlp::json } else { otlp::protobuf };
    match take(&mut call, destination, |body| Ok(packed(body, is_gzip)), parse).await {
        Ok((written, ())) if is_json => {
            Reply::new(StatusCode::OK, Content::Json, otlp::json_answer(&written))
        }
        Ok((written, ())) => Reply::new(StatusCode::OK, Content::Protobuf, otlp::protobuf_answer(&written)),
        Err(reply) => {
            // Of the errors of a server, senders take only a few for a reason to try again.
            let is_temporary = reply.status.is_server_error();
            let status = if is_temporary { StatusCode::SERVICE_UNAVAILABLE } else { reply.status };
            let reply = Reply { status, ..reply };
            if is_json {
                return reply;
            }
            let body = otlp::protobuf_error(&reply.error_text()).into();
            Reply { content: Content::Protobuf, body, ..reply }
        }
    }
}

/// POST /api/put, on the port of `[opentsdb]`. As in OpenTSDB the good points of a request are taken, and `?summary` and
/// `?details` say how many there are.
pub async fn opentsdb(mut call: Call) -> Reply {
    let (db, rp) = call.server.settings.opentsdb.clone();
    let destination = Destination { input: "opentsdb-http", db, rp };
    let is_gzip = is_gzip(&call);
    let [with_details, with_summary] =
        ["details", "summary"].map(|key| query::get(call.query(), key).is_some());
    let taken = take(&mut call, destination, |body| Ok(packed(body, is_gzip)), opentsdb::points);
    let (Written { points, rejected, rejection, .. }, failed) = match taken.await {
        Ok(taken) => taken,
        Err(reply) => return reply,
    };
    let status = if rejected > 0 { StatusCode::BAD_REQUEST } else { StatusCode::OK };
    let mut answer = json!({"success": points, "failed": rejected});
    if with_details {
        let error = |failed: &opentsdb::Failed| {
            let point: Value = serde_json::from_str(&failed.point).unwrap_or_default();
            json!({"datapoint": point, "error": failed.error})
        };
        answer["errors"] = failed.iter().map(error).collect();
    }
    match (with_details || with_summary, rejected) {
        (true, _) => Reply { status, ..Reply::json(&answer) },
        (false, 0) => Reply::no_content(),
        (false, _) => {
            let all = points + rejected;
            Reply::bad_request(&format!(
                "{rejected} of {all} points were rejected: {rejection}; use /api/put?details for all of them"
            ))
        }
    }
}

fn is_gzip(call: &Call) -> bool {
    call.header(CONTENT_ENCODING) == "gzip"
}

fn packed(body: &[u8], is_gzip: bool) -> Packed<'_> {
    if is_gzip { Packed::Gzip(body) } else { Packed::Plain(body) }
}

/// Reads the body, and writes the points that `parse` makes of it, but for those that it rejects.
async fn take<T: Send>(
    call: &mut Call,
    Destination { input, db, rp }: Destination,
    packed: impl Fn(&[u8]) -> Result<Packed<'_>, Error> + Send + Sync,
    parse: impl Fn(&[u8], &mut Lines<'_>) -> Result<T, Error> + Send + Sync,
) -> Result<(Written, T), Reply> {
    let body = body::whole(call, BODY_BYTES_MAX).await?;
    let bytes_max = body::length_max(call, BODY_BYTES_MAX);
    let engine: &Engine = &call.server.engine;
    engine.ready().await.map_err(|error| not_taken(&error))?;
    let mut memory = call.server.body_memory.reserve();
    let mut convert = |is_short: bool| {
        let mut write = engine.write(&db, &rp, Precision::Nano);
        let converted = convert(packed(&body)?, bytes_max, is_short, &mut memory, &parse, &mut write);
        converted.map(|converted| (write, converted))
    };
    let mut converted = call.server.short_cpu.acquire().await.run(|| convert(true));
    if let Err(Error::TooLarge(_)) = converted {
        converted = call.server.cpu.acquire().await.run(|| convert(false));
    }
    let (mut write, (written, parsed)) = converted.map_err(|error| {
        let reply = match error {
            // The body itself takes memory, too. A request that can never fit must not be told to come again.
            Error::NoMemory(bytes) => body::without_memory(memory.no_room(bytes + body.len()), Reply::error),
            Error::TooLarge(_) => body::too_large(&error.to_string()),
            Error::Malformed(text) | Error::Rejected(text) => Reply::bad_request(&text),
        };
        // After any other error the sender tries again.
        if reply.status.is_client_error() {
            engine.lose_input(input, 1, &reply.error_text());
        }
        reply
    })?;
    if written.without_time == 0 {
        // Senders repeat a request when they do not hear the answer. Another one with the same points has other times.
        write.name(&format!("{input} {:x}", xxh3_128(&body)));
    }
    write.finish().await.map_err(|error| match error {
        WriteError::Line(error) => Reply::bad_request(&error.to_string()),
        error => not_taken(&error),
    })?;
    engine.count_input(input, written.points, 0);
    engine.lose_input(input, written.dropped, &written.rejection);
    call.server.health.log_written();
    Ok((written, parsed))
}

/// Unpacks a body and feeds its points to `write`. Memory is reserved before it is taken: a few bytes can stand for millions
/// of points, so those of a long body are measured before the first of them is written.
fn convert<T>(
    packed: Packed<'_>,
    bytes_max: usize,
    is_short: bool,
    memory: &mut Reservation,
    parse: &impl Fn(&[u8], &mut Lines<'_>) -> Result<T, Error>,
    write: &mut engine::Write<'_>,
) -> Result<(Written, T), Error> {
    memory.release();
    let bytes_max = if is_short { bytes_max.min(SHORT_BYTES) } else { bytes_max };
    let body = packed.unpack(bytes_max, &mut |bytes| memory.grow(bytes))?;
    let points_bytes = if is_short {
        SHORT_BYTES
    } else {
        let mut measured = Lines::measure(memory.bytes_max().min(POINTS_BYTES_MAX));
        parse(&body, &mut measured)?;
        measured.finish().bytes
    };
    if !memory.grow(points_bytes) {
        return Err(Error::NoMemory(points_bytes));
    }
    let mut sink = |chunk: &[u8]| write.feed(chunk);
    let mut lines = Lines::new(points_bytes, &mut sink);
    let parsed = parse(&body, &mut lines)?;
    let written = lines.finish();
    memory.shrink(written.bytes);
    Ok((written, parsed))
}
