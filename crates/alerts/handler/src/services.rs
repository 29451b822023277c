//! What handlers are built from: the configuration, and the clients and connections that they share.

use crate::charts::ChartSource;
use crate::connections::{kafka, mqtt};
use crate::destination::Destinations;
use crate::http::{Clients, Endpoints};
use crate::links::Links;
use crate::mail::Mailer;
use crate::origins::MessageTemplates;
use arc_swap::ArcSwapOption;
use config::Config;
use routing::Routes;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

#[derive(Debug, Default)]
pub struct Services {
    /// The kinds in `-disable-handlers`, which may also list `sideload`.
    pub disabled: BTreeSet<String>,
    pub config: Arc<Config>,
    /// URL of this member's API. Notifications that always have a link use it unless `external-url` is set.
    pub url: String,
    /// Named receivers of `post` (`[[httppost]]`).
    pub endpoints: Endpoints,
    pub clients: Clients,
    pub destinations: Destinations,
    pub messages: MessageTemplates,
    pub charts: ChartSource,
    pub mailer: Mailer,
    pub kafka: kafka::Clusters,
    pub mqtt: mqtt::Brokers,
    /// The server's own files and directories, which no handler may write to.
    pub own_paths: Vec<PathBuf>,
    /// The routing tree, which has the settings of its receivers.
    pub routes: Arc<ArcSwapOption<Routes>>,
}

impl Services {
    pub(crate) fn links(&self) -> Links {
        Links::new(&self.config)
    }
}
