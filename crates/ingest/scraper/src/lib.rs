//! Scrapes Prometheus targets: each `[[scraper]]` section scrapes those that its discovery section yields.
//!
//! In a cluster every member looks for targets, and each target is scraped by one member ([`Engine::scrapes`]).

mod discovery;
mod endpoint;
mod history;
mod job;
mod memory;
mod relabel;
mod removed;

use config::Config;
use config::tables::Scraper;
use discovery::{Discoverer, DiscovererError, Wanted};
use engine::Engine;
use files::SettingError;
use job::Job;
use limits::process;
use memory::Memory;
use relabel::Rules;
use removed::Histories;
use reqwest::Client;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use tokio::sync::watch::Receiver;
use tokio::task::{AbortHandle, JoinSet};

/// In the data directory of a stopped server. A change of its format needs another name.
const HISTORIES_FILE: &str = "scraped-series";

/// A scraper that can start.
struct PreparedScraper {
    section: Scraper,
    client: Client,
    rules: Arc<Rules>,
    metric_rules: Rules,
    /// `None` if its section is disabled.
    discoverer: Option<Discoverer>,
}

/// Fails if an enabled scraper cannot start.
pub fn check(config: &Config) -> Result<(), SettingError> {
    for section in enabled(config) {
        prepare(config, section)?;
    }
    Ok(())
}

fn enabled(config: &Config) -> impl Iterator<Item = &Scraper> {
    config.scraper.iter().filter(|section| section.enabled)
}

fn prepare(config: &Config, section: &Scraper) -> Result<PreparedScraper, SettingError> {
    prepare_parts(config, section).map_err(|error| error.context(format!("scraper {:?}", section.name)))
}

fn prepare_parts(config: &Config, section: &Scraper) -> Result<PreparedScraper, SettingError> {
    let rules = Arc::new(Rules::parse("relabel-configs", &section.relabel_configs)?);
    let metric_rules = Rules::parse("metric-relabel-configs", &section.metric_relabel_configs)?;

    let wanted = Wanted { rules: rules.clone(), kubernetes_tags: section.kubernetes_tags };
    let discoverer =
        match discovery::find(config, &section.discoverer_service, &section.discoverer_id, wanted) {
            Ok(discoverer) => Some(discoverer),
            Err(DiscovererError::Disabled) => None,
            Err(DiscovererError::Invalid(error)) => return Err(error),
        };

    Ok(PreparedScraper {
        section: section.clone(),
        client: job::client(section)?,
        rules,
        metric_rules,
        discoverer,
    })
}

/// Runs the scrapers of the configuration in force, which must have passed [`check`], until the engine is gone.
/// `response_bytes_max` is the memory for the responses of all targets together.
pub fn start(engine: &Arc<Engine>, data_dir: &Path, response_bytes_max: u64) -> Scrapers {
    let targets_max = memory::targets_max(&engine.options().memory, process::open_files_max());
    let memory = Arc::new(Memory::new(response_bytes_max, targets_max));

    // After a crash, the file would be out of date.
    let path = data_dir.join(HISTORIES_FILE);
    let histories = Arc::new(Histories::decode(&std::fs::read(&path).unwrap_or_default()));
    let _ = std::fs::remove_file(&path);

    let task =
        tokio::spawn(follow(engine.configuration(), Arc::downgrade(engine), memory, histories.clone()));
    Scrapers { task: task.abort_handle(), histories, path }
}

/// The running scrapers of a server.
pub struct Scrapers {
    task: AbortHandle,
    histories: Arc<Histories>,
    path: PathBuf,
}

impl Scrapers {
    /// Ends them, and saves what the next start needs to notice the targets that are gone by then.
    pub fn stop(self) {
        self.task.abort();
        if let Some(bytes) = self.histories.take_encoded()
            && let Err(error) = std::fs::write(&self.path, bytes)
        {
            tracing::warn!(%error, "cannot save the series of the scraped targets");
        }
    }
}

async fn follow(
    mut configuration: Receiver<Arc<Config>>,
    engine: Weak<Engine>,
    memory: Arc<Memory>,
    histories: Arc<Histories>,
) {
    let mut running: BTreeMap<String, AbortHandle> = BTreeMap::new();
    let mut tasks = JoinSet::new();
    tasks.spawn(removed::end_removed(histories.clone(), engine.clone()));

    loop {
        let config = configuration.borrow_and_update().clone();
        // Scrapers whose settings are unchanged keep running.
        let wanted: BTreeMap<String, &Scraper> =
            enabled(&config).map(|section| (settings(&config, section), section)).collect();

        running.retain(|settings, task| {
            let stays = wanted.contains_key(settings);
            if !stays {
                task.abort();
            }
            stays
        });

        for (settings, section) in wanted {
            if running.contains_key(&settings) {
                continue;
            }

            let name = &section.name;
            let service = &section.discoverer_service;
            match prepare(&config, section) {
                Ok(PreparedScraper {
                    section,
                    client,
                    rules,
                    metric_rules,
                    discoverer: Some(discoverer),
                }) => {
                    for label in discoverer.supplied.missing(&rules) {
                        tracing::warn!(
                            scraper = name,
                            label,
                            "relabel-configs reads a label that [[{service}]] never supplies"
                        );
                    }

                    let job = Job {
                        section,
                        client,
                        rules,
                        metric_rules,
                        engine: engine.clone(),
                        memory: memory.clone(),
                        histories: histories.clone(),
                    };
                    running.insert(settings, tasks.spawn(job::run(Arc::new(job), discoverer)));
                }
                Ok(_) => tracing::warn!(scraper = name, "scrapes nothing: its [[{service}]] is disabled"),
                Err(error) => tracing::error!(%error, "cannot start a scraper"),
            }
        }

        while tasks.try_join_next().is_some() {}
        if configuration.changed().await.is_err() {
            return;
        }
    }
}

/// All that a scraper depends on.
fn settings(config: &Config, section: &Scraper) -> String {
    format!("{section:?} {:?}", config.section(&section.discoverer_service).map(|(_, sections)| sections))
}
