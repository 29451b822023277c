//! Writes in other formats than line protocol: Prometheus remote write, OpenTelemetry, OpenTSDB.

pub mod grpc;

use super::write::engine_refusal;
use crate::body;
use crate::call::Call;
use crate::query;
use crate::reply::{Content, Reply};
use engine::{Engine, WriteError};
use http::StatusCode;
use http::header::{CONTENT_ENCODING, CONTENT_TYPE};
use inputs::{ConversionStats, EncodedBody, Error, Lines, Staleness, opentsdb, otlp, remote_write};
use limits::budget::Reservation;
use line::Precision;
use serde_json::{Value, json};
use std::borrow::Cow;
use std::time::Instant;
use xxhash_rust::xxh3::xxh3_128;

/// Longest body, before and after it is unpacked.
const BODY_BYTES_MAX: usize = 64 << 20;

/// The memory limit for the points of one body.
const POINTS_BYTES_MAX: usize = 256 << 20;

/// A body is short if neither its unpacked size nor its points exceed this. Short bodies do not queue behind long ones.
const SHORT_BYTES: usize = 1 << 20;

/// The messages of Prometheus remote write 1.0 and 2.0.
const REMOTE_WRITE_1: &str = "prometheus.WriteRequest";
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

    /// The database and the retention policy.
    fn place(&self) -> (String, String) {
        (self.db.clone(), self.rp.clone())
    }
}

/// POST /api/v1/prom/write
pub async fn prometheus(call: Call) -> Reply {
    let reply = remote_write(call).await;
    if reply.body.is_empty() {
        return reply;
    }
    // Prometheus logs only the first line of a response.
    let body = reply.error_text().replace('\n', " ").into();
    Reply { body, ..reply }
}

async fn remote_write(mut call: Call) -> Reply {
    let destination = Destination::of(&call, "prometheus");
    if destination.db.is_empty() {
        return Reply::bad_request("database is required: add ?db=NAME to the URL of remote_write").closing();
    }

    let message = remote_write_message(call.header(CONTENT_TYPE)).to_owned();
    let is_v2 = message == REMOTE_WRITE_2;
    let watched = call.server.engine.expiring_measurements();
    let parse = |body: &[u8], lines: &mut Lines<'_>| match &*message {
        REMOTE_WRITE_1 => remote_write::v1(body, &watched, lines),
        REMOTE_WRITE_2 => remote_write::v2(body, &watched, lines),
        other => Err(Error::Unsupported(format!(
            "unsupported message {}: use {REMOTE_WRITE_1} or {REMOTE_WRITE_2}",
            tick::quote(other)
        ))),
    };

    let encoding = encoding(&call);
    let place = destination.place();
    let ingested = ingest(&mut call, destination, |body| snappy(body, &encoding), parse);
    let (written, remote_write::Received { samples, staleness }) = match ingested.await {
        Ok(ingested) => ingested,
        Err(reply) => return reply,
    };
    end_stale_series(&call, place, staleness);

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

/// Ends the series that a request has marked as stale, unless their scrape turns out to have failed.
fn end_stale_series(call: &Call, place: (String, String), staleness: Staleness) {
    call.server.engine.own_targets().note_failed_scrapes(staleness.failed_scrapes);
    call.server.engine.confirm_stale_markers(place, staleness.confirmations);
}

/// The `proto` parameter of a content type.
fn remote_write_message(content_type: &str) -> &str {
    let mut parameters = content_type.split(';').filter_map(|parameter| parameter.split_once('='));
    let proto = parameters.find(|(name, _)| name.trim().eq_ignore_ascii_case("proto"));
    proto.map_or(REMOTE_WRITE_1, |(_, value)| value.trim().trim_matches('"'))
}

