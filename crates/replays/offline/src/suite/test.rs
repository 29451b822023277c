//! Runs a test and compares what the task did with what is expected.

use super::align::{Row, align};
use super::cause::{busiest, cause};
use super::coverage::Coverage;
use super::file::{Case, QueryResult, Subject, Suite, option};
use crate::fact::after;
use crate::input::Source;
use crate::notation::{Clock, fact};
use crate::{
    Columns, Error, Fact, Observation, PreparedTask, Run, Setup, TaskOutput, WatchList, failures, points,
    script,
};
use alert_types::Delivery;
use line::Precision;
use model::{Column, Event, Level, Name, TagSet, Time, Value};
use pipeline::Task;
use pipeline::health::Verdict;
use pipeline::nodes::query::response::{RecordedBatch, Series};
use replay::Times;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Maximum observations in one test.
const OBSERVATIONS_MAX: usize = 1_000_000;

/// The result of a test.
#[derive(Debug)]
pub struct Outcome {
    pub name: String,
    /// Of the test in its file.
    pub row: usize,
    pub lists: Vec<List>,
    /// Why there is nothing to compare.
    pub error: Option<String>,
    /// The likely reason for the differences.
    pub cause: Option<String>,
    /// Errors of nodes that fail the test, and expected ones that did not occur.
    pub node_errors: Vec<String>,
    /// Errors of nodes that do not fail the test.
    pub warnings: Vec<String>,
    pub(super) start: Time,
}

/// The expected and the actual facts about one subject.
#[derive(Debug)]
pub struct List {
    pub subject: Subject,
    pub expected: Vec<Fact>,
    pub actual: Vec<Fact>,
    pub rows: Vec<Row>,
}

impl List {
    pub fn matches(&self) -> bool {
        self.rows.iter().all(Row::matches)
    }
}

impl Outcome {
    pub fn passed(&self) -> bool {
        self.error.is_none() && self.node_errors.is_empty() && self.lists.iter().all(List::matches)
    }

    /// Describes the differences on the time line, and their likely cause. Empty if the test has passed.
    pub fn explain(&self) -> String {
        let mut text = String::new();
        for list in self.lists.iter().filter(|list| !list.matches()) {
            text += &list.show(self.start);
        }

        for (what, why) in [("", &self.error), ("likely cause: ", &self.cause)] {
            if let Some(why) = why {
                text += &format!("  {what}{why}\n");
            }
        }

        // The cause may be one of them.
        for error in self.node_errors.iter().filter(|error| Some(*error) != self.cause.as_ref()) {
            text += &format!("  {error}\n");
        }
        text
    }
}

impl Suite {
    /// Runs a test, and adds the parts of the script that it reaches to `coverage`.
    pub fn run(&self, case: &Case, coverage: &mut Coverage) -> Result<Outcome, Error> {
        let mut script = self.script.clone();
        script.vars.extend(case.vars.clone());
        let wanted = || case.expected.iter().flat_map(|expected| &expected.lists);
        let results = wanted().filter_map(|list| match &list.subject {
            Subject::Results(node) => Some(node.clone()),
            _ => None,
        });
        let watched = WatchList { nodes: results.collect(), leaves: false, conditions: true };

        let prepared = script.prepare(&watched).map_err(|wrong| match wrong.diagnostic {
            Some(_) => Error::Script(wrong),
            // A variable or a node that the test names is not in the script.
            None => self.error_at(case.row, &wrong.message),
        })?;
        let (error, happened) = self.play(case, &prepared)?;

        coverage.add(&script, &prepared);
        let task = &prepared.task;
        let lists = wanted().map(|list| {
            let actual = actual(&list.subject, &happened, task, self.clock);
            let expected = list.facts.clone();
            List { rows: align(&expected, &actual), subject: list.subject.clone(), expected, actual }
        });

        let mut outcome = Outcome {
            name: case.name.clone(),
            row: case.row,
            lists: lists.collect(),
            error,
            cause: None,
            node_errors: Vec::new(),
            warnings: Vec::new(),
            start: self.clock.start,
        };
        self.judge_node_errors(case, task, &mut outcome);

        if case.expected.is_none() && outcome.error.is_none() {
            outcome.error = Some("the test says nothing of what it expects: -update fills it in".to_owned());
            // `-update` writes this list into the file.
            let actual = actual(&Subject::Changes, &happened, task, self.clock);
            outcome.lists = vec![List {
                subject: Subject::Changes,
                expected: Vec::new(),
                rows: align(&[], &actual),
                actual,
            }];
        } else if outcome.error.is_none() {
            outcome.cause = if outcome.lists.iter().all(List::matches) {
                outcome.node_errors.first().cloned()
            } else {
                cause(&script.text, &prepared, case, &outcome, &happened)
            };
            outcome.warnings.retain(|warning| Some(warning) != outcome.cause.as_ref());
        }
        Ok(outcome)
    }

