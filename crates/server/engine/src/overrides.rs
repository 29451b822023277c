//! Changes of the configuration through the API.

use crate::engine::Engine;
use crate::error::TaskError;
use catalog::Command;
use config::{Change, Config};
use member::host::queries::TryOverrides;
use pipeline::Server;
use serde_json::Value;
use status::ServiceView;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::block_in_place;

/// How long to wait for tasks to restart with a change. The restarts continue in the background.
const RESTART_TIMEOUT: Duration = Duration::from_secs(5);

impl Engine {
    /// The effective configuration and its later changes.
    pub fn configuration(&self) -> watch::Receiver<Arc<Config>> {
        self.host.configuration.current.subscribe()
    }

    /// The configuration with all committed overrides. `None` if the API may not change it.
    pub fn overridden_config(&self) -> Option<Config> {
        let configuration = &self.host.configuration;
        let overrides = configuration.overrides(self.catalog().config_overrides())?;
        let accepted = configuration.base.with(&overrides);
        Some(accepted.unwrap_or_else(|_| Config::clone(&configuration.current.borrow())))
    }

    /// Whether an element of the configuration exists and already has these options, from a file or an override.
    pub fn has_options(&self, section: &str, element: &str, options: BTreeMap<String, Value>) -> bool {
        let configuration = &self.host.configuration;
        let overrides = configuration.overrides(self.catalog().config_overrides()).unwrap_or_default();
        overrides.has_options(&configuration.base, section, element, options)
    }

    /// Changes the overrides of a section, if all live members accept the result. As in Kapacitor, a service can be removed
    /// or disabled while handlers need it. Returns the services that have become unusable on this member.
    pub async fn override_config(
        &self,
        section: &str,
        element: Option<&str>,
        change: Change,
    ) -> Result<Vec<ServiceView>, TaskError> {
        let configuration = &self.host.configuration;
        let server = configuration.server.load_full();
        let unusable_before = self.host.unusable_services();
        let guard = self.changing.lock().await;
        let replicated = self.catalog().config_overrides().clone();
        let mut overrides = configuration.overrides(&replicated).unwrap_or_default();
        let old_sizes: Vec<(String, usize)> = overrides.sizes().collect();

        overrides.change(&configuration.base, section, element, change).map_err(TaskError::Invalid)?;
        let before = old_sizes.iter().map(|(_, bytes)| bytes).sum();
        let now = overrides.sizes().map(|(_, bytes)| bytes).sum();
        self.check_memory(limits::Share::Overrides, old_sizes.into_iter(), before, now)?;

        let element = element.unwrap_or_default();
        block_in_place(|| self.host.try_overrides(&overrides, section, element))?;
        let json = serde_json::to_string(&overrides).map_err(TaskError::invalid)?;
        let call = TryOverrides {
            overrides: json.clone(),
            section: section.to_owned(),
            element: element.to_owned(),
        };

        if let Some(why) = self.membership.call_all(&call).await.values().flatten().next() {
            return Err(TaskError::Invalid(why));
        }

        self.enforce(Command::SetConfigOverrides { before: replicated.revision, json }).await?;
        drop(guard);
        let nodes = nodes_that_read(&server, &configuration.server.load());
        if let Some(engine) = self.weak.upgrade()
            && !nodes.is_empty()
        {
            let restarted = tokio::spawn(async move { engine.restart_tasks_with(&nodes).await });
            let _ = tokio::time::timeout(RESTART_TIMEOUT, restarted).await;
        }

        let mut unusable = self.host.unusable_services();
        unusable.retain(|service| !unusable_before.contains(service));
        Ok(unusable)
    }
}

/// The kinds of nodes that depend on the changed settings.
fn nodes_that_read(before: &Server, now: &Server) -> Vec<&'static str> {
    let mut nodes = Vec::new();
    if before.endpoints != now.endpoints {
        nodes.extend(["httpPost", "sideload"]);
    }
    if before.namespaces != now.namespaces {
        nodes.push("k8sAutoscale");
    }
    if before.global_handlers != now.global_handlers {
        nodes.push("alert");
    }
    nodes
}
