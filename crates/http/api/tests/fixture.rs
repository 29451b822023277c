//! A server for one test, and a client that speaks HTTP by hand. The tests of `console-routes` include this file too.

use api::{ClientLimits, LogStreams, Origins, Settings, Timeouts, Tls, bind, serve};
use auth::AuthSettings;
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use config::Config;
use engine::{Engine, Options};
use limits::MemoryBudget;
use parking_lot::Mutex;
use ring::hmac;
use serde_json::Value;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use store::DataDir;
use test_support::until;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// A recording ends by the wall clock. This is ample for two requests on a busy machine.
pub const RECORDING_TIME: Duration = Duration::from_secs(3);

pub const FORM: (&str, &str) = ("Content-Type", "application/x-www-form-urlencoded");

pub struct Fixture {
    pub address: SocketAddr,
    /// The port of `[opentelemetry]`.
    pub grpc: SocketAddr,
    pub engine: Arc<Engine>,
    pub log: Arc<Log>,
    pub stop: watch::Sender<bool>,
    pub serving: JoinHandle<()>,
}

#[derive(Default)]
pub struct Log {
    /// The levels that it was set to.
    pub levels: Mutex<Vec<String>>,
    pub streams: Arc<LogStreams>,
}

impl api::Log for Log {
    fn set_level(&self, level: &str) -> bool {
        self.levels.lock().push(level.to_owned());
        level != "ERROR"
    }

    fn streams(&self) -> &Arc<LogStreams> {
        &self.streams
    }
}

#[derive(Debug)]
pub struct Response {
    pub status: u16,
    pub head: String,
    pub body: Vec<u8>,
}

impl Response {
    pub fn text(&self) -> &str {
        std::str::from_utf8(&self.body).expect("a string")
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }
}

impl Fixture {
    pub async fn start(max_body_bytes: u64) -> Fixture {
        Fixture::start_with(max_body_bytes, u64::MAX).await
    }

    pub async fn start_with(max_body_bytes: u64, response_memory: u64) -> Fixture {
        Fixture::start_limited(max_body_bytes, 1 << 30, response_memory).await
    }

    pub async fn start_limited(max_body_bytes: u64, body_bytes_max: u64, response_memory: u64) -> Fixture {
        let limits =
            |settings: Settings| Settings { max_body_bytes, response_bytes_max: response_memory, ..settings };
        Fixture::start_in(body_bytes_max, limits, None, Config::default()).await
    }

    /// A server with other settings than the usual ones, or with HTTPS.
    pub async fn start_as(change: impl FnOnce(Settings) -> Settings, tls: Option<Arc<Tls>>) -> Fixture {
        Fixture::start_in(1 << 30, change, tls, Config::default()).await
    }

    /// A server with a shorter timeout, for the test that waits for it.
    pub async fn start_timed(shorten: impl FnOnce(&mut Timeouts)) -> Fixture {
        Fixture::start_timed_with(1 << 30, shorten).await
    }

    /// The same, with a limit on the memory of request bodies.
    pub async fn start_timed_with(body_bytes_max: u64, shorten: impl FnOnce(&mut Timeouts)) -> Fixture {
        let change = |mut settings: Settings| {
            shorten(&mut settings.timeouts);
            settings
        };
        Fixture::start_in(body_bytes_max, change, None, Config::default()).await
    }

    pub async fn start_configured(config: Config) -> Fixture {
        Fixture::start_in(1 << 30, |settings| settings, None, config).await
    }

    /// A server that requires credentials, and has its first administrator.
    pub async fn start_guarded() -> Fixture {
        let server = Fixture::start_as(guarded, None).await;
        until("the first administrator", || server.engine.catalog().user("admin").is_some()).await;
        server
    }

