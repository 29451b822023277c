//! The HTTP client, with actionable error messages.

mod address;
mod cause;
mod routes;

use std::sync::OnceLock;
use std::time::Duration;

use http_client::Tls;
use reqwest::blocking::{self, RequestBuilder, Response};
use reqwest::{Method, StatusCode, Url};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::printable::{self, Lines};
use crate::shapes::ChangeResponse;
use crate::surroundings::Surroundings;
use gofmt::flags::{Flag, Kind, ParsedFlags};

pub use address::split as split_urls;
pub use cause::Cause;
pub use routes::{
    FLUX_PAGE, FLUX_TASKS, routes_path, rule_file_path, silence_path, table_path, task_path, template_path,
    topic_handler_path, topic_handlers_path, topic_path,
};

pub const BASE: &str = "/kapacitor/v1";

/// The number of items to ask for in one request.
const PAGE: usize = 100;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

const PING_TIMEOUT: Duration = Duration::from_secs(5);

/// Enabling a task waits for its start.
const RESPONSE_TIMEOUT: Duration = Duration::from_mins(2);

/// Follows the error of a server that asks for a password when none was given.
const NO_USER: &str = "; give a user, as -url http://USER:PASSWORD@HOST:9092 or in KAPACITOR_URL; \
                       write %2F, %3A, %23 and %40 for /, :, # and @ in a password";

pub const CA_FILE: Flag = Flag {
    name: "caFile",
    kind: Kind::Text,
    doc: "A PEM file with the certificate authorities to trust, or with the server's self-signed certificate. Defaults to the KAPACITOR_CA_FILE environment variable, or the system's certificates and SSL_CERT_FILE if not set.",
};

/// How to verify the server, from the flags before the command and the environment. `unsafe_ssl` is the value of
/// `KAPACITOR_UNSAFE_SSL`.
pub fn tls(main: &ParsedFlags, surroundings: &Surroundings, unsafe_ssl: bool) -> Tls {
    let given = Some(main.text(CA_FILE.name)).filter(|path| !path.is_empty());
    let ca = given.or(surroundings.ca_file.as_deref()).unwrap_or_default().to_owned();
    Tls { ca, insecure_skip_verify: unsafe_ssl || main.on("skipVerify"), ..Tls::default() }
}

#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    #[error("{0}")]
    Url(String),
    #[error("cannot prepare TLS: {0}")]
    Tls(String),
    /// The server could not be reached or did not respond.
    #[error("{0}")]
    Transport(String),
    /// The message is the server's own.
    #[error("{message}")]
    Refused { status: StatusCode, message: String, cause: Cause },
    #[error("failed to decode JSON: {0}")]
    Decode(serde_json::Error),
}

#[derive(Debug)]
pub struct Client {
    http: blocking::Client,
    /// Not empty.
    candidates: Vec<Url>,
    /// The candidate that gets all requests, chosen at the first one.
    base: OnceLock<Url>,
    /// The longest wait for a response.
    limit: Duration,
}

impl Client {
    /// The URL may contain credentials and a path prefix, or be a list of members' URLs with commas between them.
    pub fn new(url: &str, tls: &Tls) -> Result<Self, ClientError> {
        Self::with_timeout(url, tls, RESPONSE_TIMEOUT)
    }

    /// The user in the URL, who logs in. `None` without one.
    pub fn user(&self) -> Option<String> {
        Some(gofmt::url::unescape_lossy(self.candidates[0].username()).into_owned())
            .filter(|name| !name.is_empty())
    }

    pub fn with_timeout(url: &str, tls: &Tls, limit: Duration) -> Result<Self, ClientError> {
        let candidates = address::candidates(url)?;
        let builder = blocking::Client::builder()
            .user_agent("KapacitorClient")
            .proxy(http_client::environment_proxy())
            .connect_timeout(CONNECT_TIMEOUT.min(limit))
            .timeout(limit);

        let builder = if candidates.iter().all(|url| url.scheme() == "http") {
            // Plain HTTP must also work on a machine that has no certificates.
            builder.tls_danger_accept_invalid_certs(tls.insecure_skip_verify).tls_certs_only([])
        } else {
            builder.tls_backend_preconfigured(tls.config().map_err(|error| ClientError::Tls(error.into()))?)
        };
        let http = builder.build().map_err(|error| ClientError::Tls(root_cause(&error)))?;
        Ok(Self { http, candidates, base: OnceLock::new(), limit })
    }

