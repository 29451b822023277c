//! Evaluates rule groups in the stores that have Prometheus' query API.

mod alerting;
mod client;
mod clock;
mod confirmation;
mod context;
mod doubt;
mod evaluation;
mod expansion;
mod history;
mod inputs;
mod read_back;
mod recording;
mod remote_write;
mod response;
mod result_log;
mod routes;
mod store;
mod writes;
mod written;

pub use client::{ClientSettings, Credentials};
pub use response::RangeSeries;
pub use routes::{Endpoint, Relayed, Relays, Reply, Request};
pub use store::{Settings, Store, Stores};
pub(crate) use written::WrittenSeries;

use crate::Effects;
use evaluation::Evaluation;
use pipeline::node::{Call, RulesRequest};
use pipeline::rule_state::evaluation::Part;

impl Effects {
    pub(super) async fn call_rules(&self, call: &Call, request: &RulesRequest) {
        match request {
            RulesRequest::Evaluate { time, alert_series, previous } => {
                let task = (self.home.find_task)(&call.task);
                match task.as_ref().and_then(|task| task.rule_group()) {
                    Some(rules) => {
                        Evaluation { effects: self, call, rules, time: *time, previous, alert_series }
                            .run()
                            .await;
                    }
                    // The task has stopped, or this member has not started it yet.
                    None => drop(self.respond(call, true, Part::default().encode()).await),
                }
            }
            RulesRequest::End { time } => self.retire_series(&call.task, *time, |_| false),
        }
    }
}

/// Lets the other tasks of this thread move to another one, if the work is long.
fn compute<T>(is_long: bool, work: impl FnOnce() -> T) -> T {
    if is_long { tokio::task::block_in_place(work) } else { work() }
}
