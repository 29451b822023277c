//! The form that changes the thresholds of one group in a table.

use crate::alerts::class;
use crate::text::{short, shown};
use crate::url::{Query, page};
use maud::{Html, html};
use model::Level;

pub struct Thresholds {
    /// The `task`, and the matchers `q` of the group.
    pub query: Query,
    /// One for each alert node whose thresholds come from a table.
    pub forms: Vec<Form>,
    pub refused: Option<String>,
}

pub struct Form {
    pub table: String,
    /// The most specific first.
    pub rows: Vec<String>,
    pub fields: Vec<Field>,
    pub may_change: bool,
}

pub struct Field {
    pub level: Level,
    pub key: String,
    /// The threshold that applies now.
    pub value: String,
}

/// `group` has matchers.
pub(crate) fn address(task: &str, group: &str) -> String {
    page(&["threshold"], &[("task", task), ("q", group)])
}

pub fn thresholds(thresholds: &Thresholds) -> Html {
    let query = &thresholds.query;
    let task = page(&["tasks", query.get("task")], &[]);
    html! {
        p.path { a href=(task) { (shown(query.get("task"))) } }
        h1 { "Thresholds" @if !query.get("q").is_empty() { " of " (short(&query.get("q").replace('"', ""), 200)) } }
        @if !query.get("saved").is_empty() { p.notice role="status" { "Saved. It applies from the next point on." } }
        @if let Some(why) = &thresholds.refused { p.error role="alert" { (shown(why)) } }
        @for entry in &thresholds.forms { (form(entry, query)) }
        p {
            @if thresholds.forms.is_empty() { "No table holds a threshold of this group. " }
            "To change the default for all groups, edit " a href={ (task) "#variables" } { "the task's variables" } "."
        }
    }
}

fn form(form: &Form, query: &Query) -> Html {
    html! {
        form.box.fields method="post" action=(address(query.get("task"), query.get("q"))) {
            input type="hidden" name="table" value=(form.table);
            @for field in &form.fields {
                input type="hidden" name="key" value=(field.key);
                input type="hidden" name="before" value=(field.value);
                label { span class=(class(field.level)) { (field.level.name()) } " " input name="value" size="10" inputmode="decimal" value=(field.value); }
            }
            label { "Row " select name="row" { @for row in &form.rows { option value=(row) { (short(row, 100)) } } } }
            p.meta {
                "The row of the table " a href=(page(&["tables", &form.table], &[])) { (shown(&form.table)) }
                " decides which groups get the new values. The first is the most specific."
            }
            @if form.may_change { button.primary { "Save" } }
        }
    }
}
