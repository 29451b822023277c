//! Runs a task once, in a dedicated shard.

use crate::agents::Agents;
use crate::export::Preamble;
use crate::input::{Progress, Source, chunks};
use crate::notation::Clock;
use crate::table::{self, Columns, Defaults};
use crate::world::{Sink, Watch};
use crate::{Error, PreparedTask};
use alert_types::HandlerSpec;
use alerting::Alerting;
use jiff::tz::TimeZone;
use line::Precision;
use model::{Name, Time};
use pipeline::nodes::sideload::{self as nodes, Content, Sideload};
use pipeline::reasons::Reason;
use pipeline::task::RestoredLevels;
use pipeline::{Shard, Task};
use replay::{LinePlayer, Player, Recorder, Times, play_batches, play_stream};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

/// If arrival times matter, only points within this many nanoseconds enter the shard together.
const TOGETHER: i64 = 10_000_000;

/// How long a run may work on the same input before it notifies its listener.
const BUSY_MAX: Duration = Duration::from_secs(30);

pub(crate) static NEVER: AtomicBool = AtomicBool::new(false);

/// In nanoseconds.
const YEAR: Time = 365 * 24 * 3600 * 1_000_000_000;

/// Content for `sideload` nodes.
#[derive(Clone, Debug, Default)]
pub enum Places {
    /// The directory that the script names.
    #[default]
    Source,
    Directory(PathBuf),
    /// An object of places with values, and how they were written.
    Given {
        values: serde_json::Value,
        spelling: serde_json::Value,
    },
}

#[derive(Clone)]
pub struct Setup {
    /// The time zone in which lambdas interpret times.
    pub zone: TimeZone,
    /// The times that the points of recordings get.
    pub times: Times,
    /// Handlers of topics, each with its topic.
    pub handlers: Vec<(Name, HandlerSpec)>,
    /// A routing tree as JSON.
    pub routes: Option<String>,
    pub places: Places,
    /// The run is ended after this time.
    pub timeout: Option<Duration>,
    /// The run ends when this is true.
    pub stopped: &'static AtomicBool,
    /// The listener is notified when the run has worked on the same input for this long.
    pub busy_max: Duration,
}

impl Default for Setup {
    fn default() -> Setup {
        Setup {
            zone: TimeZone::UTC,
            times: Times::Recorded,
            handlers: Vec::new(),
            routes: None,
            places: Places::Source,
            timeout: None,
            stopped: &NEVER,
            busy_max: BUSY_MAX,
        }
    }
}

pub struct Run<'s> {
    player: Player<Watch<'s>>,
    place: (Name, Name),
    together_max: i64,
    stopped: &'static AtomicBool,
    zone: TimeZone,
    /// About the first file that is not UTF-8.
    encoding_warning: Option<String>,
}

impl<'s> Run<'s> {
    /// `text` is the script of the task.
    pub fn new(prepared: &PreparedTask, text: &str, setup: &Setup, sink: Sink<'s>) -> Result<Run<'s>, Error> {
        let task = prepared.task.clone();
        let mut shard = Shard::new(0, 1, setup.zone.clone(), None);
        shard.start(task.clone(), Arc::default(), RestoredLevels::default());
        for sideload in &task.sideloads {
            let content =
                content(sideload, &setup.places, prepared.tables.as_deref()).map_err(Error::Data)?;
            shard.set_source(&task.id, &sideload.node, Arc::new(content));
        }

        let agents = Agents::new(prepared.functions.clone()).map_err(Error::Data)?;
        let watch = Watch::new(prepared.outbox.clone(), sink, agents, setup);
        let mut recorder = Recorder::new(watch, topics(&task, setup)?, true);
        recorder.set_routes(setup.routes.clone());

        let place = task.dbrps.first().cloned().unwrap_or_default();
        let is_timed = |handler: &HandlerSpec| {
            alert_types::waits(&handler.kind) || handler.options.contains_key(alert_types::REPEAT_INTERVAL)
        };
        let collects = setup.routes.is_some() || setup.handlers.iter().any(|(_, handler)| is_timed(handler));
        let together_max = if collects || text.contains("now()") { TOGETHER } else { i64::MAX };
        let player = Player::new(shard, task, recorder, setup.times);

        Ok(Run {
            player,
            place,
            together_max,
            stopped: setup.stopped,
            zone: setup.zone.clone(),
            encoding_warning: None,
        })
    }

    pub fn player(&mut self) -> &mut Player<Watch<'s>> {
        &mut self.player
    }

