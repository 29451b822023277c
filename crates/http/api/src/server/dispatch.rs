//! Serves a request: finds the route, runs it, and adds the common response headers.

use crate::access::{Access, is_health_check};
use crate::body;
use crate::guard;
use crate::origin;
use crate::pages;
use crate::path;
use crate::query::unescape;
use crate::reply::memory::Share;
use crate::reply::{Content, Reply, gzip};
use crate::routes;
use crate::state::Server;
use auth::{Client, permissions};
use axum::Router;
use axum::body::Body;
use bytes::Bytes;
use http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN, CACHE_CONTROL,
    CONNECTION, CONTENT_ENCODING, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ORIGIN, REFERRER_POLICY,
    RETRY_AFTER, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS,
};
use http::{HeaderName, HeaderValue, Method, Request, Response, StatusCode};
use hyper::body::Incoming;
use parking_lot::Mutex;
use std::net::SocketAddr;
use std::sync::Arc;
use tower::Service;

/// Responses of at least this many bytes count as large.
const LARGE_BYTES: usize = 64 << 10;

const REQUEST_ID: HeaderName = HeaderName::from_static("request-id");
/// Chronograf disables features for early versions.
const KAPACITOR_VERSION: HeaderName = HeaderName::from_static("x-kapacitor-version");
const OWN_VERSION: HeaderName = HeaderName::from_static("x-farad-version");

/// The response to a ping identifies the cluster, even without credentials. Subscriptions and `run-kapacitor` rely on that.
const CLUSTER_STATE: HeaderName = HeaderName::from_static("x-farad-cluster-state");
const CLUSTER_ID: HeaderName = HeaderName::from_static("x-farad-cluster-id");

/// Clients of InfluxDB decide by its version what they send.
const INFLUXDB_VERSION: (HeaderName, HeaderValue) =
    (HeaderName::from_static("x-influxdb-version"), HeaderValue::from_static("1.8.10"));
const INFLUXDB_BUILD: (HeaderName, HeaderValue) =
    (HeaderName::from_static("x-influxdb-build"), HeaderValue::from_static("Farad"));

/// Marks the responses of an isolated member, which continues without quorum.
const ISOLATED: HeaderName = HeaderName::from_static("x-farad-alone");
const ONE_DISK: HeaderValue =
    HeaderValue::from_static("no majority: points are on one disk until the other members are back");

const JSON: HeaderValue = HeaderValue::from_static("application/json; charset=utf-8");
const HTML: HeaderValue = HeaderValue::from_static("text/html; charset=utf-8");
const METRICS: HeaderValue = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");
const TEXT: HeaderValue = HeaderValue::from_static("text/plain; charset=utf-8");
const BYTES: HeaderValue = HeaderValue::from_static("application/octet-stream");
const PROTOBUF: HeaderValue = HeaderValue::from_static("application/x-protobuf");
const GRPC: HeaderValue = HeaderValue::from_static("application/grpc");
const LOGFMT: HeaderValue = HeaderValue::from_static("application/logfmt");

