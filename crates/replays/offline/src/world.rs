//! The [`World`] of an offline run. It reports a task's side effects to a listener, and responds to every call with
//! success.

use crate::agents::Agents;
use crate::{Fact, Setup};
use alert_types::Delivery;
use flate2::read::GzDecoder;
use line::Precision;
use model::{Event, Name, Time};
use parking_lot::Mutex;
use pipeline::node::{Call, Influx, Log, NodeResponse, Request, Write};
use pipeline::nodes::autoscale::Resource;
use replay::World;
use std::io::Read;
use std::mem::take;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// Something that a task has done.
#[derive(Clone, Debug)]
pub struct Observation {
    pub time: Time,
    pub node: Name,
    pub what: TaskOutput,
}

#[derive(Clone, Debug)]
pub enum TaskOutput {
    /// An alert event. Those that another alert inhibits are left out.
    Event(Arc<Event>),
    /// A handler is notified of an event.
    Delivery(Box<Delivery>),
    /// A point that a watched node has emitted.
    Result(Fact),
    /// Points for InfluxDB, or for the server itself.
    Written {
        /// Database and retention policy: `telegraf.autogen`.
        to: String,
        precision: Precision,
        lines: String,
    },
    Posted {
        url: String,
        body: String,
    },
    /// A line of a `log` node.
    Logged(String),
    Scaled {
        resource: String,
        replicas: (i64, i64),
    },
}

/// The observations since the clock last moved.
pub type Outbox = Arc<Mutex<Vec<Observation>>>;

/// Receives the observations of a run.
pub trait Listener {
    /// Called in the order of time, as far as things happen in that order. Returns false to end the run.
    fn happened(&mut self, observation: Observation) -> bool;

    /// The run has worked on the same input for a long time, and has reached `clock`.
    fn busy(&mut self, _clock: Time) {}
}

impl<F: FnMut(Observation) -> bool> Listener for F {
    fn happened(&mut self, observation: Observation) -> bool {
        self(observation)
    }
}

pub type Sink<'s> = Box<dyn Listener + 's>;

pub struct Watch<'s> {
    outbox: Outbox,
    sink: Sink<'s>,
    now: Time,
    ended: bool,
    /// The run ends then.
    deadline: Option<Instant>,
    stopped: &'static AtomicBool,
    /// When the run last received input or reported that it is busy.
    busy_since: Instant,
    busy_max: Duration,
    agents: Agents,
}

impl<'s> Watch<'s> {
    pub fn new(outbox: Outbox, sink: Sink<'s>, agents: Agents, setup: &Setup) -> Watch<'s> {
        Watch {
            outbox,
            sink,
            now: Time::MIN,
            ended: false,
            deadline: setup.timeout.map(|timeout| Instant::now() + timeout),
            stopped: setup.stopped,
            busy_since: Instant::now(),
            busy_max: setup.busy_max,
            agents,
        }
    }

    fn happened(&self, time: Time, node: &Name, what: TaskOutput) {
        self.outbox.lock().push(Observation { time, node: node.clone(), what });
    }

    /// Passes the buffered observations to the listener. Returns false once it has ended the run.
    pub fn flush(&mut self) -> bool {
        let mut happened = take(&mut *self.outbox.lock());
        // Observations are buffered node by node, so they are not in time order yet.
        happened.sort_by_key(|observation| observation.time);
        for observation in happened {
            if self.ended {
                break;
            }
            self.ended = !self.sink.happened(observation);
        }
        !self.ended
    }
}

impl World for Watch<'_> {
    fn wait_until(&mut self, clock: Time) -> bool {
        self.now = clock;
        if self.busy_since.elapsed() >= self.busy_max {
            self.sink.busy(clock);
            self.busy_since = Instant::now();
        }
        self.flush()
            && !self.stopped.load(Relaxed)
            && self.deadline.is_none_or(|deadline| Instant::now() < deadline)
    }

    fn progress(&mut self, _done: f64) {
        self.busy_since = Instant::now();
        self.flush();
    }

    fn log(&mut self, line: &Log) {
        // Errors of nodes are counted, and reported at the end.
        if line.points == 0 {
            self.happened(self.now, &line.node, TaskOutput::Logged(line.text()));
        }
    }

    fn event(&mut self, event: &Arc<Event>) {
        self.happened(event.state.time, &event.node, TaskOutput::Event(event.clone()));
    }

    fn deliver(&mut self, delivery: Delivery) -> Result<(), String> {
        // A planned delivery, such as a summary, happens later than the events that it is made of.
        let event = &delivery.event;
        let time = if event.identity.shard == alert_types::NO_SHARD || delivery.id.is_planned() {
            delivery.created
        } else {
            event.state.time
        };

        let node = event.node.clone();
        self.happened(time, &node, TaskOutput::Delivery(Box::new(delivery)));
        Ok(())
    }

    fn call(&mut self, call: &Call) -> (Vec<u8>, Result<(), String>) {
        match &call.request {
            Request::Post { url, body, .. } => {
                let body = String::from_utf8_lossy(body).into_owned();
                self.happened(self.now, &call.node, TaskOutput::Posted { url: url.clone(), body });
            }
            Request::Influx { what: Influx::Write { db, rp, precision, lines, .. }, .. } => {
                let mut text = Vec::new();
                // The node has compressed it a moment ago.
                let _ = GzDecoder::new(&**lines).read_to_end(&mut text);
                let to = format!("{db}.{rp}");
                let precision = Precision::parse(precision);
                let lines = String::from_utf8_lossy_owned(text);
                self.happened(self.now, &call.node, TaskOutput::Written { to, precision, lines });
            }
            _ => {}
        }

        (replay::accepted(&call.request), Ok(()))
    }

    fn write(&mut self, write: &Write) -> Result<(), String> {
        let to = format!("{}.{}", write.db, write.rp);
        let lines = String::from_utf8_lossy(&write.lines).into_owned();
        self.happened(self.now, &write.node, TaskOutput::Written { to, precision: Precision::Nano, lines });
        Ok(())
    }

    fn scaled(&mut self, node: &Name, resource: &Resource, replicas: (i64, i64)) {
        self.happened(self.now, node, TaskOutput::Scaled { resource: resource.to_string(), replicas });
    }

    fn call_agent(&mut self, call: Call) {
        self.agents.call(call);
    }

    fn agent_responses(&mut self, input_max: usize) -> Vec<NodeResponse> {
        self.agents.responses(input_max, self.deadline)
    }

    fn end_agent(&mut self, node: &str) -> Option<NodeResponse> {
        self.agents.end(node, self.deadline)
    }
}