    pub fn get<T: DeserializeOwned>(&self, path: &str, query: &[(&str, &str)]) -> Result<T, ClientError> {
        self.read(path, query, Lines::Many)
    }

    /// Like [`Client::get`], but also escapes line breaks, which would break a table.
    fn get_lines<T: DeserializeOwned>(&self, path: &str, query: &[(&str, &str)]) -> Result<T, ClientError> {
        self.read(path, query, Lines::One)
    }

    fn read<T: DeserializeOwned>(
        &self,
        path: &str,
        query: &[(&str, &str)],
        lines: Lines,
    ) -> Result<T, ClientError> {
        printable::escaped(self.json(path, query)?, lines).map_err(ClientError::Decode)
    }

    /// Returns the raw response. Escape its control characters before printing it.
    pub fn json(&self, path: &str, query: &[(&str, &str)]) -> Result<Value, ClientError> {
        let mut url = self.url(path);
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }
        serde_json::from_slice(&self.fetch(self.http.get(url))?).map_err(ClientError::Decode)
    }

    /// All items of a list of many pages, as the server gives them.
    pub fn items(&self, list: &str, pattern: &str, more: &[(&str, &str)]) -> Result<Vec<Value>, ClientError> {
        let mut all = Vec::new();
        loop {
            let offset = all.len().to_string();
            let limit = PAGE.to_string();
            let query = [("pattern", pattern), ("offset", &offset), ("limit", &limit)];
            let page = self.array(&format!("{BASE}/{list}"), list, &[&query, more].concat())?;
            let count = page.len();
            all.extend(page);
            if count < PAGE {
                return Ok(all);
            }
        }
    }

    /// The array that a response has under a name, as the server gives it.
    pub fn array(&self, path: &str, name: &str, query: &[(&str, &str)]) -> Result<Vec<Value>, ClientError> {
        match self.json(path, query)?.get_mut(name).map(Value::take) {
            Some(Value::Array(items)) => Ok(items),
            _ => Ok(Vec::new()),
        }
    }

    /// Sends a POST request and reads the response; JSON null when it has no body.
    pub fn post(&self, path: &str, body: &impl Serialize) -> Result<Value, ClientError> {
        let response = self.fetch(self.http.request(Method::POST, self.url(path)).json(body))?;
        if response.is_empty() {
            return Ok(Value::Null);
        }
        printable::decode(&response, Lines::One).map_err(ClientError::Decode)
    }

    /// Sends a request and returns the raw response. Escape its control characters before printing it.
    pub fn request(&self, method: Method, path: &str, body: &impl Serialize) -> Result<Value, ClientError> {
        let response = self.fetch(self.http.request(method, self.url(path)).json(body))?;
        serde_json::from_slice(&response).map_err(ClientError::Decode)
    }

    /// Changes a definition, and returns the warnings of the response.
    fn change(&self, method: Method, path: &str, body: &Value) -> Result<Vec<String>, ClientError> {
        let response = self.fetch(self.http.request(method, self.url(path)).json(body))?;
        // The change has succeeded, so an unreadable body is not an error.
        Ok(printable::decode::<ChangeResponse>(&response, Lines::One).unwrap_or_default().warnings)
    }

    fn send(&self, method: Method, path: &str, body: &impl Serialize) -> Result<(), ClientError> {
        self.fetch(self.http.request(method, self.url(path)).json(body)).map(|_| ())
    }

    /// The first candidate that responds. A request is never repeated on another one, because it may have taken effect.
    fn base(&self) -> &Url {
        self.base.get_or_init(|| {
            let first = &self.candidates[0];
            if self.candidates.len() == 1 && first.path() == "/" {
                return first.clone();
            }
            self.candidates.iter().find_map(|base| self.probe(base)).unwrap_or_else(|| first.clone())
        })
    }

    /// Kapacitor's client ignores the path of a URL, so this drops one below which the server has no API.
    fn probe(&self, base: &Url) -> Option<Url> {
        let ping =
            self.http.get(address::below(base, &format!("{BASE}/ping"))).timeout(PING_TIMEOUT).send().ok()?;
        // A user with narrow permissions is refused on an unknown path.
        let is_unknown = ping.status() == StatusCode::NOT_FOUND
            || (ping.status() == StatusCode::FORBIDDEN && ping.headers().contains_key("x-kapacitor-version"));
        if is_unknown && base.path() != "/" {
            return self.probe(&base.join("/").ok()?);
        }
        (ping.status() != StatusCode::NOT_FOUND && !ping.status().is_server_error()).then(|| base.clone())
    }

    fn url(&self, path: &str) -> Url {
        address::below(self.base(), path)
    }

    /// Sends a request, and returns the body when it succeeds.
    fn fetch(&self, request: RequestBuilder) -> Result<Vec<u8>, ClientError> {
        let body = self.execute(request)?.bytes();
        Ok(body.map_err(|error| self.transport(&error))?.to_vec())
    }

    /// Sends a request, and returns the response when it succeeds.
    fn execute(&self, request: RequestBuilder) -> Result<Response, ClientError> {
        let response = request.send().map_err(|error| self.transport(&error))?;
        let status = response.status();
        if status.is_success() {
            return Ok(response);
        }

        let body = response.bytes().map_err(|error| self.transport(&error))?;
        let mut message = error_message(&body).unwrap_or_else(|| {
            format!("invalid response: code {}: body: {}", status.as_u16(), String::from_utf8_lossy(&body))
        });
        if status == StatusCode::UNAUTHORIZED && self.base().username().is_empty() {
            message.push_str(NO_USER);
        }

        let message = printable::escape(&message, Lines::Many);
        let cause = Cause::classify(&message);
        Err(ClientError::Refused { status, message, cause })
    }

    /// The server's URL without credentials, because the password must not end up in a log.
    pub fn server(&self) -> String {
        let mut server = self.base().clone();
        let _ = server.set_username("");
        let _ = server.set_password(None);
        server.as_str().trim_end_matches('/').to_owned()
    }

    /// Describes a failed request and suggests a fix.
    fn transport(&self, error: &reqwest::Error) -> ClientError {
        let server = self.server();
        let cause = root_cause(error);
        let text = if is_untrusted(error) {
            format!(
                "cannot trust {server}: {cause}; name its certificate or certificate authority with -caFile, or skip the check with -skipVerify"
            )
        } else if error.is_connect() {
            format!(
                "cannot connect to {server}: {cause}; check that kapacitord is running there, or specify another server with -url or KAPACITOR_URL"
            )
        } else if error.is_timeout() {
            format!("no response from {server} within {:?}; check the server's log", self.limit)
        } else {
            format!("no response from {server}: {cause}; check that it is a kapacitord")
        };
        ClientError::Transport(text)
    }
}

