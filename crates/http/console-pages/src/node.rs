//! A node's recent output, as charts and as a table.

use crate::text::{short, shown, value};
use crate::trial::Choice;
use crate::trial::plots::{self, GROUP};
use crate::url::{Query, page};
use maud::{Html, html};
use model::{Level, Name, Row, Time, Value};
use std::sync::Arc;
use timeline::Plot;

/// Rows of the table, the latest.
const ROWS_MAX: usize = 100;

const COLUMNS_MAX: usize = 30;

/// Fields with a chart.
const PLOTS_MAX: usize = 6;

pub struct Node {
    pub task: String,
    pub name: String,
    pub parents: Vec<String>,
    pub children: Vec<String>,
    /// The results with the clock of their entries, in order of the time.
    pub results: Vec<(Time, Arc<Row>)>,
    /// The constant thresholds of this alert or of the alerts that read the node, by field.
    pub thresholds: Vec<(String, Vec<(Level, f64)>)>,
    pub query: Query,
    /// The periods for which the output can be computed again.
    pub periods: Vec<Choice>,
    /// The output in the period that the reader has chosen, or why there is none.
    pub history: Option<Result<History, String>>,
}

pub struct History {
    pub plots: Vec<Plot>,
    /// A remark on the data.
    pub remark: String,
}

/// A point of a result.
struct Point<'r> {
    row: &'r Row,
    values: &'r [Option<Value>],
}

impl Point<'_> {
    fn time(&self) -> Time {
        match self.values.first() {
            Some(Some(Value::Time(time))) => *time,
            _ => 0,
        }
    }

    fn value(&self, name: &str) -> Option<&Value> {
        let at = self.row.columns.iter().position(|column| **column == *name)?;
        self.values.get(at)?.as_ref()
    }
}

pub fn node(node: &Node) -> Html {
    let points =
        node.results.iter().flat_map(|(_, row)| row.values.iter().map(|values| Point { row, values }));
    let mut points: Vec<Point<'_>> = points.collect();

    // The results arrive shard by shard, not in order of time.
    points.sort_by_key(Point::time);
    let chosen: Vec<String> = node.query.all(GROUP).map(str::to_owned).collect();
    let links = |names: &[String]| {
        html! {
            @for name in names { " " a href=(page(&["tasks", &node.task, name], &[])) { (shown(name)) } }
        }
    };

    html! {
        p.path { a href="/console/tasks" { "Tasks" } " / " a href=(page(&["tasks", &node.task], &[])) { (shown(&node.task)) } }
        h1 { (shown(&node.name)) }
        p.meta {
            @if !node.parents.is_empty() { "After" (links(&node.parents)) ". " }
            @if !node.children.is_empty() { "Before" (links(&node.children)) "." }
        }
        @if !node.periods.is_empty() { (periods(node)) }
        @match &node.history {
            None => (latest(node, points, &chosen)),
            Some(Err(why)) => p.error role="alert" { (shown(why)) },
            Some(Ok(history)) => {
                p.meta { "Computed again from the task's input, starting without state"
                    @if !history.remark.is_empty() { " (" (shown(&history.remark)) ")" } "." }
                @if history.plots.is_empty() { p.empty { "This node emits no numbers in this period." } }
                (charts(node, &history.plots, &chosen))
            },
        }
    }
}

impl Node {
    fn address(&self, query: &Query) -> String {
        query.on(&["tasks", &self.task, &self.name])
    }
}

fn periods(node: &Node) -> Html {
    let link = |value: &str, name: &str| {
        let current = (node.query.get("data") == value).then_some("true");
        html! { a.chip href=(node.address(&node.query.with("data", value))) aria-current=[current] { (shown(name)) } }
    };

    html! {
        p.actions.periods {
            "Show" (link("", "live output"))
            @for period in &node.periods { (link(&period.value, &period.name)) }
        }
    }
}

