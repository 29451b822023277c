//! Handlers that notify a web service over HTTP. Each kind only describes its requests.

use crate::charts::{Charts, log_refusal};
use crate::client::{AttemptFuture, BuildResult, LIMITS, Limits, ReceiverClient, Retry, disabled, unusable};
use crate::destination::Destination;
use crate::error::FAILED;
use crate::http::{RESPONSE_BYTES_MAX, chain, rejected};
use crate::transport::{Transport, TransportSettings, credentials};
use crate::{DeliveryError, FailureCause, Services, multipart, sample};
use alert_types::Delivery;
use http_client::{Tls, beginning, retry_after};
use model::{Row, Time};
use reqwest::{Method, Response, StatusCode, Url};
use routing::secrets::HIDDEN;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;

pub(crate) use http_client::{FORM, basic, error_message, form};

/// The longest delay that a response may request.
const WAIT_MAX: Duration = Duration::from_hours(1);

/// Bytes of a response that are read if it decides the next request.
const RESULT_BYTES_MAX: usize = 1 << 20;

/// Makes the next request from the JSON of a response. `None` ends the attempt.
type Next = Box<dyn FnOnce(&Value) -> Result<Option<Request>, DeliveryError> + Send>;

/// Makes the smaller requests that replace one whose content was refused.
type Split = Box<dyn FnOnce() -> Vec<Request> + Send>;

/// Makes the variant of a request that uploads a PNG, from its URL and body. `None` if this one cannot have an image.
type Attach = fn(&str, Value, &[u8]) -> Option<Request>;

enum Encoding {
    Json,
    Form,
    /// The content type and the bytes, which replace the body.
    Raw(String, Vec<u8>),
}

pub(crate) struct Request {
    method: Method,
    url: String,
    headers: Vec<(String, String)>,
    /// A form is an object of strings, and null is no body.
    body: Value,
    encoding: Encoding,
    attach: Option<Attach>,
    next: Option<Next>,
    split: Option<Split>,
    /// If the service rejects it permanently, the notification still counts as delivered.
    is_optional: bool,
}

impl Request {
    pub fn json(url: impl Into<String>, body: &Value) -> Request {
        Request {
            method: Method::POST,
            url: url.into(),
            headers: Vec::new(),
            body: body.clone(),
            encoding: Encoding::Json,
            attach: None,
            next: None,
            split: None,
            is_optional: false,
        }
    }

    /// `fields` is an object of strings.
    pub fn form(url: impl Into<String>, fields: &Value) -> Request {
        Request { encoding: Encoding::Form, ..Request::json(url, fields) }
    }

    pub fn raw(url: impl Into<String>, content_type: String, bytes: Vec<u8>) -> Request {
        Request { encoding: Encoding::Raw(content_type, bytes), ..Request::json(url, &Value::Null) }
    }

    /// A form with the entries of `fields`, and the PNG as the file `file_field`.
    pub fn multipart(url: impl Into<String>, fields: &Value, file_field: &str, png: &[u8]) -> Request {
        let (content_type, bytes) = multipart::encode(fields, file_field, png);
        Request::raw(url, content_type, bytes)
    }

    /// Declares how the service accepts a chart. The variant has the headers of this request, and no next one.
    pub fn or_with_chart(self, attach: Attach) -> Request {
        Request { attach: Some(attach), ..self }
    }

    /// Declares the requests that are sent in its place, in order, if the service refuses its content.
    pub fn or_split(self, split: impl FnOnce() -> Vec<Request> + Send + 'static) -> Request {
        Request { split: Some(Box::new(split)), ..self }
    }

    pub fn get(url: impl Into<String>) -> Request {
        Request { method: Method::GET, ..Request::json(url, &Value::Null) }
    }

    /// Continues after a success. The next request has the headers of this one, unless it has its own.
    pub fn then(
        self,
        next: impl FnOnce(&Value) -> Result<Option<Request>, DeliveryError> + Send + 'static,
    ) -> Request {
        Request { next: Some(Box::new(next)), ..self }
    }

    /// Chains the requests, stopping at the first failure. Only the last may already have a [`Self::then`].
    pub fn sequence(
        requests: impl IntoIterator<Item = Request, IntoIter: DoubleEndedIterator>,
    ) -> Option<Request> {
        requests.into_iter().rev().reduce(|rest, request| request.then(|_| Ok(Some(rest))))
    }

    /// A PUT that amends an earlier request. If the service rejects it permanently, the notification still counts as
    /// delivered.
    pub fn update(url: impl Into<String>, body: &Value) -> Request {
        Request { method: Method::PUT, is_optional: true, ..Request::json(url, body) }
    }

