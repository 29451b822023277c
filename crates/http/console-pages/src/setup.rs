//! The first run: enables the library's rules for an agent whose data arrives, with a receiver for their alerts.

use crate::frame::choices;
use crate::receivers::{Field, field, handler_address};
use crate::text::{plural, shown};
use crate::url::{Query, page};
use maud::{Markup, html};

/// The topic of the library's alerts, which gets the first receiver.
pub const TOPIC: &str = "alerts";

/// A set of the library whose data arrives.
pub struct Offer {
    pub set: &'static str,
    pub database: String,
    /// The IDs of its tasks.
    pub rules: Vec<&'static str>,
}

pub struct Setup {
    /// `set`, and the `kind` of receiver.
    pub query: Query,
    pub offer: Offer,
    pub is_installed: bool,
    /// The IDs of the handlers that the topic has.
    pub handlers: Vec<String>,
    /// Those of them that send notifications themselves.
    pub testable: Vec<String>,
    /// The kinds of receiver to choose from, each with its title.
    pub kinds: Vec<(&'static str, &'static str)>,
    pub fields: Vec<Field>,
    /// Why the submitted form was not carried out.
    pub refused: Option<String>,
    pub may_change: bool,
}

/// The `kind` that adds no receiver.
pub const EXISTING: &str = "existing";

pub(crate) fn offer(offer: &Offer) -> Markup {
    html! {
        div.box.offer {
            p { b { "Ready-made rules for " (offer.set) } }
            p.meta { (offer.rules.join(", ")) }
            p { a.button.primary href=(page(&["setup"], &[("set", offer.set)])) { "Set up " (plural(offer.rules.len(), "rule")) } }
        }
    }
}

pub fn setup(setup: &Setup) -> Markup {
    let Offer { set, database, rules } = &setup.offer;
    html! {
        p.path { a href="/console/start" { "New rule" } }
        h1 { "Rules for " (set) }
        (crate::start::permission(setup.may_change))
        @if setup.is_installed && !setup.handlers.is_empty() { (installed(setup)) } @else {
            p { (plural(rules.len(), "rule")) " will watch the database " b { (shown(database)) } ": " (rules.join(", ")) ". "
                "You can change their thresholds afterwards." }
            (form(setup))
        }
    }
}

fn form(setup: &Setup) -> Markup {
    html! {
        h2 { "Who is notified?" }
        p { (choices(&setup.query, &["setup"], "kind", &setup.kinds)) }
        form.box.fields method="post" action=(setup.query.on(&["setup"])) data-mine {
            @if let Some(why) = &setup.refused { p.error role="alert" { (shown(why)) } }
            @if setup.query.get("kind") == EXISTING {
                p { "The handlers of the topic " code { (TOPIC) } ": " (shown(&setup.handlers.join(", "))) }
            } @else if setup.fields.is_empty() { p { "This receiver is already configured." } }
            @for entry in &setup.fields { (field(entry)) }
            @if setup.may_change { button.primary { "Enable the rules" } }
        }
        p.meta { "For other receivers and options, " a href="/console/receivers/new-handler" { "add a handler" }
            " to the topic " code { (TOPIC) } " first." }
    }
}

fn installed(setup: &Setup) -> Markup {
    html! {
        p.notice role="status" { "The rules are set up. Their alerts go to the handlers of the topic " code { (TOPIC) } "." }
        div.actions {
            @for id in &setup.testable {
                form method="post" action=(handler_address(TOPIC, id)) {
                    button.primary name="do" value="test" { "Send a test notification to " (shown(id)) }
                }
            }
        }
        h2 { "Rules" }
        p.meta { "Each page shows the hosts with their values, and lets you change the thresholds." }
        ul.rules { @for id in &setup.offer.rules { li { a href=(page(&["tasks", id], &[])) { b { (id) } } } } }
    }
}
