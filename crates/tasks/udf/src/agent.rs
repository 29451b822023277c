//! A running agent, as the node that uses it sees it.

use crate::connection::{Connection, MARK, QueuedRequest};
use crate::data::{of_begin, of_end, of_info, of_point, to_init, to_message};
use crate::error::shortened;
use crate::{Closed, Data, EdgeKind, Error, Function, Info, Init};
use bytes::Bytes;
use pipeline::node::{self, Call, ToAgent};
use prost::Message as _;
use proto::udf::response::Message;
use proto::udf::{InfoRequest, KeepaliveRequest, Request, RestoreRequest, SnapshotRequest, request};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::timeout;

/// Capacity of an agent's input queue. Senders wait while it is full.
const QUEUE_BYTES_MAX: usize = 1 << 20;

/// Starts an agent, requests its info, and stops it. Takes at most three times the function's timeout.
pub async fn info(function: &Function) -> Result<Info, Error> {
    let (input, queue) = mpsc::unbounded_channel();
    let mut connection = Connection::open(function, None, queue).await?;
    let info = request_info(&mut connection).await?;
    drop(input);
    // The info is valid even if the agent does not exit cleanly.
    let _ = timeout(function.timeout, connection.receive()).await;
    Ok(info)
}

async fn request_info(connection: &mut Connection) -> Result<Info, Error> {
    match connection.exchange(request::Message::Info(InfoRequest {})).await? {
        Some(Message::Info(info)) => Ok(of_info(info)),
        _ => Err(unexpected_response()),
    }
}

fn unexpected_response() -> Error {
    Error::Protocol("it sent a response that does not match the request".into())
}

/// The running agent of a node. It is killed when this is dropped.
pub struct Agent {
    info: Info,
    timeout: Duration,
    /// `None` after the end.
    connection: Option<Connection>,
    is_in_batch: bool,
}

/// Starts the agent that a call of a node asks for.
pub async fn start(
    function: &Function,
    call: &Call,
    snapshot: Option<Bytes>,
) -> Result<(Agent, Input), Error> {
    let node::Request::Agent { what: ToAgent::Start { wants, provides, options, .. }, .. } = &call.request
    else {
        return Err(Error::Protocol("the call starts no agent".into()));
    };

    let init = Init { task: call.task.to_string(), node: call.node.to_string(), options: options.clone() };
    let (agent, input) = Agent::start(function, &init, snapshot).await?;
    if (agent.info().wants, agent.info().provides) != (*wants, *provides) {
        return Err(Error::Protocol(
            "it wants or provides another type of edge than when the task was enabled: disable and enable the task"
                .into(),
        ));
    }
    Ok((agent, input))
}

/// A message from an agent.
#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    Data(Data),
    /// The response to [`Input::request_snapshot`]. Agents that write from several threads may send earlier output
    /// slightly after it.
    Snapshot(Bytes),
    /// The response to [`Input::mark`].
    Mark,
}

impl Agent {
    /// Starts or connects to an agent, and restores its state from a snapshot.
    pub async fn start(
        function: &Function,
        init: &Init,
        snapshot: Option<Bytes>,
    ) -> Result<(Agent, Input), Error> {
        let (queue, requests) = mpsc::unbounded_channel();
        let mut connection = Connection::open(function, Some(init), requests).await?;
        let info = request_info(&mut connection).await?;
        match connection.exchange(request::Message::Init(to_init(init))).await? {
            Some(Message::Init(response)) if response.success => {}
            Some(Message::Init(response)) => return Err(Error::Refused(shortened(response.error))),
            _ => return Err(unexpected_response()),
        }

        if let Some(snapshot) = snapshot {
            match connection.exchange(request::Message::Restore(RestoreRequest { snapshot })).await? {
                Some(Message::Restore(response)) if response.success => {}
                Some(Message::Restore(response)) => {
                    return Err(Error::NotRestored(shortened(response.error)));
                }
                _ => return Err(unexpected_response()),
            }
        }

        let agent =
            Agent { info, timeout: function.timeout, connection: Some(connection), is_in_batch: false };
        Ok((agent, Input { queue, capacity: Arc::new(Semaphore::new(QUEUE_BYTES_MAX)) }))
    }

