//! The server's log: lines in logfmt, as Kapacitor writes them, with a level that can be changed. Clients can
//! follow it at all levels.

use crate::repeat_filter::RepeatFilter;
use api::{LogLine, LogStreams};
use config::tables::Logging;
use pipeline::logfmt::pair;
use std::fmt;
use std::fs::File;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;
use tracing::level_filters::LevelFilter;
use tracing::subscriber::Interest;
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::{FilterExt, dynamic_filter_fn, filter_fn};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::writer::BoxMakeWriter;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::layer::{Context, SubscriberExt};
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::reload;
use tracing_subscriber::util::SubscriberInitExt;

#[derive(Clone)]
pub struct Handle {
    level: reload::Handle<LevelFilter, tracing_subscriber::Registry>,
    streams: Arc<LogStreams>,
}

impl api::Log for Handle {
    fn set_level(&self, level: &str) -> bool {
        let Some(filter) = filter(level) else { return false };
        self.level.reload(filter).is_ok()
    }

    fn streams(&self) -> &Arc<LogStreams> {
        &self.streams
    }
}

pub fn start(config: &Logging) -> Result<Handle, String> {
    let level = filter(&config.level).unwrap_or(LevelFilter::INFO);
    let (level_filter, level) = reload::Layer::new(level);
    let writer = match config.file.as_str() {
        "STDERR" | "" => BoxMakeWriter::new(std::io::stderr),
        "STDOUT" => BoxMakeWriter::new(std::io::stdout),
        path => {
            let file =
                open(Path::new(path)).map_err(|error| format!("cannot open the log file {path}: {error}"))?;
            BoxMakeWriter::new(std::sync::Mutex::new(file))
        }
    };
    let lines = tracing_subscriber::fmt::layer().with_writer(writer).event_format(Logfmt::default());

    let target_filter = filter_fn(is_relevant).with_max_level_hint(LevelFilter::DEBUG);
    let streams = Arc::new(LogStreams::default());
    let followed = streams.clone();
    let follower_filter = dynamic_filter_fn(move |line, _| followed.is_followed() && is_relevant(line))
        .with_callsite_filter(
            |line| if is_relevant(line) { Interest::sometimes() } else { Interest::never() },
        )
        .with_max_level_hint(LevelFilter::DEBUG);

    tracing_subscriber::registry()
        .with(lines.with_filter(level_filter.and(target_filter)))
        .with(Publisher(streams.clone()).with_filter(follower_filter))
        .try_init()
        .map_err(|error| format!("cannot start the log: {error}"))?;
    Ok(Handle { level, streams })
}

/// Opens the log file, and creates its directory as Kapacitor does.
fn open(path: &Path) -> std::io::Result<File> {
    path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    File::options().create(true).append(true).open(path)
}

/// At INFO, libraries log what only their authors want to know. openraft warns many times a second while a
/// member is down, which the server itself logs once.
fn is_relevant(line: &Metadata<'_>) -> bool {
    let library = line.target().split(':').next().unwrap_or_default();
    let level_max = match library {
        // Its API also returns these errors. They are routine while replicas move, and the callers retry.
        "openraft" if line.target().starts_with("openraft::raft::") => return false,
        "openraft" | "openraft_rt" => Level::ERROR,
        // Its callers log the errors themselves.
        "rskafka" => return false,
        "foca"
        | "h2"
        | "tonic"
        | "hyper"
        | "hyper_util"
        | "reqwest"
        | "tower"
        | "rustls"
        | "rustls_platform_verifier" => Level::WARN,
        _ => Level::DEBUG,
    };
    *line.level() <= level_max
}

fn filter(level: &str) -> Option<LevelFilter> {
    Some(match level.to_ascii_uppercase().as_str() {
        "DEBUG" => LevelFilter::DEBUG,
        "INFO" => LevelFilter::INFO,
        "WARN" => LevelFilter::WARN,
        "ERROR" => LevelFilter::ERROR,
        "OFF" => LevelFilter::OFF,
        _ => return None,
    })
}

/// `ts=2026-11-20T10:00:44.353Z lvl=error msg="encountered error" key=value`
#[derive(Default)]
struct Logfmt {
    repeat_filter: RepeatFilter,
}

impl<S, N> FormatEvent<S, N> for Logfmt
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(&self, _: &FmtContext<'_, S, N>, mut out: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let mut line = LogLine::of(event);
        if let Some(key) = repetition_key(&line) {
            match self.repeat_filter.due(key, Instant::now()) {
                None => return Ok(()),
                Some(0) => {}
                Some(repeated) => pair(&mut line.text, "repeated", &repeated.to_string()),
            }
        }
        writeln!(out, "{line}")
    }
}

/// The part of a line by which repetitions are recognized. `None` for a line that is always written.
fn repetition_key(line: &LogLine) -> Option<&str> {
    if line.level > Level::WARN {
        return None;
    }
    if line.value("service").is_none() {
        return Some(&line.text);
    }

    // Lines with a service are Kapacitor's own, and people count them. Only a node's errors are throttled: they recur with
    // every write, and the node's statistics count them.
    line.value("node").and(line.value("err"))?;

    let without_count = line.text.rsplit_once(" points=").filter(|(_, count)| count.parse::<u64>().is_ok());
    Some(without_count.map_or(&line.text, |(text, _)| text))
}

/// Publishes lines to the clients that follow the log.
struct Publisher(Arc<LogStreams>);

impl<S: Subscriber> Layer<S> for Publisher {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        self.0.publish(LogLine::of(event));
    }
}
