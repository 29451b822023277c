//! Applies configuration overrides to a running member.

use super::Host;
use crate::options::ConfiguredServices;
use config::Overrides;
use limits::Failure;
use std::sync::Arc;

impl Host {
    /// Validates a section's overrides without applying them.
    pub fn try_overrides(&self, overrides: &Overrides, section: &str, element: &str) -> Result<(), Failure> {
        let place = format!("{section}/{element}");
        // Rejected overrides of other sections must not block changes to this one.
        let others = self.configuration.accepted(&overrides.only(|other| other != section), |_, _| ());
        let tried = others.and(overrides.only(|other| other == section));
        let (config, configured) = self.configuration.try_out(&tried, &place)?;
        let checked = self.replicated.deliverer.check_services(configured.services);
        let message = |why| config.without_secrets(format!("failed to update configuration {place}: {why}"));
        checked.map_err(message).map_err(Failure::Permanent)
    }

    /// Applies the committed overrides to tasks and alerts.
    pub fn update_configuration(&self) {
        let overrides = self.catalog().config_overrides().clone();
        let Some((config, configured)) = self.configuration.follow(&overrides) else { return };
        let before = self.unusable_services();
        let ConfiguredServices { server, services, influx, scalers } = configured;
        self.configuration.server.store(Arc::new(server));
        self.replicated.deliverer.replace_services(services);
        self.effects.scalers.store(Arc::new(scalers));

        if self.configuration.current.borrow().influxdb != config.influxdb {
            self.effects.influx.store(Arc::new(influx));
        }

        *self.configuration.unusable.lock() = None;
        self.configuration.current.send_replace(config);
        tracing::info!("the configuration has new overrides");
        self.log_unusable_since(&before);
    }
}
