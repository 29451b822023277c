//! The client of one store, and the list of those that are configured.

use super::client::{ClientSettings, StoreClient};
use super::clock::StoreClock;
use super::compute;
use super::read_back::ReadBack;
use super::response::{self, Answer, RangeSeries};
use super::routes::{Endpoint, Relays, Replica, Reply, Request, Routes, UNCOUNTED_BYTES};
use http_client::SettingError;
use limits::{Failure, permanent};
use model::{TagSet, Time};
use parking_lot::Mutex;
use pipeline::rule_state::evaluation::{Culprit, Fault};
use prometheus_rules::{Group, Sample};
use reqwest::{StatusCode, Url};
use std::collections::BTreeMap;
use std::ops::Range;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// A `[[prometheus]]` section.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    pub name: String,
    /// One for each replica.
    pub urls: Vec<String>,
    /// One for each replica, one for all, or none if nothing is written.
    pub remote_write_urls: Vec<String>,
    /// Empty means the first of `urls`.
    pub external_url: String,
    pub evaluation_interval: Duration,
    pub query_offset: Duration,
    pub external_labels: BTreeMap<String, String>,
    pub client: ClientSettings,
    pub timeout: Duration,
    pub concurrency: usize,
}

pub struct Store {
    pub name: String,
    /// In nanoseconds, for groups that set none.
    pub evaluation_interval: i64,
    /// In nanoseconds, for groups that set none.
    query_offset: i64,
    pub external_labels: TagSet,
    /// Without credentials and a final slash.
    pub external_url: String,
    pub(super) routes: Arc<Routes>,
    pub(super) clock: StoreClock,
    pub(super) read_back: Mutex<ReadBack>,
}

/// The instant query of a rule.
pub(super) struct RuleQuery<'a> {
    pub expr: &'a str,
    pub time: Time,
    /// The group has `partial_response_strategy: warn`.
    pub accepts_partial: bool,
    /// The rule reads what its group has just written.
    pub reads_writes: bool,
}

/// In the order of the configuration.
#[derive(Clone, Default)]
pub struct Stores(pub Vec<Arc<Store>>);

impl std::fmt::Debug for Stores {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.0.iter().map(|store| &store.name)).finish()
    }
}

impl Stores {
    /// An empty name means the first one.
    pub fn find(&self, name: &str) -> Result<&Arc<Store>, Failure> {
        let found = self.0.iter().find(|store| name.is_empty() || store.name == name);
        found.ok_or_else(|| {
            if self.0.is_empty() {
                permanent!("no store is configured: add a [[prometheus]] section to the configuration")
            } else {
                permanent!("no store is called {name:?}: the names are those of the [[prometheus]] sections")
            }
        })
    }

    pub fn set_relays(&self, relays: &Arc<dyn Relays>) {
        for store in &self.0 {
            *store.routes.relays.lock() = Some(relays.clone());
        }
    }
}

