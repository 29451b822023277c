//! Side effects of catalog commands other than deliveries: updates handlers in the deliverer, corrects the counts of
//! inhibited alerts, and warns about failing match expressions and cycles between topics.

use crate::catalog_lock::CatalogLock;
use alert_types::Role;
use alerting::{Decision, Disposition, Verdict};
use catalog::Command;
use handler::Deliverer;
use limits::LogThrottle;
use model::{Level, Name};
use parking_lot::Mutex;
use pipeline::task::Task;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// Maximum log lines per second about failing match expressions.
const LINES_MAX: u32 = 20;

/// Maximum handlers remembered so that each cycle is logged once.
const CYCLES_MAX: usize = 1000;

#[derive(Default)]
pub struct ChangedHandlers {
    /// Topics whose handlers may have changed.
    topics: Vec<Name>,
    /// Topic and ID of each removed handler.
    removed: Vec<(Name, Name)>,
}

impl ChangedHandlers {
    pub fn note(&mut self, command: &Command) {
        match command {
            Command::SetTopicHandlers { topic, .. } => self.topics.push(topic.clone()),
            Command::StartTask { topics, .. } => {
                self.topics.extend(topics.iter().map(|(topic, _)| topic.clone()));
            }
            Command::UpdateTemplate { update, .. } => {
                let starts = update.tasks.iter().filter_map(|task| task.start.as_ref());
                let topics = starts.flat_map(|start| &start.topics);
                self.topics.extend(topics.map(|(topic, _)| topic.clone()));
            }
            Command::ReplaceHandler { topic, id, handler, .. } => {
                if *id != handler.id {
                    self.removed.push((topic.clone(), id.clone()));
                }
                self.topics.push(topic.clone());
            }
            Command::DeleteHandler { topic, id, .. } => self.removed.push((topic.clone(), id.clone())),
            _ => {}
        }
    }

    /// Redirects queued deliveries to the handlers' new definitions.
    pub fn execute(self, catalog: &CatalogLock, deliverer: &Deliverer) {
        for (topic, id) in &self.removed {
            deliverer.retire_handler(topic, id);
        }

        if self.topics.is_empty() {
            return;
        }

        let catalog = catalog.read();
        for name in &self.topics {
            let handlers = catalog.topic(name).map_or_default(alerting::Topic::handlers);
            for handler in handlers.iter().filter(|handler| matches!(handler.role, Role::Deliver)) {
                deliverer.redefine(name, &handler.spec);
            }
        }
    }
}

/// The positions of a command's inhibited events.
pub fn inhibited(decisions: &[Decision]) -> Vec<u32> {
    let decisions = decisions.iter().enumerate();
    let held = decisions.filter(|(_, decision)| decision.reason == Disposition::Inhibited);
    held.map(|(at, _)| at as u32).collect()
}

/// Recounts a triggered event as inhibited, on the member that counted it.
pub fn count_inhibited(task: Option<&Task>, node: &str, level: Level) {
    // A task that has stopped has no statistics left.
    let Some(task) = task else { return };
    if let Some(at) = task.names.iter().position(|name| **name == *node) {
        pipeline::nodes::alert::count_inhibited(task.stats(at), level);
    }
}

/// Rate-limited warnings about misconfigured handlers.
#[derive(Default)]
pub struct HandlerWarnings(Mutex<WarningState>);

struct WarningState {
    throttle: LogThrottle,
    cycles: BTreeSet<(Name, Name)>,
}

impl Default for WarningState {
    fn default() -> WarningState {
        WarningState {
            throttle: LogThrottle::new(LINES_MAX, Duration::from_secs(1)),
            cycles: BTreeSet::new(),
        }
    }
}

impl HandlerWarnings {
    /// Logs the problems in `decisions`, for the topics that this member owns.
    pub fn log(&self, decisions: &[Decision], mine: impl Fn(&Name) -> bool) {
        for topic in decisions.iter().flat_map(|decision| &decision.topics) {
            for (handler, verdict) in &topic.handlers {
                let is_problem = match verdict {
                    Verdict::Published { again, .. } => !again.is_empty(),
                    other => matches!(other, Verdict::MatchFailed(_) | Verdict::Cycle),
                };
                if is_problem && mine(&topic.topic) {
                    self.log_problem(&topic.topic, &handler.id, verdict);
                }
            }
        }
    }

    fn log_problem(&self, topic: &Name, handler: &Name, verdict: &Verdict) {
        let mut state = self.0.lock();
        match verdict {
            Verdict::MatchFailed(error) if state.may_log() => {
                tracing::error!(service = "alert", %handler, %topic, err = error, "failed to evaluate match expression");
            }
            Verdict::Published { again, .. } if state.is_new_cycle(topic, handler) => {
                let again: Vec<&str> = again.iter().map(|topic| &**topic).collect();
                tracing::warn!(service = "alert", %handler, %topic, again = again.join(","), "a handler publishes events to topics that already have them; each topic accepts an event once. Do the handlers of these topics publish in a cycle?");
            }
            Verdict::Cycle if state.is_new_cycle(topic, handler) => {
                tracing::warn!(service = "alert", %handler, %topic, "an aggregate receives its own events and ignores them. Change its topic, or give it a match expression");
            }
            _ => {}
        }
    }
}

impl WarningState {
    fn may_log(&mut self) -> bool {
        let suppressed = self.throttle.due(Instant::now());
        if let Some(lines @ 1..) = suppressed {
            tracing::warn!(lines, "log lines about match expressions suppressed: too many per second");
        }
        suppressed.is_some()
    }

    fn is_new_cycle(&mut self, topic: &Name, handler: &Name) -> bool {
        self.cycles.len() < CYCLES_MAX && self.cycles.insert((topic.clone(), handler.clone()))
    }
}
