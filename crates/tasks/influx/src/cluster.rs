//! One InfluxDB behind several URLs.

use crate::{Credentials, Error, Tls};
use bytes::Bytes;
use http_client::root_cause;
use parking_lot::Mutex;
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderName, HeaderValue};
use reqwest::{Client, Method, Response, Url};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant, SystemTime};

/// How long a URL that failed is tried only after all others.
const AVOIDED_FOR: Duration = Duration::from_secs(10);
/// Without a configured timeout, a query fails only when InfluxDB sends nothing for this long.
const SILENCE_MAX: Duration = Duration::from_mins(5);
/// Limit for everything but queries without a timeout in the settings.
const REQUEST_TIME_MAX: Duration = Duration::from_mins(1);

/// The request settings of an `[[influxdb]]` section.
#[derive(Clone, Default)]
pub struct Settings {
    /// They must lead to the same data.
    pub urls: Vec<String>,
    pub credentials: Credentials,
    pub tls: Tls,
    /// Limit for a request and its response. With zero, a query fails when InfluxDB is silent for 5 minutes,
    /// any other request when it takes more than a minute.
    pub timeout: Duration,
    /// Compress writes with gzip.
    pub gzip: bool,
}

/// Uses the URLs of one InfluxDB in round-robin order, and tries the next when one fails.
pub struct Cluster {
    client: Client,
    servers: Vec<Server>,
    turn: AtomicUsize,
    credentials: Credentials,
    timeout: Duration,
    pub(crate) gzip: bool,
    reachable: Mutex<Option<Reachability>>,
    has_responded: AtomicBool,
}

/// Whether InfluxDB responded to the last request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reachability {
    pub is_reachable: bool,
    /// When that last changed.
    pub since: SystemTime,
}

struct Server {
    url: Url,
    avoided_until: Mutex<Option<Instant>>,
}

pub(crate) struct Request<'a> {
    pub method: Method,
    pub path: &'static str,
    /// Those with an empty value are left out.
    pub parameters: &'a [(&'a str, &'a str)],
    pub headers: &'a [(HeaderName, &'static str)],
    pub body: Bytes,
    /// The response may take long, and is read as it arrives.
    pub streamed: bool,
}

impl<'a> Request<'a> {
    pub fn post(path: &'static str, parameters: &'a [(&'a str, &'a str)]) -> Request<'a> {
        Request { method: Method::POST, path, parameters, headers: &[], body: Bytes::new(), streamed: false }
    }
}

impl Cluster {
    pub fn new(settings: Settings) -> Result<Cluster, Error> {
        if settings.urls.is_empty() {
            return Err(Error::Settings(
                "InfluxDB needs at least one URL, such as http://localhost:8086".into(),
            ));
        }

        settings.credentials.header()?;
        let silence_max = settings.timeout.is_zero().then_some(SILENCE_MAX);
        Ok(Cluster {
            client: http_client::client(&settings.tls, silence_max).map_err(Error::Settings)?,
            servers: settings.urls.iter().map(|url| Server::new(url)).collect::<Result<_, _>>()?,
            turn: AtomicUsize::new(0),
            credentials: settings.credentials,
            timeout: settings.timeout,
            gzip: settings.gzip,
            reachable: Mutex::default(),
            has_responded: AtomicBool::new(false),
        })
    }

    /// The same servers, with other credentials if there are any.
    pub fn with_credentials(&self, credentials: Option<Credentials>) -> Cluster {
        let server = |server: &Server| Server { url: server.url.clone(), avoided_until: Mutex::default() };
        Cluster {
            client: self.client.clone(),
            servers: self.servers.iter().map(server).collect(),
            turn: AtomicUsize::new(0),
            credentials: credentials.unwrap_or_else(|| self.credentials.clone()),
            timeout: self.timeout,
            gzip: self.gzip,
            reachable: Mutex::default(),
            has_responded: AtomicBool::new(false),
        }
    }

    pub(crate) fn first_host(&self) -> Option<&str> {
        self.servers.first()?.url.host_str()
    }

