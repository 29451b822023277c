//! Reads test files.

use super::TestFileError;
use super::yaml::{self, Many, Record, TextOr};
use crate::export::Preamble;
use crate::notation::{Clock, Line, POINTS_MAX, TOO_MANY, expand, fact};
use crate::table::{self, Columns, Defaults, is_table};
use crate::{Fact, Places, Script};
use alert_types::HandlerSpec;
use files::{Document, SyntaxError};
use jiff::tz::TimeZone;
use model::{Level, Name, Time, Value};
use serde_json::Value as Json;
use serde_saphyr::Location;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// Far more than a test should need.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A test file.
#[derive(Debug)]
pub struct Suite {
    pub path: PathBuf,
    pub(super) text: String,
    pub(super) script: Script,
    pub(super) clock: Clock,
    pub(super) zone: TimeZone,
    pub(super) handlers: Vec<(Name, HandlerSpec)>,
    pub(super) routes: Option<String>,
    pub(super) places: Places,
    /// The timeout of tests that do not set one.
    pub timeout: Duration,
    /// Any node error that a test does not expect fails it.
    pub strict: bool,
    pub cases: Vec<Case>,
    /// Everything that was read for it.
    pub files: Vec<PathBuf>,
    /// Warnings about these files, each with its path.
    pub warnings: Vec<String>,
}

/// A test.
#[derive(Debug)]
pub struct Case {
    pub name: String,
    /// Of its name in the file, counted from 1.
    pub row: usize,
    pub(super) vars: BTreeMap<String, Json>,
    /// Points in the order of their times.
    pub(super) lines: Vec<Line>,
    /// In place of points.
    pub(super) recording: Option<PathBuf>,
    pub(super) results: Vec<QueryResult>,
    pub(super) until: Option<Time>,
    pub(super) timeout: Option<Duration>,
    /// `None` if the test has no `expect`.
    pub(super) expected: Option<Expectations>,
}

/// The result of a query.
#[derive(Debug)]
pub(super) struct QueryResult {
    pub time: Time,
    pub node: Option<String>,
    pub points: Vec<Fact>,
    pub row: usize,
}

#[derive(Debug)]
pub(super) struct Expectations {
    pub row: usize,
    pub lists: Vec<ExpectedList>,
    /// Parts of the errors that nodes report. If there is a list, even an empty one, it is exhaustive.
    pub errors: Option<Vec<String>>,
}

/// The subject of a list.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Events,
    /// Events that change the level of an alert.
    Changes,
    Deliveries,
    /// Points that a node has emitted.
    Results(String),
    /// Points for a database and retention policy.
    Written(String),
}

#[derive(Debug)]
pub(super) struct ExpectedList {
    pub subject: Subject,
    /// Start of the list.
    pub row: usize,
    pub facts: Vec<Fact>,
    /// The row of each.
    pub rows: Vec<usize>,
}

/// The file while it is read.
struct Reader<'t> {
    path: &'t Path,
    rows: Vec<&'t str>,
    clock: Clock,
    zone: TimeZone,
    files: Vec<PathBuf>,
    warnings: Vec<String>,
    /// The file as it was written.
    spelling: Json,
}