/// Pages of the console run no script and load no file but those of this server, and no other page may hold them in a frame.
/// With `no-referrer`, browsers would not send the origin of a form.
const PAGE_HEADERS: [(HeaderName, HeaderValue); 4] = [
    (
        CONTENT_SECURITY_POLICY,
        HeaderValue::from_static(
            "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
        ),
    ),
    (REFERRER_POLICY, HeaderValue::from_static("same-origin")),
    (X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
    (CACHE_CONTROL, HeaderValue::from_static("private, no-cache")),
];

/// Kapacitor's lists for CORS.
const CORS_METHODS: HeaderValue = HeaderValue::from_static("DELETE, GET, OPTIONS, POST, PATCH");
const CORS_HEADERS: HeaderValue = HeaderValue::from_static(
    "Accept, Accept-Encoding, Authorization, Content-Length, Content-Type, X-CSRF-Token, X-HTTP-Method-Override",
);

/// `refusal` is the response to a request that must not reach its route.
pub async fn handle(
    server: Arc<Server>,
    router: Router,
    mut request: Request<Incoming>,
    peer: SocketAddr,
    refusal: Option<Reply>,
) -> Response<Body> {
    let logged = server.settings.log_enabled && !is_health_check(&request);
    let access = logged.then(|| Access::of(&request, peer));
    let prefix = &server.settings.prefix;
    if let Some(uri) = prefix.removed(request.uri(), routes::is_route) {
        *request.uri_mut() = uri;
    }

    // A proxy also checks the members that it does not use.
    let path = request.uri().path();
    let is_check = guard::is_health_path(path) || matches!(path, "/ping" | "/kapacitor/v1/ping");
    if !is_check && origin::has_proxy_header(request.headers()) {
        server.engine.note_proxied_request();
    }

    let origins = &server.settings.origins;
    let origin = request.headers().get(ORIGIN).filter(|origin| origins.allow(origin)).cloned();
    let gzip = gzip::is_accepted(request.headers());
    let id = request_id(server.node);
    let is_page = pages::is_page(request.uri().path());
    let is_form = is_page && request.method() == Method::POST;
    let is_write = permissions::resource(request.uri().path()) == permissions::WRITE;
    let is_ping = request.uri().path() == "/kapacitor/v1/ping";
    let client = Client::new(peer);
    request.extensions_mut().insert(client.clone());

    let has_session = is_page && server.settings.auth.required && origin::is_same(request.headers());
    let foreign = if has_session { None } else { origins.refuse(request.method(), request.headers()) };
    let reply = match (foreign, refusal) {
        (Some(why), _) => Reply::error(StatusCode::FORBIDDEN, &why),
        (None, Some(refusal)) => {
            let (parts, body) = request.into_parts();
            body::drain_refused(&parts.headers, &mut Body::new(body)).await;
            refusal
        }
        (None, None) => reply(router, request).await,
    };

    let user = client.user_name();
    let reply = if is_page { pages::readable(reply, user) } else { reply };
    let mut response = respond_in_turn(&server, prefix.added_to_reply(reply), gzip).await;
    let status = response.status();

    let headers = response.headers_mut();
    if let Some(origin) = origin {
        headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        headers.insert(ACCESS_CONTROL_ALLOW_METHODS, CORS_METHODS);
        headers.insert(ACCESS_CONTROL_ALLOW_HEADERS, CORS_HEADERS);
    }

    // The response to a form may repeat the secrets that were typed into it.
    if is_form {
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    }

    if server.engine.is_isolated() {
        headers.insert(ISOLATED, ONE_DISK);
    }

    if is_ping {
        let (state, cluster) = server.engine.identity();
        for (name, text) in [(CLUSTER_STATE, Some(state.to_string())), (CLUSTER_ID, cluster)] {
            if let Some(Ok(value)) = text.map(HeaderValue::try_from) {
                headers.insert(name, value);
            }
        }
    }

    // A fleet's writes would fill the log with gigabytes a day.
    let is_routine = is_write && status.is_success() && !server.settings.write_tracing;
    if let Some(access) = access.filter(|_| !is_routine) {
        access.log(status, &id, user);
    }
    if let Ok(id) = HeaderValue::from_maybe_shared(Bytes::from(id)) {
        headers.insert(REQUEST_ID, id);
    }
    response
}

/// Builds the response. A large one counts against the response memory until it is sent, because clients may read slowly.
/// It also waits for a CPU permit, because compression is expensive.
async fn respond_in_turn(server: &Server, reply: Reply, gzip: bool) -> Response<Body> {
    if reply.body.len() < LARGE_BYTES {
        return respond(reply, None, gzip, &server.version);
    }

    match server.response_memory.reserve(reply.body.len()).await {
        Ok(share) => {
            let permit = server.cpu.acquire().await;
            permit.run(|| respond(reply, Some(share), gzip, &server.version))
        }
        Err(refusal) => respond(refusal, None, gzip, &server.version),
    }
}

/// Handles redirects, OPTIONS and preview paths, then calls the route.
async fn reply(mut router: Router, mut request: Request<Incoming>) -> Reply {
    let Some(decoded) = unescape(request.uri().path(), false) else {
        return Reply::error(StatusCode::BAD_REQUEST, "the path is not properly escaped");
    };
    if let Some(clean) = path::cleaned(&decoded) {
        return Reply::moved(location(&clean, request.uri().query()));
    }
    if request.method() == Method::OPTIONS {
        return Reply::new(StatusCode::OK, Content::Bare, Bytes::new());
    }

    if let Some(path) = routes::rewritten(&decoded)
        && let Ok(uri) = location(&path, request.uri().query()).parse()
    {
        *request.uri_mut() = uri;
    }

    let routed = router.call(request).await;
    // The router cannot fail, and all its handlers return a `Reply`.
    let reply = routed.ok().and_then(|mut response| response.extensions_mut().remove::<Reply>());
    reply.unwrap_or_else(Reply::not_found)
}

/// Escapes a path for a header or a URI, and appends the query.
fn location(path: &str, query: Option<&str>) -> String {
    let mut out = gofmt::url::escape_except(path, "-._~$&+,/:;=@*'()!");
    if let Some(query) = query {
        out.push('?');
        out.push_str(query);
    }
    out
}

fn respond(reply: Reply, share: Option<Share>, gzip: bool, version: &HeaderValue) -> Response<Body> {
    let Reply { status, body, stream, compressed, content, retry_after, headers: more, close } = reply;
    let compresses = gzip && !body.is_empty() && content != Content::Bytes;
    let smaller = if compresses { gzip::compress(&body) } else { None };
    let compressed = compressed || smaller.is_some();
    let body = smaller.unwrap_or(body);
    let body = match share {
        Some(share) => share.until_sent(body),
        None => body,
    };

    // No clone of the reply is left, so that the stream has one owner.
    let stream = stream.and_then(Arc::into_inner).map(Mutex::into_inner);
    let mut response = Response::new(stream.unwrap_or_else(|| body.into()));
    *response.status_mut() = status;

    let headers = response.headers_mut();
    headers.reserve(8);
    match content {
        Content::Json => drop(headers.insert(CONTENT_TYPE, JSON)),
        Content::Html => drop(headers.insert(CONTENT_TYPE, HTML)),
        Content::Page => {
            headers.insert(CONTENT_TYPE, HTML);
            headers.extend(PAGE_HEADERS);
        }
        Content::Asset(kind) => {
            headers.insert(CONTENT_TYPE, HeaderValue::from_static(kind));
            headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
            headers.insert(CACHE_CONTROL, HeaderValue::from_static("public, max-age=31536000, immutable"));
        }
        Content::Events => {
            headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/event-stream"));
            headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        }
        Content::Metrics => drop(headers.insert(CONTENT_TYPE, METRICS)),
        Content::Logfmt => drop(headers.insert(CONTENT_TYPE, LOGFMT)),
        Content::Protobuf => drop(headers.insert(CONTENT_TYPE, PROTOBUF)),
        Content::Text => {
            headers.insert(CONTENT_TYPE, TEXT);
            headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        }
        Content::Bytes => drop(headers.insert(CONTENT_TYPE, BYTES)),
        Content::Grpc => drop(headers.insert(CONTENT_TYPE, GRPC)),
        Content::InfluxDb => {
            headers.insert(CONTENT_TYPE, JSON);
            headers.extend([INFLUXDB_VERSION, INFLUXDB_BUILD]);
        }
        Content::Bare => {}
    }

    if matches!(
        content,
        Content::Json | Content::Text | Content::Metrics | Content::Logfmt | Content::InfluxDb
    ) {
        headers.insert(KAPACITOR_VERSION, HeaderValue::from_static(crate::KAPACITOR_VERSION));
        headers.insert(OWN_VERSION, version.clone());
    }

    if compressed {
        headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    }
    if let Some(seconds) = retry_after {
        headers.insert(RETRY_AFTER, HeaderValue::from(seconds));
    }

    headers.extend(more);
    if status == StatusCode::UNAUTHORIZED {
        headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"Kapacitor\""));
    }
    if close {
        headers.insert(CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// A time-based UUID, as Kapacitor's are.
fn request_id(node: [u8; 6]) -> String {
    let mut text = [0; uuid::fmt::Hyphenated::LENGTH];
    uuid::Uuid::now_v1(&node).hyphenated().encode_lower(&mut text).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn locations() {
        assert_eq!(location("/a/ö b", Some("x=1")), "/a/%C3%B6%20b?x=1");
        assert_eq!(location("/kapacitor/v1/tasks", None), "/kapacitor/v1/tasks");
    }
}
