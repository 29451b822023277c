//! The ways from this member to a store: to each of its replicas, directly or through another member.
//!
//! Queries keep to one route until it fails, so that consecutive results come from the same data.

use super::client::StoreClient;
use crate::clusters::response_budget;
use bytes::Bytes;
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use http_client::root_cause;
use limits::budget::Reservation;
use model::Time;
use parking_lot::Mutex;
use pipeline::rule_state::evaluation::{Culprit, Fault};
use reqwest::header::DATE;
use reqwest::{Response, StatusCode, Url};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};

/// The limit on the response to one query.
const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// A response up to this size does not count against the memory for responses.
pub(super) const UNCOUNTED_BYTES: usize = 256 << 10;

/// A request returns its permit after this time, so that slow groups cannot hold up fast ones.
const PERMIT_TIME: Duration = Duration::from_secs(1);

/// How often a slow query checks that its route still works, and how long that check may take.
const PROBE_INTERVAL: Duration = Duration::from_secs(3);
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// How often a member that uses a relay tries its own route again.
const DIRECT_RETRY_INTERVAL: Duration = Duration::from_mins(1);

/// Many groups find the same fault of a replica, and must not move the queries back and forth.
const STAY_MIN: Duration = Duration::from_secs(30);

const FORM: (&str, &str) = ("content-type", http_client::FORM);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Endpoint {
    Query,
    /// A query that must see all earlier writes.
    ConsistentQuery,
    QueryRange,
    Write,
    /// A query without an expression, which a store refuses without waiting for its other queries.
    Probe,
}

#[derive(Clone)]
pub struct Request {
    pub endpoint: Endpoint,
    pub body: Bytes,
}

pub struct Reply {
    pub status: StatusCode,
    pub body: Vec<u8>,
    /// The header `Date`. A relay does not pass it on.
    pub(super) date: Option<Time>,
    /// Counts the body and its parsed form.
    _memory: Option<Reservation>,
}

/// The other members, which make the requests of a member that cannot reach a store.
pub trait Relays: Send + Sync {
    fn members(&self) -> Vec<u64>;

    /// The member passes the request to [`super::Store::send_for_peer`].
    fn send(&self, member: u64, relayed: Relayed, timeout: Duration) -> BoxFuture<'_, Result<Reply, Fault>>;
}

pub struct Relayed {
    pub store: String,
    pub replica: usize,
    pub request: Request,
}

pub(super) struct Replica {
    pub query_url: Url,
    pub range_url: Url,
    pub write_url: Option<Url>,
    pub permits: Semaphore,
    /// Set while its writes fail.
    pub write_trouble: Mutex<Option<WriteTrouble>>,
}

#[derive(Clone)]
pub(super) struct WriteTrouble {
    /// The latest one.
    pub fault: Fault,
    pub since: Instant,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Route {
    replica: usize,
    relay: Option<u64>,
}

struct Current {
    route: Route,
    /// When the route was chosen, or a direct one was last tried.
    chosen_at: Instant,
    replied_at: Instant,
    /// When the queries last moved to another replica.
    switched_at: Option<Instant>,
}

pub(super) struct Routes {
    store: String,
    client: StoreClient,
    pub replicas: Vec<Replica>,
    pub timeout: Duration,
    pub relays: Mutex<Option<Arc<dyn Relays>>>,
    current: Mutex<Current>,
}

impl Reply {
    /// For the reply that a relay has got.
    pub fn new(status: u16, body: Vec<u8>) -> Reply {
        let status = StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_GATEWAY);
        Reply { status, body, date: None, _memory: None }
    }
}

impl Routes {
    pub fn new(store: String, client: StoreClient, replicas: Vec<Replica>, timeout: Duration) -> Routes {
        let now = Instant::now();
        let current = Mutex::new(Current {
            route: Route::default(),
            chosen_at: now,
            replied_at: now,
            switched_at: None,
        });
        Routes { store, client, replicas, timeout, relays: Mutex::default(), current }
    }

    pub fn queried_replica(&self) -> usize {
        self.current.lock().route.replica
    }

    /// Moves the queries to another replica.
    pub fn switch_to(&self, replica: usize, cause: &str) {
        let route = Route { replica, ..self.current.lock().route };
        self.adopt(route, cause);
    }

