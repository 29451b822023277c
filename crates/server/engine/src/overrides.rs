//! Changes of the configuration through the API.

use crate::engine::Engine;
use crate::error::TaskError;
use alert_types::HandlerSpec;
use catalog::Command;
use config::{Change, Config, Overrides};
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

        let previous = overrides.clone();
        overrides.change(&configuration.base, section, element, change).map_err(TaskError::Invalid)?;
        self.check_handler_secrets(&previous, &overrides)?;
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

    /// Fails if new overrides would send the secret of a topic handler to another host, or a secret of the configuration to
    /// the host of a handler. The secrets in scripts are not hidden from the API's users.
    fn check_handler_secrets(&self, before: &Overrides, after: &Overrides) -> Result<(), TaskError> {
        let file = &self.host.configuration.base;
        let before = file.with_readable(before);
        let after = file.with_readable(after);
        for (name, topic) in self.catalog().topics() {
            for alert_types::Handler { spec, defined, .. } in topic.handlers() {
                let id = &spec.id;
                if *defined && handler::moves_secret(spec, file, &before, &after) {
                    return Err(TaskError::Invalid(format!(
                        "handler {name}/{id} has a secret that is stored for the present address: remove the secret \
                         first and set it again afterwards, or change the address in the configuration file"
                    )));
                }

                let known = handler::borrowed_secrets(spec, &before);
                let mut borrowed = handler::borrowed_secrets(spec, &after).into_iter();
                if let Some(option) = borrowed.find(|option| !known.contains(option)) {
                    return Err(TaskError::Invalid(format!(
                        "handler {name}/{id} would send this {option} to its own url, which has another host: \
                         set the option {option} in the handler first"
                    )));
                }
            }
        }
        Ok(())
    }

    /// Whether [`Self::check_borrowed_secrets`] can find a secret.
    pub fn lends_secrets(&self) -> bool {
        self.lending_configs().iter().any(|config| handler::lends_secrets(config))
    }

    /// Fails if a new handler would send a secret of the configuration to another host, unless one of the `stored` handlers
    /// that it replaces does so.
    pub fn check_borrowed_secrets(&self, spec: &HandlerSpec, stored: &[HandlerSpec]) -> Result<(), String> {
        let has_new_option = ["alertmanager", "bigpanda"].contains(&&*spec.kind)
            && spec.options.keys().any(|option| option.eq_ignore_ascii_case("token"));
        if has_new_option && self.cluster.is_some() && !self.catalog().has_version_6() {
            return Err(format!("the option token of {} needs release 0.6.0 on all members", spec.kind));
        }
        self.lending_configs().iter().try_for_each(|config| handler::check_borrowing(spec, stored, config))
    }

    /// The effective configuration, and the one that it returns to when its overrides are deleted.
    fn lending_configs(&self) -> [Arc<Config>; 2] {
        let configuration = &self.host.configuration;
        let current = configuration.current.borrow().clone();
        [current, configuration.base.clone()]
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
