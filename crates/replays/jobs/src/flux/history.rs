//! The run history in an InfluxDB bucket, in Kapacitor's format: one point per finished run.

use catalog::{FluxLog, FluxRun, FluxStatus};
use config::Config;
use effects::clusters::{NamedCluster, failure};
use effects::influx::parts::compress;
use influx::{Bucket, Cluster, Error, Flux, Series, Write, quote_name, quote_text};
use limits::{Failure, transient};
use member::host::Host;
use model::{Name, TagSet, Time, Value};
use serde_json::json;
use std::time::Duration;
use template::number::format_time_rfc3339nano;
use tokio::sync::Semaphore;

/// Maximum runs per query.
pub const RUNS_MAX: usize = 5000;

/// How far back queries go.
const LOOKBACK_DAYS: u32 = 14;

const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// Delays between the attempts to write a run.
const RETRY_DELAY_SECONDS: [u64; 3] = [1, 5, 20];

/// Limits the writes that are in flight or waiting for a retry.
static WRITES: Semaphore = Semaphore::const_new(1000);

/// The value of Kapacitor's setting that disables the history.
const NONE: &str = "none";

/// Go's zero time, for runs that were not requested manually.
const ZERO_TIME: &str = "0001-01-01T00:00:00Z";

/// Where the history is stored: a database and optional retention policy in InfluxDB 1.x, an organisation's bucket in 2.x.
struct Location {
    bucket: String,
    org: String,
    org_id: String,
    measurement: String,
}

impl Location {
    /// `None` if the history is disabled.
    fn of(config: &Config) -> Option<Location> {
        let settings = &config.fluxtask;
        (settings.task_run_influxdb != NONE).then(|| Location {
            bucket: match &*settings.task_run_bucket {
                "" => "kapacitor_fluxtask_logs".to_owned(),
                given => given.to_owned(),
            },
            org: settings.task_run_org.clone(),
            org_id: settings.task_run_orgid.clone(),
            measurement: settings.task_run_measurement.clone(),
        })
    }

    fn in_org(&self) -> Option<Bucket<'_>> {
        let Location { bucket, org, org_id, .. } = self;
        (!org.is_empty() || !org_id.is_empty()).then_some(Bucket { name: bucket, org, org_id })
    }

    fn database(&self) -> (&str, &str) {
        self.bucket.split_once('/').unwrap_or((&self.bucket, ""))
    }

    async fn write(&self, cluster: &Cluster, lines: &[u8]) -> Result<(), Error> {
        let written = self.try_write(cluster, lines).await;
        if !matches!(written, Err(Error::Refused { status: 404, .. })) {
            return written;
        }
        match self.in_org() {
            Some(bucket) => cluster.create_bucket(bucket).await?,
            None => cluster.create_database(self.database().0, self.database().1).await?,
        }
        self.try_write(cluster, lines).await
    }

    async fn try_write(&self, cluster: &Cluster, lines: &[u8]) -> Result<(), Error> {
        let compressed = compress(lines).into();
        match self.in_org() {
            Some(bucket) => cluster.write_bucket(bucket, compressed).await,
            None => {
                let (database, retention_policy) = self.database();
                let to = Write { database, retention_policy, precision: "ns", ..Write::default() };
                cluster.write(to, compressed).await
            }
        }
    }

    /// The runs of a task, latest first. Uses InfluxQL on InfluxDB 1.x, which may lack Flux.
    async fn read(
        &self,
        named: &NamedCluster,
        task: u64,
        run: Option<u64>,
        limit: usize,
    ) -> Result<Vec<FluxRun>, Error> {
        let cluster = &named.cluster;
        let task = format!("{task:016x}");
        let response = match self.in_org() {
            Some(Bucket { org, org_id, .. }) => {
                let bucket = flux::quote(&self.bucket);
                let measurement = flux::quote(&self.measurement);
                let run = run.map(|run| format!("|> filter(fn: (r) => r.runID == \"{run:016x}\")"));
                let query = format!(
                    "from(bucket: {bucket}) |> range(start: -{LOOKBACK_DAYS}d) \
                     |> filter(fn: (r) => r._measurement == {measurement} and r.taskID == \"{task}\") \
                     |> pivot(rowKey: [\"_time\"], columnKey: [\"_field\"], valueColumn: \"_value\") {} \
                     |> group() |> sort(columns: [\"_time\"], desc: true) |> limit(n: {limit})",
                    run.unwrap_or_default()
                );
                cluster.flux(Flux { query: &query, org, org_id, now: shard::clock::wall() }).await?
            }
            None => {
                let (database, policy) = self.database();
                let policy =
                    if policy.is_empty() { String::new() } else { format!("{}.", quote_name(policy)) };
                let measurement = quote_name(&self.measurement);
                let task = quote_text(&task);
                let run = run.map_or_default(|run| format!(" AND runID = '{run:016x}'"));
                let query = format!(
                    "SELECT * FROM {policy}{measurement} WHERE taskID = {task}{run} AND time > now() - {LOOKBACK_DAYS}d \
                     ORDER BY time DESC LIMIT {limit}"
                );
                cluster.query(&query, database).await?
            }
        };

        let mut response = named.limited(response);
        let mut runs = Vec::new();
        while runs.len() < limit
            && let Some(series) = response.next().await?
        {
            runs.extend((0..series.times.len()).filter_map(|row| read_row(&series, row)));
        }
        Ok(runs)
    }
}