/// POST /v1/metrics
pub async fn otlp(mut call: Call) -> Reply {
    let mut destination = Destination::of(&call, "opentelemetry");
    if destination.db.is_empty() {
        // The URL of an SDK often cannot have parameters.
        (destination.db, destination.rp) = call.server.settings.opentelemetry.clone();
    }

    let is_json = call.header(CONTENT_TYPE).starts_with("application/json");
    let encoding = encoding(&call);
    match ingest_otlp(&mut call, destination, |body| by_encoding(body, &encoding), is_json).await {
        Ok(written) if is_json => Reply::new(StatusCode::OK, Content::Json, otlp::json_response(&written)),
        Ok(written) => Reply::new(StatusCode::OK, Content::Protobuf, otlp::protobuf_response(&written)),
        Err(reply) => {
            // Senders retry only a few of the 5xx statuses, so report all of them as 503.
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

/// POST /api/put, on the port of `[opentsdb]`. As in OpenTSDB, the valid points of a request are accepted, and `?summary`
/// and `?details` report their number.
pub async fn opentsdb(mut call: Call) -> Reply {
    let (db, rp) = call.server.settings.opentsdb.clone();
    let destination = Destination { input: "opentsdb-http", db, rp };
    let encoding = encoding(&call);
    let [with_details, with_summary] =
        ["details", "summary"].map(|key| query::get(call.query(), key).is_some());
    let parse = |body: &[u8], lines: &mut Lines<'_>| opentsdb::points(utf8(body)?.as_bytes(), lines);
    let ingested = ingest(&mut call, destination, |body| by_encoding(body, &encoding), parse);
    let (ConversionStats { points, rejected, rejection, .. }, failed) = match ingested.await {
        Ok(ingested) => ingested,
        Err(reply) => return reply,
    };
    let status = if rejected > 0 { StatusCode::BAD_REQUEST } else { StatusCode::OK };

    let mut summary = json!({"success": points, "failed": rejected});
    if with_details {
        let error = |failed: &opentsdb::RejectedPoint| {
            let point: Value = serde_json::from_str(&failed.point).unwrap_or_default();
            json!({"datapoint": point, "error": failed.error})
        };
        summary["errors"] = failed.iter().map(error).collect();
    }

    if with_details || with_summary {
        return Reply { status, ..Reply::json(&summary) };
    }
    if rejected == 0 {
        return Reply::no_content();
    }

    let all = points + rejected;
    Reply::bad_request(&format!(
        "{rejected} of {all} points were rejected: {rejection}; use /api/put?details for all of them"
    ))
}

/// [`ingest`] for a request of OpenTelemetry.
async fn ingest_otlp(
    call: &mut Call,
    destination: Destination,
    packed: impl Fn(&[u8]) -> Result<EncodedBody<'_>, Error> + Send + Sync,
    is_json: bool,
) -> Result<ConversionStats, Reply> {
    let scope_attributes = call.server.engine.configuration().borrow().opentelemetry.scope_attributes;
    let watched = call.server.engine.expiring_measurements();
    let reader = otlp::Reader { scope_attributes, watched: &watched };
    let parse = |body: &[u8], lines: &mut Lines<'_>| {
        if is_json { reader.json(utf8(body)?.as_bytes(), lines) } else { reader.protobuf(body, lines) }
    };

    let place = destination.place();
    let (written, staleness) = ingest(call, destination, packed, parse).await?;
    end_stale_series(call, place, staleness);
    Ok(written)
}

fn utf8(body: &[u8]) -> Result<Cow<'_, str>, Error> {
    files::to_utf8(body).map_err(|error| Error::Malformed(error.to_string()))
}

fn encoding(call: &Call) -> String {
    call.header(CONTENT_ENCODING).trim().to_ascii_lowercase()
}

fn by_encoding<'b>(body: &'b [u8], encoding: &str) -> Result<EncodedBody<'b>, Error> {
    match encoding {
        "" | "identity" | "none" | "utf-8" => Ok(EncodedBody::Plain(body)),
        "gzip" | "x-gzip" => Ok(EncodedBody::Gzip(body)),
        "deflate" => Ok(EncodedBody::Deflate(body)),
        other => Err(unsupported_encoding(other, "gzip, deflate or none")),
    }
}

