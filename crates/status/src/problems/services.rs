//! A rule about alert services that a member's configuration makes unusable.

use super::format::{critical, list, warning};
use crate::{ClusterStatus, Problem, ServiceView};
use std::collections::BTreeMap;

/// The problem that `servers` cannot use a service.
pub fn unusable(servers: &str, service: &ServiceView) -> Problem {
    let ServiceView { name, why, off, handlers } = service;
    let handlers = list(handlers, "and");
    match (*off, handlers.is_empty()) {
        (true, _) => warning(
            format!("{servers} drops the alerts for {handlers}: {why}"),
            format!("enable {name}, or remove it from these tasks and topics"),
        ),
        (false, true) => critical(
            format!("{servers} cannot use {name}: {why}"),
            "fix its settings or the file that they refer to",
        ),
        (false, false) => critical(
            format!("{servers} cannot send the alerts for {handlers}: {name}: {why}"),
            "fix its settings or the file that they refer to; the alerts stay queued for a day",
        ),
    }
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