pub fn decode<T: DeserializeOwned>(response: Value) -> Result<T, ClientError> {
    serde_json::from_value(response).map_err(ClientError::Decode)
}

/// The message in the body of an error response.
fn error_message(body: &[u8]) -> Option<String> {
    let response: Value = serde_json::from_slice(body).ok()?;
    // The routes of Flux tasks set only `message`.
    let message = response.get("error").or(response.get("message"))?.as_str()?;
    (!message.is_empty()).then(|| message.to_owned())
}

/// True if the error, or one of its causes, is a failure to verify the server's certificate.
fn is_untrusted(error: &(dyn std::error::Error + 'static)) -> bool {
    if let Some(tls) = error.downcast_ref::<rustls::Error>() {
        return matches!(
            tls,
            rustls::Error::InvalidCertificate(_)
                | rustls::Error::InvalidCertRevocationList(_)
                | rustls::Error::NoCertificatesPresented
                // A certificate of an unsupported kind.
                | rustls::Error::Other(_)
        );
    }

    // The `source` of an I/O error skips the error that it wraps.
    if let Some(wrapped) = error.downcast_ref::<std::io::Error>().and_then(std::io::Error::get_ref) {
        return is_untrusted(wrapped);
    }
    error.source().is_some_and(is_untrusted)
}

/// The message of the innermost error. The outer ones report only that a request failed.
fn root_cause(error: &reqwest::Error) -> String {
    let mut cause: &dyn std::error::Error = error;
    while let Some(inner) = cause.source() {
        cause = inner;
    }
    cause.to_string()
}

/// Escapes the characters that are reserved in a path segment. `Url` escapes the rest.
pub fn escape(id: &str) -> String {
    gofmt::url::escape_only(id, "%/?#")
}
