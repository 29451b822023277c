//! `kapacitor run`: puts points through a script, without a server.

use std::cell::RefCell;
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use line::Precision;
use offline::input::{Progress, Source};
use offline::suite::busiest;
use offline::{
    Columns, Error, Fact, Listener, Observation, Places, PreparedTask, Run, Script, ScriptError, Setup,
    TaskOutput, WatchList, failures, functions,
};
use serde_json::{Map, Value, json};

use super::define::read;
use super::jobs::CLEAR;
use super::switch::print_warnings;
use super::{Command, JSON};
use crate::dbrp;
use crate::excerpt::Annotation;
use crate::interrupt::interrupted;
use crate::printable::{Lines, escape};
use crate::session::{Failure, Session};
use crate::vars::{self, Format};
use gofmt::flags::{self, Flag, Kind, ParsedFlags};

/// The minimum time between two progress updates.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);

/// The output buffer is flushed at this size.
const OUTPUT_BYTES: usize = 64 << 10;

pub(super) const DBRP: Flag = Flag {
    name: "dbrp",
    kind: Kind::Many,
    doc: "Database and retention policy of the points, such as telegraf.autogen, if the script does not declare them.",
};
pub(super) const VARS: Flag = Flag {
    name: "vars",
    kind: Kind::Text,
    doc: "A JSON or YAML file with values for the script's variables.",
};
pub(super) const CONFIG: Flag = Flag {
    name: "config",
    kind: Kind::Text,
    doc: "A kapacitor.conf with the user-defined functions of the script.",
};
pub(super) const SIDELOAD: Flag = Flag {
    name: "sideload",
    kind: Kind::Text,
    doc: "The directory that sideload nodes read. Defaults to the directory in the script.",
};
pub(super) const PRECISION: Flag = Flag {
    name: "precision",
    kind: Kind::Text,
    doc: "Precision of line protocol timestamps: ns, u, ms, s, m or h. Defaults to nanoseconds.",
};

