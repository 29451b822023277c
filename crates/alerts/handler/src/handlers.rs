//! Builds handlers from their definitions, with the current services.

use crate::client::BuildResult;
use crate::kapacitor::{HandlerKind, KINDS, find, kafka, mqtt};
use crate::options::CheckedOptions;
use crate::{BuildError, Services, service_test, settings};
use alert_types::HandlerSpec;
use config::Config;
use serde_json::Map;

#[derive(Debug, Default)]
pub struct Handlers {
    services: Services,
}

/// Builds the handler that tests a service, unless it has none.
fn build_test(handlers: &Handlers, kind: &HandlerKind) -> Result<(), BuildError> {
    match service_test::delivery(handlers.config(), kind.section, &Map::new(), 0) {
        Some(Ok(delivery)) => handlers.build(&delivery.handler).map(drop),
        Some(Err(why)) => Err(BuildError::Invalid(why)),
        None => Ok(()),
    }
}

impl Handlers {
    pub fn new(services: Services) -> Handlers {
        Handlers { services }
    }

    /// `sideload` can be disabled, too: it is a node, but it reads files as `log` writes them.
    pub fn is_disabled(&self, kind: &str) -> bool {
        self.services.disabled.contains(kind)
    }

    pub fn config(&self) -> &Config {
        &self.services.config
    }

    pub(crate) fn services(&self) -> &Services {
        &self.services
    }

    /// Handlers with other services. Connections whose settings are the same stay.
    pub fn with(&self, mut services: Services) -> Handlers {
        let before = &self.services;
        let now = services.config.clone();
        services.destinations = before.destinations.clone();
        services.messages = before.messages.clone();
        services.charts = before.charts.clone();
        services.routes = before.routes.clone();

        if before.config.smtp == now.smtp {
            services.mailer = before.mailer.clone();
        }
        if before.config.kafka == now.kafka {
            services.kafka = before.kafka.clone();
        }
        if before.config.mqtt == now.mqtt {
            services.mqtt = before.mqtt.clone();
        }
        Handlers::new(services)
    }

    /// Fails if a service that was usable `before` cannot be used with its new settings.
    pub fn check(&self, before: &Handlers) -> Result<(), BuildError> {
        let config = self.config();
        let old = before.config();
        if config.kafka != old.kafka {
            kafka::check(&self.services)?;
        }
        if config.mqtt != old.mqtt {
            mqtt::check(&self.services)?;
        }

        let mut worked = KINDS.iter().filter(|kind| build_test(before, kind).is_ok());
        worked.try_for_each(|kind| build_test(self, kind))
    }

    /// The methods of scripts that need no options, because the configuration has all of them.
    pub fn ready_methods(&self) -> Vec<&'static str> {
        let is_ready = |kind: &&&HandlerKind| {
            settings::is_on(self.config(), kind.section, "enabled")
                && self.build(&HandlerSpec::new("ready", kind.name, Map::new())).is_ok()
        };
        KINDS.iter().filter(is_ready).filter_map(|kind| Some(kind.method.as_ref()?.name)).collect()
    }

    /// Checks a definition and builds its handler, without side effects. The definition of a disabled kind is checked
    /// too, because it is still stored.
    pub fn build(&self, spec: &HandlerSpec) -> BuildResult {
        let kind = find(&spec.kind)?;
        let invalid = |error: alert_types::DefinitionError| BuildError::Invalid(error.to_string());
        let mut given = spec.options.clone();

        // These options are for the planner, and the kind would reject them as unknown.
        if kind.method.is_some() {
            let planner_options = [alert_types::REPEAT_INTERVAL, alert_types::CATCH_UP];
            given.retain(|name, _| !planner_options.iter().any(|option| name.eq_ignore_ascii_case(option)));
        }

        let options = CheckedOptions::check(kind.name, kind.config, kind.options, &given)?;
        alert_types::Role::of(spec).map_err(invalid)?;
        alert_types::role::repeat_interval(spec).map_err(invalid)?;
        alert_types::catches_up(spec).map_err(invalid)?;

        let handler = (kind.build)(&options, &self.services)?;
        if self.is_disabled(kind.name) {
            return Err(BuildError::Disabled(kind.name.to_owned()));
        }
        Ok(handler)
    }
}