    pub fn has_switched_within(&self, period: Duration) -> bool {
        self.current.lock().switched_at.is_some_and(|at| at.elapsed() < period)
    }

    /// Moves the queries to the next replica, unless they have just moved.
    pub fn leave_replica(&self, cause: &str) {
        if !self.has_switched_within(STAY_MIN) {
            self.switch_to((self.queried_replica() + 1) % self.replicas.len(), cause);
        }
    }

    /// Tries the routes in turn, until `read` accepts a reply or blames the rule. The error is that of the first route.
    pub async fn query<T>(
        self: &Arc<Self>,
        request: &Request,
        read: impl Fn(&Reply) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        self.retry_direct_route();
        let mut routes = self.routes();
        let mut first_fault: Option<Fault> = None;

        while let Some(route) = routes.pop_front() {
            let mut sending = pin!(self.send(route, request));
            let sent = if routes.is_empty() {
                sending.await
            } else {
                tokio::select! {
                    sent = &mut sending => sent,
                    () = self.outdone(route, &routes) => Err(Fault::of_store("the store does not respond")),
                }
            };

            // A relay would get the same reply.
            if sent.is_ok() {
                routes.retain(|other| other.replica != route.replica);
            }

            match sent.and_then(|reply| read(&reply)) {
                Err(fault) if fault.culprit == Culprit::Store => first_fault = first_fault.or(Some(fault)),
                result => {
                    if let Some(cause) = &first_fault {
                        self.adopt(route, &cause.why);
                    }
                    return result;
                }
            }
        }
        Err(first_fault.expect("a store has a route"))
    }

    /// Sends a request to one replica, on the first route that reaches it.
    pub async fn send_to(&self, replica: usize, request: &Request) -> Result<Reply, Fault> {
        let preferred = Route { replica, ..self.current.lock().route };
        let fault = match self.send(preferred, request).await {
            Ok(reply) => return Ok(reply),
            Err(fault) => fault,
        };

        for route in self.routes().into_iter().filter(|route| route.replica == replica && *route != preferred)
        {
            if let Ok(reply) = self.send(route, request).await {
                return Ok(reply);
            }
        }
        Err(fault)
    }

    /// The current route, then the direct ones, then those through each other member.
    fn routes(&self) -> VecDeque<Route> {
        let current = self.current.lock().route;
        let relays = self.relays.lock().clone();
        let members = relays.map_or_default(|relays| relays.members());

        let mut routes = VecDeque::from([current]);
        for relay in [None].into_iter().chain(members.into_iter().map(Some)) {
            let through_relay = (0..self.replicas.len()).map(|replica| Route { replica, relay });
            routes.extend(through_relay.filter(|route| *route != current));
        }
        routes
    }

    fn adopt(&self, route: Route, cause: &str) {
        let mut current = self.current.lock();
        if current.route != route {
            let is_relayed = route.relay.is_some();
            let replica = route.replica + 1;
            tracing::warn!(
                store = self.store,
                replica,
                is_relayed,
                cause,
                "queries take another route to the store"
            );
            if current.route.replica != route.replica {
                current.switched_at = Some(Instant::now());
            }
            current.route = route;
            current.chosen_at = Instant::now();
        }
    }

    fn retry_direct_route(self: &Arc<Self>) {
        let mut current = self.current.lock();
        if current.route.relay.is_none() || current.chosen_at.elapsed() < DIRECT_RETRY_INTERVAL {
            return;
        }

        current.chosen_at = Instant::now();
        let direct = Route { relay: None, ..current.route };
        let routes = self.clone();
        tokio::spawn(async move {
            if routes.responds(direct).await {
                routes.adopt(direct, "this member reaches it again");
            }
        });
    }

    /// Resolves when a route no longer responds to anything, and one of the others does. A slow query alone is no reason to
    /// leave its route: it would be as slow on the others.
    async fn outdone(&self, route: Route, others: &VecDeque<Route>) {
        loop {
            sleep(PROBE_INTERVAL).await;
            if self.has_just_replied(route) || self.responds(route).await {
                continue;
            }
            if join_all(others.iter().map(|other| self.responds(*other))).await.contains(&true) {
                return;
            }
        }
    }