    /// `None` before the first request.
    pub fn reachable(&self) -> Option<Reachability> {
        *self.reachable.lock()
    }

    /// Whether any request has had a response, even an error.
    pub fn has_responded(&self) -> bool {
        self.has_responded.load(Ordering::Relaxed)
    }

    fn note(&self, is_reachable: bool) {
        let mut reachable = self.reachable.lock();
        if reachable.is_none_or(|before| before.is_reachable != is_reachable) {
            *reachable = Some(Reachability { is_reachable, since: SystemTime::now() });
        }
    }

    /// Tries each URL until one responds with a status below 500. After a timeout no other is tried, because a request
    /// that overloads one server would overload all.
    pub(crate) async fn send(&self, request: &Request<'_>) -> Result<Response, Error> {
        let mut failure = None;
        for server in self.in_turn() {
            match self.send_to(&server.url, request).await {
                Err(error @ (Error::Unreachable { .. } | Error::Refused { status: 500.., .. })) => {
                    server.avoid();
                    failure = Some(error);
                }
                Err(error @ Error::TimedOut { .. }) => {
                    server.avoid();
                    self.note(false);
                    return Err(error);
                }
                response => {
                    self.note(true);
                    return response;
                }
            }
        }

        let failure = failure.expect("there is at least one URL");
        self.note(!failure.is_temporary());
        Err(failure)
    }

    /// All servers in round-robin order, with those that failed recently at the end.
    fn in_turn(&self) -> Vec<&Server> {
        let first = self.turn.fetch_add(1, Ordering::Relaxed) % self.servers.len();
        let (before, after) = self.servers.split_at(first);
        let mut servers: Vec<&Server> = after.iter().chain(before).collect();
        let now = Instant::now();
        servers.sort_by_key(|server| server.avoided_until.lock().is_some_and(|until| until > now));
        servers
    }

    async fn send_to(&self, server: &Url, request: &Request<'_>) -> Result<Response, Error> {
        let mut url = server.clone();
        url.set_path(&format!("{}{}", server.path().trim_end_matches('/'), request.path));
        let given = request.parameters.iter().filter(|(_, value)| !value.is_empty());
        url.query_pairs_mut().extend_pairs(given);

        let mut headers: HeaderMap = request
            .headers
            .iter()
            .map(|(name, value)| (name.clone(), HeaderValue::from_static(value)))
            .collect();

        if let Some(value) = self.credentials.header()? {
            headers.insert(AUTHORIZATION, value);
        }

        let mut built = self.client.request(request.method.clone(), url).headers(headers);
        if !self.timeout.is_zero() {
            built = built.timeout(self.timeout);
        } else if !request.streamed {
            built = built.timeout(REQUEST_TIME_MAX);
        }

        let url = server.origin().ascii_serialization();
        let sent = http_client::send(built.body(request.body.clone())).await;
        self.has_responded.fetch_or(sent.is_ok(), Ordering::Relaxed);
        match sent {
            Ok(response) if response.status().is_success() => Ok(response),
            Ok(response) => Err(Error::refused(url, response).await),
            Err(error) if error.is_timeout() && !error.is_connect() => Err(Error::TimedOut { url }),
            Err(error) => Err(Error::Unreachable { url, reason: root_cause(&error) }),
        }
    }
}

impl Server {
    fn new(text: &str) -> Result<Server, Error> {
        let wrong = |why: &str| {
            // A password may precede the host.
            let shown = text.rsplit('@').next().unwrap_or_default();
            Error::Settings(
                format!("cannot use {shown:?} as a URL of InfluxDB: {why}; write http://HOST:8086").into(),
            )
        };
        let url = Url::parse(text).map_err(|error| wrong(&error.to_string()))?;

        match url.scheme() {
            "http" | "https" => Ok(Server { url, avoided_until: Mutex::default() }),
            _ => Err(wrong("it must begin with http:// or https://")),
        }
    }

    fn avoid(&self) {
        *self.avoided_until.lock() = Some(Instant::now() + AVOIDED_FOR);
    }
}
