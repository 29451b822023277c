//! Fixtures: deliveries, an HTTP receiver, and waiting for reports.

pub mod peer;
pub mod telegram;

use alert_types::{Delivery, DeliveryId, HandlerSpec};
use handler::{Deliverer, DeliveryReport, Handlers, Services, Settings};
use model::{Event, EventState, Identity, Level, Purpose, Row, TagSet, Value};
use serde_json::{Value as Json, json};
use std::collections::VecDeque;
use std::net::{SocketAddr, TcpListener};
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use test_support::http::{Response, Server};
use test_support::until;
use tokio::sync::mpsc;
use tokio::time::timeout;

pub use test_support::LIMIT;
pub use test_support::http::Request;

pub fn now() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970");
    i64::try_from(since.as_nanos()).expect("before 2262")
}

pub fn spec(id: &str, kind: &str, options: Json) -> Arc<HandlerSpec> {
    Arc::new(HandlerSpec::new(id, kind, options.as_object().expect("an object").clone()))
}

pub fn delivery(number: u64, event: &str, level: Level, spec: &Arc<HandlerSpec>) -> Delivery {
    let event = Event {
        identity: Identity { shard: 3, index: number, sequence: 0 },
        topics: vec!["main:t:alert2".into()],
        state: EventState {
            id: event.into(),
            message: format!("{event} is {level} <{number}>"),
            details: String::new(),
            time: 1_000_000_000,
            duration: 0,
            level,
        },
        previous_level: Level::Ok,
        recoverable: true,
        name: "m".into(),
        task: "t".into(),
        group: "".into(),
        category: "".into(),
        tags: TagSet::new([("host", "a")]),
        fields: vec![("v".into(), Value::Float(15.0))],
        data: vec![Row {
            name: "m".into(),
            tags: TagSet::new([("host", "a")]),
            columns: vec!["time".into(), "v".into()],
            values: vec![vec![Some(Value::Time(1_000_000_000)), Some(Value::Float(15.0))]],
        }],
        node: "alert2".into(),
        purpose: Purpose::Alert,
        inhibits: None,
        via: vec![],
    };

    Delivery {
        id: DeliveryId(number),
        event: Arc::new(event),
        topic: "main:t:alert2".into(),
        handler: spec.clone(),
        previous_level: Level::Ok,
        created: now(),
        attempts: 0,
        next_at: 0,
        provisional: false,
        variant: 0,
        group: None,
    }
}

/// The idempotency key of a delivery.
pub fn idempotency_key(handler: &str, event: &str, level: Level) -> String {
    let hash = xxhash_rust::xxh3::xxh3_64(format!("t\0alert2\0{event}").as_bytes());
    format!("main:t:alert2/{handler}/{hash:016x}-{}-1000000000", level.name())
}

pub fn payload(number: u64, event: &str, level: Level) -> String {
    format!(
        concat!(
            r#"{{"id":"{0}","message":"{0} is {1} \u003c{2}\u003e","details":"","time":"1970-01-01T00:00:01Z","#,
            r#""duration":0,"level":"{1}","data":{{"series":[{{"name":"m","tags":{{"host":"a"}},"columns":["time","v"],"#,
            r#""values":[["1970-01-01T00:00:01Z",15]]}}]}},"previousLevel":"OK","recoverable":true}}"#
        ),
        event, level, number
    )
}

pub struct Rig {
    pub deliverer: Deliverer,
    reports: mpsc::Receiver<DeliveryReport>,
}

pub fn fast() -> Settings {
    Settings {
        backoff_min: Duration::from_millis(5),
        backoff_max: Duration::from_millis(20),
        ..Settings::default()
    }
}

impl Rig {
    pub fn new(settings: Settings) -> Rig {
        Rig::with(settings, Services::default())
    }

    pub fn with(settings: Settings, services: Services) -> Rig {
        let (sender, reports) = mpsc::channel(16);
        let runtime = tokio::runtime::Handle::current();
        Rig { deliverer: Deliverer::new(settings, Handlers::new(services), sender, runtime), reports }
    }

    pub fn submit(&self, number: u64, event: &str, level: Level, spec: &Arc<HandlerSpec>) {
        assert!(self.deliverer.submit(delivery(number, event, level, spec)), "not draining");
    }

    pub async fn report(&mut self) -> DeliveryReport {
        timeout(LIMIT, self.reports.recv()).await.expect("a report in time").expect("the deliverer lives")
    }

    /// The next report that is not about a failed attempt.
    pub async fn outcome(&mut self) -> DeliveryReport {
        loop {
            match self.report().await {
                DeliveryReport::Failed { .. } => {}
                report => return report,
            }
        }
    }

    pub async fn delivered(&mut self, count: usize) -> Vec<u64> {
        let mut ids = Vec::new();
        while ids.len() < count {
            match self.outcome().await {
                DeliveryReport::Delivered { id } => ids.push(id.0),
                other => panic!("not delivered: {other:?}"),
            }
        }
        ids
    }

    /// The error of the next failed attempt.
    pub async fn failure(&mut self) -> String {
        match self.report().await {
            DeliveryReport::Failed { error, .. } => error,
            other => panic!("not a failure: {other:?}"),
        }
    }
}

/// An HTTP server that sends the given responses in order, and 200 after the last. Each is written without its leading
/// `HTTP/1.1`, or is `never`.
pub struct Receiver {
    pub address: SocketAddr,
    server: &'static Server,
}

impl Receiver {
    pub fn start(scripts: &[&str]) -> Receiver {
        Receiver::on(TcpListener::bind("127.0.0.1:0").expect("a free port"), scripts)
    }

    pub fn on(listener: TcpListener, scripts: &[&str]) -> Receiver {
        let response = |script: &&str| match *script {
            "never" => Response::never(),
            script => Response::raw(format!("HTTP/1.1 {script}")),
        };
        let responses: Mutex<VecDeque<Response>> = Mutex::new(scripts.iter().map(response).collect());
        let next = move |_: &Request| {
            responses.lock().expect("not poisoned").pop_front().unwrap_or_else(|| Response::status(200))
        };
        Receiver::serve(listener, next)
    }

    /// A receiver whose response depends on the request.
    pub fn with(respond: impl Fn(&Request) -> Response + Send + Sync + 'static) -> Receiver {
        Receiver::serve(TcpListener::bind("127.0.0.1:0").expect("a free port"), respond)
    }

    fn serve(
        listener: TcpListener,
        respond: impl Fn(&Request) -> Response + Send + Sync + 'static,
    ) -> Receiver {
        let server = Server::on(listener, respond).leak();
        Receiver { address: server.address(), server }
    }

    pub fn url(&self) -> String {
        format!("http://{}/a?b=c", self.address)
    }

    /// All requests, once there are at least `count`.
    pub async fn requests(&self, count: usize) -> Vec<Request> {
        until(&format!("{count} requests"), || {
            let requests = self.server.requests();
            if requests.len() >= count { Ok(requests) } else { Err(requests.len()) }
        })
        .await
    }
}

pub fn post(id: &str, url: &str) -> Arc<HandlerSpec> {
    spec(id, "post", json!({ "url": url }))
}
