//! The configured InfluxDB clusters.

use crate::lanes::WriteBacklog;
use influx::{Cluster, Error, MemoryAllowance, QueryResponse, Reachability, Write};
use limits::{Failure, MemoryBudget, MemoryPlan, Share, permanent};
use parking_lot::Mutex;
use pipeline::node::Influx;
use status::{InfluxView, Problem};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, UNIX_EPOCH};
use tokio::sync::Semaphore;

/// Maximum concurrent queries per InfluxDB.
pub const QUERIES_MAX: usize = 10;

/// Memory that a query response may use before it counts against the shared budget.
const UNCOUNTED_RESPONSE_BYTES: usize = 4 << 20;

/// Caps that allowance at a fraction of the budget, because dozens of responses may be read concurrently.
const UNCOUNTED_BUDGET_DIVISOR: usize = 64;

pub struct Clusters {
    by_name: BTreeMap<String, NamedCluster>,
    default: String,
    /// The memory budget for the responses of all InfluxDBs, until they are logged or written.
    pub response_budget: Arc<MemoryBudget>,
}

pub struct NamedCluster {
    pub cluster: Cluster,
    pub queries: Semaphore,
    response_budget: Arc<MemoryBudget>,
    /// `None` if subscriptions are disabled.
    pub subscriptions: Option<Subscriptions>,
    /// The number of subscriptions that this member maintains there.
    pub subscribed: AtomicUsize,
    /// What the last synchronization of the subscriptions found.
    pub subscription_problems: Mutex<Vec<Problem>>,
    pub queries_failed: AtomicU64,
    points_written: AtomicU64,
    points_dropped: AtomicU64,
}

/// The UDP settings of an `[[influxdb]]` section.
#[derive(Clone, Debug, Default)]
pub struct UdpSettings {
    /// The host or address to listen on. Empty for all.
    pub bind: String,
    /// Queue capacity of each port.
    pub datagrams_max: usize,
    /// Size of the socket's receive buffer in bytes. 0 keeps the system default.
    pub read_buffer: usize,
}

impl std::fmt::Debug for Clusters {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.by_name.keys()).finish()
    }
}

impl Default for Clusters {
    fn default() -> Clusters {
        Clusters::new(String::new())
    }
}

/// The budget for the responses to all queries. It survives configuration changes.
pub(crate) fn response_budget() -> Arc<MemoryBudget> {
    static BUDGET: OnceLock<Arc<MemoryBudget>> = OnceLock::new();
    BUDGET.get_or_init(|| MemoryBudget::of(MemoryPlan::of_process(), Share::InfluxResponses, 0)).clone()
}

pub fn failure(error: Error) -> Failure {
    Failure::new(error.is_temporary(), error)
}

/// A memory allowance for one response, whose first `free` bytes are not counted.
pub fn response_allowance(budget: &Arc<MemoryBudget>, free: usize) -> MemoryAllowance {
    let mut share = budget.reserve();
    let free = free.min(share.bytes_max() / UNCOUNTED_BUDGET_DIVISOR);
    Box::new(move |bytes| {
        if share.take_share(bytes.saturating_sub(free)) {
            Ok(())
        } else {
            Err(format!(
                "there is no memory for the response from InfluxDB: {} MB are shared by all concurrent \
             responses; query less data, or give the server more memory (an eighth of it is for responses)",
                share.bytes_max() >> 20
            ))
        }
    })
}

impl Clusters {
    /// `default` is the name of the one for scripts that name none.
    pub fn new(default: String) -> Clusters {
        Clusters { by_name: BTreeMap::new(), default, response_budget: response_budget() }
    }

    pub fn add(&mut self, name: String, cluster: Cluster, subscriptions: Option<Subscriptions>) {
        let queries = Semaphore::new(QUERIES_MAX);
        let named = NamedCluster {
            cluster,
            queries,
            response_budget: self.response_budget.clone(),
            subscriptions,
            subscribed: AtomicUsize::default(),
            subscription_problems: Mutex::default(),
            queries_failed: AtomicU64::default(),
            points_written: AtomicU64::default(),
            points_dropped: AtomicU64::default(),
        };
        self.by_name.insert(name, named);
    }

    pub fn get(&self, name: &str) -> Option<&NamedCluster> {
        self.by_name.get(name)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&String, &NamedCluster)> {
        self.by_name.iter()
    }

