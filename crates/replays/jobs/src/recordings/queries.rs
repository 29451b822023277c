//! Recordings of InfluxDB query results: of a batch task's queries over a past time range, or of a single query.

use super::disk_space::DiskQuota;
use super::{RecordingView, file_failure, new_id, typed};
use crate::Jobs;
use crate::points::Points;
use crate::registry::{Job, JobGuard};
use catalog::{Command, TaskKind};
use effects::clusters::Clusters;
use engine::TaskError;
use limits::{Failure, permanent};
use model::{Name, Time};
use pipeline::node::Influx;
use pipeline::nodes::query::response::Series;
use pipeline::task::Task;
use recording::{BatchHead, BatchPoint, BatchWriter, QueryWriter, RecordingDirectory, StreamWriter};
use replay::past;
use std::sync::Arc;

/// The queries whose results are recorded.
pub enum Queries {
    /// The queries that a task would have run after `start` and up to `stop`.
    Task { task: Arc<Task>, start: Time, stop: Time },
    /// One query, whose result is recorded as stream points or as batches.
    Query { text: String, cluster: String, kind: TaskKind },
}

impl Jobs {
    /// Records what the queries of a batch task return for the time from `start` to `stop`.
    pub async fn record_batches(
        &self,
        id: String,
        task: &str,
        start: Time,
        stop: Time,
    ) -> Result<RecordingView, TaskError> {
        self.catch_up().await?;
        let queries = self.past_queries(&*self.engine.stored_task(task)?, start, stop).await?;
        self.record_results(id, TaskKind::Batch, queries).await
    }

    /// Records what InfluxDB returns for a query.
    pub async fn record_query(
        &self,
        id: String,
        text: String,
        cluster: String,
        kind: TaskKind,
    ) -> Result<RecordingView, TaskError> {
        check_query(&text, kind)?;
        self.record_results(id, kind, Queries::Query { text, cluster, kind }).await
    }

    pub(crate) async fn past_queries(
        &self,
        task: &catalog::Task,
        start: Time,
        stop: Time,
    ) -> Result<Queries, TaskError> {
        if task.kind != TaskKind::Batch {
            return Err(TaskError::Invalid(format!(
                "task {} is a stream task and makes no queries: record what is written, with kapacitor record stream",
                task.id
            )));
        }

        // There is no data for the future.
        let stop = stop.min(shard::clock::wall());
        if start >= stop {
            return Err(TaskError::Invalid("the recording must stop after it starts".to_owned()));
        }

        let (task, _) = self.engine.build_for_replay(task, "main").await?;
        Ok(Queries::Task { task, start, stop })
    }

    async fn record_results(
        &self,
        id: String,
        kind: TaskKind,
        queries: Queries,
    ) -> Result<RecordingView, TaskError> {
        let (directory, id, running) = self.begin_recording(id, kind).await?;
        if let Some(jobs) = self.weak.upgrade() {
            tokio::spawn(jobs.record(directory, id.clone(), running, queries));
        }
        self.begun_recording(&id).await
    }

    /// Registers a recording of existing data. Does not create its file.
    pub(super) async fn begin_recording(
        &self,
        id: String,
        kind: TaskKind,
    ) -> Result<(RecordingDirectory, Name, JobGuard), TaskError> {
        let directory = self.recordings_directory().await?.clone();
        let id = new_id(id);
        let running = self.local.recordings.begin(&id, "recordings")?;
        if directory.find(&id).is_ok() {
            return Err(TaskError::Invalid(format!("recording {id} already exists: choose another ID")));
        }

        let id: Name = id.as_str().into();
        let recording = self.new_recording(&id, kind);
        self.engine.propose(Command::BeginRecording { recording }).await?;
        Ok((directory, id, running))
    }

    async fn record(
        self: Arc<Self>,
        directory: RecordingDirectory,
        id: Name,
        running: JobGuard,
        queries: Queries,
    ) {
        let recorded = tokio::select! {
            recorded = self.write_query_results(&directory, &id, &queries, &running.job) => recorded,
            () = running.job.stopped() => return,
        };
        self.end_recording(&id, recorded.map(|size| (size, String::new()))).await;
    }

    fn check_trial(&self, queries: &Queries) -> Result<(), Failure> {
        let effects = &self.engine.host.effects;
        match queries {
            Queries::Task { task, stop, .. } => {
                task.queries.iter().try_for_each(|(_, past)| effects.check_query(&past.question(*stop)))
            }
            Queries::Query { text, .. } => effects.check_query(&Influx::Select { query: text.clone() }),
        }
    }

    /// Writes the query results to a file. Returns its size.
    pub(crate) async fn write_query_results(
        &self,
        directory: &RecordingDirectory,
        id: &str,
        queries: &Queries,
        job: &Job,
    ) -> Result<u64, Failure> {
        let influx = &*self.engine.influxdbs();
        let local = &self.local;
        self.check_trial(queries)?;

        let all = self.recordings_directory().await?;
        let quota = DiskQuota::new(all, &local.path, local.bytes_max)?;
        match queries {
            Queries::Task { task, start, stop } => {
                let writer = directory.record_batches(id, task.queries.len()).map_err(file_failure)?;
                record_task(influx, task, (*start, *stop), Batches { writer, quota, job }).await
            }
            Queries::Query { text: query, cluster, kind: TaskKind::Batch } => {
                let writer = directory.record_batches(id, 1).map_err(file_failure)?;
                let mut batches = Batches { writer, quota, job };
                let what = Influx::Select { query: query.clone() };
                batches.record(influx, (0, false), cluster, &what, |last| last).await?;
                batches.writer.finish().map(|summary| summary.bytes).map_err(file_failure)
            }
            Queries::Query { text: query, cluster, kind: TaskKind::Stream } => {
                let writer = directory.record_stream(id).map_err(file_failure)?;
                record_points(influx, query, cluster, writer, quota).await
            }
        }
    }
}

