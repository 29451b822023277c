//! Runs two versions of a script over the same data.

use crate::input::Source;
use crate::{Columns, Error, Observation, Past, PreparedTask, Run, Script, Setup, TaskOutput, WatchList};
use line::Precision;
use std::path::PathBuf;
use timeline::Timeline;

pub enum Data {
    /// Recordings and files of line protocol.
    Files(Vec<PathBuf>, Precision),
    Past(Past),
}

/// Returns the alerts of the old and the new version, and why the data are probably not what was meant.
pub fn what_if(
    old: &Script,
    new: &Script,
    data: &Data,
    setup: &Setup,
) -> Result<([Timeline; 2], Option<String>), Error> {
    let prepared = [old.prepare(&WatchList::default())?, new.prepare(&WatchList::default())?];
    let directory =
        tempfile::tempdir().map_err(|error| Error::Data(format!("no temporary directory: {error}")))?;
    let recorded;

    let (files, precision, past) = match data {
        Data::Files(files, precision) => (files, *precision, None),
        Data::Past(past) => {
            // Both versions see the same points, and InfluxDB is queried only once.
            let streams = prepared.iter().map(|version| &version.task).filter(|task| task.queries.is_empty());
            let streams = streams.collect::<Vec<_>>();
            let path = directory.path().join("points.srpl");
            if !streams.is_empty() {
                past.record(&streams, &path)?;
            }
            recorded = vec![path];
            (&recorded, Precision::Nano, Some(past))
        }
    };

    let play = |prepared: &PreparedTask, script: &Script| -> Result<(Timeline, Option<String>), Error> {
        let mut timeline = Timeline::default();
        let sink = Box::new(|happened: Observation| {
            if let TaskOutput::Event(event) = &happened.what {
                timeline.add(event);
            }
            true
        });
        let mut run = Run::new(prepared, &script.text, setup, sink)?;

        match past {
            Some(past) if !prepared.task.queries.is_empty() => past.play_queries(&mut run)?,
            _ => {
                for file in files {
                    let source = Source::open(file, &Columns::default()).map_err(Error::Data)?;
                    run.play(source, precision, 0, &mut |_, _| {})?;
                }
            }
        }

        let warning = run.input_warning(precision).map(|why| format!("{}: {why}", script.path));
        run.finish()?;
        Ok((timeline, warning))
    };
    let (before, warning) = play(&prepared[0], old)?;
    let (after, other) = play(&prepared[1], new)?;
    Ok(([before, after], warning.or(other)))
}