    async fn start_in(
        body_bytes_max: u64,
        change: impl FnOnce(Settings) -> Settings,
        tls: Option<Arc<Tls>>,
        config: Config,
    ) -> Fixture {
        let path = test_support::data_dir().join("data");
        let data_dir = DataDir::open(&path).expect("a data directory");
        let incoming_memory = MemoryBudget::new(body_bytes_max);
        let mut options = Options { shards: 4, workers: 2, incoming_memory, ..Options::new(&path) };
        let config = Config { data_dir: path.display().to_string(), ..config };
        options.services.config = Arc::new(config);

        let engine = tokio::task::block_in_place(|| Engine::open(options, data_dir)).expect("an engine");
        let backend = api::Backend::start(&engine).await;
        let listener = bind("127.0.0.1:0", "http").await.expect("a port");
        let address = listener.address().expect("an address");
        let opentelemetry = bind("127.0.0.1:0", "opentelemetry").await.expect("a port");
        let grpc = opentelemetry.address().expect("an address");
        let listener = listener.with_opentelemetry(opentelemetry);

        let server = pipeline::Server {
            hostname: "localhost".into(),
            cluster_id: "c".into(),
            server_id: "s".into(),
            task_master: "main".into(),
            ..pipeline::Server::default()
        };

        let settings = change(Settings {
            version: "1.2.3".into(),
            log_enabled: true,
            write_tracing: true,
            max_body_bytes: 0,
            partial_writes: false,
            response_bytes_max: u64::MAX,
            client_limits: ClientLimits::default(),
            timeouts: Timeouts {
                check_interval: Duration::from_millis(100),
                page_refresh: Duration::ZERO,
                ..Timeouts::default()
            },
            prefix: Default::default(),
            origins: Origins { allowed: vec!["https://dash.example".into()], hosts: vec!["x".into()] },
            auth: AuthSettings { bcrypt_cost: 4, ..AuthSettings::default() },
            opentsdb: ("tsdb".into(), "autogen".into()),
            opentelemetry: ("opentelemetry".into(), "autogen".into()),
            load_dir: None,
            own_stats: None,
            server,
        });

        let log = Arc::new(Log::default());
        let (stop, stopped) = watch::channel(false);
        let serving = tokio::spawn(serve(
            listener.with_tls(tls),
            backend,
            console_routes::routes(),
            settings,
            log.clone(),
            stopped,
        ));
        Fixture { address, grpc, engine, log, stop, serving }
    }

    pub async fn connect(&self) -> TcpStream {
        TcpStream::connect(self.address).await.expect("a connection")
    }

    /// Connects from another address.
    pub async fn connect_elsewhere(&self) -> TcpStream {
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.bind(([127, 0, 0, 2], 0).into()).expect("another address");
        socket.connect(self.address).await.expect("a connection")
    }

    /// Sends a request verbatim, and reads until the connection ends.
    pub async fn raw(&self, request: &[u8]) -> Response {
        let mut stream = self.connect().await;
        stream.write_all(request).await.expect("sent");
        read_all(stream).await
    }

