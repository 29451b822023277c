//! Scrapes Prometheus targets: the tables `[[scraper]]`, each with the targets that a discovery table yields.
//!
//! In a cluster every member looks for targets, and each target is scraped by one member ([`Engine::scrapes`]).

mod discovery;
mod endpoint;
mod job;
mod memory;
mod relabel;

use config::Config;
use config::tables::Scraper;
use discovery::{Detail, Discoverer, Missing};
use engine::Engine;
use job::Job;
use limits::process;
use memory::Memory;
use relabel::Rules;
use reqwest::Client;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use tokio::sync::watch::Receiver;
use tokio::task::{AbortHandle, JoinSet};

/// A scraper that can start.
struct Prepared {
    table: Scraper,
    client: Client,
    rules: Rules,
    metric_rules: Rules,
    /// `None` if its table is switched off.
    discoverer: Option<Discoverer>,
}

/// Fails if a scraper that is switched on cannot start.
pub fn check(config: &Config) -> Result<(), String> {
    enabled(config).try_for_each(|table| prepare(config, table).map(drop))
}

fn enabled(config: &Config) -> impl Iterator<Item = &Scraper> {
    config.scraper.iter().filter(|table| table.enabled)
}

fn prepare(config: &Config, table: &Scraper) -> Result<Prepared, String> {
    let wrong = |error| format!("scraper {:?}: {error}", table.name);
    let rules = Rules::parse("relabel-configs", &table.relabel_configs).map_err(wrong)?;
    let metric_rules =
        Rules::parse("metric-relabel-configs", &table.metric_relabel_configs).map_err(wrong)?;

    let detail = match rules.is_empty() {
        true if table.kubernetes_tags => Detail::Names,
        true => Detail::Addresses,
        false if rules.mention("__meta_kubernetes_service_annotation") => Detail::ServiceAnnotations,
        false => Detail::Labels,
    };

    let discoverer = match discovery::find(config, &table.discoverer_service, &table.discoverer_id, detail) {
        Ok(discoverer) => Some(discoverer),
        Err(Missing::Disabled) => None,
        Err(Missing::Invalid(error)) => return Err(wrong(error)),
    };

    Ok(Prepared {
        table: table.clone(),
        client: job::client(table).map_err(wrong)?,
        rules,
        metric_rules,
        discoverer,
    })
}

/// Runs the scrapers of the configuration in force, which must have passed [`check`], until the engine is gone.
/// `answer_bytes_max` is the memory for the answers of all targets together.
pub fn start(engine: &Arc<Engine>, answer_bytes_max: u64) {
    let targets_max = memory::targets_max(&engine.options().memory, process::open_files_max());
    let memory = Arc::new(Memory::new(answer_bytes_max, targets_max));
    tokio::spawn(follow(engine.configuration(), Arc::downgrade(engine), memory));
}

async fn follow(mut configuration: Receiver<Arc<Config>>, engine: Weak<Engine>, memory: Arc<Memory>) {
    let mut running: BTreeMap<String, AbortHandle> = BTreeMap::new();
    let mut tasks = JoinSet::new();
    loop {
        let config = configuration.borrow_and_update().clone();
        // Scrapers whose settings are the same go on.
        let wanted: BTreeMap<String, &Scraper> =
            enabled(&config).map(|table| (settings(&config, table), table)).collect();

        running.retain(|settings, task| {
            let stays = wanted.contains_key(settings);
            if !stays {
                task.abort();
            }
            stays
        });

        for (settings, table) in wanted {
            if running.contains_key(&settings) {
                continue;
            }

            let name = &table.name;
            let service = &table.discoverer_service;
            match prepare(&config, table) {
                Ok(Prepared { table, client, rules, metric_rules, discoverer: Some(discoverer) }) => {
                    let job = Job::new(table, client, rules, metric_rules, &engine, &memory);
                    running.insert(settings, tasks.spawn(job::run(Arc::new(job), discoverer)));
                }
                Ok(_) => tracing::warn!(scraper = name, "scrapes nothing: its [[{service}]] is disabled"),
                Err(error) => tracing::error!(error, "cannot start a scraper"),
            }
        }

        while tasks.try_join_next().is_some() {}
        if configuration.changed().await.is_err() {
            return;
        }
    }
}

/// All that a scraper depends on.
fn settings(config: &Config, table: &Scraper) -> String {
    format!("{table:?} {:?}", config.section(&table.discoverer_service).map(|(_, tables)| tables))
}
