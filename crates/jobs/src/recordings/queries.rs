//! Recordings of what InfluxDB answers: to the queries of a batch task in a time that has passed, or to one query.

use super::disk_space::Room;
use super::{RecordingView, new_id, typed};
use crate::Jobs;
use crate::points::Points;
use crate::registry::{Job, Running};
use catalog::{Command, JobStatus, Recording, TaskKind};
use effects::clusters::Clusters;
use engine::TaskError;
use model::{Name, Time};
use pipeline::node::Influx;
use pipeline::nodes::query::answer::Series;
use pipeline::task::Task;
use recording::{BatchHead, BatchPoint, BatchWriter, Folder, QueryWriter, StreamWriter};
use replay::past;
use std::sync::Arc;

/// The queries whose answers are recorded.
pub enum Questions {
    /// The queries of a task that would have been made after `start` and up to `stop`.
    Task { task: Arc<Task>, start: Time, stop: Time },
    /// One query, whose answer becomes the points of a stream or the batches of a query.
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
        self.know_latest().await?;
        let questions = self.past_queries(&*self.engine.stored_task(task)?, start, stop).await?;
        self.record_answers(id, TaskKind::Batch, questions).await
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
        self.record_answers(id, kind, Questions::Query { text, cluster, kind }).await
    }

    pub(crate) async fn past_queries(
        &self,
        task: &catalog::Task,
        start: Time,
        stop: Time,
    ) -> Result<Questions, TaskError> {
        if task.kind != TaskKind::Batch {
            return Err(TaskError::Invalid(format!(
                "task {} is a stream task and makes no queries: record what is written, with kapacitor record stream",
                task.id
            )));
        }
        // There is nothing yet of what comes after.
        let stop = stop.min(shard::clock::wall());
        if start >= stop {
            return Err(TaskError::Invalid("the recording must stop after it starts".to_owned()));
        }
        let (task, _) = self.engine.build_alone(task, "main").await?;
        Ok(Questions::Task { task, start, stop })
    }

    async fn record_answers(
        &self,
        id: String,
        kind: TaskKind,
        questions: Questions,
    ) -> Result<RecordingView, TaskError> {
        let (folder, id, running) = self.begin_recording(id, kind).await?;
        if let Some(jobs) = self.weak.upgrade() {
            tokio::spawn(jobs.record(folder, id.clone(), running, questions));
        }
        self.begun_recording(&id).await
    }

    /// Begins a recording of data that is there already. Its file does not exist yet.
    pub(super) async fn begin_recording(
        &self,
        id: String,
        kind: TaskKind,
    ) -> Result<(Folder, Name, Running), TaskError> {
        let folder = self.recordings_folder().await?.clone();
        let id = new_id(id);
        let running = self.local.recordings.begin(&id, "recordings")?;
        if folder.find(&id).is_ok() {
            return Err(TaskError::Invalid(format!("recording {id} already exists: choose another ID")));
        }
        let id: Name = id.as_str().into();
        let recording = Recording {
            id: id.clone(),
            kind,
            member: self.engine.host.replicated.me,
            date: shard::clock::wall(),
            size: 0,
            status: JobStatus::Running,
            error: String::new(),
            reads: Vec::new(),
        };
        self.engine.propose(Command::BeginRecording { recording }).await?;
        Ok((folder, id, running))
    }

    async fn record(self: Arc<Self>, folder: Folder, id: Name, running: Running, questions: Questions) {
        let recorded = tokio::select! {
            recorded = self.ask_influx(&folder, &id, &questions, &running.job) => recorded,
            () = running.job.stopped() => return,
        };
        self.end_recording(&id, recorded.map(|size| (size, String::new()))).await;
    }

    /// Writes a file with the answers of InfluxDB. Returns its size.
    pub(crate) async fn ask_influx(
        &self,
        folder: &Folder,
        id: &str,
        questions: &Questions,
        job: &Job,
    ) -> Result<u64, String> {
        let (influx, own) = (&*self.engine.host.effects.influx.load_full(), &self.local);
        let all = self.recordings_folder().await.map_err(text)?;
        let room = Room::new(all, &own.path, own.bytes_max)?;
        match questions {
            Questions::Task { task, start, stop } => {
                let writer = folder.record_batches(id, task.queries.len()).map_err(text)?;
                record_task(influx, task, (*start, *stop), Batches { writer, room, job }).await
            }
            Questions::Query { text: query, cluster, kind: TaskKind::Batch } => {
                let writer = folder.record_batches(id, 1).map_err(text)?;
                let mut batches = Batches { writer, room, job };
                let what = Influx::Select { query: query.clone() };
                batches.ask(influx, (0, false), cluster, &what, |last| last).await?;
                batches.writer.finish().map(|summary| summary.bytes).map_err(text)
            }
            Questions::Query { text: query, cluster, kind: TaskKind::Stream } => {
                let writer = folder.record_stream(id).map_err(text)?;
                record_points(influx, query, cluster, writer, room).await
            }
        }
    }
}

fn text(error: impl ToString) -> String {
    error.to_string()
}

