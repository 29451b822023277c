//! One request on its way to its route.

mod body;

use crate::host_access::Locality;
use crate::operations::Actor;
use crate::query;
use crate::reply::Reply;
use crate::socket::Socket;
use crate::state::Server;
use auth::Client;
use axum::body::Body;
use http::request::Parts;
use limits::budget::Reservation;
use std::borrow::Cow;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

pub struct Call {
    pub server: Arc<Server>,
    pub parts: Parts,
    /// Percent-decoded, and under `/kapacitor/v1` for preview paths too.
    pub path: String,
    pub body: Body,
    /// The memory that the body occupies, reserved until the request is done.
    pub memory: Reservation,
}

impl Call {
    /// The scheme, host and prefix that the browser uses.
    pub fn base_url(&self) -> String {
        crate::origin::address(self.server.has_tls, &self.parts.headers)
            + self.server.settings.prefix.as_str()
    }

    /// The connection is encrypted, or that between the browser and a proxy is.
    pub fn is_secure(&self) -> bool {
        crate::origin::is_secure(self.server.has_tls, &self.parts.headers)
    }

    /// The address of the client.
    pub fn address(&self) -> IpAddr {
        self.parts.extensions.get::<Client>().map_or(IpAddr::from([0; 4]), Client::address)
    }

    pub fn user(&self) -> Option<&Arc<catalog::User>> {
        self.parts.extensions.get::<Client>()?.user()
    }

    /// The actor that performs the request's operation.
    pub fn into_actor(self) -> Actor {
        let user = self.user().cloned();
        let settings = &self.server.settings;
        let locality = Locality::of(&self.parts, self.address(), &settings.auth, &settings.origins);
        Actor::new(self.server, user, locality, self.memory)
    }

    /// The sender, for group commit. A proxy's connections are shared, so only the address that it forwards counts. That need
    /// not be trusted: a false one can at most keep writes from being batched.
    pub fn writer(&self) -> engine::Client {
        let first = self.header(crate::origin::X_FORWARDED_FOR).split(',').next().unwrap_or_default().trim();
        let forwarded = first.parse().or_else(|_| first.parse().map(|socket: SocketAddr| socket.ip()));
        match forwarded {
            Ok(address) => engine::Client::new(address, None),
            Err(_) => engine::Client::new(self.address(), self.parts.extensions.get().cloned()),
        }
    }

    /// `None` on the ports of listeners.
    pub(crate) fn socket(&self) -> Option<Socket> {
        self.parts.extensions.get().copied()
    }

    /// See [`Socket::arrival`].
    pub(crate) fn arrival(&self) -> Option<engine::Arrival> {
        self.socket()?.arrival(self.header(http::header::CONTENT_LENGTH).parse().ok())
    }

    /// Not decoded.
    pub fn query(&self) -> &str {
        self.parts.uri.query().unwrap_or_default()
    }

    /// Empty when the parameter is missing.
    pub fn param(&self, key: &str) -> Cow<'_, str> {
        query::get(self.query(), key).unwrap_or_default()
    }

    /// Empty when the header is missing or is not text.
    pub fn header(&self, name: http::HeaderName) -> &str {
        self.parts.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    /// The path after a route's prefix.
    pub fn rest(&self, prefix: &str) -> &str {
        self.path.strip_prefix(prefix).unwrap_or_default()
    }
}

/// The name at the end of a path, which must not be empty. `what` describes it in the error.
pub fn named<'n>(name: &'n str, what: &str) -> Result<&'n str, Reply> {
    if name.is_empty() { Err(Reply::bad_request(&format!("must specify {what} on path"))) } else { Ok(name) }
}

/// A parameter that must be one of a few words; empty counts as the first.
pub fn one_of<'w>(call: &Call, key: &str, words: &[&'w str]) -> Result<&'w str, Reply> {
    let given = call.param(key);
    if given.is_empty() {
        return Ok(words[0]);
    }
    let found = words.iter().find(|word| **word == given);
    found
        .copied()
        .ok_or_else(|| Reply::bad_request(&format!("invalid {key} parameter {}", tick::quote(&given))))
}

pub fn number(call: &Call, key: &str, default: i64) -> Result<i64, Reply> {
    let given = call.param(key);
    if given.is_empty() {
        return Ok(default);
    }

    given.parse().map_err(|error: std::num::ParseIntError| {
        use std::num::IntErrorKind::{NegOverflow, PosOverflow};
        let why = match error.kind() {
            PosOverflow | NegOverflow => "value out of range",
            _ => "invalid syntax",
        };
        let quoted = tick::quote(&given);
        Reply::bad_request(&format!(
            "invalid {key} parameter {quoted} must be an integer: strconv.ParseInt: parsing {quoted}: {why}"
        ))
    })
}