    pub fn header(mut self, name: &str, value: String) -> Request {
        self.headers.push((name.to_owned(), value));
        self
    }

    /// Without a token the request has no such header.
    pub fn bearer(self, token: &str) -> Request {
        if token.is_empty() { self } else { self.header("Authorization", format!("Bearer {token}")) }
    }

    /// Adds basic authentication if both the user and the password are set.
    pub fn basic(self, user: &str, password: &str) -> Request {
        if user.is_empty() || password.is_empty() {
            return self;
        }
        self.header("Authorization", basic(user, password))
    }
}

/// Builds the request for an event, without side effects. `None` if the service is not notified of such events.
type MakeRequest = Box<dyn Fn(&Delivery, &Retry) -> Result<Option<Request>, DeliveryError> + Send + Sync>;

pub(crate) struct Web {
    /// The service's section in the configuration.
    pub section: &'static str,
    pub enabled: bool,
    pub tls: Tls,
    /// Strings that are redacted from errors.
    pub secrets: Vec<String>,
    pub request: MakeRequest,
    /// Finds a failure in the JSON of a 2xx response.
    pub refusal: fn(&Value) -> Option<DeliveryError>,
}

/// Corrects the error of a response, given its status and its JSON.
type Revise = Box<dyn Fn(u16, &Value, &mut DeliveryError) + Send + Sync>;

/// Where a service departs from the usual meaning of HTTP statuses.
pub(crate) struct Rules {
    /// The service limits clients rather than keys, and gets one request at a time.
    pub serial: bool,
    /// The endpoint is the user's own. No service confirms with a web page, but a proxy may respond with its login page.
    pub accepts_web_page: bool,
    pub revise: Revise,
}

impl Default for Rules {
    fn default() -> Rules {
        Rules { serial: false, accepts_web_page: false, revise: Box::new(|_, _, _| {}) }
    }
}

impl Web {
    pub fn build(self, services: &Services) -> BuildResult {
        self.build_with(services, Rules::default())
    }

    pub fn build_with(self, services: &Services, rules: Rules) -> BuildResult {
        if !self.enabled {
            return disabled(self.section);
        }

        // A request that is not sent shows whether the URL can be used.
        let sample = (self.request)(&sample::delivery(), &Retry::default()).ok().flatten();
        let url = sample.map(|request| request.url);
        if let Some(Err(error)) = url.as_deref().map(Url::parse) {
            return unusable(format!("its URL cannot be used: {error}; write it as https://host/path"));
        }

        let transport =
            TransportSettings { connection: self.tls.clone().into(), ..TransportSettings::default() };
        self.connect(services, rules, transport, url.as_deref().unwrap_or_default())
    }

    /// `url` identifies the receiver whose rate limit applies.
    pub fn connect(
        mut self,
        services: &Services,
        rules: Rules,
        transport: TransportSettings,
        url: &str,
    ) -> BuildResult {
        self.secrets.extend(transport.secrets());
        let transport = transport.open(&services.clients)?;
        let mut key = vec![self.section, url];
        if !rules.serial {
            key.extend(self.secrets.iter().map(String::as_str));
        }
        let destination = services.destinations.get(&key, rules.serial);
        let charts = services.charts.for_kind(self.section, &services.config);
        Ok(Arc::new(WebClient { web: self, transport, destination, rules, charts }))
    }
}

/// For services that report failures only by the HTTP status.
pub(crate) fn by_status(_: &Value) -> Option<DeliveryError> {
    None
}

struct WebClient {
    web: Web,
    transport: Transport,
    destination: Arc<Destination>,
    rules: Rules,
    charts: Option<Charts>,
}

impl ReceiverClient for WebClient {
    fn limits(&self) -> Limits {
        Limits { timeout: self.transport.timeout.unwrap_or(LIMITS.timeout), ..LIMITS }
    }

    fn deliver<'a>(&'a self, delivery: &'a Delivery, retry: &'a Retry) -> AttemptFuture<'a> {
        Box::pin(async move {
            let Some(request) = (self.web.request)(delivery, retry)? else { return Ok(()) };
            if let Some(upload) = self.with_chart(&request, delivery, retry).await {
                match self.send(upload, RESPONSE_BYTES_MAX).await.map_err(|error| self.hide(error)) {
                    // Only after a definite refusal is it certain that nobody has the notification.
                    Err(error) if !error.retryable => log_refusal(self.web.section, &error),
                    result => return result.map(drop),
                }
            }

            let mut stack = vec![request];
            while let Some(request) = stack.pop() {
                let following = self.exchange(request).await?;
                stack.extend(following.into_iter().rev());
            }
            Ok(())
        })
    }

    fn destination(&self) -> Option<&Arc<Destination>> {
        Some(&self.destination)
    }
}

