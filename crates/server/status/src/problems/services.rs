//! A rule about alert services that a member's configuration makes unusable.

use super::format::{critical, list, span, warning};
use crate::{ClusterStatus, Problem, ServiceView, Subject};
use std::collections::BTreeMap;
use std::fmt::Display;

/// The problem that `servers` cannot use a service.
pub fn unusable(servers: &str, service: &ServiceView) -> Problem {
    let ServiceView { name, why, off, handlers } = service;
    let handlers = list(handlers, "and");

    if *off {
        warning(
            format!("{servers} drops the alerts for {handlers}: {why}"),
            format!("enable {name}, or remove it from these tasks and topics"),
        )
    } else if handlers.is_empty() {
        critical(
            Subject::ServiceUnusable(name.clone()),
            format!("{servers} cannot use {name}: {why}"),
            "fix its settings or the file that they refer to",
        )
    } else {
        critical(
            Subject::ServiceUnusable(name.clone()),
            format!("{servers} cannot send the alerts for {handlers}: {name}: {why}"),
            "fix its settings or the file that they refer to; the alerts stay queued for a day",
        )
    }
}

/// The problem that `member` cannot connect to a receiver that others reach. `address` is an absolute path if the member lacks
/// the file with the receiver's secret. `handlers` are named by topic and ID.
pub fn unreachable(member: &str, address: &str, handlers: &[(impl Display, impl Display)]) -> Problem {
    let handlers: Vec<String> = handlers.iter().map(|(topic, id)| format!("{topic}/{id}")).collect();
    if address.starts_with('/') {
        return warning(
            format!("{member} cannot read {address}: other members deliver for {}", list(&handlers, "and")),
            format!("provide the file on {member}, or apply the routing tree with the current secret"),
        );
    }
    warning(
        format!("{member} cannot connect to {address}: other members deliver for {}", list(&handlers, "and")),
        format!("check the DNS, routes, proxy and firewall of {member}"),
    )
}

/// The problem that the notifications of `receiver` have been failing for `seconds`.
pub fn failing(receiver: &str, seconds: i64, error: &str) -> Problem {
    let problem = warning(
        format!("{receiver} has been failing for {}: {error}", span(seconds)),
        "check the receiver and its settings; kapacitor alerts lists what was not delivered",
    );
    problem.about(Subject::ReceiverFailing)
}

pub(super) fn services(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let mut members: BTreeMap<&ServiceView, Vec<&str>> = BTreeMap::new();
    for member in &status.members {
        for service in &member.unusable_services {
            members.entry(service).or_default().push(status.name(&member.id));
        }
    }
    found.extend(members.iter().map(|(service, names)| unusable(&list(names, "and"), service)));
}
