//! Everything that notifications go to: services, handlers and the receivers of the routing tree.

mod form;

pub(crate) use form::field;
pub use form::{Field, Input, Kind, NewReceiver, Sort, edit, new};

use crate::frame::pages;
use crate::text::{moment, plural, short, shown};
use crate::url::{Query, page};
use maud::{Html, html};
use model::Time;

pub const LENGTH: usize = 50;

/// The sections of the list, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Section {
    Failing,
    Services,
    Topics,
    Tree,
    Scripts,
}

pub struct Receiver {
    /// Its page, to which its forms post too.
    pub address: Option<String>,
    pub name: String,
    pub kind: String,
    pub source: Source,
    /// Names and values, without secrets.
    pub settings: Vec<(String, String)>,
    pub queue: Queue,
    /// Why it may not work as intended.
    pub warnings: Vec<String>,
    pub may_test: bool,
    /// The user may edit and delete it.
    pub may_change: bool,
}

/// Where a receiver is defined.
pub enum Source {
    Configuration,
    Topic(String),
    Tree,
    Task(String),
}

#[derive(Clone, Debug, Default)]
pub struct Queue {
    pub length: usize,
    /// When its oldest notification was queued.
    pub since: Option<Time>,
    /// Why the last attempt failed; empty if it did not.
    pub error: String,
    pub dropped: u64,
}

pub struct Receivers {
    /// `q` filters by text, and `receiver` by the name of a receiver of the routing tree.
    pub query: Query,
    pub total: usize,
    pub failing: usize,
    pub page: usize,
    pub shown: Vec<(Section, Receiver)>,
    pub may_add_handler: bool,
    pub may_add_service: bool,
}

/// What the user has just done with a receiver.
pub enum Outcome {
    /// With a remark on the alerts that were already firing.
    Added(Option<String>),
    Saved,
    Delivered,
    TestFailed(String),
    NotDeleted(String),
}

pub fn handler_address(topic: &str, id: &str) -> String {
    page(&["receivers", "handler"], &[("topic", topic), ("id", id)])
}

pub fn receivers(list: &Receivers) -> Html {
    let text = list.query.get("q");
    let receiver = list.query.get("receiver");
    let is_filtered = !text.is_empty() || !receiver.is_empty();
    html! {
        div.heading {
            h1 { "Receivers" }
            div.actions {
                @if list.may_add_service {
                    form method="get" action="/console/receivers/new-service" { button { "Add service" } }
                }
                @if list.may_add_handler {
                    form method="get" action="/console/receivers/new-handler" { button.primary { "Add handler" } }
                }
            }
        }
        @if !list.query.get("deleted").is_empty() { p.notice role="status" { "Deleted." } }
        @if list.total == 0 && !is_filtered {
            p.empty {
                "There are no receivers, so nobody is notified. Add a service such as Slack or PagerDuty, then a handler that "
                "sends a topic's alerts to it. A webhook needs only the handler."
            }
        } @else {
            form.filter method="get" action="/console/receivers" role="search" {
                label { "Name, topic or kind " input type="search" name="q" value=(text) autocapitalize="off"; }
                button { "Filter" }
                @if !receiver.is_empty() { span.chip { "Receiver " (short(receiver, 100)) } }
                @if is_filtered { a href="/console/receivers" { "Show all" } }
            }
            @if list.total == 0 { p.empty { "No receiver matches the filter." } } @else {
                p.summary {
                    (plural(list.total, "receiver"))
                    @if list.failing > 0 { ", " span.error { (list.failing) " failing" } }
                }
            }
        }
        @for section in list.shown.chunk_by(|previous, next| previous.0 == next.0) {
            h2 { (heading(section[0].0)) }
            table.stack.receivers {
                thead { tr {
                    th { "Name" } th { "Kind" } th { "Defined in" } th { "State" } th { span.hidden { "Actions" } }
                } }
                tbody { @for (_, receiver) in section { (row(receiver)) } }
            }
        }
        (pages(&list.query.with("deleted", ""), &["receivers"], list.page, list.total, LENGTH))
    }
}

fn heading(section: Section) -> &'static str {
    match section {
        Section::Failing => "Failing",
        Section::Services => "Services",
        Section::Topics => "Topic handlers",
        Section::Tree => "Routing tree",
        Section::Scripts => "Handlers in scripts",
    }
}

