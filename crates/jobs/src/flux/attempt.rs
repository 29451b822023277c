//! Has InfluxDB run the script of a task.

use super::write_back;
use catalog::{FluxRun, FluxTask};
use config::Config;
use config::tables::Fluxtask;
use effects::clusters::{Clusters, room};
use flux::Sent;
use influx::{Cluster, Credentials, Flux, Settings};
use member::host::Host;
use model::Time;
use std::sync::Arc;

/// Memory that the answer to a run takes before it counts against the budget of all.
const ANSWER_BYTES_FREE: usize = 1 << 20;

pub struct Failure {
    pub why: String,
    /// Another attempt may have success.
    pub is_temporary: bool,
}

fn final_failure(why: String) -> Failure {
    Failure { why, is_temporary: false }
}

/// Runs the script once, and waits for its end. What it has to say it writes by itself, as a rule.
pub async fn attempt(
    host: &Host,
    task: &FluxTask,
    run: &FluxRun,
    succeeded: Option<Time>,
) -> Result<(), Failure> {
    let config = host.configuration.current.borrow().clone();
    let settings = &config.fluxtask;
    let sent = flux::sent(&task.flux, &settings.secrets, succeeded).map_err(final_failure)?;
    let clusters = host.effects.influx.load_full();
    let cluster = cluster(&clusters, &config, &sent).map_err(final_failure)?;
    let (org, org_id) = match (&*sent.org, &*sent.org_id) {
        ("", "") => (&*settings.task_run_org, &*settings.task_run_orgid),
        given => given,
    };
    let answered = async {
        let written = match &sent.written {
            Some(written) if write_back::is_needed(&cluster).await? => Some(written),
            _ => None,
        };
        let query = written.map_or(&sent.query, |written| &written.query);
        let answer = cluster.flux(Flux { query, org, org_id, now: run.scheduled_for }).await?;
        let mut answer = answer.with_room(room(&clusters.answers, ANSWER_BYTES_FREE));
        let Some(written) = written else { return answer.finish().await };
        while let Some(series) = answer.next().await? {
            write_back::write(&cluster, &written.bucket, &series).await?;
            answer.release();
        }
        Ok(())
    };
    answered.await.map_err(|error: influx::Error| {
        let secrets = settings.secrets.values().filter(|secret| !secret.is_empty());
        let why = secrets.fold(error.to_string(), |text, secret| text.replace(secret, "(hidden)"));
        Failure { why, is_temporary: error.is_temporary() }
    })
}

/// The URL or the name of the InfluxDB that runs a script.
fn place<'a>(settings: &'a Fluxtask, sent: &'a Sent) -> &'a str {
    let place = if sent.host.is_empty() { &settings.default_influxdb } else { &sent.host };
    place.trim_end_matches('/')
}

/// Tells the InfluxDBs of tasks apart.
pub fn influxdb(settings: &Fluxtask, script: &str) -> Arc<str> {
    // A script that cannot be read fails before it needs one.
    let sent = flux::sent(script, &settings.secrets, None).unwrap_or_default();
    place(settings, &sent).into()
}

/// The InfluxDB that the script names, or that of the configuration.
fn cluster(clusters: &Clusters, config: &Config, sent: &Sent) -> Result<Cluster, String> {
    let place = place(&config.fluxtask, sent);
    let credentials = match &*sent.token {
        "" => None,
        token => Some(Credentials::Token(token.to_owned())),
    };
    let is_url = place.starts_with("http://") || place.starts_with("https://");
    let known = if is_url {
        let is_same = |url: &String| url.trim_end_matches('/') == place;
        let table = config.influxdb.iter().find(|table| table.urls.iter().any(is_same));
        table.and_then(|table| clusters.get(&table.name))
    } else if sent.host.is_empty() {
        Some(clusters.find(place)?)
    } else {
        return Err(format!("the host {place:?} in the script must begin with http:// or https://"));
    };
    match known {
        Some(named) => Ok(named.cluster.with_credentials(credentials)),
        None => {
            let credentials = credentials.unwrap_or_default();
            let settings = Settings { urls: vec![place.to_owned()], credentials, ..Settings::default() };
            Cluster::new(settings).map_err(|error| error.to_string())
        }
    }
}
