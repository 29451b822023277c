//! Writes samples to all replicas of a store. A failed request is repeated, and a refused series costs only itself.

use super::remote_write;
use super::routes::{Endpoint, Request, Routes, WriteTrouble};
use limits::Backoff;
use model::{TagSet, Time};
use pipeline::rule_state::evaluation::{Culprit, Fault};
use reqwest::StatusCode;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};

/// As many as Prometheus sends in one request.
const SAMPLES_PER_REQUEST: usize = 2000;

/// How often the refused requests of one write are halved. One series among 2,000 takes 11 splits.
const SPLITS_MAX: usize = 256;

/// The restart of one replica is no trouble.
const REPLICA_OUTAGE_MAX: Duration = Duration::from_mins(3);

const RETRY: Backoff = Backoff::millis(100, 5000);

/// The part of a refusal's body that an error shows.
const REFUSAL_BYTES_MAX: usize = 300;

pub(super) struct Write {
    pub time: Time,
    pub series: Vec<(TagSet, f64)>,
    /// Attempts begin for this long. Later ones would come after the samples of the next evaluation.
    pub retry_period: Duration,
}

pub(super) struct WriteFailure {
    pub fault: Fault,
    pub unwritten: Vec<TagSet>,
}

impl Write {
    /// Returns once the queried replica has the samples, or after `patience`. The attempts continue in the background.
    pub async fn send(self, routes: &Arc<Routes>, patience: Duration) -> Result<(), WriteFailure> {
        if self.series.is_empty() {
            return Ok(());
        }

        let mut replicas = writable_replicas(routes);
        let queried = routes.queried_replica();
        replicas.sort_by_key(|replica| *replica != queried);

        let write = Arc::new(self);
        let spawn = |replica: usize| {
            let write = write.clone();
            let routes = routes.clone();
            (replica, tokio::spawn(async move { write.send_to(&routes, replica).await }))
        };
        let attempts: Vec<_> = replicas.into_iter().map(spawn).collect();

        let deadline = Instant::now() + patience;
        let mut first_failure: Option<WriteFailure> = None;
        for (replica, attempt) in attempts {
            match timeout_at(deadline, attempt).await {
                Ok(Ok(Ok(()))) => {
                    if let Some(failure) = first_failure {
                        routes.switch_to(replica, &failure.fault.why);
                    }
                    return Ok(());
                }
                Ok(Ok(Err(failure))) => first_failure = first_failure.or(Some(failure)),
                _ => first_failure = first_failure.or_else(|| Some(write.unfinished(routes, replica))),
            }

            // Refused samples are no reason to query another replica.
            if first_failure.as_ref().is_some_and(|failure| failure.fault.culprit == Culprit::Rule) {
                break;
            }
        }
        first_failure.map_or(Ok(()), Err)
    }

    fn unfinished(&self, routes: &Routes, replica: usize) -> WriteFailure {
        let fault = routes.replicas[replica].write_trouble.lock().clone().map(|trouble| trouble.fault);
        let fault = fault.unwrap_or_else(|| Fault::of_store("remote write: the store is slow to respond"));
        WriteFailure { fault, unwritten: labels(&self.series).collect() }
    }

    async fn send_to(&self, routes: &Routes, replica: usize) -> Result<(), WriteFailure> {
        let deadline = Instant::now() + self.retry_period;
        let mut parts: VecDeque<_> = self.series.chunks(SAMPLES_PER_REQUEST).collect();
        let mut splits = 0;
        let mut failure: Option<WriteFailure> = None;

        while let Some(part) = parts.pop_front() {
            let Err(fault) = send_samples(routes, replica, (self.time, part), deadline).await else {
                continue;
            };
            if fault.culprit == Culprit::Store {
                let mut unwritten = failure.map_or_default(|failure| failure.unwritten);
                unwritten.extend([part].into_iter().chain(parts).flat_map(labels));
                return Err(WriteFailure { fault, unwritten });
            }

            // Prometheus discards a whole request for one sample.
            if part.len() > 1 && splits < SPLITS_MAX {
                splits += 1;
                let (first, second) = part.split_at(part.len() / 2);
                parts.push_front(second);
                parts.push_front(first);
            } else {
                failure
                    .get_or_insert(WriteFailure { fault, unwritten: Vec::new() })
                    .unwritten
                    .extend(labels(part));
            }
        }
        failure.map_or(Ok(()), Err)
    }
}

