//! OpenTelemetry over gRPC. The body of a call is one length-prefixed message. The status follows the response in
//! trailers.

use super::{Destination, ingest_otlp};
use crate::call::Call;
use crate::reply::{Content, Reply};
use axum::body::Body;
use bytes::Bytes;
use http::{HeaderMap, HeaderName, StatusCode};
use http_body_util::{BodyExt, Full};
use inputs::{EncodedBody, Error, otlp};
use parking_lot::Mutex;
use std::convert::Infallible;
use std::sync::Arc;
use tonic::{Code, Status};

/// How compressed messages are compressed.
const ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");

/// POST /opentelemetry.proto.collector.metrics.v1.MetricsService/Export, on the port of `[opentelemetry]`.
pub async fn export(mut call: Call) -> Reply {
    let (db, rp) = call.server.settings.opentelemetry.clone();
    let encoding = call.header(ENCODING).to_owned();
    let destination = Destination { input: "opentelemetry", db, rp };
    let is_json = false;
    match ingest_otlp(&mut call, destination, |body| packed(body, &encoding), is_json).await {
        Ok(written) => reply(&framed(&otlp::protobuf_response(&written)), &Status::new(Code::Ok, "")),
        Err(refused) => reply(&[], &Status::new(code(refused.status), refused.error_text())),
    }
}

/// The only message of a body. `encoding` applies only if the message is flagged as compressed.
fn packed<'b>(body: &'b [u8], encoding: &str) -> Result<EncodedBody<'b>, Error> {
    match body.split_first_chunk::<5>() {
        Some(([flag, length @ ..], message)) if u32::from_be_bytes(*length) as usize == message.len() => {
            match (flag, encoding) {
                (0, _) => Ok(EncodedBody::Plain(message)),
                (_, "gzip") => Ok(EncodedBody::Gzip(message)),
                (_, "deflate") => Ok(EncodedBody::Deflate(message)),
                _ => Err(Error::Malformed("unknown compression: use gzip, deflate or none".to_owned())),
            }
        }
        _ => Err(Error::Malformed("the body is not one gRPC message".to_owned())),
    }
}

fn framed(message: &[u8]) -> Vec<u8> {
    let length = u32::try_from(message.len()).unwrap_or_default().to_be_bytes();
    [&[0], &length[..], message].concat()
}

/// Senders repeat a call that was `UNAVAILABLE`, and no other.
fn code(status: StatusCode) -> Code {
    match status {
        StatusCode::PAYLOAD_TOO_LARGE => Code::ResourceExhausted,
        status if status.is_server_error() || status == StatusCode::REQUEST_TIMEOUT => Code::Unavailable,
        _ => Code::InvalidArgument,
    }
}

fn reply(body: &[u8], status: &Status) -> Reply {
    let mut trailers = HeaderMap::new();
    // This fails only for details that are not a valid header, and the status has no details.
    let _ = status.add_header(&mut trailers);
    let body = Full::new(Bytes::copy_from_slice(body));
    let body = Body::new(body.with_trailers(async { Some(Ok::<_, Infallible>(trailers)) }));
    Reply { stream: Some(Arc::new(Mutex::new(body))), ..Reply::new(StatusCode::OK, Content::Grpc, "") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn the_encoding_applies_only_to_compressed_messages() {
        let plain = b"\0\0\0\0\x01x";
        let compressed = b"\x01\0\0\0\x01x";
        assert_matches!(packed(plain, "zstd"), Ok(EncodedBody::Plain(b"x")));
        assert_matches!(packed(compressed, "deflate"), Ok(EncodedBody::Deflate(b"x")));
        let unknown = Error::Malformed("unknown compression: use gzip, deflate or none".to_owned());
        assert_eq!(packed(compressed, "zstd").err(), Some(unknown));
    }
}
