//! Calls for what only one member knows about the shards that it leads and the writes that it receives.

use super::Host;
use crate::calls::{Call, kind};
use crate::task_stats::{Ingress, TaskStats};
use futures::future::join_all;
use pipeline::Shard;
use pipeline::endpoint::EndpointRow;
use serde::{Deserialize, Serialize};
use shard::queue::Job;
use shard::worker::Worker;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::task::block_in_place;

/// The statistics of these tasks, or of all if none is named, and the points written to the member.
#[derive(Serialize, Deserialize)]
pub struct GetTaskStats(pub Vec<String>);

/// The rows of an endpoint: task id and node number.
#[derive(Serialize, Deserialize)]
pub struct GetEndpoint(pub String, pub usize);

/// The size of the response to [`GetEndpoint`].
#[derive(Serialize, Deserialize)]
pub struct GetEndpointBytes(pub String, pub usize);

/// Reloads the sources of sideload nodes. The response is the first error.
#[derive(Serialize, Deserialize)]
pub struct ReloadSources;

/// The names of the configured user-defined functions.
#[derive(Serialize, Deserialize)]
pub struct GetFunctions;

/// Validates configuration overrides, in which one element has changed. The response is the error.
#[derive(Serialize, Deserialize)]
pub struct TryOverrides {
    pub overrides: String,
    pub section: String,
    pub element: String,
}

impl Host {
    /// The result of `read` for each local shard, with the shard's number. A worker that is busy for longer than `limit`
    /// is left out.
    pub async fn read_shards<T: Send + 'static>(
        &self,
        limit: Duration,
        read: impl Fn(&Shard) -> T + Send + Sync + 'static,
    ) -> Vec<(u32, T)> {
        let read = Arc::new(read);
        let request = |worker: &Arc<Worker>| {
            let read = read.clone();
            let (reply, wait) = oneshot::channel::<Vec<(u32, T)>>();
            worker.push(Job::Read(Box::new(move |shards| {
                let wanted = shards.into_iter().take_while(|_| !reply.is_closed());
                let found = wanted.map(|(number, shard)| (number, read(shard))).collect();
                let _ = reply.send(found);
            })));
            tokio::time::timeout(limit, wait)
        };
        let responses = join_all(self.workers.iter().map(request)).await;
        responses.into_iter().filter_map(|response| response.ok()?.ok()).flatten().collect()
    }
}

impl Call for GetTaskStats {
    type Response = (BTreeMap<String, TaskStats>, Vec<Ingress>);
    const KIND: u32 = kind::TASK_STATS;
}

impl Call for GetEndpoint {
    type Response = Vec<EndpointRow>;
    const KIND: u32 = kind::ENDPOINT;
}

impl Call for GetEndpointBytes {
    type Response = usize;
    const KIND: u32 = kind::ENDPOINT_BYTES;
}

impl Call for ReloadSources {
    type Response = Option<String>;
    const KIND: u32 = kind::RELOAD_SOURCES;
}

impl Call for GetFunctions {
    type Response = Vec<String>;
    const KIND: u32 = kind::FUNCTIONS;
}

impl Call for TryOverrides {
    type Response = Option<String>;
    const KIND: u32 = kind::TRY_OVERRIDES;
}

pub(crate) fn serve(host: &Arc<Host>) {
    let calls = &host.calls;
    calls.serve(
        host,
        |host, GetTaskStats(tasks)| async move { (host.task_stats(&tasks).await, host.ingress()) },
    );
    calls.serve(host, |host, GetEndpoint(task, node)| async move { host.shown(&task, node).await });
    calls
        .serve(host, |host, GetEndpointBytes(task, node)| async move { host.shown_bytes(&task, node).await });
    calls.serve(
        host,
        |host, ReloadSources| async move { host.reload_sources().await.err().map(String::from) },
    );
    calls.serve(host, |host, GetFunctions| async move { host.effects.agents.known().into_keys().collect() });

    calls.serve(host, |host, TryOverrides { overrides, section, element }| async move {
        let overrides = serde_json::from_str(&overrides).unwrap_or_default();
        let tried = block_in_place(|| host.try_overrides(&overrides, &section, &element));
        tried.err().map(|why| format!("{why} (on {})", host.options.server.hostname))
    });
}