pub(super) const RUN: Command = Command {
    name: "run",
    summary: "Run a script over points, without a server.",
    usage: "Usage: kapacitor run [options] <script> <file>...

	Run a script over line protocol or CSV, and print its alerts and results. No notifications are sent. The clock follows the
	timestamps of the points, which should be in time order.

		$ kapacitor run cpu.tick points.lp.gz
		2026-12-24T18:00:10Z alert2 CRITICAL cpu:host=a is CRITICAL
		$ tail -f points.lp | kapacitor run cpu.tick -

	Files may be compressed with gzip or zstd. Recordings (.srpl and .brpl) are also accepted, and - is standard input.
	CSV files end in .csv or .tsv, and need a header with a time column.

	Without -node, the results are the output of the last node of each chain, unless that node has side effects.
",
    flags: &[
        Flag {
            name: "node",
            kind: Kind::Many,
            doc: "Print the results of this node, such as mean3. The flag can be specified multiple times.",
        },
        Flag {
            name: "measurement",
            kind: Kind::Text,
            doc: "The measurement of CSV rows. Defaults to the name column, or else the measurement that the script reads.",
        },
        Flag {
            name: "tag",
            kind: Kind::Many,
            doc: "A CSV column that is a tag. The flag can be specified multiple times. Defaults to all columns of strings.",
        },
        DBRP,
        VARS,
        PRECISION,
        CONFIG,
        SIDELOAD,
        JSON,
    ],
    run,
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let given = flags::parse_anywhere(RUN.flags, args)?;
    let [path, files @ ..] = given.rest.as_slice() else {
        return Err(Failure::Arguments("Must specify a script and files with points.".to_owned()));
    };

    if files.is_empty() {
        return Err(Failure::Arguments(
            "Must specify files with points, or - for standard input.".to_owned(),
        ));
    }

    let script = script(session, path, &given)?;
    let precision = precision(&given)?;
    let columns = Columns {
        measurement: given.text("measurement").to_owned(),
        tags: given.all("tag").map(str::to_owned).collect(),
    };
    let nodes: Vec<String> = given.all("node").map(str::to_owned).collect();
    let watched = WatchList { leaves: nodes.is_empty(), nodes, conditions: false };
    let prepared = script.prepare(&watched).map_err(|wrong| failure(session, Error::Script(wrong)))?;

    let now = i64::try_from(session.surroundings.now.as_nanosecond()).unwrap_or_default();
    let stopped = interrupted();
    let setup = Setup { stopped, ..setup(session, &given) };
    let begun = Instant::now();

    let printer = RefCell::new(Printer {
        out: &mut *session.out,
        err: &mut *session.err,
        json: session.json,
        terminal: session.surroundings.terminal,
        text: Vec::new(),
        shown: begun,
        points: 0,
        alerts: 0,
        results: 0,
        failed: None,
    });
    let listener = PrintingListener { printer: &printer, text: &script.text, prepared: &prepared };

    let played = Run::new(&prepared, &script.text, &setup, Box::new(listener)).and_then(|mut run| {
        let mut refused = None;
        for file in files {
            let source = match file.as_str() {
                "-" => standard_input(session.surroundings.stdin.as_deref()),
                path => Source::open(Path::new(path), &columns),
            };
            let before = printer.borrow().points;
            let played = run.play(source.map_err(Error::Data)?, precision, now, &mut |points, progress| {
                printer.borrow_mut().progress(before + points, progress);
            });

            match played {
                // Finish the run, so that the results before the invalid line are still printed.
                Err(Error::Line(why)) => {
                    refused = Some(why);
                    break;
                }
                played => played?,
            }
        }

        let doubt = run.input_warning(precision).filter(|_| refused.is_none());
        run.finish()?;
        Ok((doubt, refused))
    });

    let mut printer = printer.into_inner();
    printer.flush();
    let Printer { points, alerts, results, failed, .. } = printer;
    if let Some(error) = failed {
        return Err(error.into());
    }

    let ((doubt, refused), after) = match played {
        Err(Error::Replay(_)) if stopped.load(Relaxed) => ((None, None), "interrupted after "),
        played => (played.map_err(|error| failure(session, error))?, ""),
    };

    for (node, count, why) in failures(&prepared.task) {
        let name = &prepared.task.names[node];
        let why = escape(&why, Lines::One);
        writeln!(session.err, "{name} could not use {}: {why}", offline::points(count))?;
    }

    if let Some(doubt) = doubt {
        writeln!(session.err, "{}", escape(&doubt, Lines::One))?;
    }

    let seconds = begun.elapsed().as_secs_f64();
    // The throughput of a shorter run is not meaningful.
    let speed = if seconds >= 1.0 {
        format!(" in {seconds:.1} s, {:.2} million a second", points as f64 / seconds / 1e6)
    } else {
        String::new()
    };

    writeln!(
        session.err,
        "{after}{}{speed}; alert events: {alerts}, results: {results}",
        offline::points(points)
    )?;

    let Some(why) = refused else { return Ok(()) };
    writeln!(session.err, "Error: {}", escape(&why, Lines::Many))?;
    Err(Failure::Differs)
}

fn standard_input(input: Option<&std::fs::File>) -> Result<Source, String> {
    let input = input.and_then(|input| input.try_clone().ok()).ok_or("there is no standard input")?;
    Ok(Source::of_input(input))
}

