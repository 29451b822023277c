//! The environment of a replay. The task's side effects are executed only if the request asks for that.

use crate::registry::Job;
use crate::requests::NewReplay;
use alert_types::Delivery;
use effects::clusters::Clusters;
use effects::influx::parts::Parts;
use engine::Engine;
use line::Precision;
use model::{Event, Time};
use offline::plots::Plots;
use pipeline::node::{Call, Log, NodeResponse, Request, Write};
use pipeline::nodes::influxdb_out::RejectedPoints;
use pipeline::nodes::{http_post, influxdb_out};
use replay::World;
use std::sync::Arc;
use std::time::{Duration, Instant};
use timeline::Timeline;
use udf::ReplayAgents;

pub struct ReplayWorld {
    engine: Arc<Engine>,
    /// Id of the replay.
    id: String,
    job: Arc<Job>,
    real_clock: bool,
    /// When the replay started, in real time and in replay time.
    started: Option<(Instant, Time)>,
    agents: ReplayAgents,
    /// Collects the alerts of a trial.
    pub timeline: Option<Timeline>,
    plots: Plots,
}

impl ReplayWorld {
    pub fn new(
        engine: Arc<Engine>,
        new: &NewReplay,
        job: Arc<Job>,
        timeline: Option<Timeline>,
        plots: Plots,
    ) -> ReplayWorld {
        let id = new.id.clone();
        let real_clock = new.real_clock;
        let agents = ReplayAgents::default();
        ReplayWorld { engine, id, job, real_clock, started: None, agents, timeline, plots }
    }

    fn influx(&self) -> Arc<Clusters> {
        self.engine.influxdbs()
    }

    /// Returns early if the job is stopped.
    fn sleep(&self, time: Duration) {
        let _ = self.engine.runtime.block_on(tokio::time::timeout(time, self.job.stopped()));
    }
}

impl World for ReplayWorld {
    fn wait_until(&mut self, clock: Time) -> bool {
        if self.real_clock {
            let (started, first) = *self.started.get_or_insert_with(|| (Instant::now(), clock));
            let after = Duration::from_nanos(clock.saturating_sub(first).max(0).unsigned_abs());
            let left = after.saturating_sub(started.elapsed());
            if !left.is_zero() {
                self.sleep(left);
            }
        }
        !self.job.is_stopped() && !self.engine.is_stopping()
    }

    fn progress(&mut self, done: f64) {
        self.job.set_done(done);
    }

    fn log(&mut self, line: &Log) {
        if self.timeline.is_none() {
            self.engine.host.effects.log_of(&self.id, line);
        }
    }

    fn event(&mut self, event: &Arc<Event>) {
        if let Some(timeline) = &mut self.timeline {
            timeline.add(event);
            self.plots.mark(event);
        }
    }

    fn deliver(&mut self, delivery: Delivery) -> Result<(), String> {
        self.engine.runtime.block_on(self.engine.deliverer.try_once(delivery))
    }

    fn call(&mut self, call: &Call) -> (Vec<u8>, Result<(), String>) {
        match &call.request {
            Request::Post { .. } => {
                let posted = self.engine.runtime.block_on(self.engine.host.effects.try_post(call));
                let (status, failure) = posted;
                let failure = failure.map_or(Ok(()), |(error, pairs)| Err(format!("{error}{pairs}")));
                (http_post::encode_response(status, &[]), failure)
            }
            Request::Influx { .. } if self.engine.host.effects.withholds(call) => {
                (influxdb_out::encode_response(&Ok(())), Ok(()))
            }
            Request::Influx { cluster, what } => {
                let written =
                    self.influx().find(cluster).map_err(|why| RejectedPoints::all(why.into())).and_then(
                        |named| {
                            let mut parts = Parts::new(what, 1);
                            while let Some(part) = parts.current() {
                                let outcome = self.engine.runtime.block_on(named.write(part));
                                parts.settle(named, &outcome);
                            }
                            parts.outcome()
                        },
                    );
                (influxdb_out::encode_response(&written), written.map_err(|refused| refused.why))
            }
            // Agent calls go through `call_agent`, and a replay never scales anything or has a rule group.
            Request::Scale { .. } | Request::Agent { .. } | Request::Rules(_) | Request::Census => {
                (Vec::new(), Ok(()))
            }
        }
    }

    fn write(&mut self, write: &Write) -> Result<(), String> {
        let written = async {
            let mut writer = self.engine.write(&write.db, &write.rp, Precision::Nano);
            writer.feed(&write.lines);
            writer.finish().await
        };
        self.engine.runtime.block_on(written).map(drop).map_err(|error| error.to_string())
    }

    fn call_agent(&mut self, call: Call) {
        let configured = &self.engine.host.effects.agents;
        self.agents.call(call, |name| Some((configured.function(name)?.clone(), configured.alive())));
    }

    fn agent_responses(&mut self, input_max: usize) -> Vec<NodeResponse> {
        let responses = self.job.unless_stopped(self.agents.responses(input_max));
        self.engine.runtime.block_on(responses).unwrap_or_default()
    }

    fn end_agent(&mut self, node: &str) -> Option<NodeResponse> {
        self.engine.runtime.block_on(self.job.unless_stopped(self.agents.end(node))).flatten()
    }
}
