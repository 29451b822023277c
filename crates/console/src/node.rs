//! What a node has sent lately, as charts and as a table.

use crate::chart::{Line, plot};
use crate::text::{shown, value};
use crate::url::page;
use maud::{Markup, html};
use model::{Name, Row, Time, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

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

pub fn node(node: &Node) -> Markup {
    let points =
        node.results.iter().flat_map(|(_, row)| row.values.iter().map(|values| Point { row, values }));
    let mut points: Vec<Point<'_>> = points.collect();
    // Those of different shards come one shard after the other.
    points.sort_by_key(Point::time);
    points.drain(..points.len().saturating_sub(ROWS_MAX));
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
        @if points.is_empty() {
            p { "This node has not emitted anything yet. Its output will appear here." }
        } @else {
            p role="status" {
                "The last " @if points.len() > 1 { (points.len()) " points" } @else { "point" } " emitted by this node"
            }
            (plots(&points))
            (table(&points))
        }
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

fn group(row: &Row) -> String {
    let tags: Vec<String> = row.tags.iter().map(|(key, value)| format!("{key}={value}")).collect();
    if tags.is_empty() { row.name.to_string() } else { tags.join(" ") }
}

/// A chart for each field with numbers, with a line for each group.
fn plots(points: &[Point<'_>]) -> Markup {
    let number = |value: &Value| match value {
        Value::Float(number) => Some(*number),
        Value::Int(number) => Some(*number as f64),
        _ => None,
    };
    let lines = |column: &Name| {
        let mut groups: BTreeMap<String, Vec<(Time, f64)>> = BTreeMap::new();
        for point in points {
            if let Some(value) = point.value(column).and_then(number) {
                groups.entry(group(point.row)).or_default().push((point.time(), value));
            }
        }
        groups.into_iter().map(|(name, points)| Line { name, points }).collect::<Vec<_>>()
    };
    let plotted = columns(points)
        .into_iter()
        .map(|column| (column, lines(column)))
        .filter(|(_, lines)| !lines.is_empty());
    html! { div.plots { @for (column, lines) in plotted.take(PLOTS_MAX) { (plot(column, &lines)) } } }
}

fn table(points: &[Point<'_>]) -> Markup {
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
                    td { (crate::text::short(&group(point.row), 80)) }
                    @for column in &columns { td.number { @if let Some(cell) = point.value(column) { (value(cell)) } } }
                } } }
            }
        }
    }
}
