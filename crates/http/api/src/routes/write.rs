//! POST /write: line protocol, fed to the engine as it comes in.

mod check;
mod read;
pub mod v2;
pub mod v3;

use self::check::Check;
use self::read::{Reader, Text};
use crate::body::{self, BodyError};
use crate::call::Call;
use crate::query;
use crate::reply::Reply;
use api_types::BASE;
use engine::{WriteError, WriteReceipt};
use http::header::{CONTENT_ENCODING, EXPECT, USER_AGENT};
use http::{HeaderName, StatusCode};
use limits::budget::BudgetError;
use line::{Precision, Summary};
use std::time::Instant;

/// Seconds after which a client should retry a write that was refused for lack of capacity.
const RETRY_AFTER: u32 = 1;

const NOT_UTF8: &str =
    "a write is not UTF-8: its invalid bytes were replaced by U+FFFD; have the client send UTF-8";

/// Identifies a write, so that it may be sent again.
const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");

/// The destination of a write, and the unit of its times.
struct Destination {
    db: String,
    rp: String,
    precision: Precision,
}

/// Decides what invalid lines do to a write, and how they are reported.
#[derive(Clone, Copy)]
enum Dialect {
    /// Also for InfluxDB 1 and 2. `[farad] partial-writes` applies.
    Kapacitor,
    InfluxDb3 {
        accept_partial: bool,
    },
}

enum Refusal {
    TooLong(u64),
    NoMemory(BudgetError),
    Unreadable(BodyError),
    Gzip(&'static str),
    Write(WriteError),
    Line(line::Error),
    NoDatabase,
    /// This many points of new series were dropped, and the others accepted.
    SeriesLimit(u64),
}

/// The large variant is the usual one, so boxing it would only add an allocation.
#[allow(clippy::large_enum_variant)]
enum Target<'e> {
    Write(engine::Write<'e>),
    /// Without a database the write fails, but errors in the body are reported first.
    Check(Box<Check>),
}

impl Target<'_> {
    fn feed(&mut self, chunk: &[u8]) {
        match self {
            Target::Write(write) => write.feed(chunk),
            Target::Check(check) => check.feed(chunk),
        }
    }

    async fn finish(self) -> Result<Summary, Refusal> {
        match self {
            Target::Write(write) => match write.finish().await.map_err(Refusal::Write)? {
                WriteReceipt { summary, refused: 0 } => Ok(summary),
                WriteReceipt { refused, .. } => Err(Refusal::SeriesLimit(refused)),
            },
            Target::Check(check) => {
                check.finish().map_err(Refusal::Line)?;
                Err(Refusal::NoDatabase)
            }
        }
    }
}

pub async fn write(call: Call) -> Reply {
    let db = call.param("db").into_owned();
    let rp = call.param("rp").into_owned();
    let precision = Precision::parse(&call.param("precision"));
    write_to(call, Destination { db, rp, precision }, Dialect::Kapacitor).await
}

/// Splits `DATABASE/POLICY`, or `DATABASE` with an empty policy. `None` if a part is missing.
fn split_policy(name: &str) -> Option<(String, String)> {
    let (db, rp) = name.split_once('/').unwrap_or((name, ""));
    (!db.is_empty() && !name.ends_with('/')).then(|| (db.to_owned(), rp.to_owned()))
}

async fn write_to(mut call: Call, destination: Destination, dialect: Dialect) -> Reply {
    let Destination { db, rp, .. } = &destination;
    let max = call.server.settings.max_body_bytes;
    let declares_too_long = call.content_length().is_some_and(|bytes| max > 0 && bytes > max);
    let refusal = if declares_too_long {
        Refusal::TooLong(max)
    } else {
        match ingest(&mut call, max, &destination, dialect).await {
            Ok(summary) => {
                call.server.health.log_written();
                if call.server.settings.write_tracing {
                    tracing::info!(%db, %rp, points = summary.points, bytes = summary.bytes, "accepted a write");
                }
                if summary.has_invalid_utf8 {
                    tracing::warn!(%db, client = %call.address(), "{NOT_UTF8}");
                    return Reply::no_content().warning(NOT_UTF8);
                }
                return Reply::no_content();
            }
            Err(refusal) => refusal,
        }
    };

    // A client that sends `Expect` waits with its body until we begin to read.
    let is_sending = !declares_too_long || !call.parts.headers.contains_key(EXPECT);
    let needs_drain = matches!(
        refusal,
        Refusal::TooLong(_) | Refusal::Gzip(_) | Refusal::NoMemory(BudgetError::TooLarge { .. })
    );
    if is_sending && needs_drain {
        call.memory.release();
        body::drain(&mut call.body).await;
    }

    if let Refusal::Write(WriteError::Log(error)) = &refusal {
        call.server.health.log_failed(error);
    }

    if let Refusal::Write(WriteError::Line(line::Error::Partial { count, listed, .. })) = &refusal {
        call.server.health.log_written();
        let first = listed.first().map_or_else(String::new, |line| format!("{:.500}", line.message));
        tracing::warn!(%db, client = %call.address(), lines = count, first, "dropped the invalid lines of a write");
    }

    let reply = match (dialect, refusal) {
        (Dialect::InfluxDb3 { .. }, Refusal::Write(WriteError::Line(error))) => v3::invalid_lines(&error),
        (_, refusal) if call.path.starts_with(BASE) => explain(refusal),
        // Unless the error is JSON, Telegraf retries the batch forever and sends nothing after it.
        (_, refusal) => explain(refusal).into_json(),
    };

    if call.server.settings.write_tracing {
        tracing::info!(%db, status = reply.status.as_u16(), "rejected a write");
    }
    reply
}

