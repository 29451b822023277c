//! Finds what alerts cannot be sent through as the server is configured now: a file may be gone, or a service removed or
//! switched off since the handlers that need it were accepted.

use crate::handlers::{Built, Handlers, find};
use crate::web::unusable;
use crate::{Error, KINDS, service_test};
use alert_types::HandlerSpec;
use serde_json::json;
use std::collections::BTreeSet;

/// Why a service cannot send anything.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unusable {
    pub why: String,
    /// It is switched off. Alerts wait for a service that is broken, but not for this one.
    pub is_off: bool,
}

/// The table of a service in the configuration, or the kind of handlers that have none.
pub type Service = &'static str;

impl Handlers {
    /// The handler of a definition that was accepted before. If it cannot work now, its attempts fail and are repeated.
    pub(crate) fn accepted(&self, spec: &HandlerSpec) -> Built {
        let is_routed = *spec.kind == *alert_types::RECEIVER;
        match if is_routed { crate::receivers::build(spec, self.services()) } else { self.build(spec) } {
            Err(error @ Error::Disabled(_)) => Err(error),
            Err(error) => unusable(error.to_string()),
            built => built,
        }
    }

    /// The service that a handler needs and cannot use.
    pub fn unusable(&self, spec: &HandlerSpec) -> Option<(Service, Unusable)> {
        let unusable = match self.accepted(spec) {
            Ok(handler) => handler.unusable()?.clone(),
            Err(disabled) => Unusable { why: disabled.to_string(), is_off: true },
        };
        let kind = find(&spec.kind).ok()?;
        Some((if kind.table.is_empty() { kind.name } else { kind.table }, unusable))
    }

    /// Services that are switched on and cannot be used, whether a handler needs them or not.
    pub fn broken_services(&self) -> BTreeSet<(Service, Unusable)> {
        let sections = self.config().shown();
        let mut broken = BTreeSet::new();
        for kind in KINDS.iter().filter(|kind| !kind.table.is_empty()) {
            for element in sections.get(kind.table).into_iter().flatten() {
                // Where there are several, the first option of the test names one.
                let option = kind.test.first().filter(|_| !element.name.is_empty());
                let options = option.map(|(option, ..)| ((*option).to_owned(), json!(element.name)));
                let test =
                    service_test::delivery(self.config(), kind.table, &options.into_iter().collect(), 0);
                let found = test.and_then(Result::ok).and_then(|test| self.unusable(&test.handler));
                broken.extend(found.filter(|(_, unusable)| !unusable.is_off));
            }
        }
        broken
    }
}
