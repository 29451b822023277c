//! Collects the statistics of all containers, several at a time.

use crate::container::{self, Container};
use crate::docker::{Docker, Error};
use crate::pseudo_files::PseudoFiles;
use crate::usage::Usage;
use crate::{api_usage, settings};
use axum::body::Bytes;
use futures::StreamExt;
use std::collections::HashSet;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout_at};

/// Containers that are read at the same time.
const PARALLEL_MAX: usize = 32;

/// Maximum size of a response that is read concurrently with others. Typical ones have about ten kilobytes, and a parsed
/// response may take many times the memory of its text.
const RESPONSE_BYTES_MAX: usize = 128 << 10;

/// Maximum size of any response. That of a container that publishes thousands of ports has megabytes.
const LARGE_RESPONSE_BYTES_MAX: usize = 8 << 20;

/// More are not read. Their metrics alone would take a hundred megabytes.
const CONTAINERS_MAX: usize = 10_000;

/// Timeout for all containers together. Those that are not read by then count as failed.
const TIMEOUT: Duration = Duration::from_mins(1);

pub struct Collector {
    source: Arc<Source>,
    list_interval: Duration,
    /// When the containers were listed, and their ids.
    listed: Option<(Instant, Vec<String>)>,
}

struct Source {
    docker: Docker,
    pseudo_files: Option<PseudoFiles>,
    labels: Vec<String>,
    /// Held while a large response is in memory, so that there is only one.
    large: Mutex<()>,
}

/// All containers at one moment.
#[derive(Debug)]
pub struct Snapshot {
    pub time: SystemTime,
    pub duration: Duration,
    /// By name.
    pub containers: Vec<Container>,
    /// Containers about which something could not be read.
    pub failed: usize,
    /// The error of one of them.
    pub problem: Option<String>,
    /// The Prometheus text, rendered at the first request.
    pub text: OnceLock<Bytes>,
}

impl Collector {
    pub fn new(settings: &settings::Settings) -> Result<Collector, String> {
        let pseudo_files = settings.pseudo_files.clone();
        let source = Source {
            docker: Docker::new(&settings.docker)?,
            pseudo_files: pseudo_files.map(|(cgroup, proc)| PseudoFiles { cgroup, proc }),
            labels: settings.container_labels.clone(),
            large: Mutex::default(),
        };

        Ok(Collector {
            source: Arc::new(source),
            list_interval: settings.container_refresh_interval,
            listed: None,
        })
    }

    /// Fails if the containers cannot be listed, or if none of them can be read.
    pub async fn collect(&mut self) -> Result<Snapshot, String> {
        let begun = Instant::now();
        let time = SystemTime::now();
        let ids = self.ids().await?;
        let total = ids.len();
        let reads = ids.into_iter().map(|id| read(self.source.clone(), id));
        let mut reads = futures::stream::iter(reads).buffer_unordered(PARALLEL_MAX);

        let mut containers = Vec::new();
        let mut gone = HashSet::new();
        let mut complete = 0;
        let mut first_problem = None;
        while let Ok(Some((id, result))) = timeout_at(begun + TIMEOUT, reads.next()).await {
            match result {
                Ok((container, problem)) => {
                    complete += usize::from(problem.is_none());
                    first_problem =
                        first_problem.or(problem.map(|problem| format!("{}: {problem}", container.name)));
                    containers.push(container);
                }
                Err(Error::Gone) => {
                    gone.insert(id);
                }
                Err(Error::TooLarge) => {
                    let why =
                        || format!("{id}: Docker returned more than {LARGE_RESPONSE_BYTES_MAX} bytes for it");
                    first_problem = first_problem.or_else(|| Some(why()));
                }
                Err(Error::Failed(why)) => first_problem = first_problem.or(Some(why)),
            }
        }

        drop(reads);
        if let Some((_, ids)) = &mut self.listed {
            ids.retain(|id| !gone.contains(id));
        }

        let failed = total - complete - gone.len();
        let first_problem = first_problem
            .unwrap_or_else(|| format!("there was no time for it within {} s", TIMEOUT.as_secs()));
        if containers.is_empty() && failed > 0 {
            return Err(first_problem);
        }

        let problem = (failed > 0).then_some(first_problem);
        containers.sort_by(|a, b| a.name.cmp(&b.name));

        // Two containers can have one name if they are renamed meanwhile. Prometheus would refuse both.
        containers.dedup_by(|a, b| a.name == b.name);
        Ok(Snapshot { time, duration: begun.elapsed(), containers, failed, problem, text: OnceLock::new() })
    }

    async fn ids(&mut self) -> Result<Vec<String>, String> {
        if let Some((at, ids)) = &self.listed
            && at.elapsed() < self.list_interval
        {
            return Ok(ids.clone());
        }

        let mut ids = self.source.docker.containers().await?;
        if ids.len() > CONTAINERS_MAX {
            tracing::warn!("there are {} containers; only the newest {CONTAINERS_MAX} are read", ids.len());
            ids.truncate(CONTAINERS_MAX);
        }

        self.listed = Some((Instant::now(), ids.clone()));
        Ok(ids)
    }
}

/// Reads one container. The optional string explains why part of its usage is missing.
async fn read(source: Arc<Source>, id: String) -> (String, Result<(Container, Option<String>), Error>) {
    let mut result = source.read(&id, RESPONSE_BYTES_MAX).await;
    if let Err(Error::TooLarge) = result {
        let _turn = source.large.lock().await;
        result = source.read(&id, LARGE_RESPONSE_BYTES_MAX).await;
    }
    (id, result)
}

impl Source {
    async fn read(
        self: &Arc<Self>,
        id: &str,
        response_bytes_max: usize,
    ) -> Result<(Container, Option<String>), Error> {
        let facts = self.docker.inspect(id, response_bytes_max).await?;
        let (usage, problem) = match &self.pseudo_files {
            _ if !container::is_running(&facts) => (Usage::default(), None),
            Some(_) => {
                let this = self.clone();
                let container_id = id.to_owned();
                let pid = facts["State"]["Pid"].as_u64().unwrap_or(0);
                // With the host's network, the counters would be the host's.
                let own_network = facts["HostConfig"]["NetworkMode"] != "host";
                let reading = tokio::task::spawn_blocking(move || {
                    this.pseudo_files.as_ref().map(|files| files.read(&container_id, pid, own_network))
                });
                reading.await.ok().flatten().unwrap_or_default()
            }
            None => match self.docker.stats(id, response_bytes_max).await {
                Ok(stats) => (api_usage::read(&stats), None),
                Err(Error::Failed(why)) => (Usage::default(), Some(why)),
                Err(error) => return Err(error),
            },
        };
        Ok((Container::new(id.to_owned(), &facts, &self.labels, usage), problem))
    }
}