/// Reads a script and what the options give it.
pub(super) fn script(session: &mut Session<'_>, path: &str, given: &ParsedFlags) -> Result<Script, Failure> {
    let mut script = Script::read(path, |file| files::read_given(file)).map_err(Failure::Failed)?;
    let pairs = given.all("dbrp").map(|text| {
        let pair = dbrp::parse(text).map_err(|why| {
            Failure::Arguments(format!("invalid value {} for flag -dbrp: {why}", tick::quote(text)))
        })?;
        Ok((pair.database, pair.retention_policy))
    });
    let pairs: Vec<_> = pairs.collect::<Result<_, Failure>>()?;

    if !pairs.is_empty() {
        script.dbrps = pairs;
    }

    let file = given.text("vars");
    if !file.is_empty() {
        // JSON is YAML as well.
        let mut vars = vars::read_document(&read(file)?, Format::Yaml)
            .map_err(|why| Failure::Failed(format!("cannot use {file}: {why}")))?;
        if vars.values.contains_key("template-id") {
            vars.values =
                vars.values.get("vars").and_then(|vars| vars.as_object()).cloned().unwrap_or_default();
            vars.spelling = vars.spelling["vars"].take();
        }

        let mut values = vars.values.into_iter().collect();
        let warnings = [vars.warnings, script.read_vars(&mut values, &vars.spelling)].concat();
        print_warnings(session, file, &warnings)?;
        script.vars.extend(values);
    }

    let config = given.text("config");
    if !config.is_empty() {
        script.functions = Arc::new(functions(Path::new(config)).map_err(Failure::Failed)?);
    }
    Ok(script)
}

pub(super) fn setup(session: &Session<'_>, given: &ParsedFlags) -> Setup {
    let places = match given.text("sideload") {
        "" => Places::Source,
        directory => Places::Directory(directory.into()),
    };
    Setup { zone: session.surroundings.zone.clone(), places, ..Setup::default() }
}

pub(super) fn precision(given: &ParsedFlags) -> Result<Precision, Failure> {
    match given.text("precision") {
        text @ ("" | "ns" | "n" | "u" | "ms" | "s" | "m" | "h") => Ok(Precision::parse(text)),
        other => Err(Failure::Arguments(format!(
            "invalid precision {}; expected ns, u, ms, s, m or h",
            tick::quote(other)
        ))),
    }
}

pub(super) fn failure(session: &Session<'_>, error: Error) -> Failure {
    match &error {
        Error::Script(wrong) => Failure::FailedInScript(wrong.to_string(), excerpt(session, wrong)),
        _ => Failure::Failed(error.to_string()),
    }
}

/// The lines around an error in a script. Empty if it has no place.
pub(super) fn excerpt(session: &Session<'_>, wrong: &ScriptError) -> Vec<u8> {
    let mut excerpt = Vec::new();
    if let Some(diagnostic) = &wrong.diagnostic
        && diagnostic.span.end > 0
    {
        let color = session.surroundings.color;
        // Writing to a vector cannot fail.
        let _ = Annotation::from_diagnostic(diagnostic).write(&wrong.path, &wrong.text, color, &mut excerpt);
    }
    excerpt
}

struct PrintingListener<'p, 'a> {
    printer: &'p RefCell<Printer<'a>>,
    /// The script.
    text: &'p str,
    prepared: &'p PreparedTask,
}

impl Listener for PrintingListener<'_, '_> {
    fn happened(&mut self, output: Observation) -> bool {
        self.printer.borrow_mut().print(&output)
    }

    fn busy(&mut self, clock: model::Time) {
        let mut printer = self.printer.borrow_mut();
        printer.flush();
        let clock = time(clock);
        let busiest = busiest(self.text, &self.prepared.task);
        // A failure to show progress must not stop the run.
        let _ = writeln!(
            printer.err,
            "still processing the same points, at {clock}: {busiest}. Ctrl-C stops the run"
        );
    }
}

/// Prints a task's output and progress.
struct Printer<'a> {
    out: &'a mut dyn Write,
    err: &'a mut dyn Write,
    json: bool,
    /// Standard error is a terminal.
    terminal: bool,
    /// Output that is not written yet.
    text: Vec<u8>,
    /// When the progress was shown last.
    shown: Instant,
    points: u64,
    alerts: u64,
    results: u64,
    failed: Option<io::Error>,
}

