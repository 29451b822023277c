//! The state that the routes and the connections of a server share.

use crate::clients::Clients;
use crate::health::Health;
use crate::live::LivePages;
use crate::reply::memory::ResponseMemory;
use crate::settings::{Log, Settings};
use auth::Authenticator;
use engine::Engine;
use http::HeaderValue;
use jobs::Jobs;
use limits::MemoryBudget;
use limits::cpu::CpuLimiter;
use listeners::Listeners;
use std::ops::Deref;
use std::sync::Arc;

/// Request headers may take the memory for request bodies divided by this number.
const HEADERS_PART: u64 = 8;

/// The parts of the server that the API exposes.
#[derive(Clone)]
pub struct Backend {
    pub engine: Arc<Engine>,
    pub jobs: Arc<Jobs>,
    pub listeners: Arc<Listeners>,
    health: Arc<Health>,
}

impl Backend {
    /// Starts the jobs and listeners of an engine.
    pub async fn start(engine: &Arc<Engine>) -> Backend {
        Backend {
            engine: engine.clone(),
            jobs: Jobs::start(engine).await,
            listeners: Listeners::start(engine),
            health: Arc::default(),
        }
    }

    /// False while `/health` fails.
    pub fn accepts_writes(&self) -> bool {
        self.health.assess(&self.engine).failures.is_empty()
    }
}

/// The engine that serves a request, and what all requests share.
pub struct Server {
    pub engine: Arc<Engine>,
    pub jobs: Arc<Jobs>,
    pub shared: Arc<Shared>,
}

pub struct Shared {
    pub listeners: Arc<Listeners>,
    pub settings: Settings,
    pub log: Arc<dyn Log>,
    pub health: Arc<Health>,
    pub body_memory: Arc<MemoryBudget>,
    pub response_memory: ResponseMemory,
    pub cpu: CpuLimiter,
    pub auth: Authenticator,
    /// For work that takes a few milliseconds and cannot be cut into steps.
    pub short_cpu: CpuLimiter,
    pub clients: Clients,
    /// Pages of the console that are open.
    pub live_pages: LivePages,
    /// Clients speak TLS with this server.
    pub has_tls: bool,
    pub version: HeaderValue,
    /// The part of request ids that identifies this process.
    pub node: [u8; 6],
}

impl Deref for Server {
    type Target = Shared;

    fn deref(&self) -> &Shared {
        &self.shared
    }
}

impl Server {
    pub fn new(
        Backend { engine, jobs, listeners, health }: Backend,
        settings: Settings,
        log: Arc<dyn Log>,
        has_tls: bool,
    ) -> Server {
        let version = HeaderValue::from_str(&settings.version).unwrap_or(HeaderValue::from_static("unknown"));
        let random = uuid::Uuid::new_v4().into_bytes();
        let node = [random[0] | 1, random[1], random[2], random[3], random[4], random[5]];
        let body_memory = engine.options().incoming_memory.clone();
        let response_memory =
            ResponseMemory::new(settings.response_bytes_max, settings.timeouts.response_memory);
        let live_pages = LivePages::new(settings.timeouts.page_refresh);
        let auth = Authenticator::new(engine.clone(), settings.auth.clone());
        let clients = Clients::new(settings.client_limits, body_memory.bytes_max() / HEADERS_PART);

        let scripts = engine.options().memory.total() / engine::SCRIPT_BYTES_MAX;
        let cpu = CpuLimiter::at_most(usize::try_from(scripts).unwrap_or(usize::MAX));
        let shared = Arc::new(Shared {
            listeners,
            settings,
            log,
            health,
            body_memory,
            response_memory,
            cpu,
            auth,
            short_cpu: CpuLimiter::default(),
            clients,
            live_pages,
            has_tls,
            version,
            node,
        });
        Server { engine, jobs, shared }
    }

    /// While this member is isolated, its current tasks and alerts are in a separate engine.
    pub fn for_reading(self: Arc<Server>) -> Arc<Server> {
        match self.engine.isolated_engine() {
            Some(engine) => Arc::new(Server {
                jobs: self.jobs.seen_from(engine.clone()),
                engine,
                shared: self.shared.clone(),
            }),
            None => self,
        }
    }
}
