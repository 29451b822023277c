//! The options that can be reconfigured at runtime.

use config::Config;
use effects::clusters::Clusters;
use effects::scale::Scalers;
use handler::Services;
use limits::Failure;
use pipeline::Server;
use std::sync::Arc;

/// The part of the configuration that tasks and alerts use. It may change while the server runs.
pub struct ConfiguredServices {
    pub server: Server,
    pub services: Services,
    pub influx: Clusters,
    pub scalers: Scalers,
}

type BuildFn = dyn Fn(&Config, &Server) -> Result<ConfiguredServices, Failure> + Send + Sync;

/// Builds the services that a configuration describes.
#[derive(Clone)]
pub struct ServiceFactory(Arc<BuildFn>);

impl ServiceFactory {
    pub fn new(
        make: impl Fn(&Config, &Server) -> Result<ConfiguredServices, Failure> + Send + Sync + 'static,
    ) -> ServiceFactory {
        ServiceFactory(Arc::new(make))
    }

    pub fn call(&self, config: &Config, server: &Server) -> Result<ConfiguredServices, Failure> {
        (self.0)(config, server)
    }
}

impl std::fmt::Debug for ServiceFactory {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ServiceFactory").finish_non_exhaustive()
    }
}