/// The database and the retention policy that a query reads.
fn place_of(query: &str) -> Result<(Name, Name), String> {
    let select =
        influxql::parse(query).map_err(|error| format!("failed to parse InfluxQL query: {error}"))?;
    let place = |source: &&influxql::Measurement| {
        (source.database.clone().unwrap_or_default(), source.retention_policy.clone().unwrap_or_default())
    };
    let measurements = select.measurements();
    let mut places = measurements.iter().map(place);
    match places.next().filter(|first| places.all(|other| other == *first)) {
        Some((db, rp)) if !db.is_empty() && !rp.is_empty() => Ok((db.as_str().into(), rp.as_str().into())),
        _ => Err("the points need a database and a retention policy: name one of each in the query, as in \
                  SELECT usage_idle FROM \"telegraf\".\"autogen\".\"cpu\""
            .to_owned()),
    }
}

pub(crate) fn check_query(query: &str, kind: TaskKind) -> Result<(), TaskError> {
    let checked = match kind {
        TaskKind::Stream => place_of(query).map(drop),
        TaskKind::Batch => influxql::parse(query)
            .map(drop)
            .map_err(|error| format!("failed to parse InfluxQL query: {error}")),
    };
    checked.map_err(TaskError::Invalid)
}

/// A batch recording under way.
struct Batches<'j> {
    writer: BatchWriter,
    room: Room,
    job: &'j Job,
}

async fn record_task(
    influx: &Clusters,
    task: &Task,
    (start, stop): (Time, Time),
    mut batches: Batches<'_>,
) -> Result<u64, String> {
    let runs = past::runs(task, start, stop)?;
    let by_name: Vec<bool> = task.queries.iter().map(|(node, _)| task.groups_by_name(node)).collect();
    let count = runs.len();
    for (done, (run, query)) in runs.into_iter().enumerate() {
        let past = &task.queries[query].1;
        let time = |last| Some(past.batch_time(run, last));
        let of = (query, by_name[query]);
        batches.ask(influx, of, past.cluster(), &past.question(run), time).await?;
        batches.job.set_done((done + 1) as f64 / count as f64);
    }
    batches.writer.finish().map(|summary| summary.bytes).map_err(text)
}

impl Batches<'_> {
    /// Writes the answer to a question as batches of a query, which may group by measurement. `time` returns the time
    /// of a batch from that of its last point.
    async fn ask(
        &mut self,
        influx: &Clusters,
        (query, by_name): (usize, bool),
        cluster: &str,
        what: &Influx,
        time: impl Fn(Option<Time>) -> Option<Time>,
    ) -> Result<(), String> {
        for series in answer(influx, cluster, what).await? {
            let last = series.times.iter().max().copied();
            let head =
                BatchHead { name: series.name.clone(), tags: series.tags.clone(), by_name, time: time(last) };
            tokio::task::block_in_place(|| write(&mut self.writer.queries()[query], &head, &series))?;
        }
        let bytes = self.writer.queries().iter().map(QueryWriter::bytes).sum();
        self.job.set_bytes(bytes);
        self.room.check(bytes)
    }
}

fn write(writer: &mut QueryWriter, head: &BatchHead, series: &Series) -> Result<(), String> {
    let point = |row: usize| {
        let fields = series.fields.iter().filter_map(|(name, column)| Some((name.clone(), column.get(row)?)));
        BatchPoint { time: series.times[row], tags: series.tags.clone(), fields: fields.collect() }
    };
    writer.write(head, (0..series.times.len()).map(point)).map_err(text)
}

/// Writes the answer to a query as points, in the order of their times.
async fn record_points(
    influx: &Clusters,
    query: &str,
    cluster: &str,
    mut writer: StreamWriter,
    mut room: Room,
) -> Result<u64, String> {
    let (db, rp) = place_of(query)?;
    let series = typed::query(influx.find(cluster)?, query, (&db, &rp)).await?;
    tokio::task::block_in_place(|| {
        let rows = |(at, of): (usize, &Series)| {
            of.times.iter().enumerate().map(move |(row, time)| (*time, at, row)).collect::<Vec<_>>()
        };
        let mut order: Vec<(Time, usize, usize)> = series.iter().enumerate().flat_map(rows).collect();
        order.sort_unstable();
        for (time, at, row) in order {
            let of = &series[at];
            let fields = of.fields.iter().filter_map(|(name, column)| Some((name, column.get(row)?)));
            let mut point = Points::default();
            // Infinite numbers, for example, cannot be recorded.
            if point.push(&of.name, &of.tags, fields, time) {
                point.lines().try_for_each(|line| writer.write(&db, &rp, line)).map_err(text)?;
                room.check(writer.bytes())?;
            }
        }
        writer.finish().map(|summary| summary.bytes).map_err(text)
    })
}

/// Rows without a value are left out, as when a task asks.
async fn answer(influx: &Clusters, cluster: &str, what: &Influx) -> Result<Vec<Series>, String> {
    influx.find(cluster)?;
    past::answer(|| async { influx.ask(cluster, what).await.map_err(influx::Error::Settings)? }).await
}
