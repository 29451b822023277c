//! Large responses to many clients need little memory. This program counts allocations.

use api::{LogStreams, Origins, Settings, bind, serve};
use engine::{Engine, Options};
use std::sync::Arc;
use std::time::Duration;
use store::DataDir;
use test_support::allocator;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::watch;

#[global_allocator]
static ALLOCATOR: allocator::CountingAllocator = allocator::CountingAllocator;

struct Log(Arc<LogStreams>);

impl api::Log for Log {
    fn set_level(&self, _level: &str) -> bool {
        true
    }

    fn streams(&self) -> &Arc<LogStreams> {
        &self.0
    }
}

const CLIENTS: usize = 10;
const GROUPS: usize = 20_000;

/// Of tags and fields of each group.
const TEXT_BYTES: usize = 400;

/// Sends a request and returns the length of the response, which is discarded.
async fn request(address: std::net::SocketAddr, method: &str, path: &str, body: &str) -> usize {
    let mut stream = TcpStream::connect(address).await.expect("a connection");
    let length = body.len();
    let head = format!(
        "{method} {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n"
    );
    stream.write_all(head.as_bytes()).await.expect("sent");
    stream.write_all(body.as_bytes()).await.expect("sent");

    let mut buffer = [0; 8 << 10];
    let mut read = 0;
    let mut status = 0;
    while let Ok(bytes @ 1..) = stream.read(&mut buffer).await {
        if read == 0 {
            status = std::str::from_utf8(&buffer[9..12])
                .ok()
                .and_then(|text| text.parse().ok())
                .expect("a status");
        }
        read += bytes;
    }

    assert!((200..300).contains(&status), "{method} {path}: {status}");
    read
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_large_responses_take_little_memory() {
    let dir = test_support::data_dir();
    let data_dir = DataDir::open(&dir).expect("a data directory");
    let options = Options { shards: 4, workers: 2, ..Options::new(&dir) };
    let engine = tokio::task::block_in_place(|| Engine::open(options, data_dir)).expect("an engine");
    let backend = api::Backend::start(&engine).await;
    let listener = bind("127.0.0.1:0", "http").await.expect("a port");
    let address = listener.address().expect("an address");
    let settings = Settings {
        version: "1".into(),
        log_enabled: false,
        write_tracing: false,
        max_body_bytes: 0,
        partial_writes: false,
        response_bytes_max: u64::MAX,
        client_limits: api::ClientLimits::default(),
        timeouts: api::Timeouts::default(),
        prefix: Default::default(),
        origins: Origins { allowed: Vec::new(), hosts: Vec::new() },
        auth: auth::AuthSettings::default(),
        opentsdb: ("d".into(), "r".into()),
        opentelemetry: ("opentelemetry".into(), "autogen".into()),
        load_dir: None,
        own_stats: None,
        server: pipeline::Server::default(),
    };
    let (stop, stopped) = watch::channel(false);
    let serving =
        tokio::spawn(serve(listener, backend, Vec::new(), settings, Arc::new(Log(Arc::default())), stopped));

    let task = r#"{"id": "t", "status": "enabled", "dbrps": [{"db": "d", "rp": "r"}],
        "script": "stream|from().groupBy('h')|httpOut('o')|alert().id('{{ index .Tags \"h\" }}').message('{{ index .Fields \"s\" }}').details('').crit(lambda: TRUE).topic('tp')"}"#;
    request(address, "POST", "/kapacitor/v1/tasks", task).await;
    let text = "x".repeat(TEXT_BYTES);
    for from in (0..GROUPS).step_by(1000) {
        let points: String =
            (from..from + 1000).map(|group| format!("m,h={group} s=\"{text}\" 1\n")).collect();
        request(address, "POST", "/write?db=d&rp=r", &points).await;
        engine.settle().await;
    }
    // A definition saves the catalog, which would otherwise allocate during the measurement.
    request(address, "POST", "/kapacitor/v1/templates", r#"{"id": "t", "script": "stream|from()"}"#).await;
    for path in ["/kapacitor/v1/tasks/t/o", "/kapacitor/v1/alerts/topics/tp/events"] {
        let before = allocator::reset_peak();
        let clients = (0..CLIENTS).map(|_| request(address, "GET", path, ""));
        let lengths = futures::future::join_all(clients).await;
        let whole: usize = lengths.iter().sum();
        assert!(whole > CLIENTS * GROUPS * TEXT_BYTES, "{path}: {lengths:?}");
        let taken = allocator::peak() - before;
        assert!(taken < whole as isize / 5, "{path}: {taken} bytes for responses of {whole}");
    }
    stop.send(true).expect("it serves");
    serving.await.expect("no panic");
    engine.stop(Duration::from_secs(20)).await;
}
