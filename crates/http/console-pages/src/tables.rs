//! The tables that `sideload` nodes read, such as thresholds by host.

use crate::frame::pages;
use crate::text::{plural, short, shown};
use crate::url::{Query, page};
use maud::{Html, html};

/// Rows on a page.
pub const LENGTH: usize = 50;

/// Tasks that are named as the readers of a table.
const READERS_MAX: usize = 10;

pub struct Tables {
    pub all: Vec<Summary>,
    /// The name of a table that was not created, and why.
    pub refused: Option<(String, String)>,
    pub may_change: bool,
}

pub struct Summary {
    pub name: String,
    /// `None` if tasks read it, but it does not exist.
    pub rows: Option<usize>,
    pub readers: Vec<String>,
}

pub struct Table {
    pub name: String,
    pub readers: Vec<String>,
    /// `q` filters the rows, and `saved` is set after a change.
    pub query: Query,
    /// The rows that pass the filter.
    pub total: usize,
    pub page: usize,
    pub rows: Vec<Row>,
    /// Row, key and value of each line that adds a value.
    pub additions: Vec<[String; 3]>,
    /// Why the submitted form was not saved.
    pub errors: Vec<String>,
    /// About rows and keys that no task reads.
    pub warnings: Vec<String>,
    pub may_change: bool,
}

pub struct Row {
    pub name: String,
    pub cells: Vec<Cell>,
    /// Values that are not shown.
    pub omitted: usize,
    /// Identifies the row and its content, for the checkbox that deletes it.
    pub token: String,
    pub is_deleted: bool,
}

pub struct Cell {
    pub key: String,
    pub text: String,
    /// Identifies the cell and its stored value. The form sends it as `cell`, directly before the `value`.
    pub token: String,
    pub is_invalid: bool,
}

pub fn tables(tables: &Tables) -> Html {
    let (name, why) = tables.refused.as_ref().map_or(("", None), |(name, why)| (name.as_str(), Some(why)));
    html! {
        h1 { "Tables" }
        @if tables.all.is_empty() {
            p.empty {
                "There are no tables. A table holds thresholds by host or service, which you can change without editing a rule. "
                "A script reads one with " code { "|sideload().source('table://NAME')" } "."
            }
        } @else {
            table.stack {
                thead { tr { th { "Table" } th { "Size" } th { "Read by" } } }
                tbody { @for table in &tables.all { (summary(table, tables.may_change)) } }
            }
        }
        @if tables.may_change {
            h2 { "New table" }
            form.filter method="post" action="/console/tables" {
                label { "Name " input name="name" required value=(name) placeholder="thresholds" autocapitalize="off"; }
                button.primary { "Create table" }
            }
        }
        @if let Some(why) = why { p.error role="alert" { (shown(why)) } }
    }
}

fn summary(table: &Summary, may_change: bool) -> Html {
    html! {
        tr {
            @if let Some(rows) = table.rows {
                th scope="row" { a href=(page(&["tables", &table.name], &[])) { (shown(&table.name)) } }
                td { (plural(rows, "row")) }
            } @else {
                th scope="row" { (shown(&table.name)) }
                td { div.actions {
                    span.meta { "Does not exist, so tasks use their defaults." }
                    @if may_change {
                        form method="post" action="/console/tables" {
                            button name="name" value=(table.name) aria-label={ "Create " (shown(&table.name)) } { "Create" }
                        }
                    }
                } }
            }
            td.wide data-label="Read by" { (readers(&table.readers)) }
        }
    }
}

fn readers(tasks: &[String]) -> Html {
    html! {
        @if tasks.is_empty() { "no running task" }
        @for (at, task) in tasks.iter().take(READERS_MAX).enumerate() {
            @if at > 0 { ", " }
            a href=(page(&["tasks", task], &[])) { (shown(task)) }
        }
        @if tasks.len() > READERS_MAX { " and " (tasks.len() - READERS_MAX) " more" }
    }
}

