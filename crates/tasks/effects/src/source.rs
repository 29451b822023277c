//! Reads the source of a sideload node: a directory of YAML and JSON files, one JSON object from an HTTP server, or a table. Errors
//! are worded for the user who enables the task or requests a reload.

use crate::Effects;
use limits::{Failure, permanent};
use pipeline::nodes::sideload::{Content, Sideload, Source};
use pipeline::task::Task;
use shard::entry::Sources;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::OnceCell;

/// Maximum size of a source in a shard's log: half of what a Raft group accepts.
const CONTENT_MAX: usize = 16 << 20;

const TIMEOUT: Duration = Duration::from_secs(10);

/// A task with its cached sources.
pub type CachedSources = (Weak<Task>, Arc<OnceCell<Sources>>);

impl Effects {
    /// Returns all sources of a task. They are read once, so that its shards on this member start with the same content.
    /// Fails with the first read error; the next call retries.
    pub async fn read_sources(&self, task: &Arc<Task>) -> Result<Sources, Failure> {
        // Tables change without a reload.
        if task.sideloads.is_empty() || task.sideloads.iter().any(|node| node.table().is_some()) {
            return self.read_all(task).await;
        }

        let sources = {
            let mut known = self.sources.lock();
            known.retain(|(owner, _)| owner.strong_count() > 0);
            let own = Arc::downgrade(task);
            let at = known.iter().position(|(owner, _)| owner.ptr_eq(&own)).unwrap_or(known.len());
            if at == known.len() {
                known.push((own, Arc::default()));
            }
            known[at].1.clone()
        };
        sources.get_or_try_init(|| self.read_all(task)).await.cloned()
    }

    /// Clears the cache, so that shards that start a task later read its sources again.
    pub fn forget_sources(&self) {
        self.sources.lock().clear();
    }

    async fn read_all(&self, task: &Task) -> Result<Sources, Failure> {
        let mut sources = Sources::new();
        for sideload in &task.sideloads {
            sources.insert(sideload.node.to_string(), Arc::new(self.read(sideload).await?));
        }
        Ok(sources)
    }

    pub async fn read(&self, sideload: &Sideload) -> Result<Content, Failure> {
        if !self.reads_sources {
            return Err(permanent!("'sideload' is disabled: this server was started with -disable-handlers"));
        }

        let content = match &sideload.source {
            Source::Table(name) => {
                sideload::table(&(self.home.find_table)(name).unwrap_or_default(), sideload)
            }
            Source::Directory(path) => {
                let path = path.clone();
                let node = sideload.clone();
                let read = tokio::task::spawn_blocking(move || sideload::directory(Path::new(&path), &node));
                read.await.map_err(Failure::permanent)?.map_err(Failure::permanent)?
            }
            Source::Http { url, basic } => {
                // The URL may be that of an endpoint, whose path is a secret.
                let shown = handler::shown_url(url);
                let failed = |why| format!("Error fetching sideload data from {shown} :: {why}");
                let limit = usize::try_from(sideload::BYTES_MAX).unwrap_or(usize::MAX);
                let got = handler::http::get(&self.clients, url, basic.as_ref(), TIMEOUT, limit);
                let body = got.await.map_err(failed).map_err(Failure::Transient)?;
                sideload::response(&body, sideload).map_err(|why| {
                    Failure::Permanent(failed(format!(
                        "failed to load body to update sideload cache for source {shown:?}: {why}"
                    )))
                })?
            }
        };

        let bytes = content.encode().len();
        if bytes > CONTENT_MAX {
            return Err(permanent!(
                "the values that sideload node {} wants of its source take {bytes} bytes, at most {CONTENT_MAX} are possible: ask for fewer fields and tags, or make the source smaller",
                sideload.node
            ));
        }
        Ok(content)
    }
}