impl Suite {
    pub fn read(path: &Path) -> Result<Suite, TestFileError> {
        let text = read(path).map_err(|error| whole(path, format!("cannot be read: {error}")))?;
        let file: yaml::File = files::yaml::parse(&text).map_err(|error| of_yaml(path, error))?;
        let Document { spelling, warnings, .. } = Document::from_yaml(&text).unwrap_or_default();
        let clock = Clock::default();
        let rows = text.lines().collect();

        let mut reader = Reader {
            path,
            rows,
            clock,
            zone: TimeZone::UTC,
            files: vec![path.to_owned()],
            warnings: Vec::new(),
            spelling,
        };
        reader.warn(path, warnings);

        if let Some(start) = &file.start {
            reader.clock.start = reader.at(start.referenced, clock.time(&start.value))?;
        }
        if let Some(interval) = &file.interval {
            reader.clock.interval = reader.at(interval.referenced, length(&interval.value))?;
        }

        reader.zone = match &file.time_zone {
            None => TimeZone::UTC,
            Some(zone) => {
                let found = TimeZone::get(&zone.value);
                reader.at(
                    zone.referenced,
                    found.map_err(|_| format!("no time zone is called {:?}", zone.value)),
                )?
            }
        };

        let script = reader.script(&file)?;
        let handlers = reader.handlers(file.handlers)?;
        let routes = file.routes.map(|name| reader.routes(name.referenced, &name.value)).transpose()?;
        let cases = file.tests.into_iter().enumerate().map(|(at, mut case)| {
            let spelling = reader.spelling["tests"][at]["vars"].clone();
            reader.read_vars(&script, &mut case.value.vars, &spelling);
            reader.case(case.referenced, case.value)
        });
        let cases = cases.collect::<Result<Vec<Case>, TestFileError>>()?;

        let Reader { clock, zone, files, warnings, spelling, .. } = reader;
        let places = match file.sideload {
            None => Places::Source,
            Some(Json::String(directory)) => Places::Directory(beside(path, &directory)),
            Some(values) => Places::Given { values, spelling: spelling["sideload"].clone() },
        };

        let path = path.to_owned();
        let timeout = TIMEOUT;
        Ok(Suite {
            path,
            script,
            clock,
            zone,
            handlers,
            routes,
            places,
            timeout,
            strict: false,
            cases,
            files,
            warnings,
            text,
        })
    }
}

/// A test's files are read repeatedly, so they must be regular files of limited size.
fn read(path: impl AsRef<Path>) -> io::Result<String> {
    files::read_text(path, files::BYTES_MAX)
}

/// Resolves a path relative to the test file's directory.
fn beside(file: &Path, path: &str) -> PathBuf {
    file.parent().unwrap_or(Path::new("")).join(path)
}

/// Reads a duration above zero, in nanoseconds.
fn length(text: &str) -> Result<i64, String> {
    let length = tick::duration::parse_influx(text).ok().filter(|length| *length > 0);
    length.ok_or_else(|| format!("{text:?} is not an interval: write 10s"))
}

fn whole(path: &Path, why: String) -> TestFileError {
    TestFileError { path: path.display().to_string(), row: 0, column: 0, why }
}

fn of_yaml(path: &Path, error: SyntaxError) -> TestFileError {
    TestFileError {
        path: path.display().to_string(),
        row: error.line,
        column: error.column,
        why: error.message,
    }
}