impl Store {
    pub fn new(settings: Settings) -> Result<Store, SettingError> {
        let parse = |key: &str, text: &str| Url::parse(text).map_err(|error| format!("{key}: {error}"));
        let mut replicas = Vec::new();
        for (at, url) in settings.urls.iter().enumerate() {
            let base = parse("url", url)?;
            let endpoint = |name: &str| {
                let mut url = base.clone();
                url.set_path(&format!("{}/api/v1/{name}", base.path().trim_end_matches('/')));
                url
            };
            replicas.push(Replica {
                query_url: endpoint("query"),
                range_url: endpoint("query_range"),
                write_url: settings
                    .remote_write_urls
                    .get(at)
                    .map(|url| parse("remote-write-url", url))
                    .transpose()?,
                permits: Semaphore::new(settings.concurrency),
                write_trouble: Mutex::default(),
            });
        }

        let first = parse("url", settings.urls.first().map_or("", String::as_str))?;
        let external_url = if settings.external_url.is_empty() {
            format!("{}{}", first.origin().ascii_serialization(), first.path())
        } else {
            settings.external_url
        };

        let client = StoreClient::new(settings.client)?;
        let nanos = |duration: Duration| i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX);
        Ok(Store {
            routes: Arc::new(Routes::new(settings.name.clone(), client, replicas, settings.timeout)),
            name: settings.name,
            evaluation_interval: nanos(settings.evaluation_interval),
            query_offset: nanos(settings.query_offset),
            external_labels: TagSet::new(
                settings.external_labels.iter().filter(|(_, value)| !value.is_empty()),
            ),
            external_url: external_url.trim_end_matches('/').to_owned(),
            clock: StoreClock::default(),
            read_back: Mutex::default(),
        })
    }

    /// How far in the past a group is evaluated, in nanoseconds.
    pub fn offset_of(&self, group: &Group) -> i64 {
        group.query_offset.map_or(self.query_offset, |offset| offset.0)
    }

    pub fn is_writable(&self) -> bool {
        self.routes.replicas.iter().any(|replica| replica.write_url.is_some())
    }

    /// Makes a request for a member that cannot reach the store.
    pub async fn send_for_peer(&self, replica: usize, request: &Request) -> Result<Reply, Fault> {
        self.routes.in_time(self.routes.send_directly(replica, request)).await
    }

    /// An instant query, whose result may lack data.
    pub async fn query(&self, expr: &str, time: Time) -> Result<Vec<Sample>, Fault> {
        let query = RuleQuery { expr, time, accepts_partial: true, reads_writes: false };
        Ok(self.evaluate(&query).await?.samples)
    }

    /// Asks for a complete result first, because a Thanos without stores otherwise returns an empty one. If that fails, any
    /// series that a second attempt returns still count.
    pub(super) async fn evaluate(&self, query: &RuleQuery<'_>) -> Result<Answer, Fault> {
        // Pinned here, because moving this large future would cost each query.
        let attempts = pin!(async {
            let (fault, status) = match self.instant(query, query.accepts_partial).await {
                Ok(answer) => return Ok(answer),
                Err(failure) => failure,
            };

            let may_be_partial = status == Some(StatusCode::UNPROCESSABLE_ENTITY) && !query.accepts_partial;
            if !may_be_partial && !status.is_some_and(|status| status.is_server_error()) {
                return Err(fault);
            }

            match self.instant(query, true).await {
                Ok(answer) if fault.culprit == Culprit::Store || answer.warning.is_some() => Ok(answer),
                Ok(answer) if !answer.samples.is_empty() => Ok(Answer { warning: Some(fault.why), ..answer }),
                _ => Err(fault),
            }
        });

        let mut answer = self.routes.in_time(attempts).await?;
        answer.warning.take_if(|_| query.accepts_partial);
        Ok(answer)
    }

    /// The error has the status of the last reply, if there was one.
    async fn instant(
        &self,
        query: &RuleQuery<'_>,
        partial: bool,
    ) -> Result<Answer, (Fault, Option<StatusCode>)> {
        let expr = gofmt::url::query_escape(query.expr);
        let form = format!("query={expr}&time={}&partial_response={partial}", rfc3339(query.time));
        let endpoint = if query.reads_writes { Endpoint::ConsistentQuery } else { Endpoint::Query };

        let status = Mutex::new(None);
        let read = |reply: &Reply| {
            *status.lock() = Some(reply.status);
            parse(reply, response::instant)
        };
        let result = self.routes.query(&Request { endpoint, body: form.into() }, read).await;
        result.map_err(|fault| (fault, status.into_inner()))
    }

    /// The values of an expression every `step` nanoseconds, including the end of the period. The result may lack data.
    pub async fn query_range(
        &self,
        expr: &str,
        period: Range<Time>,
        step: i64,
    ) -> Result<Vec<RangeSeries>, Fault> {
        let expr = gofmt::url::query_escape(expr);
        let seconds = (step / 1_000_000).max(1) as f64 / 1000.0;
        let form = format!(
            "query={expr}&start={}&end={}&step={seconds}",
            rfc3339(period.start),
            rfc3339(period.end)
        );

        let request = Request { endpoint: Endpoint::QueryRange, body: form.into() };
        self.routes.in_time(self.routes.query(&request, |reply| parse(reply, response::range))).await
    }

    /// Whether the store says that it has no data for the condition of an alerting rule at `time`, or fails to respond.
    pub async fn lacks_inputs(&self, expr: &str, time: Time) -> bool {
        let Some(count) = count_of_inputs(expr) else { return false };
        !self.query(&count, time).await.is_ok_and(|samples| !samples.is_empty())
    }

    /// Whether the store has a sample of a series that was written for `time`.
    pub(super) async fn has_sample(&self, series: &TagSet, time: Time) -> Result<bool, Fault> {
        let is_plain = |name: &str| name.chars().all(|char| char.is_ascii_alphanumeric() || char == '_');
        let matcher = |(name, value): (&str, &str)| {
            let name = if is_plain(name) { name.to_owned() } else { gofmt::quote(name) };
            format!("{name}={}", gofmt::quote(value))
        };

        let matchers: Vec<String> = series.iter().map(matcher).collect();
        let samples = self.query(&format!("count_over_time({{{}}}[1ms])", matchers.join(",")), time).await?;
        Ok(!samples.is_empty())
    }

    /// Checks one sample that was written a while ago. Fails while queries keep missing such samples.
    pub(super) async fn check_read_back(&self) -> Result<(), Fault> {
        let due = self.read_back.lock().take_due();
        if let Some((series, time)) = due
            && let Ok(was_found) = self.has_sample(&series, time).await
        {
            self.read_back.lock().note(was_found);
        }
        self.read_back.lock().verdict()
    }
}

/// A query that has a result while the store has data for a rule's condition, whether or not that holds.
pub(super) fn count_of_inputs(expr: &str) -> Option<String> {
    let compared = promql::comparison(expr).map(|comparison| comparison.value);
    let input = compared.or_else(|| promql::selectors(expr).into_iter().next())?;
    Some(format!("count({input})"))
}

fn parse<T>(reply: &Reply, read: fn(StatusCode, &[u8]) -> Result<T, Fault>) -> Result<T, Fault> {
    compute(reply.body.len() > UNCOUNTED_BYTES, || read(reply.status, &reply.body))
}

/// All stores accept this form, whereas Loki reads a number as nanoseconds.
fn rfc3339(time: Time) -> String {
    jiff::Timestamp::from_millisecond(time / 1_000_000).unwrap_or_default().to_string()
}
