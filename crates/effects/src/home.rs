//! What side effects need from the server that runs their tasks. They send it requests, because the server owns them.

use pipeline::node::{Answer, Write};
use pipeline::task::Task;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot, watch};

const STOPPED: &str = "the server is stopping";

pub enum ServerRequest {
    /// Logs the response to a call in a shard that this member leads.
    LogAnswer { shard: u32, answer: Answer, reply: oneshot::Sender<Result<(), String>> },
    /// Writes loopback points, once for each identity.
    Write { write: Arc<Write>, identity: (u64, u64), reply: oneshot::Sender<Result<(), NotWritten>> },
}

#[derive(Debug)]
pub enum NotWritten {
    /// The points cannot be parsed.
    Invalid(String),
    /// A later attempt may succeed.
    Later(String),
}

type FindTask = dyn Fn(&str) -> Option<Arc<Task>> + Send + Sync;

pub struct Home {
    /// Finds a running task by its id.
    pub find_task: Box<FindTask>,
    pub stopping: watch::Receiver<bool>,
    /// Requests wait here until the server has opened. Each sender awaits its reply, which bounds the queue.
    pub requests: mpsc::UnboundedSender<ServerRequest>,
}

impl Home {
    pub(crate) fn running(&self, id: &str) -> Option<Arc<Task>> {
        (self.find_task)(id)
    }

    /// Unfinished work is then left for the next start.
    pub(crate) fn is_stopping(&self) -> bool {
        *self.stopping.borrow()
    }

    pub(crate) async fn answer(&self, shard: u32, answer: Answer) -> Result<(), String> {
        let logged = self.request(|reply| ServerRequest::LogAnswer { shard, answer, reply }).await;
        logged.unwrap_or_else(|| Err(STOPPED.to_owned()))
    }

    pub(crate) async fn write_back(
        &self,
        write: &Arc<Write>,
        identity: (u64, u64),
    ) -> Result<(), NotWritten> {
        let written =
            self.request(|reply| ServerRequest::Write { write: write.clone(), identity, reply }).await;
        written.unwrap_or_else(|| Err(NotWritten::Later(STOPPED.to_owned())))
    }

    async fn request<T>(&self, request: impl FnOnce(oneshot::Sender<T>) -> ServerRequest) -> Option<T> {
        let (reply, response) = oneshot::channel();
        self.requests.send(request(reply)).ok()?;
        response.await.ok()
    }
}
