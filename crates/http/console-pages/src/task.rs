//! One task: the groups of its alerts, its variables, its errors, its graph and its script.

use crate::chart::figure;
use crate::editor::{Problem, editor};
use crate::frame::permission;
use crate::graph::{Node, graph};
use crate::rule::{self, Groups};
use crate::tasks::{State, Trend, state};
use crate::text::{count, moment, short, shown};
use crate::trial::{Choice, FORM, TrialResult, controls, tried};
use crate::url::{Query, page};
use crate::variable::{self, Variable};
use maud::{Html, html};
use model::Time;

/// Nodes that the table has.
const NODES_MAX: usize = 500;

pub struct Task {
    pub id: String,
    pub state: State,
    pub error: String,
    /// `stream` or `batch`.
    pub kind: &'static str,
    /// As `"db"."rp"`.
    pub dbrps: Vec<String>,
    pub trend: Trend,
    pub nodes: Vec<Node>,
    /// The statistics of each node.
    pub details: Vec<Detail>,
    pub reasons: Vec<Reason>,
    /// Alerts that did not arrive: id, receiver and error.
    pub lost: Vec<(String, String, String)>,
    /// Reasons why its alerts may not reach their receivers.
    pub warnings: Vec<String>,
    pub modified: Time,
    /// Its template, whose script it has.
    pub template: Option<String>,
    /// `None` if it has no running alert node.
    pub groups: Option<Groups>,
    pub variables: Vec<Variable>,
    /// The form that the reader has sent, if it was not saved.
    pub sent: Query,
    /// `None` while the page is kept up to date: the reader may have changed it.
    pub script: Option<Script>,
    /// The data that a changed script can be tried on.
    pub trials: Vec<Choice>,
    pub tried: Option<TrialResult>,
    pub may_change: bool,
    /// The members that did not report their statistics.
    pub missing: Vec<String>,
}

pub struct Detail {
    pub collected: u64,
    pub groups: u64,
    /// Nanoseconds for a message.
    pub takes: u64,
}

/// Why a node could not use points.
pub struct Reason {
    pub node: String,
    pub what: String,
    pub last: String,
    pub points: u64,
    pub at: Time,
}

pub struct Script {
    pub text: String,
    pub problems: Vec<Problem>,
    /// The outcome of the user's change.
    pub notice: String,
    /// The reader has sent it, and it is not stored.
    pub is_unsaved: bool,
}

pub fn task(task: &Task) -> Html {
    html! {
        p.path { a href="/console/tasks" { "Tasks" } }
        h1 { (shown(&task.id)) " " (state(task.state)) }
        // Updates match elements by their position, so each part that may be absent has an element around it.
        div {
            @if !task.error.is_empty() { p.error role="alert" { (shown(&task.error)) } }
            @for warning in &task.warnings { p.error { (short(warning, 300)) } }
            @if !task.missing.is_empty() { p.error { "No statistics from " (shown(&task.missing.join(", "))) "." } }
        }
        (facts(task))
        div.actions { @if task.may_change { (switches(&task.id, task.state)) } }
        section #groups { @if let Some(groups) = &task.groups { (rule::groups(&task.id, groups)) } }
        div { (lists(task)) }
        section #variables data-mine { @if let Some(script) = &task.script { (variables(task, script)) } }
        section #tried data-mine { @if let Some(result) = &task.tried { (tried(result)) } }
        div.beside {
            section {
                h2 { "Pipeline" }
                (graph(&task.id, &task.nodes))
                (nodes(task))
            }
            section #edit data-mine { @if let Some(script) = &task.script { (edit(task, script)) } }
        }
        div.rates { @if task.trend.points.len() > 1 { (figure(&task.trend.rates())) } }
    }
}

fn facts(task: &Task) -> Html {
    html! {
        p.meta {
            (task.kind) " of " (shown(&task.dbrps.join(", ")))
            @if task.state != State::Disabled {
                @if let Some(rate) = task.trend.rate() { " · " b { (rate) } " points/s over the last minute" }
            }
            @if task.trend.failed() > 0 { " · " span.error { (count(task.trend.failed())) " errors in the last hour" } }
            " · changed " (moment(task.modified))
            @if let Some(template) = &task.template { " · template " (shown(template)) }
        }
    }
}

pub(crate) fn switches(id: &str, state: State) -> Html {
    let (action, name) = if state == State::Disabled { ("enable", "Enable") } else { ("disable", "Disable") };
    html! {
        form.actions method="post" {
            button name="do" value=(action) { (name) }
            a href=(crate::alerts::of_task(id)) { "Alerts of this task" }
        }
        details.delete {
            summary { "Delete" }
            form.box method="post" {
                p { "The task " b { (shown(id)) } " will be deleted, with its script and node state. Its firing alerts are resolved after a grace period, unless the setting orphan-grace is 0s." }
                button.danger name="do" value="delete" { "Delete this task" }
            }
        }
    }
}