    /// Plays line protocol. Lines without a time have the time `now`.
    pub fn lines(&mut self, text: &[u8], now: Time) -> Result<(), Error> {
        let mut lines = self.line_player(Precision::Nano, now);
        lines.feed(text, &mut self.player)?;
        Ok(lines.finish(&mut self.player)?)
    }

    fn line_player(&self, precision: Precision, now: Time) -> LinePlayer {
        let place = (&*self.place.0, &*self.place.1);
        LinePlayer::new(self.player.task().clone(), place, precision, now, self.together_max)
    }

    /// Plays a file or standard input to its end. `on_progress` is called repeatedly with the number of points so far.
    pub fn play(
        &mut self,
        source: Source,
        precision: Precision,
        now: Time,
        on_progress: &mut dyn FnMut(u64, &Progress),
    ) -> Result<(), Error> {
        let is_batch = !self.player.task().queries.is_empty();
        match source {
            Source::Stream(_) | Source::Lines { .. } | Source::Table { .. } if is_batch => Err(Error::Data(
                "the script queries InfluxDB, but the data are points: record what its queries return, \
                 with kapacitor record batch"
                    .to_owned(),
            )),
            Source::Batches(_) if !is_batch => {
                Err(Error::Data("the data are query results, but the script makes no queries".to_owned()))
            }
            Source::Stream(reader) => Ok(play_stream(*reader, &mut self.player)?),
            Source::Batches(readers) => Ok(play_batches(readers, &mut self.player)?),
            Source::Table { name, text, columns } => {
                let lines = self.table_lines(&text, &columns, precision);
                let lines = lines.map_err(|why| Error::Line(format!("{name}: {why}")))?;
                on_progress(lines.len() as u64, &Progress::default());
                self.lines(lines.join("\n").as_bytes(), now)
            }
            Source::Lines { name, input, progress, waits } => {
                let mut preamble = Preamble::default();
                let mut lines = self.line_player(precision, now);
                let named = |error| match error {
                    replay::Error::Line { number, why } => {
                        Error::Line(format!("{name}: line {number}: {why}"))
                    }
                    other => other.into(),
                };

                for chunk in chunks(input, waits, self.stopped) {
                    let mut chunk =
                        chunk.map_err(|error| Error::Data(format!("cannot read {name}: {error}")))?;
                    preamble.comment_out(&mut chunk);
                    if self.encoding_warning.is_none() && std::str::from_utf8(&chunk).is_err() {
                        self.encoding_warning = Some(format!(
                            "{name} is not UTF-8, so some characters were replaced by U+FFFD: save it as UTF-8"
                        ));
                    }

                    // Reset the busy timer, since waiting for input does not count.
                    self.player.progress(progress.done().unwrap_or_default());
                    if let Err(error) = lines.feed(&chunk, &mut self.player) {
                        on_progress(lines.points(), &progress);
                        return Err(named(error));
                    }

                    // Report this chunk's effects before blocking on the next one.
                    self.player.progress(progress.done().unwrap_or_default());
                    on_progress(lines.points(), &progress);
                }

                let finished = lines.finish(&mut self.player);
                on_progress(lines.points(), &progress);
                finished.map_err(named)
            }
        }
    }

    /// The rows of a table as line protocol, in the order of their times.
    fn table_lines(
        &self,
        text: &str,
        columns: &Columns,
        precision: Precision,
    ) -> Result<Vec<String>, String> {
        let selected: BTreeSet<&Name> =
            self.player.task().selections().filter_map(|(.., name)| name).collect();
        let defaults = Defaults {
            clock: Clock::default(),
            zone: &self.zone,
            precision: Some(precision).filter(|precision| *precision != Precision::Nano),
            measurement: match selected.first() {
                Some(name) if selected.len() == 1 => name,
                _ => "",
            },
            strings_are_tags: true,
        };
        let mut lines = table::points(text, columns, &defaults)?;
        lines.sort_by_key(|(time, _)| *time);
        Ok(lines.into_iter().map(|(_, line)| line).collect())
    }