fn row(receiver: &Receiver) -> Html {
    let name = short(&receiver.name, 200);
    let settings: Vec<String> =
        receiver.settings.iter().map(|(name, value)| format!("{name}: {value}")).collect();
    html! {
        tr {
            th scope="row" {
                @if let Some(address) = &receiver.address { a href=(address) { (name) } } @else { (name) }
                @if !settings.is_empty() { div.meta { (short(&settings.join(", "), 120)) } }
            }
            td { @if receiver.kind != receiver.name { (shown(&receiver.kind)) } }
            td { (source(&receiver.source)) }
            td.wide { (state(receiver)) }
            td { (test(receiver, html! { button name="do" value="test" { "Test" span.hidden { " " (name) } } })) }
        }
    }
}

fn test(receiver: &Receiver, button: Html) -> Html {
    html! {
        @if let (Some(address), true) = (&receiver.address, receiver.may_test) {
            form method="post" action=(address) { (button) }
        }
    }
}

fn source(source: &Source) -> Html {
    match source {
        Source::Configuration => html! { "configuration" },
        Source::Topic(topic) => html! { "topic " code { (short(topic, 200)) } },
        Source::Tree => html! { a href="/console/routes" { "routing tree" } },
        Source::Task(task) => html! { a href=(page(&["tasks", task], &[])) { "its script" } },
    }
}

fn state(receiver: &Receiver) -> Html {
    let queue = &receiver.queue;
    html! {
        @if !queue.error.is_empty() { span.state.failed { "failing" } " " }
        @else if queue.length == 0 && receiver.warnings.is_empty() { span.state.running { "idle" } " " }
        @if queue.length > 0 {
            span { (queue.length) " queued" @if let Some(since) = queue.since { " since " (moment(since)) } } " "
        }
        @if queue.dropped > 0 { span.badge { (queue.dropped) " dropped" } }
        @if !queue.error.is_empty() { p.error { (short(&queue.error, 600)) } }
        @for warning in &receiver.warnings { p.caution { (short(warning, 600)) } }
    }
}

/// The page of one receiver.
pub fn receiver(receiver: &Receiver, outcome: Option<&Outcome>) -> Html {
    let is_service = matches!(receiver.source, Source::Configuration);
    let sort = if is_service { "service" } else { "handler" };
    html! {
        p.meta { a href="/console/receivers" { "Receivers" } }
        div.heading {
            h1 { (shown(&receiver.name)) }
            div.actions {
                @if let (Some(address), true) = (&receiver.address, receiver.may_change) { a.button href={ (address) "&edit=yes" } { "Edit" } }
                (test(receiver, html! { button.primary name="do" value="test" { "Send test notification" } }))
            }
        }
        @match outcome {
            None => {},
            Some(Outcome::Added(firing)) => {
                p.notice role="status" {
                    "Added."
                    @if let Some(firing) = firing { " Note that " (firing) "." }
                    @if is_service {
                        " To send alerts to it, "
                        a href=(page(&["receivers", "new-handler"], &[("kind", &receiver.kind)])) { "add a handler" } "."
                    }
                }
            },
            Some(Outcome::Saved) => { p.notice role="status" { "Saved." } },
            Some(Outcome::Delivered) => { p.notice role="status" { "The test notification was delivered." } },
            Some(Outcome::TestFailed(why)) => { p.error role="alert" { "The test failed: " (short(why, 2000)) } },
            Some(Outcome::NotDeleted(why)) => { p.error role="alert" { "Not deleted: " (short(why, 2000)) } },
        }
        dl.properties {
            dt { "State" } dd { (state(receiver)) }
            dt { "Kind" } dd { (shown(&receiver.kind)) }
            dt { "Defined in" } dd { (source(&receiver.source)) }
            @for (name, value) in &receiver.settings { dt { (shown(name)) } dd { code { (short(value, 2000)) } } }
        }
        @if receiver.may_test {
            p.meta { "A test sends a real notification from this member. It may page someone, and no recovery follows." }
        }
        @if let (Some(address), true) = (&receiver.address, receiver.may_change) {
            details.delete {
                summary { "Delete " (sort) }
                form method="post" action=(address) {
                    @if is_service {
                        p { "Handlers that use it can no longer notify. A service in the configuration file is disabled instead." }
                    } @else {
                        p { "It gets no more alerts, not even recoveries. Notifications in its queue are still sent." }
                    }
                    button.danger name="do" value="delete" { "Delete this " (sort) }
                }
            }
        }
    }
}