impl Printer<'_> {
    /// Returns false if nobody reads the output any more.
    fn print(&mut self, happened: &Observation) -> bool {
        match happened.what {
            TaskOutput::Event(_) => self.alerts += 1,
            // The event is already printed; its deliveries would only repeat it.
            TaskOutput::Delivery(_) => return true,
            _ => self.results += 1,
        }

        let line = if self.json { in_json(happened).to_string() } else { in_text(happened) };
        // Writing to a vector cannot fail.
        let _ = writeln!(self.text, "{line}");
        if self.text.len() >= OUTPUT_BYTES {
            self.flush();
        }
        self.failed.is_none()
    }

    fn progress(&mut self, points: u64, progress: &Progress) {
        self.points = points;
        self.flush();
        if self.terminal && self.shown.elapsed() >= PROGRESS_INTERVAL {
            self.shown = Instant::now();
            let done = progress.done().map_or_else(String::new, |done| format!("{:.0} % ", done * 100.0));
            // A failure to show progress must not stop the run.
            let _ = write!(self.err, "{CLEAR}{done}{points} points").and_then(|()| self.err.flush());
        }
    }

    fn flush(&mut self) {
        if self.terminal {
            let _ = write!(self.err, "{CLEAR}").and_then(|()| self.err.flush());
        }
        let written = self.out.write_all(&self.text).and_then(|()| self.out.flush());
        self.text.clear();
        if let Err(error) = written {
            self.failed.get_or_insert(error);
        }
    }
}

fn time(time: model::Time) -> String {
    Timestamp::from_nanosecond(time.into()).unwrap_or_default().to_string()
}

fn in_text(happened: &Observation) -> String {
    let what = match &happened.what {
        TaskOutput::Event(event) => format!("{} {}", event.state.level, event.state.message),
        TaskOutput::Delivery(delivery) => delivery.handler.kind.to_string(),
        TaskOutput::Result(fact) => fact.to_string(),
        TaskOutput::Written { to, lines, .. } => format!("to {to}: {}", lines.trim_end()),
        TaskOutput::Posted { url, body } => format!("to {url}: {}", body.trim_end()),
        TaskOutput::Logged(text) => text.clone(),
        TaskOutput::Scaled { resource, replicas: (from, to) } => {
            format!("{resource} from {from} to {to} replicas")
        }
    };
    format!("{} {} {}", time(happened.time), happened.node, escape(&what, Lines::One))
}

fn in_json(happened: &Observation) -> Value {
    let (kind, what) = match &happened.what {
        TaskOutput::Event(event) => {
            let event = alert_types::event_json(event, event.previous_level);
            ("event", serde_json::from_slice(&event).unwrap_or_default())
        }
        TaskOutput::Delivery(delivery) => ("delivery", json!(&*delivery.handler.kind)),
        TaskOutput::Result(fact) => ("result", point(fact)),
        TaskOutput::Written { to, lines, .. } => ("written", json!({"to": to, "lines": lines})),
        TaskOutput::Posted { url, body } => ("posted", json!({"url": url, "body": body})),
        TaskOutput::Logged(text) => ("log", json!(text)),
        TaskOutput::Scaled { resource, replicas: (from, to) } => {
            ("scaled", json!({"resource": resource, "from": from, "to": to}))
        }
    };
    json!({"time": time(happened.time), "node": &*happened.node, kind: what})
}

fn point(fact: &Fact) -> Value {
    let value = |value: &model::Value| match value {
        model::Value::Float(number) => json!(number),
        model::Value::Int(number) | model::Value::Time(number) | model::Value::Duration(number) => {
            json!(number)
        }
        model::Value::Bool(truth) => json!(truth),
        model::Value::Str(text) => json!(&**text),
        model::Value::Null => Value::Null,
    };

    let all = |begin: char| -> Map<String, Value> {
        let named = fact
            .values
            .iter()
            .filter_map(|(name, field)| Some((name.strip_prefix(begin)?.to_owned(), value(field))));
        named.collect()
    };

    let name = fact.values.get("").map(value);
    json!({"name": name, "tags": all(','), "fields": all('=')})
}