    pub fn info(&self) -> &Info {
        &self.info
    }

    /// Waits for the next output. Returns `None` when the agent has ended because its [`Input`] was dropped, and
    /// after an error.
    ///
    /// The agent gets its input and is kept alive while this runs, so call it all the time, from another task than
    /// the one that sends. No output is lost if the future is dropped.
    pub async fn next(&mut self) -> Result<Option<Output>, Error> {
        let Some(connection) = &mut self.connection else { return Ok(None) };
        let output = match connection.receive().await {
            Ok(Some(message)) => self.check(message).map(Some),
            Ok(None) if self.is_in_batch => Err(Error::Protocol("it ended within a batch".into())),
            end => end.map(|_| None),
        };

        if !matches!(output, Ok(Some(_))) {
            self.connection = None;
        }
        output
    }

    /// Closes the agent's input and waits until it has ended. Drops its output. Kills it after twice the function's
    /// timeout.
    pub async fn stop(mut self) -> Result<(), Error> {
        let grace_period = 2 * self.timeout;
        if let Some(connection) = &mut self.connection {
            connection.close();
        }
        let end = timeout(grace_period, async {
            while self.next().await?.is_some() {}
            Ok(())
        });
        end.await.unwrap_or(Err(Error::Killed(grace_period)))
    }

    /// Checks that the agent provides what it promised.
    fn check(&mut self, message: Message) -> Result<Output, Error> {
        let provides_batches = self.info.provides == EdgeKind::Batch;
        let (is_expected, output) = match message {
            Message::Begin(begin) => (provides_batches && !self.is_in_batch, of_begin(begin)),
            Message::Point(point) => (provides_batches == self.is_in_batch, of_point(point)),
            Message::End(end) => (self.is_in_batch, of_end(end)),
            Message::Snapshot(response) => return Ok(Output::Snapshot(response.snapshot)),
            Message::Keepalive(_) => return Ok(Output::Mark),
            _ => return Err(unexpected_response()),
        };

        if !is_expected {
            return Err(Error::Protocol(if provides_batches {
                "it provides batches, but sent a part of one out of order".into()
            } else {
                "it provides a stream, but sent a batch".into()
            }));
        }

        self.is_in_batch = provides_batches && !matches!(output, Data::End(_));
        Ok(Output::Data(output))
    }
}

/// The input of an agent. The agent ends when this is dropped: it consumes the queued input, sends its last output, and
/// then [`Agent::next`] returns `None`.
///
/// Agents that use Kapacitor's Go library behind a socket may lose their last output then, because the library closes
/// the connection too early. Wait for the response to [`Input::request_snapshot`] before you drop this.
pub struct Input {
    queue: mpsc::UnboundedSender<QueuedRequest>,
    capacity: Arc<Semaphore>,
}

impl Input {
    /// Sends a point, or the beginning or end of a batch. Waits while the input queue is full.
    pub async fn send(&self, data: &Data) -> Result<(), Closed> {
        self.push(to_message(data)).await
    }

    /// Requests the state of the agent after all that was sent before. It comes as [`Output::Snapshot`].
    pub async fn request_snapshot(&self) -> Result<(), Closed> {
        self.push(request::Message::Snapshot(SnapshotRequest {})).await
    }

    /// Requests an [`Output::Mark`] once the agent has consumed all earlier input. For agents without snapshots.
    pub async fn mark(&self) -> Result<(), Closed> {
        self.push(request::Message::Keepalive(KeepaliveRequest { time: MARK })).await
    }

    async fn push(&self, message: request::Message) -> Result<(), Closed> {
        let request = Request { message: Some(message) }.encode_length_delimited_to_vec();
        let bytes = request.len().min(QUEUE_BYTES_MAX) as u32;
        let permit = self.capacity.clone().acquire_many_owned(bytes).await.map_err(|_| Closed)?;
        self.queue.send((request, permit)).map_err(|_| Closed)
    }
}
