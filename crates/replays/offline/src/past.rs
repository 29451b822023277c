//! Historical data from InfluxDB: points for stream tasks, and query results for batch tasks.

use crate::{Error, Run};
use influx::{Cluster, Settings};
use model::{Name, Time};
use pipeline::Task;
use pipeline::lines;
use pipeline::node::Influx;
use pipeline::nodes::query::response::{RecordedBatch, Series};
use recording::StreamWriter;
use replay::past;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use tokio::runtime::{Builder, Runtime};

/// The initial time range of one query, in nanoseconds.
const SLICE: i64 = 60_000_000_000;

/// The next time range is longer after fewer points than the first number, and shorter after more than the second.
const POINTS: (usize, usize) = (100_000, 1_000_000);

/// A time range of an InfluxDB.
#[derive(Clone, Debug)]
pub struct Past {
    /// With user and password, if it needs them.
    pub url: String,
    pub start: Time,
    pub stop: Time,
}

/// Database, retention policy, and a measurement or all of them.
type Selection = (Name, Name, Option<Name>);

impl Past {
    fn open(&self) -> Result<(Runtime, Cluster), Error> {
        if self.start >= self.stop {
            return Err(Error::Data("the time range must end after it starts".to_owned()));
        }
        let cluster = Cluster::new(Settings { urls: vec![self.url.clone()], ..Settings::default() });
        let runtime = Builder::new_current_thread().enable_all().build();
        Ok((
            runtime.map_err(|error| Error::Data(format!("cannot query InfluxDB: {error}")))?,
            cluster.map_err(|error| Error::Data(error.to_string()))?,
        ))
    }

    /// Records the points that the tasks read. Numbers become floats, because InfluxDB's responses do not distinguish
    /// integers.
    pub fn record(&self, tasks: &[&Arc<Task>], path: &Path) -> Result<(), Error> {
        let (runtime, cluster) = self.open()?;
        let selections: BTreeSet<Selection> = tasks
            .iter()
            .flat_map(|task| task.selections())
            .map(|(db, rp, name)| (db.clone(), rp.clone(), name.cloned()))
            .collect();

        let is_all = |(db, rp, name): &Selection| {
            name.is_some() && selections.contains(&(db.clone(), rp.clone(), None))
        };
        let selections: Vec<&Selection> = selections.iter().filter(|selection| !is_all(selection)).collect();
        let mut writer = StreamWriter::create(path).map_err(|error| Error::Data(error.to_string()))?;
        let mut from = self.start;
        let mut slice = SLICE;

        while from < self.stop {
            let to = from.saturating_add(slice).min(self.stop);
            let mut points: Vec<(Time, usize, Vec<u8>)> = Vec::new();
            for (number, selection) in selections.iter().enumerate() {
                let query = select_all(selection, from, to);
                for series in runtime.block_on(fetch(&cluster, &Influx::Select { query }))? {
                    points.extend(lines_of(&series).map(|(time, line)| (time, number, line)));
                }
            }

            points.sort_by_key(|(time, ..)| *time);
            for (_, number, line) in &points {
                let (db, rp, _) = selections[*number];
                writer
                    .write(db, rp, line.trim_ascii_end())
                    .map_err(|error| Error::Data(error.to_string()))?;
            }

            from = to;
            match points.len() {
                few if few < POINTS.0 => slice = slice.saturating_mul(2),
                many if many > POINTS.1 => slice = (slice / 4).max(1_000_000_000),
                _ => {}
            }
        }

        writer.finish().map(drop).map_err(|error| Error::Data(error.to_string()))
    }

    /// Runs the task's queries for the time range, and plays their results.
    pub fn play_queries(&self, run: &mut Run<'_>) -> Result<(), Error> {
        let (runtime, cluster) = self.open()?;
        let player = run.player();
        let task = player.task().clone();
        player.end_queries()?;

        for (time, query) in past::runs(&task, self.start, self.stop).map_err(Error::Data)? {
            let definition = &task.queries[query].1;
            for series in runtime.block_on(fetch(&cluster, &definition.question(time)))? {
                let last = series.times.iter().max().copied();
                player.batch(query, &RecordedBatch { time: definition.batch_time(time, last), series })?;
            }
        }
        Ok(())
    }
}

async fn fetch(cluster: &Cluster, what: &Influx) -> Result<Vec<Series>, Error> {
    past::fetch_series(|| past::send_query(cluster, what)).await.map_err(Error::Data)
}

fn select_all((db, rp, name): &Selection, from: Time, to: Time) -> String {
    let measurement = name.as_ref().map_or_else(|| "/.*/".to_owned(), |name| tick::quote(name));
    let db = tick::quote(db);
    let rp = tick::quote(rp);
    format!("SELECT * FROM {db}.{rp}.{measurement} WHERE time >= {from} AND time < {to} GROUP BY *")
}

/// The rows of a series as line protocol. Infinite numbers, for example, cannot be written.
fn lines_of(series: &Series) -> impl Iterator<Item = (Time, Vec<u8>)> {
    series.times.iter().enumerate().filter_map(|(row, time)| {
        let fields = series.fields.iter().filter_map(|(name, column)| Some((name, column.get(row)?)));
        let mut line = Vec::new();
        lines::put(&mut line, &series.name, &series.tags, fields, *time).ok()?;
        Some((*time, line))
    })
}