/// Streams the body into the engine, and waits until the write is committed.
async fn ingest(
    call: &mut Call,
    max: u64,
    destination: &Destination,
    dialect: Dialect,
) -> Result<Summary, Refusal> {
    let gzip = call.header(CONTENT_ENCODING) == "gzip";
    let Destination { db, rp, precision } = destination;
    let engine = call.server.engine.clone();
    let begun = Instant::now();
    let arrival = call.arrival();
    let mut attempt = None;

    let mut target = if db.is_empty() {
        Target::Check(Box::new(Check::new(*precision)))
    } else {
        engine.ready().await.map_err(Refusal::Write)?;

        let mut write = engine.write(db, rp, *precision);
        write.set_client(call.writer());
        write.count_wait(begun.elapsed());

        // InfluxDB discards the points that a subscriber refuses or is slow to accept.
        if is_subscription(call) {
            write.skip_slow_flush();
        } else if let Some(arrival) = arrival {
            write.refuse_after_stall(arrival);
        }

        let name = call.header(IDEMPOTENCY_KEY);
        if !name.is_empty() {
            write.name(name);
        } else if let Some(arrival) = arrival {
            write.deduplicate_retry(attempt.insert(engine.attempt(arrival)));
        }

        let accept_partial = match dialect {
            Dialect::Kapacitor => call.server.settings.partial_writes,
            Dialect::InfluxDb3 { accept_partial } => accept_partial,
        };

        if accept_partial {
            write.keep_valid_lines();
        }
        Target::Write(write)
    };

    let server = call.server.clone();
    let mut points = server.body_memory.reserve();
    let reader = Reader {
        text: Text::new(&mut target, &mut call.memory, &mut points, max),
        cpu: server.cpu.begin(),
        timeout: server.settings.timeouts.request_body,
    };

    if gzip {
        reader.gzip(&mut call.body).await?;
    } else {
        reader.plain(&mut call.body).await?;
    }

    let finished = target.finish().await;
    if let Some(attempt) = attempt
        && let Some(socket) = call.socket()
    {
        socket.conclude(attempt);
    }
    finished
}

/// Whether the request has the parameter or the token of a destination that this cluster registers in InfluxDB.
fn is_subscription(call: &Call) -> bool {
    let parameter = query::get(call.query(), engine::SUBSCRIPTION_PARAMETER);
    call.server.engine.is_subscription(parameter.as_deref(), call.header(USER_AGENT))
        || call.user().is_some_and(|user| &*user.name == engine::SUBSCRIBER)
}

/// Why points of new series are dropped.
pub(super) fn series_limit() -> String {
    format!("series limit exceeded: {}", engine::SERIES_LIMIT_ADVICE)
}

fn explain(refusal: Refusal) -> Reply {
    let bad = |text: &str| Reply::text(StatusCode::BAD_REQUEST, text);
    match refusal {
        Refusal::TooLong(max) => {
            let text = format!(
                "the body is longer than {max} bytes: send smaller batches, or raise [farad] max-body-bytes"
            );
            Reply::text(StatusCode::PAYLOAD_TOO_LARGE, &text).closing()
        }
        Refusal::NoMemory(shortage) => body::without_memory(shortage, Reply::text).closing(),
        Refusal::Unreadable(unreadable) => {
            let (status, text) = unreadable.status_and_message();
            Reply::text(status, &text).closing()
        }
        Refusal::Gzip(error) => bad(error),
        // InfluxDB's wording, after which clients do not send the accepted points again.
        Refusal::SeriesLimit(points) => bad(&format!("partial write: {} dropped={points}", series_limit())),
        Refusal::NoDatabase => bad("database is required"),
        Refusal::Line(error) | Refusal::Write(WriteError::Line(error)) => bad(&error.to_string()),
        Refusal::Write(error) => engine_refusal(&error),
    }
}

pub(super) fn engine_refusal(error: &WriteError) -> Reply {
    let status = match error {
        WriteError::Log(store::Error::DiskFull { .. }) => StatusCode::INSUFFICIENT_STORAGE,
        WriteError::Log(store::Error::TooLarge { .. }) => {
            return Reply::text(StatusCode::PAYLOAD_TOO_LARGE, &error.to_string());
        }
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    Reply::text(status, &error.to_string()).retry_after(RETRY_AFTER)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn refusals_by_the_engine() {
        let full = || store::Error::DiskFull { path: "/x".into(), needed: 1 };
        for (error, status, retry) in [
            (WriteError::Busy(Duration::from_secs(30), 1), 503, true),
            (WriteError::Stopping, 503, true),
            (WriteError::Log(full()), 507, true),
            (WriteError::Log(store::Error::TooLarge { bytes: 2, limit: 1 }), 413, false),
            (WriteError::Log(store::Error::Closed), 503, true),
        ] {
            let text = format!("{error}\n");
            let reply = explain(Refusal::Write(error));
            assert_eq!((reply.status.as_u16(), reply.retry_after.is_some()), (status, retry));
            assert_eq!(reply.body, text);
        }
    }
}
