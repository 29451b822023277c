//! The topics that belong to a task.

use alert_types::HandlerSpec;
use pipeline::Task;
use pipeline::task::AlertTopics;

/// The task's anonymous topics with their handlers.
pub fn topics(task: &Task) -> impl Iterator<Item = (&str, Vec<HandlerSpec>)> {
    task.alerts.iter().filter_map(|alert| Some((alert.anonymous.as_deref()?, specs(alert).collect())))
}

/// The handlers of an alert's anonymous topic. They are numbered, because a script may attach two of a kind.
pub fn specs(alert: &AlertTopics) -> impl Iterator<Item = HandlerSpec> {
    alert.handlers.iter().enumerate().map(|(number, handler)| {
        HandlerSpec::new(&format!("{}{number}", handler.kind), handler.kind, handler.options.clone())
    })
}