    /// Adds each error of a node to the outcome, as a failure or as a warning.
    fn judge_node_errors(&self, case: &Case, task: &Task, outcome: &mut Outcome) {
        let expected = case.expected.as_ref().and_then(|expected| expected.errors.as_deref());
        let mut serious = Vec::new();
        for (node, count, why) in failures(task) {
            let error =
                format!("{} could not use {}: {why}", place(&self.script.text, task, node), points(count));
            let stats = task.stats(node);
            let fails_on_every_point = stats.verdict() == Verdict::Failing && !stats.health.has_succeeded();
            if self.strict || expected.is_some() || fails_on_every_point {
                serious.push(error);
            } else {
                outcome.warnings.push(error);
            }
        }

        outcome.node_errors = compare_errors(&serious, expected.unwrap_or_default());
    }

    /// Returns why the run ended early, and what the task did.
    fn play(
        &self,
        case: &Case,
        prepared: &PreparedTask,
    ) -> Result<(Option<String>, Vec<Observation>), Error> {
        let mut happened = Vec::new();
        let timeout = case.timeout.unwrap_or(self.timeout);
        let begun = Instant::now();
        let setup = Setup {
            zone: self.zone.clone(),
            times: if case.recording.is_some() { Times::From(self.clock.start) } else { Times::Recorded },
            handlers: self.handlers.clone(),
            routes: self.routes.clone(),
            places: self.places.clone(),
            timeout: Some(timeout),
            ..Setup::default()
        };

        let sink = Box::new(|observation: Observation| {
            happened.push(observation);
            happened.len() < OBSERVATIONS_MAX
        });

        let mut run = Run::new(prepared, &self.script.text, &setup, sink).map_err(|error| match error {
            Error::Data(why) if !prepared.task.sideloads.is_empty() => {
                self.error_at(case.row, &format!("{why}; say under sideload what the script finds"))
            }
            other => other,
        })?;
        let fed = self.feed(case, &mut run);
        let clock = run.player().clock();

        let error = match fed.and_then(|()| run.finish()) {
            _ if begun.elapsed() >= timeout => Some(self.too_slow(prepared, timeout, clock)),
            Ok(()) => None,
            Err(Error::Replay(replay::Error::Stopped)) => {
                Some(format!("the task does more than {OBSERVATIONS_MAX} things: give it less input"))
            }
            Err(Error::Replay(error)) => Some(error.to_string()),
            Err(error) => return Err(error),
        };
        Ok((error, happened))
    }

    /// Describes how far a test got before its timeout, and its busiest node.
    fn too_slow(&self, prepared: &PreparedTask, timeout: Duration, clock: Time) -> String {
        format!(
            "it was ended after {timeout:?}, when the clock of the test was at {}: {}. Let less time pass, choose longer \
             intervals, or allow more with timeout: 5m",
            after(self.clock.start, clock),
            busiest(&self.script.text, &prepared.task)
        )
    }

