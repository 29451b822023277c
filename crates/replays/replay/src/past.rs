//! Results of the task's queries to InfluxDB for a time that has passed.

use influx::{Cluster, Error, Flux, QueryResponse};
use model::{Name, Time};
use pipeline::Task;
use pipeline::node::Influx;
use pipeline::nodes::query::response::Series;
use std::time::Duration;

/// Queries of one task.
const QUERIES_MAX: usize = 100_000;

/// Maximum bytes of a response, which is held in memory. A replay could not play larger batches either.
const RESPONSE_BYTES_MAX: usize = 256 << 20;

/// Delays before the retries of a query that has failed temporarily.
const RETRIES: [Duration; 3] = [Duration::from_millis(500), Duration::from_secs(2), Duration::from_secs(5)];

/// The runs of a task's queries after `start` and up to `stop`, in order: the time, and the number of the query.
pub fn runs(task: &Task, start: Time, stop: Time) -> Result<Vec<(Time, usize)>, String> {
    let zone = task.zone.clone().unwrap_or_else(jiff::tz::TimeZone::system);
    let mut runs: Vec<(Time, usize)> = Vec::new();
    for (query, (_, past)) in task.queries.iter().enumerate() {
        let mut run = past.after(start, &zone);
        while run <= stop {
            runs.push((run, query));
            if runs.len() > QUERIES_MAX {
                return Err(format!(
                    "the task makes more than {QUERIES_MAX} queries in this time: choose a shorter one"
                ));
            }
            run = past.after(run, &zone);
        }
    }

    if runs.is_empty() {
        return Err("the task makes no query in this time: choose a longer one".to_owned());
    }

    runs.sort_unstable();
    Ok(runs)
}

pub async fn send_query(cluster: &Cluster, what: &Influx) -> Result<QueryResponse, Error> {
    match what {
        Influx::Flux { query, org, org_id, now } => {
            cluster.flux(Flux { query, org, org_id, now: *now }).await
        }
        Influx::Select { query } => cluster.query(query, "").await,
        Influx::Write { .. } | Influx::CreateDatabase { .. } | Influx::Dropped { .. } => {
            Err(Error::Query("this is no query".to_owned()))
        }
    }
}

/// Runs a query, and retries temporary errors. Rows without a value are omitted, as in a task's own queries.
pub async fn fetch_series<A>(send: impl Fn() -> A) -> Result<Vec<Series>, String>
where
    A: Future<Output = Result<QueryResponse, Error>>,
{
    let mut retries = RETRIES.into_iter();
    loop {
        let error = match send().await {
            Ok(response) => match read(response).await {
                Ok(series) => return series,
                Err(error) => error,
            },
            Err(error) => error,
        };

        match retries.next() {
            Some(wait) if error.is_temporary() => tokio::time::sleep(wait).await,
            _ => return Err(error.to_string()),
        }
    }
}

async fn read(mut response: QueryResponse) -> Result<Result<Vec<Series>, String>, Error> {
    let mut all: Vec<Series> = Vec::new();
    let mut bytes = 0;
    let mut continues = false;
    while let Some(part) = response.next().await? {
        let partial = part.partial;
        let series = of_series(part, continues);
        continues = partial;
        bytes += series.bytes();

        if bytes > RESPONSE_BYTES_MAX {
            return Ok(Err("the response from InfluxDB is too large for a recording: query a shorter time range, or fewer series or fields".to_owned()));
        }

        match all.last_mut() {
            Some(last) if series.continues => last.append(series),
            _ => all.push(series),
        }
    }

    for series in &mut all {
        series.drop_empty_rows();
    }
    Ok(Ok(all))
}

pub fn of_series(series: influx::Series, continues: bool) -> Series {
    let influx::Series { name, tags, times, fields, .. } = series;
    let mut fields: Vec<_> =
        fields.into_iter().map(|(name, column)| (Name::from(name.as_str()), column)).collect();
    fields.sort_by(|(a, _), (b, _)| a.cmp(b));
    Series { continues, name: name.as_str().into(), tags, times, fields }
}