impl WebClient {
    fn with_chart<'a>(
        &'a self,
        request: &Request,
        delivery: &'a Delivery,
        retry: &'a Retry,
    ) -> impl Future<Output = Option<Request>> + use<'a> {
        // A request is not `Sync`, so the future cannot borrow it.
        let parts = self.charts.as_ref().zip(request.attach);
        let parts =
            parts.map(|how| (how, request.url.clone(), request.body.clone(), request.headers.clone()));
        async move {
            let ((charts, attach), url, body, headers) = parts?;
            let png = charts.png(delivery, retry).await?;
            Some(Request { headers, ..attach(&url, body, &png)? })
        }
    }

    /// Sends a request, and returns those that follow from its result.
    async fn exchange(&self, mut request: Request) -> Result<Vec<Request>, DeliveryError> {
        let next = request.next.take();
        let split = request.split.take();
        let headers = request.headers.clone();
        let is_optional = request.is_optional;
        let bytes_max = if next.is_some() { RESULT_BYTES_MAX } else { RESPONSE_BYTES_MAX };

        let response = match self.send(request, bytes_max).await.map_err(|error| self.hide(error)) {
            Ok(response) => response,
            Err(error) if is_optional && !error.retryable => {
                tracing::warn!(service = self.web.section, err = %error, "a notification was sent, but an update was rejected");
                Value::Null
            }
            Err(error) if error.cause == FailureCause::Content => {
                return split.map(|split| split()).ok_or(error);
            }
            Err(error) => return Err(error),
        };

        let Some(make_next) = next else { return Ok(Vec::new()) };
        let Some(next) = make_next(&response)? else { return Ok(Vec::new()) };
        Ok(vec![if next.headers.is_empty() { Request { headers, ..next } } else { next }])
    }

    async fn send(&self, request: Request, bytes_max: usize) -> Result<Value, DeliveryError> {
        let url = Url::parse(&request.url)
            .map_err(|error| DeliveryError::permanent(FAILED, format!("the URL of the service: {error}")))?;
        let address = url.host_str().unwrap_or_default().to_owned();
        let headers = self.transport.headers(request.headers).await?;
        let secrets = request_secrets(&url, &headers);
        let post = self.transport.client.request(request.method, url);

        let mut post = match (request.encoding, &request.body) {
            (Encoding::Raw(content_type, bytes), _) => post.header("Content-Type", content_type).body(bytes),
            (_, Value::Null) => post,
            (Encoding::Form, Value::Object(pairs)) => {
                let pairs =
                    pairs.iter().map(|(name, value)| (name.as_str(), value.as_str().unwrap_or_default()));
                post.header("Content-Type", FORM).body(form(&pairs.collect::<Vec<_>>()))
            }
            (_, json) => post.header("Content-Type", "application/json").body(json.to_string()),
        };

        for (name, value) in headers {
            post = post.header(name, value);
        }

        // The URL may hold a secret.
        let response = http_client::send_to_receiver(post).await.map_err(|error| {
            let retryable = !error.is_builder();
            let cause = crate::http::cause_of(&error);
            let failed = DeliveryError::retryable(FAILED, chain(&error.without_url()));
            DeliveryError { retryable, cause, ..failed.with("address", address) }
        })?;

        if response.status() == StatusCode::UNAUTHORIZED {
            self.transport.forget_token().await;
        }

        let hide = |text: String| secrets.iter().fold(text, |text, secret| text.replace(secret, HIDDEN));
        self.check(response, bytes_max)
            .await
            .map_err(|error| DeliveryError { error: hide(error.error), ..error })
    }

    async fn check(&self, response: Response, bytes_max: usize) -> Result<Value, DeliveryError> {
        let status = response.status();
        let wait = retry_after(&response);
        let body = beginning(response, bytes_max).await;
        let json: Value = serde_json::from_slice(&body).unwrap_or_default();

        let error = if !status.is_success() {
            Some(rejected(status, FAILED, error_message(&json, &body)))
        } else if is_web_page(&body) && !self.rules.accepts_web_page {
            let why =
                "the response is a web page, not the service's confirmation: check the URL and the proxy";
            Some(DeliveryError::retryable(FAILED, why).with("code", status.as_u16()))
        } else {
            (self.web.refusal)(&json)
        };
        let Some(mut error) = error else { return Ok(json) };
        error.retry_after = if error.retryable { wait.or_else(|| requested_wait(&json)) } else { None };
        (self.rules.revise)(status.as_u16(), &json, &mut error);
        Err(error)
    }

    fn hide(&self, error: DeliveryError) -> DeliveryError {
        // The last part of a webhook's URL is its secret.
        let parts = self.web.secrets.iter().flat_map(|secret| {
            [Some(secret.as_str()), secret.rsplit('/').next(), secret.split("token=").nth(1)]
        });
        let secrets = parts.flatten().filter(|secret| !secret.is_empty());
        DeliveryError {
            error: secrets.fold(error.error, |text, secret| text.replace(secret, HIDDEN)),
            ..error
        }
    }
}

