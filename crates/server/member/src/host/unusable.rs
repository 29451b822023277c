//! Finds the services that cannot deliver with this member's configuration, and the handlers that need them.

use super::Host;
use alert_types::HandlerSpec;
use handler::{Service, ServiceProblem};
use model::Name;
use status::{ServiceView, problems};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Maximum handlers listed per service.
pub const HANDLERS_MAX: usize = 100;

/// The interval between searches is at least this multiple of a search's duration.
const SEARCH_INTERVAL_FACTOR: u32 = 100;

const SEARCH_INTERVAL_MIN: Duration = Duration::from_secs(1);

impl Host {
    /// Sorted by name.
    pub fn unusable_services(&self) -> Vec<ServiceView> {
        let mut last = self.configuration.unusable.lock();
        let begun = Instant::now();
        if let Some((services, next)) = &*last
            && begun < *next
        {
            return services.clone();
        }

        let services = self.search_unusable();
        let next = Instant::now() + (begun.elapsed() * SEARCH_INTERVAL_FACTOR).max(SEARCH_INTERVAL_MIN);
        last.insert((services, next)).0.clone()
    }

    fn search_unusable(&self) -> Vec<ServiceView> {
        let deliverer = &self.replicated.deliverer;
        let mut found: BTreeMap<(Service, ServiceProblem), Vec<String>> =
            deliverer.broken_services().into_iter().map(|broken| (broken, Vec::new())).collect();
        for (topic, spec) in self.handlers() {
            if let Some(unusable) = deliverer.unusable(&spec) {
                let handlers = found.entry(unusable).or_default();
                if handlers.len() < HANDLERS_MAX {
                    handlers.push(format!("{topic}/{}", spec.id));
                }
            }
        }

        let services = found.into_iter().map(|((name, ServiceProblem { why, is_off }), handlers)| {
            ServiceView { name: name.to_owned(), why, off: is_off, handlers }
        });
        self.configuration.refused().into_iter().chain(services).collect()
    }

    /// The handlers of all open topics.
    pub fn handlers(&self) -> Vec<(Name, Arc<HandlerSpec>)> {
        let catalog = self.catalog();
        let topics = catalog.topics().flat_map(|(name, topic)| {
            topic.handlers().iter().map(|handler| (name.clone(), handler.spec.clone()))
        });
        topics.collect()
    }

    /// Logs what has become unusable since `before`, and returns it.
    pub fn log_unusable_since(&self, before: &[ServiceView]) -> Vec<ServiceView> {
        let mut services = self.unusable_services();
        services.retain(|service| !before.contains(service));
        for service in &services {
            let problem = problems::services::unusable("this server", service);
            tracing::error!(service = service.name, advice = problem.advice, "{}", problem.what);
        }
        services
    }
}