    /// Warns if the data are probably not what was meant: the script reads none of them, their times have another unit,
    /// or they have another encoding.
    pub fn input_warning(&self, precision: Precision) -> Option<String> {
        let task = self.player.task();
        if !task.queries.is_empty() {
            return None;
        }

        let in_1970 = precision == Precision::Nano && (1..YEAR).contains(&self.player.clock());
        let unread = nothing_read(task)
            .or_else(|| in_1970.then(|| "the timestamps are in 1970: -precision s?".to_owned()));
        let warnings = self.encoding_warning.clone().into_iter().chain(unread);
        warnings.reduce(|first, second| format!("{first}; {second}"))
    }

    /// Drains the nodes' buffered points, unless the run is stopped.
    pub fn finish(self) -> Result<(), Error> {
        if self.stopped.load(Relaxed) {
            return Err(replay::Error::Stopped.into());
        }
        self.player.finish()?.world.flush();
        Ok(())
    }
}

/// Loads the content of a `sideload` node, without network access.
fn content(node: &Sideload, places: &Places, tables: Option<&Path>) -> Result<Content, String> {
    let directory = match (places, &node.source) {
        (Places::Given { values, spelling }, _) => return sideload::inline(values, spelling, node),
        (Places::Directory(directory), _) => directory.as_path(),
        (Places::Source, nodes::Source::Directory(directory)) => Path::new(directory),
        (Places::Source, nodes::Source::Table(name)) => {
            let rows = tables.map(|tables| crate::task_file::table(tables, name)).transpose()?.flatten();
            return rows.map_or(Ok(Content::default()), |rows| {
                sideload::inline(&rows, &serde_json::Value::Null, node)
            });
        }
        (Places::Source, nodes::Source::Http { .. }) => {
            return Err(format!(
                "{} queries an HTTP server, which is not done offline: specify a directory with the data that it would fetch",
                node.node
            ));
        }
    };
    sideload::directory(directory, node).map_err(|why| format!("{}: {why}", node.node))
}

/// The topics of the run, with the handlers of the script and those of the setup.
fn topics(task: &Task, setup: &Setup) -> Result<Alerting, Error> {
    let mut topics = Alerting::default();
    for (topic, spec) in &setup.handlers {
        let handler = alert_types::Handler::new(spec.clone());
        let handler = handler.map_err(|error| Error::Data(format!("handler {}: {error}", spec.id)))?;
        topics.swap_handler(topic, &spec.id, Some(handler.defined()));
    }

    for (name, handlers) in replay::topics(task) {
        topics.open_topic(&name.into(), handlers.into_iter().map(alert_types::Handler::load).collect());
    }
    Ok(topics)
}

/// Describes what the task reads, if it has received no points.
pub(crate) fn nothing_read(task: &Task) -> Option<String> {
    if task.source_stats.collected.get() > 0 {
        return None;
    }

    let reads: BTreeSet<String> = task
        .selections()
        .map(|(db, rp, name)| format!("{} of {db}.{rp}", name.map_or("everything", |name| name)))
        .collect();
    let reads = reads.into_iter().collect::<Vec<_>>();
    let reads = if reads.is_empty() { "nothing of its databases".to_owned() } else { reads.join(", ") };
    Some(format!("no point reaches the script: it reads {reads}"))
}

/// `1 point`, `2 points`.
pub fn points(count: u64) -> String {
    format!("{count} point{}", if count == 1 { "" } else { "s" })
}

/// The points that nodes could not use: the node, their number, and why the last one failed.
pub fn failures(task: &Task) -> Vec<(usize, u64, String)> {
    let of_node = |node: usize| {
        let reasons = task.stats(node).reasons();
        let why = |reason: &Reason| match reason.last.as_str() {
            "" => reason.what.clone(),
            last => format!("{}: {last}", reason.what),
        };
        reasons.iter().map(|reason| (node, reason.points, why(reason))).collect::<Vec<_>>()
    };
    (0..task.graph.nodes.len()).flat_map(of_node).collect()
}
