//! Finds the services that cannot send alerts with the current configuration: a file may be gone, or a service may have
//! been removed or disabled since its handlers were accepted.

use crate::client::{BuildResult, unusable};
use crate::kapacitor::find;
use crate::{BuildError, Handlers, KINDS, ServiceProblem, hosts, service_test};
use alert_types::HandlerSpec;
use serde_json::json;
use std::collections::BTreeSet;

/// A service's section in the configuration, or the kind of handlers that have none.
pub type Service = &'static str;

impl Handlers {
    /// The handler of a definition that was accepted before. If it cannot work now, its attempts fail and are repeated.
    pub(crate) fn accepted(&self, spec: &HandlerSpec) -> BuildResult {
        let is_routed = *spec.kind == *alert_types::RECEIVER;
        let built =
            if is_routed { crate::alertmanager::build(spec, self.services()) } else { self.build(spec) };
        match built {
            Err(error @ BuildError::Disabled(_)) => Err(error),
            Err(error) => unusable(error.to_string()),
            built => built,
        }
    }

    /// The service that a handler needs and cannot use.
    pub fn unusable(&self, spec: &HandlerSpec) -> Option<(Service, ServiceProblem)> {
        let refused = || hosts::refused_address(spec).map(|why| ServiceProblem { why, is_off: false });
        let unusable = match self.accepted(spec) {
            Ok(handler) => handler.unusable().cloned().or_else(refused)?,
            Err(disabled) => ServiceProblem { why: disabled.to_string(), is_off: true },
        };
        let kind = find(&spec.kind).ok()?;
        Some((if kind.section.is_empty() { kind.name } else { kind.section }, unusable))
    }

    /// Services that are enabled but cannot be used, whether a handler needs them or not.
    pub fn broken_services(&self) -> BTreeSet<(Service, ServiceProblem)> {
        let sections = self.config().shown();
        let mut broken = BTreeSet::new();
        for kind in KINDS.iter().filter(|kind| !kind.section.is_empty()) {
            for element in sections.get(kind.section).into_iter().flatten() {
                // Where there are several, the first option of the test names one.
                let option = if element.name.is_empty() { None } else { kind.test.first() };
                let options = option.map(|(option, ..)| ((*option).to_owned(), json!(element.name)));
                let test =
                    service_test::delivery(self.config(), kind.section, &options.into_iter().collect(), 0);
                let found = test.and_then(Result::ok).and_then(|test| self.unusable(&test.handler));
                broken.extend(found.filter(|(_, unusable)| !unusable.is_off));
            }
        }
        broken
    }
}