/// Remote write is always compressed, even if a sender omits `Content-Encoding`.
fn snappy<'b>(body: &'b [u8], encoding: &str) -> Result<EncodedBody<'b>, Error> {
    match encoding {
        "" | "identity" | "snappy" => Ok(EncodedBody::Snappy(body)),
        other => Err(unsupported_encoding(other, "snappy")),
    }
}

fn unsupported_encoding(encoding: &str, supported: &str) -> Error {
    Error::Unsupported(format!("unsupported Content-Encoding {}: use {supported}", tick::quote(encoding)))
}

/// Reads the body, and writes the points that `parse` accepts.
async fn ingest<T: Send>(
    call: &mut Call,
    Destination { input, db, rp }: Destination,
    packed: impl Fn(&[u8]) -> Result<EncodedBody<'_>, Error> + Send + Sync,
    parse: impl Fn(&[u8], &mut Lines<'_>) -> Result<T, Error> + Send + Sync,
) -> Result<(ConversionStats, T), Reply> {
    let arrival = call.arrival();
    let body = call.read_body(BODY_BYTES_MAX).await?;
    let bytes_max = call.body_length_max(BODY_BYTES_MAX);

    let engine: &Engine = &call.server.engine;
    let begun = Instant::now();
    engine.ready().await.map_err(|error| engine_refusal(&error))?;
    let waited = begun.elapsed();

    let mut memory = call.server.body_memory.reserve();
    let mut convert = |is_short: bool| {
        let mut write = engine.write(&db, &rp, Precision::Nano);
        write.count_wait(waited);
        let converted = convert(packed(&body)?, bytes_max, is_short, &mut memory, &parse, &mut write);
        converted.map(|converted| (write, converted))
    };

    // The unpacked size is not known in advance, so try every body as a short one first.
    let mut converted = call.server.short_cpu.acquire().await.run(|| convert(true));
    if let Err(Error::TooLarge(_)) = converted {
        converted = call.server.cpu.acquire().await.run(|| convert(false));
    }

    let (mut write, (mut written, parsed)) = converted.map_err(|error| {
        let reply = match error {
            // Count the body too, so that a request that can never fit gets a 413 and is not retried.
            Error::NoMemory(bytes) => {
                body::without_memory(memory.exhausted_error(bytes + body.len()), Reply::error)
            }
            Error::TooLarge(_) => body::too_large(&error.to_string()),
            Error::Unsupported(text) => Reply::error(StatusCode::UNSUPPORTED_MEDIA_TYPE, &text),
            Error::Malformed(text) | Error::Rejected(text) => Reply::bad_request(&text),
        };

        // After any other error the sender tries again.
        if reply.status.is_client_error() {
            engine.inputs.lose(input, 1, &reply.error_text());
        }
        reply
    })?;

    write.set_client(call.writer());
    if let Some(arrival) = arrival {
        write.refuse_after_stall(arrival);
    }
    if written.without_time == 0 {
        // Senders retry when a response is lost. If all points have times, an identical body is such a retry.
        write.name(&format!("{input} {:x}", xxh3_128(&body)));
    }

    let accepted = write.finish().await.map_err(|error| match error {
        WriteError::Line(error) => Reply::bad_request(&error.to_string()),
        error => engine_refusal(&error),
    })?;
    engine.inputs.count(input, written.points, 0);
    engine.inputs.count_infinite(input, written.infinite);
    engine.inputs.lose(input, written.dropped - written.infinite, &written.rejection);
    call.server.health.log_written();

    if accepted.refused > 0 {
        written.points = written.points.saturating_sub(accepted.refused);
        written.rejected += accepted.refused;
        written.rejection = super::write::series_limit();
    }
    Ok((written, parsed))
}

/// Unpacks a body and feeds its points to `write`. Memory is reserved before it is allocated: a few bytes can expand to
/// millions of points, so those of a long body are measured before the first is written.
fn convert<T>(
    packed: EncodedBody<'_>,
    bytes_max: usize,
    is_short: bool,
    memory: &mut Reservation,
    parse: &impl Fn(&[u8], &mut Lines<'_>) -> Result<T, Error>,
    write: &mut engine::Write<'_>,
) -> Result<(ConversionStats, T), Error> {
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