/// If all replicas share one URL for writes, only the first has it.
fn writable_replicas(routes: &Routes) -> Vec<usize> {
    (0..routes.replicas.len()).filter(|replica| routes.replicas[*replica].write_url.is_some()).collect()
}

fn labels(series: &[(TagSet, f64)]) -> impl Iterator<Item = TagSet> {
    series.iter().map(|(labels, _)| labels.clone())
}

/// Fails if one of several replicas has long refused all writes. It could not take over the alerts on recorded series.
pub(super) fn check_replicas(routes: &Routes) -> Result<(), Fault> {
    for (at, replica) in routes.replicas.iter().enumerate() {
        let trouble = replica.write_trouble.lock().clone();
        if let Some(trouble) = trouble.filter(|trouble| trouble.since.elapsed() > REPLICA_OUTAGE_MAX)
            && routes.replicas.len() > 1
        {
            return Err(Fault::of_store(format!(
                "replica {} gets no recorded samples: {}",
                at + 1,
                trouble.fault.why
            )));
        }
    }
    Ok(())
}

/// Sends a request without samples, which shows whether the store accepts writes.
pub(super) async fn probe(routes: &Routes) -> Result<(), Fault> {
    for replica in writable_replicas(routes) {
        send_samples(routes, replica, (0, &[]), Instant::now()).await?;
    }
    Ok(())
}

/// Repeats the request until `deadline`, while the store cannot be reached or responds with 5xx or 429.
async fn send_samples(
    routes: &Routes,
    replica: usize,
    (time, series): (Time, &[(TagSet, f64)]),
    deadline: Instant,
) -> Result<(), Fault> {
    let request = Request { endpoint: Endpoint::Write, body: remote_write::encode(time, series).into() };
    let trouble = &routes.replicas[replica].write_trouble;
    let mut backoff = RETRY;
    loop {
        let (status, why) = match routes.in_time(routes.send_to(replica, &request)).await {
            Ok(reply) if reply.status.is_success() => {
                trouble.lock().take();
                return Ok(());
            }
            Ok(reply) => {
                let text = String::from_utf8_lossy(&reply.body[..reply.body.len().min(REFUSAL_BYTES_MAX)]);
                (
                    reply.status,
                    format!("remote write: the store responds with {}: {}", reply.status, text.trim()),
                )
            }
            Err(fault) => (StatusCode::SERVICE_UNAVAILABLE, format!("remote write: {}", fault.why)),
        };

        if matches!(status, StatusCode::BAD_REQUEST | StatusCode::CONFLICT) {
            return Err(Fault::of_rule(why));
        }

        let fault = Fault::of_store(why);
        let since = trouble.lock().as_ref().map_or_else(Instant::now, |trouble| trouble.since);
        *trouble.lock() = Some(WriteTrouble { fault: fault.clone(), since });

        let delay = backoff.fail();
        let is_transient = status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS;
        if !is_transient || Instant::now() + delay > deadline {
            return Err(fault);
        }
        sleep(delay).await;
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Settings, Store};
    use super::*;
    use test_support::http::{Response, Server};

    #[tokio::test]
    async fn a_replica_that_accepts_no_writes_is_reported_after_the_time_of_a_restart() {
        let replicas = [204, 404].map(|status| Server::start(move |_| Response::status(status)));
        let urls = Vec::from(replicas.each_ref().map(Server::url));
        let settings = Settings {
            urls: urls.clone(),
            remote_write_urls: urls,
            timeout: Duration::from_mins(1),
            concurrency: 1,
            ..Settings::default()
        };
        let routes = Store::new(settings).unwrap().routes;

        probe(&routes).await.unwrap_err();
        assert_eq!(check_replicas(&routes), Ok(()));

        routes.replicas[1].write_trouble.lock().as_mut().unwrap().since -= 2 * REPLICA_OUTAGE_MAX;
        probe(&routes).await.unwrap_err();
        let why = check_replicas(&routes).unwrap_err().why;
        assert!(why.starts_with("replica 2 gets no recorded samples") && why.contains("404"), "{why}");
    }
}
