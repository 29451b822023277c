//! The client of one store, and the list of those that are configured.

use super::client::{ClientSettings, StoreClient};
use super::response::{self, RangeSeries};
use super::{compute, remote_write};
use crate::clusters::response_budget;
use bytes::Bytes;
use http_client::{SettingError, root_cause};
use limits::{Failure, permanent};
use model::{TagSet, Time};
use pipeline::nodes::rule_group::evaluation::Fault;
use prometheus_rules::Group;
use prometheus_rules::results::Sample;
use reqwest::{Response, StatusCode, Url};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// The limit on the response to one query.
const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// A response up to this size does not count against the memory for responses.
const UNCOUNTED_BYTES: usize = 256 << 10;

/// As many as Prometheus sends in one request.
const SAMPLES_PER_WRITE: usize = 2000;

/// The part of a refusal's body that an error shows.
const REFUSAL_BYTES_MAX: usize = 300;

/// A `[[prometheus]]` section.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    pub name: String,
    pub url: String,
    /// Empty if nothing is written.
    pub remote_write_url: String,
    /// Empty means `url`.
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
    query_url: Url,
    range_url: Url,
    write_url: Option<Url>,
    timeout: Duration,
    requests: Semaphore,
    client: StoreClient,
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
}

impl Store {
    pub fn new(settings: Settings) -> Result<Store, SettingError> {
        let parse = |key: &str, text: &str| Url::parse(text).map_err(|error| format!("{key}: {error}"));
        let base = parse("url", &settings.url)?;
        let endpoint = |name: &str| {
            let mut url = base.clone();
            url.set_path(&format!("{}/api/v1/{name}", base.path().trim_end_matches('/')));
            url
        };

        let write_url = Some(&settings.remote_write_url).filter(|url| !url.is_empty());
        let external_url = if settings.external_url.is_empty() {
            format!("{}{}", base.origin().ascii_serialization(), base.path())
        } else {
            settings.external_url
        };

        let nanos = |duration: Duration| i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX);
        Ok(Store {
            name: settings.name,
            evaluation_interval: nanos(settings.evaluation_interval),
            query_offset: nanos(settings.query_offset),
            external_labels: TagSet::new(
                settings.external_labels.iter().filter(|(_, value)| !value.is_empty()),
            ),
            external_url: external_url.trim_end_matches('/').to_owned(),
            query_url: endpoint("query"),
            range_url: endpoint("query_range"),
            write_url: write_url.map(|url| parse("remote-write-url", url)).transpose()?,
            timeout: settings.timeout,
            requests: Semaphore::new(settings.concurrency),
            client: StoreClient::new(settings.client)?,
        })
    }

    /// How far in the past a group is evaluated, in nanoseconds.
    pub fn offset_of(&self, group: &Group) -> i64 {
        group.query_offset.map_or(self.query_offset, |offset| offset.0)
    }

    pub fn is_writable(&self) -> bool {
        self.write_url.is_some()
    }

    /// An instant query. A result for which the store has lacked some data is a fault, unless `accepts_partial`.
    pub async fn query(&self, expr: &str, time: Time, accepts_partial: bool) -> Result<Vec<Sample>, Fault> {
        let form = format!("query={}&time={}", gofmt::url::query_escape(expr), rfc3339(time));
        self.read(&self.query_url, form, |status, body| response::instant(status, body, accepts_partial))
            .await
    }

    /// The values of an expression every `step` nanoseconds.
    pub async fn query_range(
        &self,
        expr: &str,
        period: Range<Time>,
        step: i64,
    ) -> Result<Vec<RangeSeries>, Fault> {
        let expr = gofmt::url::query_escape(expr);
        let seconds = (step / 1_000_000_000).max(1);
        let form = format!(
            "query={expr}&start={}&end={}&step={seconds}",
            rfc3339(period.start),
            rfc3339(period.end)
        );
        self.read(&self.range_url, form, response::range).await
    }

    async fn read<T>(
        &self,
        url: &Url,
        form: String,
        parse: impl FnOnce(StatusCode, &[u8]) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        let headers = [("Content-Type", "application/x-www-form-urlencoded")];
        self.exchange(url, &headers, form.into(), async |mut response: Response| {
            let mut memory = response_budget().reserve();
            let mut body = Vec::new();
            while let Some(chunk) = response.chunk().await.map_err(|error| unreachable(&error))? {
                body.extend_from_slice(&chunk);
                if body.len() > RESPONSE_BYTES_MAX {
                    return Err(Fault::of_rule(format!(
                        "its result has more than {} MB",
                        RESPONSE_BYTES_MAX >> 20
                    )));
                }

                // The parsed result takes about as much again.
                if !memory.take_share(2 * body.len().saturating_sub(UNCOUNTED_BYTES)) {
                    return Err(Fault::of_rule("there is no memory for its result"));
                }
            }
            compute(body.len() > UNCOUNTED_BYTES, || parse(response.status(), &body))
        })
        .await
    }

    /// Makes one attempt. Without a `remote-write-url` it does nothing.
    pub(super) async fn write(&self, time: Time, series: &[(TagSet, f64)]) -> Result<(), Fault> {
        for part in series.chunks(SAMPLES_PER_WRITE) {
            self.send_samples(time, part).await?;
        }
        Ok(())
    }

    /// Sends a request without samples, which shows whether the store accepts writes.
    pub(super) async fn probe_write(&self) -> Result<(), Fault> {
        self.send_samples(0, &[]).await
    }

    async fn send_samples(&self, time: Time, series: &[(TagSet, f64)]) -> Result<(), Fault> {
        let Some(url) = &self.write_url else { return Ok(()) };
        let headers = [
            ("Content-Type", "application/x-protobuf"),
            ("Content-Encoding", "snappy"),
            ("X-Prometheus-Remote-Write-Version", "0.1.0"),
        ];
        let body = remote_write::encode(time, series).into();

        let written = self.exchange(url, &headers, body, check_written).await;
        written.map_err(|fault| Fault { why: format!("remote write: {}", fault.why), ..fault })
    }

    /// The timeout includes the wait for the store's other requests, so that a store that hangs builds up no queue.
    async fn exchange<T>(
        &self,
        url: &Url,
        headers: &[(&'static str, &'static str)],
        body: Bytes,
        read: impl AsyncFnOnce(Response) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        let exchange = async {
            let _permit = self.requests.acquire().await;
            read(self.client.post(url, headers, body).await.map_err(Fault::of_store)?).await
        };

        let timed_out = |_| Fault::of_store(format!("the store has not responded within {:?}", self.timeout));
        tokio::time::timeout(self.timeout, exchange).await.map_err(timed_out)?
    }
}

fn unreachable(error: &reqwest::Error) -> Fault {
    Fault::of_store(format!("cannot reach the store: {}", root_cause(error)))
}

async fn check_written(response: Response) -> Result<(), Fault> {
    let status = response.status();
    let body = http_client::beginning(response, REFUSAL_BYTES_MAX).await;
    if status.is_success() {
        return Ok(());
    }

    let why = format!("the store responds with {status}: {}", String::from_utf8_lossy(&body).trim());
    let is_about_samples = matches!(status, StatusCode::BAD_REQUEST | StatusCode::CONFLICT);
    Err(if is_about_samples { Fault::of_rule(why) } else { Fault::of_store(why) })
}

/// All stores accept this form, whereas Loki reads a number as nanoseconds.
fn rfc3339(time: Time) -> String {
    jiff::Timestamp::from_millisecond(time / 1_000_000).unwrap_or_default().to_string()
}