    /// Sends one request on a new connection.
    pub async fn send(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Response {
        let mut request = format!("{method} {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n");
        for (name, value) in headers {
            request.push_str(&format!("{name}: {value}\r\n"));
        }
        request.push_str(&format!("Content-Length: {}\r\n\r\n", body.len()));
        let mut bytes = request.into_bytes();
        bytes.extend_from_slice(body);
        self.raw(&bytes).await
    }

    pub async fn get(&self, path: &str) -> Response {
        self.send("GET", path, &[], b"").await
    }

    pub async fn post(&self, path: &str, body: &str) -> Response {
        self.send("POST", path, &[], body.as_bytes()).await
    }

    pub fn points(&self) -> u64 {
        self.engine.local_ingress().iter().map(|ingress| ingress.points).sum()
    }

    /// Waits until the events of what was written are in their topics.
    pub async fn settle(&self) {
        self.engine.settle().await;
    }
}

/// Reads a response from a connection that the server closes.
pub async fn read_all(mut stream: impl AsyncRead + Unpin) -> Response {
    let mut bytes = Vec::new();
    // A reset after the response also counts as its end.
    let _ = stream.read_to_end(&mut bytes).await;
    let mut response = parse(&bytes);
    if response.header("Transfer-Encoding") == Some("chunked") {
        response.body = joined(&response.body);
    }
    response
}

/// The content of the chunks of a body.
fn joined(mut chunks: &[u8]) -> Vec<u8> {
    let mut body = Vec::new();
    loop {
        let end = chunks.iter().position(|byte| *byte == b'\r').expect("a size");
        let size =
            std::str::from_utf8(&chunks[..end]).ok().and_then(|size| usize::from_str_radix(size, 16).ok());
        match size.expect("a size") {
            0 => return body,
            size => {
                body.extend_from_slice(&chunks[end + 2..end + 2 + size]);
                chunks = &chunks[end + 2 + size + 2..];
            }
        }
    }
}

/// Reads one response from a connection that stays open. It must have a `Content-Length`.
pub async fn read_one(stream: &mut TcpStream) -> Response {
    let mut bytes = Vec::new();
    loop {
        let byte = stream.read_u8().await.expect("a response");
        bytes.push(byte);
        if bytes.ends_with(b"\r\n\r\n") {
            break;
        }
    }

    let mut response = parse(&bytes);
    let len = response.header("Content-Length").map_or(0, |len| len.parse().expect("a length"));
    response.body = vec![0; len];
    stream.read_exact(&mut response.body).await.expect("a body");
    response
}

fn parse(bytes: &[u8]) -> Response {
    let end = bytes.windows(4).position(|window| window == b"\r\n\r\n");
    let end = end.unwrap_or_else(|| panic!("no response: {:?}", String::from_utf8_lossy(bytes)));
    let head = String::from_utf8(bytes[..end].to_vec()).expect("headers");
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status");
    Response { status, head, body: bytes[end + 4..].to_vec() }
}

/// A JSON web token that is signed with HS256, whichever algorithm its header names.
pub fn signed(header: &str, claims: &str, secret: &str) -> String {
    let text = [header, claims].map(|part| BASE64_URL_SAFE_NO_PAD.encode(part)).join(".");
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()), text.as_bytes());
    format!("{text}.{}", BASE64_URL_SAFE_NO_PAD.encode(tag))
}

/// Enables authentication. The first administrator has the password `secret`.
pub fn guarded(settings: Settings) -> Settings {
    let auth = AuthSettings {
        required: true,
        users: true,
        bcrypt_cost: 4,
        cache_expiration: Duration::from_mins(10),
        shared_secret: "shared".into(),
        admin_password: "secret".into(),
        pprof_is_open: true,
        ..AuthSettings::default()
    };
    Settings { auth, ..settings }
}

fn form(pairs: &[(&str, &str)]) -> Vec<u8> {
    let page = console_pages::url::page(&[], pairs);
    page.split_once('?').map_or("", |(_, form)| form).as_bytes().to_vec()
}

pub async fn send_form(
    server: &Fixture,
    path: &str,
    headers: &[(&str, &str)],
    pairs: &[(&str, &str)],
) -> Response {
    server.send("POST", path, &[&[FORM], headers].concat(), &form(pairs)).await
}

/// The cookie of a new session, if the password is correct.
pub async fn log_in(server: &Fixture, name: &str, password: &str) -> Option<String> {
    let sent = [("name", name), ("password", password), ("back", "/console/tasks")];
    let response = send_form(server, "/console/login", &[], &sent).await;
    let cookie = response.header("Set-Cookie")?.to_owned();
    assert!(cookie.contains("HttpOnly; SameSite=Lax"), "{cookie}");
    assert_eq!(response.header("Location"), Some("/console/tasks"));
    cookie.split(';').next().map(str::to_owned)
}

/// Waits until a log handler has written `count` events to `file`. Returns their levels.
pub async fn notified_levels(file: &Path, count: usize) -> Vec<String> {
    until("the notifications", || {
        let text = std::fs::read_to_string(file).unwrap_or_default();
        let events = text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let levels: Vec<String> =
            events.map(|event| event["level"].as_str().unwrap_or_default().to_owned()).collect();
        if levels.len() >= count { Ok(levels) } else { Err(levels) }
    })
    .await
}