/// InfluxQL reports a missing database only in the message of its result.
fn is_missing_bucket(error: &Error) -> bool {
    match error {
        Error::Refused { status: 404, .. } => true,
        Error::Query(message) => message.contains("database not found"),
        _ => false,
    }
}

fn format_time(time: Option<Time>) -> String {
    let Some(time) = time else { return ZERO_TIME.to_owned() };
    let mut text = String::new();
    format_time_rfc3339nano(&mut text, time);
    text
}

fn line(measurement: &str, task: u64, run: &FluxRun) -> Result<Vec<u8>, Failure> {
    let id = format!("{:016x}", run.id);
    let log = run
        .log
        .iter()
        .map(|log| json!({"runID": id, "time": format_time(Some(log.time)), "message": log.message}));

    let fields = [
        ("runID", id.clone()),
        ("startedAt", format_time(run.started)),
        ("finishedAt", format_time(run.finished)),
        ("scheduledFor", format_time(Some(run.scheduled_for))),
        ("requestedAt", format_time(run.requested)),
        ("logs", log.collect::<serde_json::Value>().to_string()),
    ];
    let fields = fields.map(|(name, text)| (Name::from(name), Value::str(&text)));

    let tags = TagSet::new([("status", run.status.name()), ("taskID", &format!("{task:016x}"))]);
    let mut line = Vec::new();
    let time = run.started.or(run.finished).unwrap_or(run.scheduled_for);
    let fields = fields.iter().map(|(name, value)| (name, value.clone()));
    pipeline::lines::put(&mut line, measurement, &tags, fields, time).map_err(Failure::permanent)?;
    Ok(line)
}

/// `None` if the row is not a run in Kapacitor's format.
fn read_row(series: &Series, row: usize) -> Option<FluxRun> {
    let text = |name: &str| match series.fields.iter().find(|(field, _)| field == name) {
        Some((_, column)) => match column.get(row)? {
            Value::Str(text) => Some(text.to_string()),
            _ => None,
        },
        None => series.tags.get(name).map(str::to_owned),
    };
    let time_in = |text: &str| Time::try_from(text.parse::<jiff::Timestamp>().ok()?.as_nanosecond()).ok();
    let time = |name: &str| time_in(&text(name)?);

    let status = text("status")?;
    let log: Vec<serde_json::Value> =
        serde_json::from_str(&text("logs").unwrap_or_default()).unwrap_or_default();
    let log = log.iter().filter_map(|log| {
        let message = log["message"].as_str()?.to_owned();
        Some(FluxLog { time: time_in(log["time"].as_str()?)?, message })
    });

    Some(FluxRun {
        id: u64::from_str_radix(&text("runID")?, 16).ok()?,
        status: FluxStatus::ALL.into_iter().find(|known| known.name() == status)?,
        member: None,
        scheduled_for: time("scheduledFor")?,
        requested: time("requestedAt"),
        started: time("startedAt"),
        finished: time("finishedAt"),
        log: log.collect(),
    })
}

/// Writes a finished run. Drops it if InfluxDB is unavailable for half a minute: the catalog has the latest runs.
pub async fn record(host: &Host, task: u64, run: &FluxRun) {
    if host.replicated.deliverer.gate().is_closed() {
        return;
    }

    let Ok(_permit) = WRITES.try_acquire() else {
        tracing::warn!("InfluxDB is too slow for the history of runs of Flux tasks; some are missing there");
        return;
    };

    for wait in RETRY_DELAY_SECONDS.into_iter().map(Some).chain([None]) {
        let config = host.configuration.current.borrow().clone();
        let Some(location) = Location::of(&config) else { return };
        let clusters = host.effects.influx.load_full();
        let written = async {
            let named = clusters.find(&config.fluxtask.task_run_influxdb)?;
            let line = line(&location.measurement, task, run)?;
            location.write(&named.cluster, &line).await.map_err(failure)
        };
        let Err(why) = written.await else { return };

        let bucket = &location.bucket;
        tracing::warn!(bucket, %why, "cannot write the run of a Flux task to its history");
        match wait {
            Some(wait) => tokio::time::sleep(Duration::from_secs(wait)).await,
            None => return,
        }
    }
}

/// The finished runs of a task in the last [`LOOKBACK_DAYS`], latest first.
pub async fn read(host: &Host, task: u64, run: Option<u64>, limit: usize) -> Result<Vec<FluxRun>, Failure> {
    let config = host.configuration.current.borrow().clone();
    let Some(location) = Location::of(&config) else { return Ok(Vec::new()) };
    let clusters = host.effects.influx.load_full();
    let named = clusters.find(&config.fluxtask.task_run_influxdb)?;

    let found = async {
        // Bounds the memory of concurrent list requests.
        let _permit = named.queries.acquire().await;
        location.read(named, task, run, limit).await
    };

    match tokio::time::timeout(READ_TIMEOUT, found).await {
        Ok(Ok(runs)) => Ok(runs),
        // Nothing was written yet.
        Ok(Err(error)) if is_missing_bucket(&error) => Ok(Vec::new()),
        Ok(Err(error)) => Err(failure(error)),
        Err(_) => Err(transient!("InfluxDB took longer than {READ_TIMEOUT:?}")),
    }
}
