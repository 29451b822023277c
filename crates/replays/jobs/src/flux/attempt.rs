//! Runs a task's script on InfluxDB.

use super::write_back;
use catalog::{FluxRun, FluxTask};
use config::Config;
use config::tables::Fluxtask;
use effects::clusters::{Clusters, response_allowance};
use flux::{PreparedScript, ResultWrite};
use influx::{Cluster, Credentials, Flux, Settings};
use limits::{Failure, permanent};
use member::host::Host;
use model::Time;
use std::sync::Arc;

/// Memory that a run's response may use before it counts against the shared budget.
const UNCOUNTED_RESPONSE_BYTES: usize = 1 << 20;

/// Runs the script once and waits for it to finish. A script usually writes its own results.
pub async fn attempt(
    host: &Host,
    task: &FluxTask,
    run: &FluxRun,
    succeeded: Option<Time>,
) -> Result<(), Failure> {
    let config = host.configuration.current.borrow().clone();
    let settings = &config.fluxtask;
    let sent = flux::prepare_script(&task.flux, &settings.secrets, succeeded).map_err(Failure::Permanent)?;
    let clusters = host.effects.influx.load_full();
    let cluster = cluster(&clusters, &config, &sent)?;
    let (org, org_id) = match (&*sent.org, &*sent.org_id) {
        ("", "") => (&*settings.task_run_org, &*settings.task_run_orgid),
        given => given,
    };

    let send = async |query: &str| {
        let response = cluster.flux(Flux { query, org, org_id, now: run.scheduled_for }).await?;
        let allowance = response_allowance(&clusters.response_budget, UNCOUNTED_RESPONSE_BYTES);
        Ok::<_, influx::Error>(response.with_allowance(allowance))
    };

    let executed = async {
        let writes = ResultWrite::all(&sent.query);
        let is_split = match &writes {
            Ok(writes) => !writes.is_empty() && write_back::is_needed(&cluster).await?,
            // The version then only decides which error a failure has.
            Err(_) => write_back::is_needed(&cluster).await.unwrap_or_default(),
        };
        if !is_split {
            return send(&sent.query).await?.finish().await;
        }

        for write in writes.map_err(influx::Error::Query)? {
            let mut response = send(&write.query).await?;
            while let Some(series) = response.next().await? {
                write_back::write(&cluster, &write.bucket, &series).await?;
                response.release();
            }
        }
        Ok(())
    };

    executed.await.map_err(|error: influx::Error| {
        let secrets = settings.secrets.values().filter(|secret| !secret.is_empty());
        let why = secrets.fold(error.to_string(), |text, secret| text.replace(secret, "(hidden)"));
        Failure::new(error.is_temporary(), why)
    })
}

/// The URL or the name of the InfluxDB that runs a script.
fn target<'a>(settings: &'a Fluxtask, sent: &'a PreparedScript) -> &'a str {
    let target = if sent.host.is_empty() { &settings.default_influxdb } else { &sent.host };
    target.trim_end_matches('/')
}

/// Identifies the InfluxDB that a script runs on.
pub fn influxdb(settings: &Fluxtask, script: &str) -> Arc<str> {
    // An invalid script fails before it reaches an InfluxDB.
    let sent = flux::prepare_script(script, &settings.secrets, None).unwrap_or_default();
    target(settings, &sent).into()
}

/// The InfluxDB that the script names, or the configured default.
fn cluster(clusters: &Clusters, config: &Config, sent: &PreparedScript) -> Result<Cluster, Failure> {
    let target = target(&config.fluxtask, sent);
    let credentials = match &*sent.token {
        "" => None,
        token => Some(Credentials::Token(token.to_owned())),
    };
    let is_url = target.starts_with("http://") || target.starts_with("https://");

    let known = if is_url {
        let is_same = |url: &String| url.trim_end_matches('/') == target;
        let section = config.influxdb.iter().find(|section| section.urls.iter().any(is_same));
        section.and_then(|section| clusters.get(&section.name))
    } else if sent.host.is_empty() {
        Some(clusters.find(target)?)
    } else {
        return Err(permanent!("the host {target:?} in the script must begin with http:// or https://"));
    };

    match known {
        Some(named) => Ok(named.cluster.with_credentials(credentials)),
        None => {
            let credentials = credentials.unwrap_or_default();
            let settings = Settings { urls: vec![target.to_owned()], credentials, ..Settings::default() };
            Cluster::new(settings).map_err(Failure::permanent)
        }
    }
}
