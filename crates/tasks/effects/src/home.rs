//! What side effects need from the server that runs their tasks. They send it requests, because the server owns them.

use limits::{Failure, transient};
use model::Name;
use pipeline::node::{Call, NodeResponse, Write};
use pipeline::nodes::stats::Census;
use pipeline::rule_state::status::GroupStatus;
use pipeline::task::Task;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot, watch};

type Reply = oneshot::Sender<Result<(), Failure>>;

pub enum ServerRequest {
    /// Logs the response to a call in a shard that this member leads.
    LogResponse { shard: u32, response: NodeResponse, reply: Reply },
    /// Writes loopback points, once for each identity.
    Write { write: Arc<Write>, identity: (u64, u64), reply: Reply },
    /// Counts the groups of a `stats` node in all shards.
    Census { task: Name, node: Name, reply: oneshot::Sender<Census> },
    /// Gets the status of a rule group from whichever member evaluates it.
    RuleStatus { task: Name, reply: oneshot::Sender<Option<GroupStatus>> },
}

type FindTask = dyn Fn(&str) -> Option<Arc<Task>> + Send + Sync;

type FindTable = dyn Fn(&str) -> Option<Arc<serde_json::Map<String, serde_json::Value>>> + Send + Sync;

pub struct Home {
    /// Finds a table of the catalog by its name.
    pub find_table: Box<FindTable>,
    /// Finds a running task by its id.
    pub find_task: Box<FindTask>,
    pub running_tasks: Box<dyn Fn() -> Vec<Arc<Task>> + Send + Sync>,
    /// The level that the routing tree gives to a value of the label `severity`.
    pub level_of_severity: Box<dyn Fn(&str) -> model::Level + Send + Sync>,
    pub has_version_6: Box<dyn Fn() -> bool + Send + Sync>,
    pub clock: shard::clock::WallClock,
    /// The server is the copy with which a member continues without quorum.
    pub is_isolated: bool,
    pub gate: Arc<handler::trial::Gate>,
    pub stopping: watch::Receiver<bool>,
    /// Requests wait here until the server has opened. Each sender awaits its reply, which bounds the queue.
    pub requests: mpsc::UnboundedSender<ServerRequest>,
}

impl Home {
    /// Unfinished work is then left for the next start.
    pub(crate) fn is_stopping(&self) -> bool {
        *self.stopping.borrow()
    }

    pub(crate) async fn log_response(&self, shard: u32, response: NodeResponse) -> Result<(), Failure> {
        self.request(|reply| ServerRequest::LogResponse { shard, response, reply }).await
    }

    pub(crate) async fn write_back(&self, write: &Arc<Write>, identity: (u64, u64)) -> Result<(), Failure> {
        self.request(|reply| ServerRequest::Write { write: write.clone(), identity, reply }).await
    }

    /// If the server is gone, no shard has responded.
    pub(crate) async fn census(&self, call: &Call) -> Census {
        let (reply, response) = oneshot::channel();
        drop(self.requests.send(ServerRequest::Census {
            task: call.task.clone(),
            node: call.node.clone(),
            reply,
        }));
        response.await.unwrap_or_default()
    }

    /// Without alerts. `None` if the group's member does not respond.
    pub(crate) async fn rule_status(&self, task: &Name) -> Option<GroupStatus> {
        let (reply, response) = oneshot::channel();
        drop(self.requests.send(ServerRequest::RuleStatus { task: task.clone(), reply }));
        response.await.ok().flatten()
    }

    async fn request(&self, request: impl FnOnce(Reply) -> ServerRequest) -> Result<(), Failure> {
        let (reply, response) = oneshot::channel();
        // If the server is gone, the request is dropped together with `reply`.
        drop(self.requests.send(request(reply)));
        response.await.unwrap_or_else(|_| Err(transient!("the server is stopping")))
    }
}