/// The content type does not tell: Slack declares its `ok` as HTML.
fn is_web_page(body: &[u8]) -> bool {
    let text = String::from_utf8_lossy(body).to_lowercase();
    let is_markup = text.trim_start_matches('\u{feff}').trim_start().starts_with('<');
    is_markup && ["<!doctype html", "<html"].iter().any(|tag| text.contains(tag))
}

/// The tokens of a request, which a response may echo. Tokens issued at run time are not among the configured secrets.
fn request_secrets(url: &Url, headers: &[(String, String)]) -> Vec<String> {
    let tokens =
        url.query_pairs().filter(|(name, _)| name == "access_token").map(|(_, token)| token.into_owned());
    tokens.chain(credentials(headers)).filter(|secret| !secret.is_empty()).collect()
}

/// Discord and Telegram name the wait in the body.
fn requested_wait(json: &Value) -> Option<Duration> {
    let wait = json.get("retry_after").or_else(|| json.pointer("/parameters/retry_after"))?;
    Duration::try_from_secs_f64(wait.as_f64()?).ok().map(|wait| wait.min(WAIT_MAX))
}

/// Shortens an incident's ID to a service's limit. Different IDs stay different.
pub(crate) fn short_id(id: &str, chars_max: usize) -> String {
    if id.chars().nth(chars_max).is_none() {
        return id.to_owned();
    }
    let hash = format!("-{:016x}", xxhash_rust::xxh3::xxh3_64(id.as_bytes()));
    id.chars().take(chars_max - hash.len()).chain(hash.chars()).collect()
}

/// Adds segments to the path of a URL. Empty ones are left out.
pub(crate) fn below(url: &str, segments: &[&str]) -> Result<String, DeliveryError> {
    let wrong = |why: &dyn std::fmt::Display| {
        DeliveryError::permanent(FAILED, format!("the URL of the service in the configuration: {why}"))
    };
    let mut url = Url::parse(url).map_err(|error| wrong(&error))?;
    let mut path = url.path_segments_mut().map_err(|()| wrong(&"it must begin with http"))?;
    path.pop_if_empty().extend(segments.iter().filter(|segment| !segment.is_empty()));
    drop(path);
    Ok(url.into())
}

/// Removes fields that are null, false or empty.
pub(crate) fn without_empty(mut object: Value) -> Value {
    let is_empty = |value: &Value| match value {
        Value::Null | Value::Bool(false) => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        _ => false,
    };

    if let Some(fields) = object.as_object_mut() {
        fields.retain(|_, value| !is_empty(value));
    }
    object
}

/// Seconds since 1970.
pub(crate) fn seconds(time: Time) -> i64 {
    time.div_euclid(1_000_000_000)
}

/// RFC 3339.
pub(crate) fn time(time: Time) -> Value {
    let mut json = Vec::new();
    alert_types::json::time(&mut json, time);
    serde_json::from_slice(&json).unwrap_or_default()
}

/// The event's data as JSON.
pub(crate) fn data(delivery: &Delivery) -> Value {
    rows(&delivery.event.data)
}

pub(crate) fn rows(rows: &[Row]) -> Value {
    let mut json = Vec::new();
    alert_types::payload::result_json(rows, &mut json);
    // Our own JSON is valid.
    serde_json::from_slice(&json).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use http_client::clip;

    #[test]
    fn long_ids_stay_different() {
        let long = "é".repeat(300);
        let other = "é".repeat(301);
        assert_eq!(short_id("a/b", 3), "a/b");
        assert_eq!(short_id(&long, 255).chars().count(), 255);
        assert_ne!(short_id(&long, 255), short_id(&other, 255));
        assert_eq!((clip("abc", 3).as_str(), clip("abcd", 3).as_str()), ("abc", "ab…"));
    }

    #[test]
    fn segments_are_encoded() {
        for (url, segments, expected) in [
            ("http://x/v2/room", &["a b", "note"][..], "http://x/v2/room/a%20b/note"),
            ("http://x/", &["a/b", ""], "http://x/a%2Fb"),
        ] {
            assert_eq!(below(url, segments), Ok(expected.to_owned()));
        }
    }
}