fn invalid_query(error: impl std::fmt::Display) -> Failure {
    permanent!("failed to parse InfluxQL query: {error}")
}

/// The database and the retention policy that a query reads.
fn dbrp_of(query: &str) -> Result<(Name, Name), Failure> {
    let select = influxql::parse(query).map_err(invalid_query)?;
    let dbrp = |source: &&influxql::Measurement| {
        (source.database.clone().unwrap_or_default(), source.retention_policy.clone().unwrap_or_default())
    };
    let measurements = select.measurements();
    let mut dbrps = measurements.iter().map(dbrp);

    match dbrps.next().filter(|first| dbrps.all(|other| other == *first)) {
        Some((db, rp)) if !db.is_empty() && !rp.is_empty() => Ok((db.as_str().into(), rp.as_str().into())),
        _ => Err(permanent!(
            "the points need a database and a retention policy: name one of each in the query, as in \
                  SELECT usage_idle FROM \"telegraf\".\"autogen\".\"cpu\""
        )),
    }
}

pub(crate) fn check_query(query: &str, kind: TaskKind) -> Result<(), TaskError> {
    match kind {
        TaskKind::Stream => drop(dbrp_of(query)?),
        TaskKind::Batch => drop(influxql::parse(query).map_err(invalid_query)?),
    }
    Ok(())
}

/// A batch recording in progress.
struct Batches<'j> {
    writer: BatchWriter,
    quota: DiskQuota,
    job: &'j Job,
}

async fn record_task(
    influx: &Clusters,
    task: &Task,
    (start, stop): (Time, Time),
    mut batches: Batches<'_>,
) -> Result<u64, Failure> {
    let runs = past::runs(task, start, stop).map_err(Failure::permanent)?;
    let by_name: Vec<bool> = task.queries.iter().map(|(node, _)| task.groups_by_name(node)).collect();
    let count = runs.len();
    for (done, (run, query)) in runs.into_iter().enumerate() {
        let past = &task.queries[query].1;
        let time = |last| Some(past.batch_time(run, last));
        batches.record(influx, (query, by_name[query]), past.cluster(), &past.question(run), time).await?;
        batches.job.set_done((done + 1) as f64 / count as f64);
    }

    batches.writer.finish().map(|summary| summary.bytes).map_err(file_failure)
}

impl Batches<'_> {
    /// Writes the result of a request as batches of a query, which may group by measurement. `time` derives a batch's time
    /// from that of its last point.
    async fn record(
        &mut self,
        influx: &Clusters,
        (query, by_name): (usize, bool),
        cluster: &str,
        what: &Influx,
        time: impl Fn(Option<Time>) -> Option<Time>,
    ) -> Result<(), Failure> {
        for series in fetch_series(influx, cluster, what).await? {
            let last = series.times.iter().max().copied();
            let head =
                BatchHead { name: series.name.clone(), tags: series.tags.clone(), by_name, time: time(last) };
            tokio::task::block_in_place(|| write(&mut self.writer.queries()[query], &head, &series))?;
        }
        let bytes = self.writer.queries().iter().map(QueryWriter::bytes).sum();
        self.job.set_bytes(bytes);
        self.quota.check(bytes)
    }
}

fn write(writer: &mut QueryWriter, head: &BatchHead, series: &Series) -> Result<(), Failure> {
    let point = |row: usize| {
        let fields = series.fields.iter().filter_map(|(name, column)| Some((name.clone(), column.get(row)?)));
        BatchPoint { time: series.times[row], tags: series.tags.clone(), fields: fields.collect() }
    };
    writer.write(head, (0..series.times.len()).map(point)).map_err(file_failure)
}

/// Writes the result of a query as points, in time order.
async fn record_points(
    influx: &Clusters,
    query: &str,
    cluster: &str,
    mut writer: StreamWriter,
    mut quota: DiskQuota,
) -> Result<u64, Failure> {
    let (db, rp) = dbrp_of(query)?;
    let series = typed::query(influx.find(cluster)?, query, (&db, &rp)).await?;
    tokio::task::block_in_place(|| {
        let rows = |(at, series): (usize, &Series)| {
            series.times.iter().enumerate().map(move |(row, time)| (*time, at, row)).collect::<Vec<_>>()
        };
        let mut order: Vec<(Time, usize, usize)> = series.iter().enumerate().flat_map(rows).collect();
        order.sort_unstable();

        for (time, at, row) in order {
            let series = &series[at];
            let fields = series.fields.iter().filter_map(|(name, column)| Some((name, column.get(row)?)));
            let mut point = Points::default();
            // Infinite numbers, for example, cannot be recorded.
            if point.push(&series.name, &series.tags, fields, time) {
                point.lines().try_for_each(|line| writer.write(&db, &rp, line)).map_err(file_failure)?;
                quota.check(writer.bytes())?;
            }
        }

        writer.finish().map(|summary| summary.bytes).map_err(file_failure)
    })
}

/// Rows without a value are omitted, as in a task's own queries.
async fn fetch_series(influx: &Clusters, cluster: &str, what: &Influx) -> Result<Vec<Series>, Failure> {
    let named = influx.find(cluster)?;
    let query = || async {
        // The semaphore is never closed.
        let _permit = named.queries.acquire().await;
        named.query(what).await
    };
    past::fetch_series(query).await.map_err(Failure::Transient)
}