    fn error_at(&self, row: usize, why: &str) -> Error {
        super::TestFileError { path: self.path.display().to_string(), row, column: 0, why: why.to_owned() }
            .into()
    }

    fn feed(&self, case: &Case, run: &mut Run<'_>) -> Result<(), Error> {
        let start = self.clock.start;
        let task = run.player().task().clone();
        if let Some(recording) = &case.recording {
            let source =
                Source::open(recording, &Columns::default()).map_err(|why| self.error_at(case.row, &why))?;
            run.play(source, Precision::Nano, start, &mut |_, _| {})?;
        } else {
            let is_batch = !task.queries.is_empty();
            if is_batch && !case.lines.is_empty() {
                let why = "the script queries InfluxDB: put the results under queries, not input";
                return Err(self.error_at(case.row, why));
            }
            if !is_batch && !case.results.is_empty() {
                let why = "the script makes no queries: give it points under input";
                return Err(self.error_at(case.row, why));
            }

            run.player().move_clock(start)?;
            run.player().end_queries()?;
            for result in &case.results {
                let query =
                    query(&task, result.node.as_deref()).map_err(|why| self.error_at(result.row, &why))?;
                for batch in &batches(result) {
                    run.player().batch(query, batch)?;
                }
            }

            let lines: Vec<&str> = case.lines.iter().map(|(_, line)| line.as_str()).collect();
            run.lines(lines.join("\n").as_bytes(), start)?;
        }

        if let Some(until) = case.until {
            run.player().move_clock(until)?;
        }
        Ok(())
    }
}

/// The differences between the errors that occurred and the expected ones, which are parts of their text.
fn compare_errors(occurred: &[String], expected: &[String]) -> Vec<String> {
    let unexpected = occurred.iter().filter(|error| !expected.iter().any(|part| error.contains(part)));
    let missing = expected.iter().filter(|part| !occurred.iter().any(|error| error.contains(*part)));
    unexpected
        .cloned()
        .chain(missing.map(|part| format!("no node reported an error with {part:?}")))
        .collect()
}

/// The number of a query. Its node must be named if there are several.
fn query(task: &Task, node: Option<&str>) -> Result<usize, String> {
    let named = |node| script::find(&task.graph, node).map(|node| task.names[node].clone());
    let names = || task.queries.iter().map(|(name, _)| &**name).collect::<Vec<_>>().join(", ");
    match node {
        None if task.queries.len() == 1 => Ok(0),
        None => Err(format!("name the query of this result, as in node: query1; there are {}", names())),
        Some(node) => {
            let name = named(node)?;
            let found = task.queries.iter().position(|(query, _)| *query == name);
            found.ok_or_else(|| format!("{node} makes no query; there are {}", names()))
        }
    }
}

/// The batches of a query result: one for each measurement and tag set.
fn batches(result: &QueryResult) -> Vec<RecordedBatch> {
    let mut series: BTreeMap<String, Series> = BTreeMap::new();
    for point in &result.points {
        let text =
            |value: &Value| if let Value::Str(text) = value { text.to_string() } else { String::new() };
        let tags =
            point.values.iter().filter_map(|(name, value)| Some((name.strip_prefix(',')?, text(value))));
        let name = point.values.get("").map_or_default(text);
        let tags = TagSet::new(tags);

        let batch = series.entry(format!("{name}\n{tags:?}")).or_insert_with(|| Series {
            name: name.as_str().into(),
            tags,
            ..Series::default()
        });
        let row = batch.times.len();

        batch.times.push(point.time.unwrap_or(result.time));
        for (name, value) in
            point.values.iter().filter_map(|(name, value)| Some((name.strip_prefix('=')?, value)))
        {
            let at = batch.fields.binary_search_by(|(own, _)| (**own).cmp(name)).unwrap_or_else(|at| {
                batch.fields.insert(at, (name.into(), Column::default()));
                at
            });
            batch.fields[at].1.pad(row);
            batch.fields[at].1.push(value.clone());
        }
    }

    let recorded = |mut series: Series| {
        let rows = series.times.len();
        for (_, column) in series.fields.iter_mut() {
            column.pad(rows);
        }
        RecordedBatch { time: result.time, series }
    };
    series.into_values().map(recorded).collect()
}