    /// The state of each InfluxDB as this member sees it. `unwritten` holds the queued points, by the name used in scripts.
    pub fn views(&self, unwritten: &BTreeMap<String, WriteBacklog>) -> Vec<InfluxView> {
        let view = |(name, named): (&String, &NamedCluster)| {
            let mut view = InfluxView {
                name: name.clone(),
                points_written: named.points_written.load(Relaxed),
                points_dropped: named.points_dropped.load(Relaxed),
                queries_failed: named.queries_failed.load(Relaxed),
                subscriptions: named.subscribed.load(Relaxed) as u64,
                ..InfluxView::default()
            };

            if let Some(Reachability { is_reachable, since }) = named.cluster.reachable() {
                view.answers = Some(is_reachable);
                let since = since.duration_since(UNIX_EPOCH).unwrap_or_default();
                view.since = i64::try_from(since.as_secs()).unwrap_or(i64::MAX);
            }

            let is_own = |script: &str| script == name || (script.is_empty() && *name == self.default);
            for (_, waiting) in unwritten.iter().filter(|(script, _)| is_own(script)) {
                view.points_waiting += waiting.points;
                view.bytes_waiting += waiting.bytes;
                view.waiting_seconds = view.waiting_seconds.max(waiting.tried_for.as_secs());
            }
            view
        };
        self.by_name.iter().map(view).collect()
    }

    pub fn subscription_problems(&self) -> Vec<Problem> {
        self.by_name.values().flat_map(|named| named.subscription_problems.lock().clone()).collect()
    }

    pub fn find(&self, name: &str) -> Result<&NamedCluster, Failure> {
        let name = if name.is_empty() { &self.default } else { name };
        self.by_name.get(name).ok_or_else(|| {
            if self.by_name.is_empty() {
                permanent!("no InfluxDB is configured: add an [[influxdb]] section to the configuration")
            } else {
                permanent!("no InfluxDB is called {name:?}: the names are those of the [[influxdb]] sections")
            }
        })
    }
}

impl NamedCluster {
    /// Whether nobody has configured this InfluxDB.
    pub fn is_assumed(&self) -> bool {
        self.subscriptions.as_ref().is_some_and(|settings| settings.is_assumed)
    }

    pub async fn query(&self, what: &Influx) -> Result<QueryResponse, Error> {
        Ok(self.limited(replay::past::send_query(&self.cluster, what).await?))
    }

    /// Applies the memory limit to a response.
    pub fn limited(&self, response: QueryResponse) -> QueryResponse {
        response.with_allowance(response_allowance(&self.response_budget, UNCOUNTED_RESPONSE_BYTES))
    }

    /// Makes one write attempt.
    pub async fn write(&self, what: &Influx) -> Result<(), Error> {
        match what {
            Influx::Write { db, rp, consistency, precision, lines, .. } => {
                let to = Write { database: db, retention_policy: rp, consistency, precision };
                self.cluster.write(to, lines.clone().into()).await
            }
            Influx::CreateDatabase { db, rp } => self.cluster.create_database(db, rp).await,
            Influx::Dropped { .. } => Ok(()),
            Influx::Select { .. } | Influx::Flux { .. } => Err(Error::Query("this is no write".to_owned())),
        }
    }

    /// Counts the points of a completed write, which InfluxDB may have accepted in part. Returns the number rejected.
    pub fn count_write(&self, what: &Influx, outcome: &Result<(), Error>) -> u64 {
        let Influx::Write { points, .. } = what else { return 0 };
        let dropped = match outcome {
            Ok(()) => 0,
            Err(Error::Refused { dropped: Some(dropped), .. }) => *points.min(dropped),
            Err(_) => *points,
        };
        self.points_written.fetch_add(points - dropped, Relaxed);
        self.count_dropped(dropped);
        dropped
    }

    pub fn count_dropped(&self, points: u64) {
        self.points_dropped.fetch_add(points, Relaxed);
    }
}

/// The subscription settings of an `[[influxdb]]` section.
#[derive(Clone, Debug)]
pub struct Subscriptions {
    /// Databases with their retention policies. Empty means all.
    pub included: BTreeMap<String, Vec<String>>,
    pub excluded: BTreeMap<String, Vec<String>>,
    /// `http`, `https` or `udp`.
    pub protocol: String,
    /// Only for `udp`.
    pub udp: UdpSettings,
    /// This server's address for InfluxDB, as `host:port`. With `udp` only the host counts.
    pub address: String,
    /// The API requires authentication, so each destination URL needs a token.
    pub with_tokens: bool,
    /// The path before `/write` in the destination URLs.
    pub path: String,
    /// Each member maintains its own subscription.
    pub of_each_member: bool,
    /// Interval at which subscriptions are synchronised with the databases.
    pub interval: Duration,
    /// Nobody has configured this InfluxDB, so it may not exist.
    pub is_assumed: bool,
}

impl Subscriptions {
    pub fn selects(&self, db: &str, rp: &str) -> bool {
        influx::is_selected(&self.included, &self.excluded, db, rp)
    }
}