fn latest(node: &Node, mut points: Vec<Point<'_>>, chosen: &[String]) -> Html {
    if points.is_empty() {
        return html! { p.empty { "This node has not emitted anything yet. Its output will appear here." } };
    }

    let plots = plots_of(&points, &node.thresholds);
    points.retain(|point| chosen.is_empty() || chosen.contains(&group(point.row)));
    points.drain(..points.len().saturating_sub(ROWS_MAX));
    html! {
        (charts(node, &plots, chosen))
        p role="status" {
            "The last " @if points.len() == 1 { "point" } @else { (points.len()) " points" } " emitted by this node"
            @if !chosen.is_empty() { " for the chosen groups" }
        }
        (table(&points))
    }
}

/// The groups are links rather than a form, since the list changes while the page is open.
fn charts(node: &Node, plots: &[Plot], chosen: &[String]) -> Html {
    let groups = plots::groups(plots);
    let query = &node.query;
    html! {
        div {
            @if !chosen.is_empty() {
                p.actions {
                    @for group in chosen {
                        a.chip href=(node.address(&query.without(GROUP, group))) aria-label={ "Remove " (short(group, 200)) } {
                            (short(group, 200)) " ×"
                        }
                    }
                    a href=(node.address(&query.with(GROUP, ""))) { "Clear the choice" }
                }
            }
            @if !groups.is_empty() {
                details.groups {
                    summary { "Choose among " (groups.len()) " groups" }
                    div { @for group in groups.iter().filter(|group| !chosen.iter().any(|name| name == **group)) {
                        a.chip href=(node.address(&query.and(GROUP, group))) { (short(group, 200)) }
                    } }
                }
            }
        }
        div { (plots::charts(plots, chosen)) }
    }
}

/// The names of the columns after the time, in order.
fn columns<'r>(points: &[Point<'r>]) -> Vec<&'r Name> {
    let mut columns: Vec<&Name> = points.iter().flat_map(|point| point.row.columns.iter().skip(1)).collect();
    columns.sort();
    columns.dedup();
    columns.truncate(COLUMNS_MAX);
    columns
}

/// As the groups of a history are named. Empty without tags.
fn group(row: &Row) -> String {
    row.tags.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(",")
}

/// A plot for each field with numbers.
fn plots_of(points: &[Point<'_>], thresholds: &[(String, Vec<(Level, f64)>)]) -> Vec<Plot> {
    let number = |value: &Value| match value {
        Value::Float(number) => Some(*number),
        Value::Int(number) => Some(*number as f64),
        _ => None,
    };

    let plot = |column: &Name| {
        let mut plot = Plot::new(column);
        let levels =
            thresholds.iter().filter(|(field, _)| **field == **column).flat_map(|(_, levels)| levels);
        for point in points {
            let value = point.value(column).and_then(number);
            if let Some(series) = value.and_then(|value| plot.add(&group(point.row), point.time(), value)) {
                series.thresholds.extend(levels.clone().copied());
            }
        }
        plot
    };

    let mut columns = columns(points);
    columns.sort_by_key(|column| thresholds.iter().all(|(field, _)| **field != ***column));
    columns.into_iter().map(plot).filter(|plot| !plot.groups.is_empty()).take(PLOTS_MAX).collect()
}

fn table(points: &[Point<'_>]) -> Html {
    let columns = columns(points);
    html! {
        div.scroll role="region" aria-label="Results" tabindex="0" {
            table {
                thead { tr {
                    th { "Time" } th { "Group" }
                    @for column in &columns { th.number { (shown(column)) } }
                } }
                tbody { @for point in points.iter().rev() { tr {
                    td { (crate::text::moment(point.time())) }
                    td { @if point.row.tags.is_empty() { (short(&point.row.name, 200)) } @else { (short(&group(point.row), 200)) } }
                    @for column in &columns { td.number { @if let Some(cell) = point.value(column) { (value(cell)) } } }
                } } }
            }
        }
    }
}
