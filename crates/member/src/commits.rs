//! Follow-ups of catalog commands besides deliveries: redefines handlers at the deliverer, corrects the
//! counts of inhibited alerts, and warns operators of broken match expressions and of circles between topics.

use alert::{Decision, Reason, Role, Verdict};
use catalog::{Catalog, Command};
use handler::Deliverer;
use limits::LogThrottle;
use model::{Level, Name};
use parking_lot::{Mutex, RwLock};
use pipeline::task::Task;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// Match expressions that fail are told so often a second at most.
const LINES_MAX: u32 = 20;

/// Handlers whose circles are remembered, so that each is told once.
const CIRCLES_MAX: usize = 1000;

/// Handlers that commands touched.
#[derive(Default)]
pub struct ChangedHandlers {
    /// Topics whose handlers may be others now.
    topics: Vec<Name>,
    /// Handlers that are gone: topic, id.
    gone: Vec<(Name, Name)>,
}

impl ChangedHandlers {
    /// Notes what a command touches.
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
                    self.gone.push((topic.clone(), id.clone()));
                }
                self.topics.push(topic.clone());
            }
            Command::DeleteHandler { topic, id, .. } => self.gone.push((topic.clone(), id.clone())),
            _ => {}
        }
    }

    /// Lets what waits for the handlers go where they lead now.
    pub fn carry_out(self, catalog: &RwLock<Catalog>, deliverer: &Deliverer) {
        for (topic, id) in &self.gone {
            deliverer.retire_handler(topic, id);
        }
        if self.topics.is_empty() {
            return;
        }
        let catalog = catalog.read_recursive();
        for name in &self.topics {
            let handlers = catalog.topic(name).map(alert::Topic::handlers).unwrap_or_default();
            for handler in handlers.iter().filter(|handler| matches!(handler.role, Role::Deliver)) {
                deliverer.redefine(name, &handler.spec);
            }
        }
    }
}

/// Which events of a command are held back, by their places.
pub fn inhibited(decisions: &[Decision]) -> Vec<u32> {
    let decisions = decisions.iter().enumerate();
    let held = decisions.filter(|(_, decision)| decision.reason == Reason::Inhibited);
    held.map(|(at, _)| at as u32).collect()
}

/// Takes back that an alert's event was counted as triggered, on the member that counted it.
pub fn count_inhibited(task: Option<&Task>, node: &str, level: Level) {
    // A task that stopped in the meantime has taken its figures along.
    let Some(task) = task else { return };
    if let Some(at) = task.names.iter().position(|name| **name == *node) {
        pipeline::nodes::alert::count_inhibited(task.stats(at), level);
    }
}

/// Tells what is wrong with handlers, so often as is of use.
#[derive(Default)]
pub struct HandlerWarnings(Mutex<Told>);

struct Told {
    throttle: LogThrottle,
    circles: BTreeSet<(Name, Name)>,
}

impl Default for Told {
    fn default() -> Told {
        Told { throttle: LogThrottle::new(LINES_MAX, Duration::from_secs(1)), circles: BTreeSet::new() }
    }
}

impl HandlerWarnings {
    /// Tells what decisions show, of the topics that are this member's to tell of.
    pub fn tell(&self, decisions: &[Decision], mine: impl Fn(&Name) -> bool) {
        for topic in decisions.iter().flat_map(|decision| &decision.topics) {
            for (handler, verdict) in &topic.offer.handlers {
                let fine = match verdict {
                    Verdict::Notify
                    | Verdict::Suppressed
                    | Verdict::Superseded
                    | Verdict::Acknowledged
                    | Verdict::NoMatch => true,
                    Verdict::Published { again, .. } => again.is_empty(),
                    Verdict::MatchFailed(_) | Verdict::Circle => false,
                };
                if !fine && mine(&topic.topic) {
                    self.complain(&topic.topic, &handler.id, verdict);
                }
            }
        }
    }

    fn complain(&self, topic: &Name, handler: &Name, verdict: &Verdict) {
        let mut told = self.0.lock();
        match verdict {
            Verdict::MatchFailed(error) => {
                if told.may_tell() {
                    tracing::error!(service = "alert", %handler, %topic, err = error, "failed to evaluate match expression");
                }
            }
            Verdict::Published { again, .. } => {
                if told.is_new_circle(topic, handler) {
                    let again: Vec<&str> = again.iter().map(|topic| &**topic).collect();
                    tracing::warn!(service = "alert", %handler, %topic, again = again.join(","), "a handler publishes events to topics that already have them; each topic accepts an event once. Do the handlers of these topics publish in a cycle?");
                }
            }
            Verdict::Circle => {
                if told.is_new_circle(topic, handler) {
                    tracing::warn!(service = "alert", %handler, %topic, "an aggregate receives its own events and ignores them. Change its topic, or give it a match expression");
                }
            }
            Verdict::Notify
            | Verdict::Suppressed
            | Verdict::Superseded
            | Verdict::Acknowledged
            | Verdict::NoMatch => {}
        }
    }
}

impl Told {
    fn may_tell(&mut self) -> bool {
        let suppressed = self.throttle.due(Instant::now());
        if let Some(lines @ 1..) = suppressed {
            tracing::warn!(lines, "log lines about match expressions suppressed: too many per second");
        }
        suppressed.is_some()
    }

    fn is_new_circle(&mut self, topic: &Name, handler: &Name) -> bool {
        self.circles.len() < CIRCLES_MAX && self.circles.insert((topic.clone(), handler.clone()))
    }
}