fn lists(task: &Task) -> Html {
    html! {
        @if !task.reasons.is_empty() {
            h2 {
                @if task.kind == "batch" { "Failed queries, and points that could not be processed" }
                @else { "Points that could not be processed" }
            }
            ul.reasons { @for reason in &task.reasons { li {
                b { (count(reason.points)) } " at "
                a href=(page(&["tasks", &task.id, &reason.node], &[])) { (shown(&reason.node)) }
                ": " (short(&reason.what, 300))
                @if !reason.last.is_empty() { ", the last one because " (short(&reason.last, 300)) }
                " " span.meta { (moment(reason.at)) }
            } } }
        }
        @if !task.lost.is_empty() {
            h2 { "Failed deliveries" }
            ul.reasons { @for (id, handler, error) in &task.lost { li {
                b { (short(id, 100)) } " at " (shown(handler)) ": " (short(error, 300))
            } } }
        }
    }
}

fn nodes(task: &Task) -> Html {
    html! {
        details {
            summary { "Node statistics" }
            div.scroll role="region" aria-label="Nodes" tabindex="0" {
                table {
                    thead { tr {
                        th { "Node" } th.number { "In" } th.number { "Out" } th.number { "Errors" } th.number { "Groups" }
                        th.number { "Time per message" }
                    } }
                    tbody { @for (node, detail) in task.nodes.iter().zip(&task.details).take(NODES_MAX).skip(1) { tr {
                        th scope="row" { a href=(page(&["tasks", &task.id, &node.name], &[])) { (shown(&node.name)) } }
                        td.number { (count(detail.collected)) }
                        td.number { (count(node.sent)) }
                        td.number { (count(node.errors)) }
                        td.number { (count(detail.groups)) }
                        td.number { (detail.takes) " ns" }
                    } } }
                }
            }
        }
    }
}

impl Task {
    fn controls(&self) -> Html {
        controls(&self.trials, self.tried.as_ref(), &page(&["tasks", &self.id], &[]))
    }
}

fn notice(script: &Script) -> Html {
    html! { @if !script.notice.is_empty() { p.notice role="status" { (shown(&script.notice)) } } }
}

/// A task of a template has its form here. Otherwise the fields belong to the form of the script.
fn variables(task: &Task, script: &Script) -> Html {
    let save = html! { button.primary form=(FORM) name="do" value="save" { "Save" } };
    html! {
        @if !task.variables.is_empty() {
            h2 { "Variables" }
            (notice(script))
            (variable::fields(&task.variables, &task.sent, !task.may_change))
            @if task.may_change && task.template.is_some() {
                form.actions id=(FORM) method="post" {
                    input type="hidden" name="modified" value=(task.modified);
                    (save) (task.controls())
                }
            } @else if task.may_change { div.actions { (save) (task.controls()) } }
        }
    }
}

fn edit(task: &Task, script: &Script) -> Html {
    let is_read_only = !task.may_change || task.template.is_some();
    let editor =
        editor(&script.text, &script.problems, &page(&["check"], &[("task", &task.id)]), is_read_only);
    html! {
        h2 { "Script" }
        @if task.variables.is_empty() { (notice(script)) }
        @if let Some(template) = &task.template {
            p.meta { "The script belongs to the template "
                a href=(page(&["templates", template], &[("task", &task.id)])) { (shown(template)) }
                ", and changes with it. The task's variables replace its defaults." }
        }
        @if is_read_only { div { (editor) } } @else {
            form id=(FORM) method="post" data-unsaved[script.is_unsaved] {
                input type="hidden" name="modified" value=(task.modified);
                (editor)
                p.actions {
                    button.primary name="do" value="save" { "Save" }
                    button name="do" value="format" { "Format" }
                    @if !task.variables.is_empty() && !task.trials.is_empty() { button name="do" value="try" formnovalidate { "Try" } }
                    span.meta { "Unchanged nodes keep their state." }
                }
                @if task.variables.is_empty() { (task.controls()) }
            }
        }
    }
}

/// The editor of a task that does not exist yet.
pub struct TaskEditor {
    pub id: String,
    /// `db.rp`
    pub dbrp: String,
    pub script: Script,
    pub trials: Vec<Choice>,
    pub tried: Option<TrialResult>,
    pub may_change: bool,
}

pub fn new(new: &TaskEditor) -> Html {
    html! {
        p.path { a href="/console/tasks" { "Tasks" } }
        h1 { "New task" }
        (permission(new.may_change))
        @if !new.script.notice.is_empty() { p.error role="alert" { (shown(&new.script.notice)) } }
        p { "If you have never written one, " a href="/console/start" { "let the console generate it" } "." }
        form id=(FORM) method="post" data-mine data-unsaved[new.script.is_unsaved] {
            div.filter {
                label { "Name " input name="id" required value=(new.id) pattern="[\\-._\\p{L}0-9]+" title="Letters, digits, and - . _"; }
                label { "Database and retention policy " input name="dbrp" placeholder="if the script has none" value=(new.dbrp); }
            }
            (editor(&new.script.text, &new.script.problems, &page(&["check"], &[]), false))
            p.actions {
                @if new.may_change { button.primary name="do" value="create" { "Save and enable" } }
                button name="do" value="format" formnovalidate { "Format" }
            }
            @if new.may_change { (controls(&new.trials, new.tried.as_ref(), &page(&["edit"], &[]))) }
        }
        section #tried { @if let Some(result) = &new.tried { (tried(result)) } }
    }
}