/// The actual facts about a subject.
pub(super) fn actual(subject: &Subject, happened: &[Observation], task: &Task, clock: Clock) -> Vec<Fact> {
    let events = || {
        happened.iter().filter_map(|observation| match &observation.what {
            TaskOutput::Event(event) => Some(&**event),
            _ => None,
        })
    };

    match subject {
        Subject::Events => events().map(of_event).collect(),
        Subject::Changes => {
            let mut levels: BTreeMap<&str, Level> = BTreeMap::new();
            let changes = events().filter(|event| {
                levels.insert(&event.state.id, event.state.level).unwrap_or_default() != event.state.level
            });
            changes.map(of_event).collect()
        }
        Subject::Deliveries => happened
            .iter()
            .filter_map(|observation| match &observation.what {
                TaskOutput::Delivery(delivery) => {
                    Some(Fact { time: Some(observation.time), ..of_delivery(delivery) })
                }
                _ => None,
            })
            .collect(),
        Subject::Results(node) => {
            // The script could not have been prepared without the node.
            let name: Option<Name> =
                script::find(&task.graph, node).ok().map(|node| task.names[node].clone());
            let results = happened.iter().filter(|observation| Some(&observation.node) == name.as_ref());
            let result = |observation: &Observation| match &observation.what {
                TaskOutput::Result(fact) => Some(fact.clone()),
                _ => None,
            };
            results.filter_map(result).collect()
        }
        Subject::Written(place) => {
            let mut facts = Vec::new();
            for observation in happened {
                if let TaskOutput::Written { to, precision, lines } = &observation.what
                    && to == place
                {
                    facts.extend(lines.lines().filter_map(|line| written(line, *precision, clock)));
                }
            }

            facts.sort_by_key(|fact| fact.time);
            facts
        }
    }
}

fn written(line: &str, precision: Precision, clock: Clock) -> Option<Fact> {
    let (point, stamp) = line.rsplit_once(' ')?;
    let time = stamp.parse::<i64>().ok()?.saturating_mul(precision.nanos());
    Some(Fact { time: Some(time), ..fact(point, clock).ok()? })
}

fn of_event(event: &Event) -> Fact {
    let state = &event.state;
    let values = [
        ("level", state.level.name()),
        ("id", &state.id),
        ("message", &state.message),
        ("details", &state.details),
        ("node", &event.node),
    ];
    let values = values.into_iter().map(|(name, text)| (name.to_owned(), Value::str(text)));
    Fact { time: Some(state.time), values: values.collect() }
}

fn of_delivery(delivery: &Delivery) -> Fact {
    let mut fact = of_event(&delivery.event);
    let receiver = alert_types::ReceiverKind::of(&delivery.topic).routed_name();
    let named = [("to", receiver.unwrap_or(&delivery.handler.kind)), ("topic", &*delivery.topic)];
    fact.values.extend(named.map(|(name, text)| (name.to_owned(), Value::str(text))));
    fact.values.extend(delivery.handler.options.iter().map(|(name, value)| option(name, value)));
    fact
}

/// A node with its line in the script: `where2 (line 7)`.
pub(super) fn place(text: &str, task: &Task, node: usize) -> String {
    match line_of(text, task, node) {
        Some(line) => format!("{} (line {line})", task.names[node]),
        None => task.names[node].to_string(),
    }
}

pub(super) fn line_of(text: &str, task: &Task, node: usize) -> Option<usize> {
    let span = task.graph.nodes[node].span;
    (span.end > 0).then(|| tick::position(text, span.start as usize).line)
}