impl Reader<'_> {
    fn error_at(&self, row: usize, column: usize, why: String) -> TestFileError {
        TestFileError { path: self.path.display().to_string(), row, column, why }
    }

    fn at<T>(&self, place: Location, read: Result<T, String>) -> Result<T, TestFileError> {
        read.map_err(|why| self.error_at(place.line() as usize, place.column() as usize, why))
    }

    fn warn(&mut self, path: &Path, warnings: impl IntoIterator<Item = String>) {
        self.warnings
            .extend(warnings.into_iter().map(|warning| format!("{}: warning: {warning}", path.display())));
    }

    fn read_vars(&mut self, script: &Script, vars: &mut BTreeMap<String, Json>, spelling: &Json) {
        self.warn(self.path, script.read_vars(vars, spelling));
    }

    fn resolve(&self, path: &str) -> PathBuf {
        beside(self.path, path)
    }

    fn script(&mut self, file: &yaml::File) -> Result<Script, TestFileError> {
        let path = self.resolve(&file.script.value).display().to_string();
        let mut script = self.at(file.script.referenced, Script::read(&path, |file| read(file)))?;
        self.files
            .push(path.rsplit_once(".md#").map_or(path.clone(), |(file, _)| format!("{file}.md")).into());

        // The template of a task's file.
        if script.task.is_some() {
            self.files.push(PathBuf::from(&script.path));
        }

        let mut vars = file.vars.clone();
        let spelling = self.spelling["vars"].clone();
        self.read_vars(&script, &mut vars, &spelling);
        script.vars.extend(vars);

        if let Some(config) = &file.config {
            let path = self.resolve(&config.value);
            script.functions = Arc::new(self.at(config.referenced, crate::functions(&path))?);
            self.files.push(path);
        }

        if let Some(dbrps) = &file.dbrp {
            let pair = |text: &String| {
                let text = text.replace('"', "");
                let pair = text.split_once('.').map(|(db, rp)| (db.to_owned(), rp.to_owned()));
                pair.ok_or_else(|| {
                    format!("{text:?} is not a database and retention policy: write telegraf.autogen")
                })
            };

            let pairs = match &dbrps.value {
                Many::One(text) => pair(text).map(|pair| vec![pair]),
                Many::List(strings) => strings.iter().map(|text| pair(&text.value)).collect(),
            };
            script.dbrps = self.at(dbrps.referenced, pairs)?;
        }
        Ok(script)
    }

    fn handlers(
        &mut self,
        files: Option<serde_saphyr::Spanned<Many<String>>>,
    ) -> Result<Vec<(Name, HandlerSpec)>, TestFileError> {
        let files = files.map_or_else(Vec::new, |files| files.value.list(files.referenced));
        let mut handlers = Vec::new();
        for (place, name) in files {
            let path = self.resolve(&name);
            let text = read(&path).map_err(|error| format!("cannot read {name}: {error}"));
            let text = self.at(place, text)?;
            let mut file =
                handler::definition::read(Document::from_yaml(&text).map_err(|error| of_yaml(&path, error))?);
            handler::definition::resolve_secrets(&mut file, handler::Secrets::Hidden)
                .map_err(|why| whole(&path, why))?;

            let (topic, spec) = handler::definition::spec(&file).map_err(|why| whole(&path, why))?;
            self.warn(&path, [file.warnings.clone(), handler::definition::warnings(&spec)].concat());
            handlers.push((topic.into(), spec));
            self.files.push(path);
        }
        Ok(handlers)
    }

    /// Reads a routing tree without its templates and secrets, and returns it as JSON.
    fn routes(&mut self, place: Location, name: &str) -> Result<String, TestFileError> {
        let path = self.resolve(name);
        let text = self.at(place, read(&path).map_err(|error| format!("cannot read {name}: {error}")))?;
        let routes = handler::alertmanager::parse(&text).map_err(|why| whole(&path, why))?;
        self.files.push(path);
        Ok(routes.document.to_string())
    }

    fn case(&mut self, place: Location, case: yaml::Case) -> Result<Case, TestFileError> {
        let yaml::Case { name, vars, input, queries, until, timeout, expect } = case;
        let mut lines = Vec::new();
        let mut recording = None;
        let inputs = input.map_or_else(Vec::new, |input| input.value.list(input.referenced));
        let count = inputs.len();
        for (place, input) in inputs {
            match input {
                TextOr::Text(text) => {
                    self.each_line(place, &text, |clock, line| expand(line, clock, &mut lines))?;
                }
                TextOr::Other(table) => recording = self.table(place, table, count, &mut lines)?,
            }
        }

        lines.sort_by_key(|(time, _)| *time);
        let results = queries.into_iter().map(|query| {
            let place = query.referenced;
            let query = query.value;
            let time = self.at(query.time.referenced, self.clock.time(&query.time.value))?;
            let points = self.facts(query.result.referenced, query.result.value, true)?.0;
            Ok(QueryResult { time, node: query.node, points, row: place.line() as usize })
        });
        let mut results = results.collect::<Result<Vec<_>, TestFileError>>()?;
        results.sort_by_key(|result| result.time);

        let until =
            until.map(|until| self.at(until.referenced, self.clock.time(&until.value))).transpose()?;
        let timeout =
            timeout.map(|timeout| self.at(timeout.referenced, length(&timeout.value))).transpose()?;
        let timeout = timeout.map(|nanos| Duration::from_nanos(nanos.unsigned_abs()));
        let expected = expect.map(|expect| self.expected(expect.referenced, expect.value)).transpose()?;
        let row = place.line() as usize;
        Ok(Case { name, row, vars, lines, recording, results, until, timeout, expected })
    }

    /// Reads a file or a table. Returns the path of a recording.
    fn table(
        &mut self,
        place: Location,
        table_of: yaml::Table,
        count: usize,
        lines: &mut Vec<Line>,
    ) -> Result<Option<PathBuf>, TestFileError> {
        let yaml::Table { file, csv, measurement, tags } = table_of;
        let columns = Columns { measurement, tags };
        let name = match (file, csv) {
            (None, Some(text)) => {
                return self.at(place, self.rows_of(&text, &columns, lines)).map(|()| None);
            }
            (Some(name), None) => name,
            _ => {
                return self
                    .at(place, Err("name either a file or a table: file: cpu.srpl or csv: |".to_owned()));
            }
        };
        let path = self.resolve(&name);
        self.files.push(path.clone());

        let extension = files::extension(&path);
        if matches!(extension.as_str(), "srpl" | "brpl") {
            let opened = files::open(&path).map_err(|error| format!("cannot read {name}: {error}"));
            self.at(place, opened)?;
            let alone = "a recording is the whole input: its first point comes at the start of the test";
            return if count == 1 { Ok(Some(path)) } else { self.at(place, Err(alone.to_owned())) };
        }

        let text = read(&path).map_err(|error| format!("cannot read {name}: {error}"));
        let text = self.at(place, text)?;
        let mut preamble = Preamble::default();
        let read = if is_table(&extension) {
            self.rows_of(&text, &columns, lines).map_err(|why| format!("{name}: {why}"))
        } else {
            let mut data =
                text.lines().enumerate().filter(|(_, line)| !preamble.is_statement(line.as_bytes()));
            data.try_for_each(|(row, line)| {
                expand(line, self.clock, lines).map_err(|why| format!("{name}:{}: {why}", row + 1))
            })
        };
        self.at(place, read.map(|()| None))
    }

    /// Adds the points of CSV.
    fn rows_of(&self, text: &str, columns: &Columns, lines: &mut Vec<Line>) -> Result<(), String> {
        let defaults = Defaults {
            clock: self.clock,
            zone: &self.zone,
            precision: None,
            measurement: "",
            strings_are_tags: false,
        };
        lines.extend(table::points(text, columns, &defaults)?);
        if lines.len() > POINTS_MAX { Err(TOO_MANY.to_owned()) } else { Ok(()) }
    }

    /// Reads the lines of a string. An error names the row in the file.
    fn each_line(
        &self,
        place: Location,
        text: &str,
        mut read: impl FnMut(Clock, &str) -> Result<(), String>,
    ) -> Result<Vec<usize>, TestFileError> {
        let row = place.line() as usize;
        let column = place.column() as usize;
        let begin = self.rows.get(row - 1).copied().unwrap_or_default();
        let marked = begin.chars().nth(column - 1).is_some_and(|mark| matches!(mark, '|' | '>'));
        let first = if marked { row + 1 } else { row };

        let mut rows = Vec::new();
        for (at, line) in text.lines().enumerate() {
            let row = first + at;
            let indent = self.rows.get(row - 1).map_or(0, |line| line.len() - line.trim_start().len());
            let column = if row == place.line() as usize { column } else { indent + 1 };
            read(self.clock, line).map_err(|why| self.error_at(row, column, why))?;
            rows.push(row);
        }
        Ok(rows)
    }

    /// Reads points, which may be whole series with `series`. Returns the row of each.
    fn facts(
        &self,
        place: Location,
        strings: Many<String>,
        series: bool,
    ) -> Result<(Vec<Fact>, Vec<usize>), TestFileError> {
        let mut facts = Vec::new();
        let mut rows = Vec::new();
        for (place, text) in strings.list(place) {
            let mut counts = Vec::new();
            let read = self.each_line(place, &text, |clock, line| {
                let before = facts.len();
                let mut lines = Vec::new();
                match line.trim() {
                    "" => {}
                    comment if comment.starts_with('#') => {}
                    line if series => expand(line, clock, &mut lines)?,
                    line => facts.push(fact(line, clock)?),
                }

                for (_, line) in &lines {
                    facts.push(fact(line, clock)?);
                }

                counts.push(facts.len() - before);
                Ok(())
            })?;
            rows.extend(read.iter().zip(counts).flat_map(|(row, count)| vec![*row; count]));
        }
        Ok((facts, rows))
    }

    fn expected(&self, place: Location, expect: TextOr<yaml::Expect>) -> Result<Expectations, TestFileError> {
        let row = place.line() as usize;
        let expect = match expect {
            TextOr::Other(expect) => expect,
            TextOr::Text(word) if word == "silence" => {
                let silence =
                    ExpectedList { subject: Subject::Events, row, facts: Vec::new(), rows: Vec::new() };
                return Ok(Expectations { row, lists: vec![silence], errors: None });
            }
            TextOr::Text(other) => {
                let why = format!(
                    "{other:?} cannot be expected: write silence, or lists such as events: and results:"
                );
                return self.at(place, Err(why));
            }
        };

        let mut lists = Vec::new();
        for (subject, records) in [
            (Subject::Events, expect.events),
            (Subject::Changes, expect.changes),
            (Subject::Deliveries, expect.deliveries),
        ] {
            let Some(records) = records else { continue };
            let row = records.referenced.line() as usize;
            let rows = records.value.iter().map(|record| record.referenced.line() as usize).collect();
            let is_delivery = subject == Subject::Deliveries;
            let facts = records
                .value
                .into_iter()
                .map(|record| self.at(record.referenced, self.record(record.value, is_delivery)));
            lists.push(ExpectedList { subject, row, facts: facts.collect::<Result<_, _>>()?, rows });
        }

        let results = expect.results.into_iter().map(|(node, points)| (Subject::Results(node), points));
        let written = expect.written.into_iter().map(|(place, points)| (Subject::Written(place), points));
        for (subject, points) in results.chain(written) {
            let (facts, rows) = self.facts(points.referenced, points.value, false)?;
            lists.push(ExpectedList { subject, row: points.referenced.line() as usize, facts, rows });
        }

        let errors = expect.errors.map(|errors| errors.value.list(errors.referenced));
        let errors = errors.map(|errors| errors.into_iter().map(|(_, part)| part).collect());
        if lists.is_empty() && errors.is_none() {
            return self.at(place, Err("nothing is expected: write silence if that is meant".to_owned()));
        }
        Ok(Expectations { row, lists, errors })
    }

    fn record(&self, record: Record, is_delivery: bool) -> Result<Fact, String> {
        let Record { time, to, level, id, message, details, node, topic, options } = record;
        if !is_delivery && (to.is_some() || topic.is_some() || !options.is_empty()) {
            return Err("only deliveries have a receiver: move this to the list deliveries".to_owned());
        }

        let level = level.map(|level| {
            let known = Level::ALL.into_iter().find(|known| known.name().eq_ignore_ascii_case(&level));
            known.map(|level| level.name().to_owned()).ok_or_else(|| {
                format!("no level is called {level:?}; there are OK, INFO, WARNING and CRITICAL")
            })
        });

        let named = [
            ("to", to),
            ("level", level.transpose()?),
            ("id", id),
            ("message", message),
            ("details", details),
            ("node", node),
            ("topic", topic),
        ];
        let named = named.into_iter().filter_map(|(name, text)| Some((name.to_owned(), Value::str(&text?))));

        let options = options.iter().map(|(name, value)| option(name, value));
        let values: BTreeMap<String, Value> = named.chain(options).collect();
        if values.is_empty() {
            return Err("name something that is compared, such as level or id".to_owned());
        }
        Ok(Fact { time: time.map(|time| self.clock.time(&time)).transpose()?, values })
    }
}

/// An option of a handler as a value of a delivery.
pub(super) fn option(name: &str, value: &Json) -> (String, Value) {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    (format!("option {name}"), Value::str(&text))
}
