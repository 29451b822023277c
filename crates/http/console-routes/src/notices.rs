//! Finds the problems for the banner: those of the cluster, failing receivers and failing tasks.

use super::tasks;
use alerting::{Alerting, Topic};
use api::Server;
use console_pages::frame::Notice;
use engine::status::{Severity, Subject};
use model::Name;
use std::sync::Arc;

/// Names in one notice.
const NAMES_MAX: usize = 3;

pub async fn find(own: Arc<Server>) -> Vec<Notice> {
    let server = own.clone().for_reading();
    let (status, tasks) = tokio::join!(own.engine.cluster_status(), tasks::failing(&server));

    // Failing receivers have a notice of their own.
    let open = status
        .problems
        .iter()
        .filter(|problem| !problem.is_informational && problem.subject != Some(Subject::ReceiverFailing));

    // Neither a trial nor another problem may hide the other.
    let trial = if own.engine.deliverer.gate().is_closed() { own.engine.trial_problem() } else { None };
    let others = open.filter(|problem| Some(*problem) != trial.as_ref());
    let worst = others.min_by_key(|problem| problem.severity != Severity::Critical);

    let cluster = trial.iter().chain(worst).map(|problem| Notice {
        is_critical: problem.severity == Severity::Critical || Some(problem) == trial.as_ref(),
        text: problem.what.clone(),
        page: "/console/cluster",
    });

    let catalog = server.engine.catalog();
    let health = catalog.alerting().health(engine::clock::wall());
    let failing = health.into_iter().filter(|((topic, handler), health)| {
        health.error().is_some() && is_in_use(catalog.alerting(), topic, handler)
    });
    let receivers: Vec<String> = failing
        .map(|((topic, handler), _)| insight::names::receiver(catalog.alerting(), topic, handler))
        .collect();
    let lists = [
        ("Failing receivers", receivers, "/console/receivers"),
        ("Failing tasks", tasks, "/console/tasks?state=failed"),
    ];

    let lists = lists.into_iter().filter(|(_, names, _)| !names.is_empty()).map(|(what, names, page)| {
        let (named, more) = names.split_at(names.len().min(NAMES_MAX));
        let more = if more.is_empty() { String::new() } else { format!(" and {} more", more.len()) };
        Notice { is_critical: false, text: format!("{what}: {}{more}", named.join(", ")), page }
    });
    cluster.chain(lists).collect()
}

/// The queue of a deleted handler or task is still retried, but is no reason for a notice on every page.
fn is_in_use(alerting: &Alerting, topic: &Name, handler: &Name) -> bool {
    alerting.handler(topic, handler).is_some() && alerting.topics.get(topic).is_none_or(Topic::is_open)
}
