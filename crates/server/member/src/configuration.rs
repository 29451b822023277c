//! The effective configuration: files and environment, plus the replicated overrides.

use crate::options::{ConfiguredServices, Options, ServiceFactory};
use arc_swap::ArcSwap;
use catalog::ConfigOverrides;
use config::{Config, Overrides};
use limits::Failure;
use parking_lot::Mutex;
use pipeline::Server;
use status::ServiceView;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// Rejected sections are retried, because a missing file may have appeared.
const RETRY_DELAY: Duration = Duration::from_secs(5);

/// The sections whose overrides this member ignores, with the reasons.
#[derive(Default)]
struct RefusedSections {
    sections: BTreeMap<String, String>,
    tried: Option<Instant>,
}

pub struct Configuration {
    /// Without overrides.
    pub base: Arc<Config>,
    configure: ServiceFactory,
    /// For tasks that are built from now on.
    pub server: ArcSwap<Server>,
    /// The effective configuration.
    pub current: watch::Sender<Arc<Config>>,
    /// Revision of the last applied overrides.
    revision: Mutex<u64>,
    refused: Mutex<RefusedSections>,
    /// The last search for unusable services, and when the next one is due.
    pub(crate) unusable: Mutex<Option<(Vec<ServiceView>, Instant)>>,
}

impl Configuration {
    /// Applies the overrides to `options`.
    pub fn open(options: &mut Options, overrides: &ConfigOverrides) -> Configuration {
        let base = options.services.config.clone();
        let skipped = if base.skip_config_overrides { overrides.revision } else { 0 };
        let configuration = Configuration {
            configure: options.configure.clone(),
            server: ArcSwap::from_pointee(options.server.clone()),
            current: watch::Sender::new(base.clone()),
            revision: Mutex::new(skipped),
            refused: Mutex::default(),
            unusable: Mutex::default(),
            base,
        };

        if let Some((config, configured)) = configuration.follow(overrides) {
            options.set(configured);
            configuration.server.store(Arc::new(options.server.clone()));
            configuration.current.send_replace(config);
        }
        configuration
    }

    /// The overrides, if the API may change the configuration.
    pub fn overrides(&self, stored: &ConfigOverrides) -> Option<Overrides> {
        let overrides = match stored.revision {
            0 => Overrides::default(),
            // Another version may have written overrides that this one cannot parse.
            _ => serde_json::from_str(&stored.json).unwrap_or_default(),
        };
        self.base.config_override.enabled.then_some(overrides)
    }

    /// Returns the resulting configuration if the overrides are new, or if a rejected section has become valid.
    pub(crate) fn follow(&self, stored: &ConfigOverrides) -> Option<(Arc<Config>, ConfiguredServices)> {
        let overrides = self.overrides(stored)?;
        let is_new = std::mem::replace(&mut *self.revision.lock(), stored.revision) != stored.revision;
        let mut refused = self.refused.lock();
        let is_due = refused.tried.is_some_and(|tried| tried.elapsed() >= RETRY_DELAY);
        if !is_new && (refused.sections.is_empty() || !is_due) {
            return None;
        }

        let sections = RefCell::new(BTreeMap::new());
        let accepted = self.accepted(&overrides, |section, why| {
            tracing::error!(section, why, "this member ignores the configuration overrides");
            sections.borrow_mut().insert(section.to_owned(), why.to_owned());
        });
        let before = std::mem::replace(&mut refused.sections, sections.into_inner());

        refused.tried = Some(Instant::now());
        if !is_new && refused.sections.keys().eq(before.keys()) {
            return None;
        }

        drop(refused);
        self.try_out(&accepted, "")
            .inspect_err(|why| tracing::error!(%why, "the configuration is unchanged"))
            .ok()
    }

    pub fn refused(&self) -> Vec<ServiceView> {
        let refused = self.refused.lock();
        let refused = refused.sections.iter().map(|(section, why)| ServiceView {
            name: section.clone(),
            why: format!("it ignores the overrides set through the API: {why}"),
            ..ServiceView::default()
        });
        refused.collect()
    }

    /// Omits the sections that this member rejects.
    pub fn accepted(&self, overrides: &Overrides, refused: impl Fn(&str, &str)) -> Overrides {
        if self.try_out(overrides, "").is_ok() {
            return overrides.clone();
        }

        let mut accepted = Overrides::default();
        for section in overrides.sections() {
            let candidate = accepted.clone().and(overrides.only(|other| other == section));
            match self.try_out(&candidate, section) {
                Ok(_) => accepted = candidate,
                Err(why) => refused(section, &why.to_string()),
            }
        }
        accepted
    }

    /// Validates a configuration and builds its services. `place` names the changed element in errors.
    pub fn try_out(
        &self,
        overrides: &Overrides,
        place: &str,
    ) -> Result<(Arc<Config>, ConfiguredServices), Failure> {
        let config = self.base.with(overrides).map_err(Failure::permanent)?;
        let hidden = |text| Failure::Permanent(config.without_secrets(text));
        config.check(&self.base).map_err(|why| {
            hidden(format!("failed to override configuration {place}: failed validation: {why}"))
        })?;
        let configured = self.configure.call(&config, &self.server.load());
        let configured =
            configured.map_err(|why| hidden(format!("failed to update configuration {place}: {why}")))?;
        Ok((Arc::new(config), configured))
    }
}
