//! The UDF operator: queues input for the agent, and processes its responses.

use super::convert::{self, Input};
use super::response::{End, Failure, Part};
use crate::edge::{EdgeKind, Flow, Mark, Message};
use crate::memory::end_task;
use crate::node::{Cx, Node, NodeResponse, Request, ToAgent};
use crate::reasons::NodeError;
use crate::state::States;
use model::{Time, Value};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use std::collections::VecDeque;
use std::sync::Arc;

/// Bytes of input that wait for the agent. Further points are dropped, and count as errors.
const WAITING_BYTES_MAX: usize = 32 << 20;

/// Bytes that a call takes beside its data.
const CALL_BYTES: usize = 256;

/// Agents that may fail in a row before the task does.
const FAILURES_MAX: u32 = 3;

/// Half of the wait before an agent is started again, which doubles each time.
const RESTART_WAIT: Time = 125_000_000;

pub struct Runner {
    pub function: String,
    pub wants: EdgeKind,
    pub provides: EdgeKind,
    pub options: Vec<(String, Vec<Value>)>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Session {
    /// Index and sequence of the call that started the agent. `None` if there is no agent.
    agent: Option<(u64, u32)>,
    /// The state of the agent after all input that it has acknowledged. Empty if it has none.
    snapshot: Arc<ByteBuf>,
    /// Input that the agent has not acknowledged.
    waiting: VecDeque<Input>,
    waiting_bytes: usize,
    /// Parts of a response that is not complete.
    #[serde(with = "serde_bytes")]
    output: Vec<u8>,
    #[serde(with = "serde_bytes")]
    next_snapshot: Vec<u8>,
    /// Agents that have failed since one has taken input.
    failures: u32,
}

impl Node for Runner {
    /// One state for all groups, because there is one agent.
    type State = Session;

    const BY_GROUP: bool = false;

    const TIMED: bool = true;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<Session>, inputs: &mut [Message]) -> Message {
        let session = states.get(0);
        let mut dropped = 0;
        for input in convert::encode(cx, &inputs[0]) {
            let bytes = input.data.len() + CALL_BYTES;
            if dropped > 0 || session.waiting_bytes + bytes > WAITING_BYTES_MAX {
                dropped += input.points;
                continue;
            }

            session.waiting_bytes += bytes;
            if session.agent.is_some() {
                self.call(cx, ToAgent::Input(input.data.clone()));
            }
            session.waiting.push_back(input);
        }

        if dropped > 0 {
            let waiting = session.waiting_bytes;
            let why = format!("it is too slow, and {waiting} bytes wait for it already");
            cx.error(dropped, NodeError::new("points do not reach the agent", why));
        }
        Message::None
    }

    /// Agents know neither barriers nor the end of groups. Those below the node must not come before the output that
    /// is still on its way.
    fn mark(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<Session>,
        _input: usize,
        marks: Vec<Mark>,
    ) -> Vec<Flow> {
        self.forget_marked(cx, states, &marks);
        Vec::new()
    }

    /// Starts the agent, at first and after it has failed.
    fn tick(&self, cx: &mut Cx<'_>, states: &mut States<Session>) -> Vec<Flow> {
        states.set_due(Time::MAX);
        if cx.is_home() {
            self.start(cx, states.get(0));
        }
        Vec::new()
    }

    fn on_response(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<Session>,
        response: &NodeResponse,
    ) -> Vec<Flow> {
        let session = states.get(0);
        if session.agent != Some(response.call) {
            return Vec::new();
        }

        let part = Part::decode(&response.bytes).unwrap_or_else(|why| {
            Part::only(End::Failed(
                Failure::Final,
                format!("the response of the agent cannot be read: {why}"),
            ))
        });
        cx.expect_bytes(part.output.len() + part.snapshot.len());
        session.output.extend(part.output);
        session.next_snapshot.extend(part.snapshot);

        match part.end {
            End::More => Vec::new(),
            End::Taken(count) => {
                let output = session.complete_response(count);
                let output = convert::decode(cx, &output).unwrap_or_else(|why| {
                    cx.error(1, NodeError::new("the output of the agent cannot be read", why));
                    Message::None
                });
                vec![output.into()]
            }
            End::Gone => {
                self.start(cx, session);
                Vec::new()
            }
            End::Failed(failure, why) => {
                session.agent = None;
                session.failures += u32::from(failure == Failure::Temporary);
                let failures = session.failures;
                if failure == Failure::Final || failures > FAILURES_MAX {
                    end_task(format!("node {}: {why}", cx.name));
                }
                cx.error(1, NodeError::new("the agent failed and is started again", why));
                states.set_due(cx.now.saturating_add(RESTART_WAIT << failures));
                Vec::new()
            }
        }
    }

    fn finish(&self, cx: &mut Cx<'_>, states: &mut States<Session>) -> Vec<Flow> {
        let session = states.get(0);
        if session.agent.take().is_some() {
            self.call(cx, ToAgent::Stop);
        }
        let left: u64 = session.waiting.iter().map(|input| input.points).sum();
        if left > 0 {
            cx.error(
                left,
                NodeError::without_cause("the task ended before the agent had answered for all points"),
            );
        }
        Vec::new()
    }
}

impl Session {
    /// Takes a complete response for so many points and ends of batches. Returns the output.
    fn complete_response(&mut self, mut count: u64) -> Vec<u8> {
        self.snapshot = Arc::new(std::mem::take(&mut self.next_snapshot).into());
        if count > 0 {
            self.failures = 0;
        }
        while let Some(input) = self.waiting.pop_front_if(|input| input.count <= count) {
            count -= input.count;
            self.waiting_bytes -= input.data.len() + CALL_BYTES;
        }
        std::mem::take(&mut self.output)
    }
}

impl Runner {
    /// Starts an agent that resumes where the last complete response ends.
    fn start(&self, cx: &mut Cx<'_>, session: &mut Session) {
        session.output.clear();
        session.next_snapshot.clear();
        let restores = !session.snapshot.is_empty();
        let wants = self.wants;
        let provides = self.provides;
        let options = self.options.clone();
        session.agent = Some(self.call(cx, ToAgent::Start { wants, provides, options, restores }));

        if restores {
            self.call(cx, ToAgent::Restore(session.snapshot.clone()));
        }

        for input in &session.waiting {
            self.call(cx, ToAgent::Input(input.data.clone()));
        }
    }

    /// Requests a call. Returns its index and sequence.
    fn call(&self, cx: &mut Cx<'_>, what: ToAgent) -> (u64, u32) {
        let answered = matches!(what, ToAgent::Start { .. });
        cx.call(Request::Agent { function: self.function.clone(), what }, answered)
    }
}