pub fn table(table: &Table) -> Html {
    let path = ["tables", table.name.as_str()];
    let filter = table.query.get("q");
    let query = Query(vec![("q".to_owned(), filter.to_owned())]);
    let here = page(&path, &[("q", filter), ("page", table.query.get("page"))]);

    html! {
        p.meta { a href="/console/tables" { "Tables" } }
        h1 { "Table " (shown(&table.name)) }
        p.meta { "Read by " (readers(&table.readers)) ". Changes apply within about a second." }
        @if !table.query.get("saved").is_empty() { p.notice role="status" { "Saved." } }
        @if !table.errors.is_empty() {
            div role="alert" {
                p.error { strong { "Nothing was saved." } }
                @for error in &table.errors { p.error { (shown(error)) } }
            }
        }
        @for warning in &table.warnings { p.caution { (shown(warning)) } }
        @if table.total > 0 || !filter.is_empty() {
            form.filter method="get" action=(page(&path, &[])) role="search" {
                label { "Row name " input type="search" name="q" value=(filter) autocapitalize="off"; }
                button { "Filter" }
                span.meta { (plural(table.total, "row")) }
            }
        }
        @if table.may_change {
            form #table method="post" action=(here) data-mine {
                (rows(table))
                (additions(&table.additions))
                p.meta { "Clear a value to delete it. A value keeps its type, unless you put it in double quotes to make it a string." }
                button.primary { "Save changes" }
            }
        } @else { (rows(table)) }
        (pages(&query, &path, table.page, table.total, LENGTH))
        @if table.may_change {
            details.delete {
                summary { "Delete table" }
                form method="post" action=(page(&path, &[])) {
                    p { "All rows are lost, and tasks that read the table use their defaults." }
                    button.danger name="do" value="delete" { "Delete this table" }
                }
            }
        }
    }
}

fn rows(table: &Table) -> Html {
    let filter = table.query.get("q");
    html! {
        @if !table.rows.is_empty() {
            table.stack.cells {
                thead { tr { th { "Row" } th { "Values" } @if table.may_change { th { span.hidden { "Delete" } } } } }
                tbody { @for entry in &table.rows { (row(entry, table.may_change)) } }
            }
        } @else if filter.is_empty() {
            p.empty { "The table has no rows." }
        } @else {
            p.empty { "No row name contains " code { (short(filter, 100)) } "." }
        }
    }
}

fn row(row: &Row, may_change: bool) -> Html {
    let name = short(&row.name, 200);
    html! {
        tr {
            th scope="row" { (name) }
            td.wide { div.values {
                @for cell in &row.cells {
                    @if may_change {
                        input type="hidden" name="cell" value=(cell.token);
                        label {
                            span { (short(&cell.key, 100)) span.hidden { " of " (name) } }
                            input name="value" size="8" value=(cell.text) aria-invalid=[cell.is_invalid.then_some("true")]
                                autocomplete="off" autocapitalize="off";
                        }
                    } @else if !cell.text.is_empty() {
                        span { span.meta { (short(&cell.key, 100)) } " " (short(&cell.text, 200)) }
                    }
                }
                @if row.omitted > 0 { span.meta { "and " (row.omitted) " more; see " code { "kapacitor table show" } } }
            } }
            @if may_change {
                td { label.check {
                    input type="checkbox" name="delete" value=(row.token) checked[row.is_deleted];
                    " Delete" span.hidden { " " (name) }
                } }
            }
        }
    }
}

fn additions(lines: &[[String; 3]]) -> Html {
    let columns = [("Row", "new-row", "cpu/db1"), ("Key", "new-key", "crit"), ("Value", "new-value", "95")];
    html! {
        fieldset.additions {
            legend { "Add values to a new or existing row" }
            @for (at, line) in lines.iter().enumerate() {
                div {
                    @for ((label, name, example), text) in columns.iter().zip(line) {
                        label {
                            span.hidden[at > 0] { (label) @if at > 0 { " " (at + 1) } }
                            input name=(name) value=(text) placeholder=[(at == 0).then_some(example)] autocapitalize="off";
                        }
                    }
                }
            }
        }
    }
}
