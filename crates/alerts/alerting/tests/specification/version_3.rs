//! The commands that a member of cluster version 3 proposed, to build the states that an upgrade converts.

use alerting::record::SelectedAlert;
use catalog::{Catalog, Command, OutboxLimits};
use model::{Level, Name, Time};

/// The equivalent of a command in version 3.
pub fn proposal(command: Command) -> Command {
    match command {
        Command::AcknowledgeSelected { alerts, author, comment, now } => {
            Command::Acknowledge { alerts: without_sources(alerts), author, comment, now }
        }
        Command::ResolveSelected { alerts, author, comment, now, limits } => {
            Command::Resolve { alerts: without_sources(alerts), author, comment, now, limits }
        }
        other => other,
    }
}

fn without_sources(alerts: Vec<SelectedAlert>) -> Vec<(Name, Name, Level)> {
    alerts.into_iter().map(|alert| (alert.topic, alert.id, alert.level)).collect()
}

/// A command for every timer. Version 3 ignores those that are not due.
pub fn timers(catalog: &Catalog, now: Time, limits: OutboxLimits) -> Vec<Command> {
    let windows = catalog.alerting().outbox.windows.keys().cloned();
    let mut commands: Vec<_> =
        windows.map(|(topic, handler)| Command::CloseWindow { topic, handler, now, limits }).collect();

    commands.push(Command::Reconcile { now, limits });
    if let Some(routes) = catalog.routes() {
        commands.push(Command::FlushGroups { intervals: routes.intervals_at(now), now, limits });
    }
    commands
}