    fn has_just_replied(&self, route: Route) -> bool {
        let current = self.current.lock();
        current.route == route && current.replied_at.elapsed() < PROBE_INTERVAL
    }

    async fn responds(&self, route: Route) -> bool {
        self.probe(route).await.is_some()
    }

    /// The reply on the first route that has one.
    pub async fn probe_any(&self) -> Option<Reply> {
        for route in self.routes() {
            if let Some(reply) = self.probe(route).await {
                return Some(reply);
            }
        }
        None
    }

    async fn probe(&self, route: Route) -> Option<Reply> {
        let probe = Request { endpoint: Endpoint::Probe, body: Bytes::from_static(b"query=") };
        timeout(PROBE_TIMEOUT, Box::pin(self.send(route, &probe))).await.ok()?.ok()
    }

    async fn send(&self, route: Route, request: &Request) -> Result<Reply, Fault> {
        let relays = self.relays.lock().clone();
        let reply = match route.relay.zip(relays) {
            Some((member, relays)) => {
                let relayed =
                    Relayed { store: self.store.clone(), replica: route.replica, request: request.clone() };
                relays.send(member, relayed, self.timeout).await?
            }
            None => self.send_directly(route.replica, request).await?,
        };

        let mut current = self.current.lock();
        if current.route == route && request.endpoint != Endpoint::Write {
            current.replied_at = Instant::now();
        }
        Ok(reply)
    }

    pub async fn send_directly(&self, replica: usize, request: &Request) -> Result<Reply, Fault> {
        let unknown = || Fault::of_store("the members have different [[prometheus]] sections");
        let replica = self.replicas.get(replica).ok_or_else(unknown)?;
        let (url, headers): (&Url, &[_]) = match request.endpoint {
            Endpoint::Query | Endpoint::Probe => (&replica.query_url, &[FORM]),
            // Mimir's ingest storage otherwise may not have the samples of the group's earlier rules.
            Endpoint::ConsistentQuery => (&replica.query_url, &[FORM, ("x-read-consistency", "strong")]),
            Endpoint::QueryRange => (&replica.range_url, &[FORM]),
            Endpoint::Write => {
                (replica.write_url.as_ref().ok_or_else(unknown)?, &super::remote_write::HEADERS)
            }
        };

        let mut exchange = pin!(async {
            read_reply(self.client.post(url, headers, request.body.clone()).await.map_err(Fault::of_store)?)
                .await
        });

        if request.endpoint != Endpoint::Probe {
            let _permit = replica.permits.acquire().await;
            if let Ok(result) = timeout(PERMIT_TIME, &mut exchange).await {
                return result;
            }
        }
        exchange.await
    }

    /// Gives some work the store's timeout.
    pub fn in_time<T>(
        &self,
        work: impl Future<Output = Result<T, Fault>>,
    ) -> impl Future<Output = Result<T, Fault>> {
        let timed_out = |_| Fault::of_store(format!("the store has not responded within {:?}", self.timeout));
        timeout(self.timeout, work).map(move |result| result.map_err(timed_out)?)
    }
}

async fn read_reply(mut response: Response) -> Result<Reply, Fault> {
    let broken = |error| Fault::of_store(format!("cannot reach the store: {}", root_cause(&error)));
    let mut memory = response_budget().reserve();
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(broken)? {
        body.extend_from_slice(&chunk);
        if body.len() > RESPONSE_BYTES_MAX {
            return Err(Fault::of_rule(format!("its result has more than {} MB", RESPONSE_BYTES_MAX >> 20)));
        }

        // The parsed result takes about as much again.
        if !memory.take_share(2 * body.len().saturating_sub(UNCOUNTED_BYTES)) {
            return Err(Fault::of_rule("there is no memory for its result"));
        }
    }
    Ok(Reply { status: response.status(), body, date: date_of(&response), _memory: Some(memory) })
}

fn date_of(response: &Response) -> Option<Time> {
    let date = http_client::date_in(response, DATE)?;
    date.duration_since(UNIX_EPOCH).ok()?.as_nanos().try_into().ok()
}
