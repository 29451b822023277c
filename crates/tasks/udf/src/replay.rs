//! The agents of user-defined functions in a replay. They are separate from those of the live task and their snapshots,
//! and are not restarted after a failure.

use crate::{Agent, Data, EdgeKind, Error, Function, Input, Output, start};
use model::Name;
use pipeline::node::{Call, NodeResponse, Request, ToAgent};
use pipeline::nodes::udf::response::{End, Failure, Part};
use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;

/// Maximum output of an agent for one round of input.
const OUTPUT_BYTES_MAX: usize = 256 << 20;

/// By node. Running agents are killed when this is dropped.
#[derive(Default)]
pub struct ReplayAgents(BTreeMap<Name, Session>);

struct Session {
    /// The call that starts the agent. All responses refer to it.
    start: Call,
    function: Function,
    /// `None` before the first input.
    running: Option<(Agent, Input)>,
    input: Vec<Data>,
    input_bytes: usize,
    output: OutputBuffer,
    /// A server that stops waits until this is dropped.
    _alive: Arc<()>,
}

/// Output of an agent that the node has not received yet.
#[derive(Default)]
struct OutputBuffer {
    bytes: Vec<u8>,
    /// Bytes up to the end of the last complete batch, or of the last point of a stream.
    complete: usize,
}

impl ReplayAgents {
    /// Handles a call of a node. Never waits for the agent. `find` returns a function by its name, and a guard that is kept
    /// as long as its agent may run.
    pub fn call(&mut self, call: Call, find: impl FnOnce(&str) -> Option<(Function, Arc<()>)>) {
        let Request::Agent { function, what } = &call.request else { return };
        match what {
            ToAgent::Start { .. } => {
                // Without the function the task would not have been built.
                let Some((function, alive)) = find(function) else { return };
                let session = Session {
                    function,
                    running: None,
                    input: Vec::new(),
                    input_bytes: 0,
                    output: OutputBuffer::default(),
                    _alive: alive,
                    start: call,
                };
                self.0.insert(session.start.node.clone(), session);
            }
            ToAgent::Input(data) => {
                if let Some(session) = self.0.get_mut(&call.node) {
                    session.input_bytes += data.len();
                    session.input.extend(Data::decode_all(data).unwrap_or_default());
                }
            }
            // Its state begins and ends with the replay.
            ToAgent::Restore(_) | ToAgent::Stop => {}
        }
    }

    /// Feeds the agents that have more than `input_max` bytes of queued input, and returns their responses.
    pub async fn responses(&mut self, input_max: usize) -> Vec<NodeResponse> {
        let busy = self.0.values_mut().filter(|session| session.input_bytes > input_max);
        let fed = busy.map(|session| async {
            let part = session.feed().await;
            session.response(part)
        });
        futures::future::join_all(fed).await
    }

    /// Ends the input of a node's agent, and waits until the agent has ended.
    pub async fn end(&mut self, node: &str) -> Option<NodeResponse> {
        let mut session = self.0.remove(node)?;
        let part = session.end().await;
        Some(session.response(part))
    }
}

impl Session {
    fn response(&self, part: Result<Part, Error>) -> NodeResponse {
        let part = part.unwrap_or_else(|error| Part::only(End::Failed(Failure::Final, error.to_string())));
        let Call { identity, task, node, .. } = &self.start;
        let task = task.clone();
        let node = node.clone();
        let call = (identity.index, identity.sequence);
        NodeResponse { task, node, call, last: false, bytes: part.encode() }
    }

    /// The agent, which is started if it does not run yet. It is killed if the caller does not put it back.
    async fn take_running(&mut self) -> Result<(Agent, Input), Error> {
        match self.running.take() {
            Some(running) => Ok(running),
            None => start(&self.function, &self.start, None).await,
        }
    }

    /// Sends the queued input to the agent, and collects its output until it has consumed that.
    async fn feed(&mut self) -> Result<Part, Error> {
        let (mut agent, input) = self.take_running().await?;
        self.input_bytes = 0;
        let data = take(&mut self.input);
        let send = async {
            for item in &data {
                input.send(item).await?;
            }
            input.mark().await
        };

        // If the agent stops accepting input, its output ends with the reason.
        let (_, collected) = tokio::join!(send, self.output.collect(&mut agent));
        collected?;
        self.running = Some((agent, input));
        Ok(self.output.take(data.len() as u64))
    }

    async fn end(&mut self) -> Result<Part, Error> {
        let (mut agent, input) = self.take_running().await?;
        drop(input);
        self.output.collect(&mut agent).await?;
        Ok(self.output.take(0))
    }
}

impl OutputBuffer {
    /// Collects output until the agent acknowledges a mark, or exits.
    async fn collect(&mut self, agent: &mut Agent) -> Result<(), Error> {
        while let Some(Output::Data(data)) = agent.next().await? {
            data.encode(&mut self.bytes);
            if agent.info().provides == EdgeKind::Stream || matches!(data, Data::End(_)) {
                self.complete = self.bytes.len();
            }
            if self.bytes.len() > OUTPUT_BYTES_MAX {
                let text =
                    format!("it responded to a small input with more than {} MB", OUTPUT_BYTES_MAX >> 20);
                return Err(Error::Protocol(text));
            }
        }
        Ok(())
    }

    /// Removes the complete output as a response that acknowledges `taken` further points and batch ends.
    fn take(&mut self, taken: u64) -> Part {
        let rest = self.bytes.split_off(take(&mut self.complete));
        let output = std::mem::replace(&mut self.bytes, rest);
        Part { output, snapshot: Vec::new(), end: End::Taken(taken) }
    }
}
