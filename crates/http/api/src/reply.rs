//! The response of a route, before the server adds the common headers.

pub mod gzip;
pub mod memory;

use crate::json;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::{FutureExt, Stream, StreamExt, stream};
use http::header::LOCATION;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use memory::Share;
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::{Value, json};
use std::convert::Infallible;
use std::sync::Arc;
use std::task::Poll;

/// Names the members that did not contribute to a response in time, and the shards that a backup lacks.
const MISSING: HeaderName = HeaderName::from_static("x-farad-missing");
const WARNING: HeaderName = HeaderName::from_static("x-farad-warning");

/// Numbers of samples in a remote write, by kind. Native histograms and exemplars are left out.
const WRITTEN: [HeaderName; 3] = [
    HeaderName::from_static("x-prometheus-remote-write-samples-written"),
    HeaderName::from_static("x-prometheus-remote-write-histograms-written"),
    HeaderName::from_static("x-prometheus-remote-write-exemplars-written"),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// Also used for the plain-text errors of `/write`, as in Kapacitor.
    Json,
    /// The body of a redirect.
    Html,
    /// A page of the console.
    Page,
    /// A file that pages of the console load. Its address changes with its content.
    Asset(&'static str),
    /// Events for a page that is open.
    Events,
    /// Prometheus' text format.
    Metrics,
    Logfmt,
    Protobuf,
    Text,
    /// A file.
    Bytes,
    Grpc,
    /// JSON, or nothing, for clients that treat this server as an InfluxDB.
    InfluxDb,
    /// An empty body without a content type and without the version header.
    Bare,
}

/// A route's result. It passes through the router unchanged. The server then builds the HTTP response, because headers
/// and compression are the same for all routes.
#[derive(Clone, Debug)]
pub struct Reply {
    pub status: StatusCode,
    pub body: Bytes,
    /// Replaces `body`. It is behind a lock because the extensions of a response must be `Sync`.
    pub stream: Option<Arc<Mutex<Body>>>,
    /// The stream is compressed with gzip.
    pub compressed: bool,
    pub content: Content,
    /// In seconds.
    pub retry_after: Option<u32>,
    /// Additional headers, besides those that the other fields imply.
    pub headers: Vec<(HeaderName, HeaderValue)>,
    /// Set when the request was not read to its end, so that the connection cannot be used again.
    pub close: bool,
}

impl Reply {
    pub fn new(status: StatusCode, content: Content, body: impl Into<Bytes>) -> Reply {
        Reply {
            status,
            body: body.into(),
            stream: None,
            compressed: false,
            content,
            retry_after: None,
            headers: Vec::new(),
            close: false,
        }
    }

    /// 200 with a streamed body, a chunk for each item. It is not compressed.
    pub fn stream(content: Content, chunks: impl Stream<Item = Bytes> + Send + 'static) -> Reply {
        let body = Body::from_stream(chunks.map(Ok::<_, Infallible>));
        let stream = Some(Arc::new(Mutex::new(body)));
        Reply { stream, ..Reply::new(StatusCode::OK, content, Bytes::new()) }
    }

    /// 200 with streamed JSON, compressed if the request's `headers` allow it. `share` is held until the stream ends.
    pub fn pieces(
        headers: &HeaderMap,
        mut pieces: impl Iterator<Item = Bytes> + Send + 'static,
        share: Share,
    ) -> Reply {
        let first = pieces.next().unwrap_or_default();
        let Some(second) = pieces.next() else {
            return Reply::new(StatusCode::OK, Content::Json, first);
        };

        let mut pieces = [first, second].into_iter().chain(pieces);
        let pieces = std::iter::from_fn(move || {
            // The iterator owns the share, so the memory stays reserved until the body is dropped.
            let _ = &share;
            pieces.next()
        });

        if gzip::is_accepted(headers) {
            let pieces = stream::iter(gzip::compress_pieces(pieces));
            Reply { compressed: true, ..Reply::stream(Content::Json, pieces) }
        } else {
            Reply::stream(Content::Json, stream::iter(pieces))
        }
    }

    /// Aborts the stream when `end` completes.
    pub fn end_stream_after(&mut self, end: impl Future<Output = ()> + Send + 'static) {
        let Some(stream) = &self.stream else { return };
        let mut stream = stream.lock();
        let mut chunks = std::mem::take(&mut *stream).into_data_stream();
        let mut end = Box::pin(end.fuse());
        *stream = Body::from_stream(stream::poll_fn(move |cx| match end.poll_unpin(cx) {
            Poll::Ready(()) => Poll::Ready(Some(Err(axum::Error::new("the user may no longer read this")))),
            Poll::Pending => chunks.poll_next_unpin(cx),
        }));
    }

    pub fn no_content() -> Reply {
        Reply::new(StatusCode::NO_CONTENT, Content::Json, Bytes::new())
    }

    /// 200 with indented JSON.
    pub fn json(value: &Value) -> Reply {
        Reply::new(StatusCode::OK, Content::Json, json::pretty(value))
    }

    /// 200 with an API type as indented JSON.
    pub fn object(object: impl Serialize) -> Reply {
        Reply::json(&json!(object))
    }

    /// 200 with JSON on one line.
    pub fn compact(value: &Value) -> Reply {
        Reply::new(StatusCode::OK, Content::Json, json::compact(value))
    }

    /// An error in JSON, its text under both names that Kapacitor uses.
    pub fn error(status: StatusCode, text: &str) -> Reply {
        let text = abridged(text);
        Reply { status, ..Reply::object(api_types::Error { error: text.clone(), message: text }) }
    }

    pub fn bad_request(text: &str) -> Reply {
        Reply::error(StatusCode::BAD_REQUEST, text)
    }

    /// The response to a path without a route.
    pub fn not_found() -> Reply {
        Reply::error(StatusCode::NOT_FOUND, "Not Found")
    }

    /// An error of `/write`: the bare text and a newline.
    pub fn text(status: StatusCode, text: &str) -> Reply {
        Reply::new(status, Content::Json, format!("{}\n", abridged(text)))
    }

    /// 301 to another path.
    pub fn moved(location: String) -> Reply {
        let escaped =
            location.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&#34;");
        let body = format!("<a href=\"{escaped}\">Moved Permanently</a>.\n\n");
        Reply::new(StatusCode::MOVED_PERMANENTLY, Content::Html, body).header(LOCATION, &location)
    }

    /// 303: the browser gets another page, whatever it has sent.
    pub fn see_other(location: &str) -> Reply {
        Reply::new(StatusCode::SEE_OTHER, Content::Page, "").header(LOCATION, location)
    }

    /// The text of an error, without the JSON around it.
    pub fn error_text(&self) -> String {
        let error = serde_json::from_slice(&self.body).ok();
        let text = error.as_ref().and_then(|error: &Value| error["error"].as_str()).map(str::to_owned);
        text.unwrap_or_else(|| String::from_utf8_lossy(&self.body).trim_end().to_owned())
    }

    /// The same error as JSON, for clients that read no other.
    pub fn into_json(self) -> Reply {
        let body = Reply::error(self.status, &self.error_text()).body;
        Reply { body, ..self }
    }

    pub fn retry_after(self, seconds: u32) -> Reply {
        Reply { retry_after: Some(seconds), ..self }
    }

    /// Adds a header unless its text is empty. Control characters become spaces.
    pub fn header(mut self, name: HeaderName, text: &str) -> Reply {
        let value = HeaderValue::try_from(text.replace(char::is_control, " "));
        if let Ok(value) = value
            && !value.is_empty()
        {
            self.headers.push((name, value));
        }
        self
    }

    /// Names members of the cluster whose part of the response is missing.
    pub fn missing(self, missing: &[String]) -> Reply {
        self.header(MISSING, &missing.join(", "))
    }

    /// Warns of a consequence of a successful change, such as alerts that can no longer be sent.
    pub fn warning(self, warning: &str) -> Reply {
        self.header(WARNING, warning)
    }

    /// Reports the number of samples in a remote write. Without it, Prometheus counts those of version 2 as lost.
    pub fn samples_written(mut self, samples: u64) -> Reply {
        for (name, count) in WRITTEN.into_iter().zip([samples, 0, 0]) {
            self = self.header(name, &count.to_string());
        }
        self
    }

    pub fn closing(self) -> Reply {
        Reply { close: true, ..self }
    }
}

impl From<Result<Reply, Reply>> for Reply {
    fn from(result: Result<Reply, Reply>) -> Reply {
        result.unwrap_or_else(|error| error)
    }
}

impl IntoResponse for Reply {
    fn into_response(self) -> Response {
        let mut response = Response::default();
        response.extensions_mut().insert(self);
        response
    }
}

/// A longer line of an error can only be one that quotes a large input.
const ERROR_LINE_BYTES_MAX: usize = 1000;

/// For an error with a line for each problem.
const ERROR_BYTES_MAX: usize = 4000;

fn abridged(error: &str) -> String {
    let lines: String = error.split_inclusive('\n').map(|line| ends(line, ERROR_LINE_BYTES_MAX)).collect();
    ends(&lines, ERROR_BYTES_MAX)
}

/// Leaves out the middle of a text that is too long. The cause of an error is usually at one of its ends.
fn ends(text: &str, bytes_max: usize) -> String {
    if text.len() <= bytes_max {
        return text.to_owned();
    }

    let head = text.floor_char_boundary(bytes_max / 3);
    let tail = text.ceil_char_boundary(text.len() - bytes_max / 3);
    format!("{} [{} more bytes] {}", &text[..head], tail - head, &text[tail..])
}
