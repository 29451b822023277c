//! The first run: enables the library's rules for an agent whose data arrives, with a receiver for their alerts.

use crate::frame::choices;
use crate::receivers::{Field, Input, field, handler_address};
use crate::text::{plural, shown};
use crate::url::{Query, page};
use maud::{Html, html};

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
    /// `set`, `db`, and the `kind` of receiver.
    pub query: Query,
    pub offer: Offer,
    /// All that get the set's data.
    pub databases: Vec<String>,
    pub is_installed: bool,
    /// The IDs of the handlers that the topic has.
    pub handlers: Vec<String>,
    pub testable: Vec<Testable>,
    /// The kinds of receiver to choose from, each with its title.
    pub kinds: Vec<(&'static str, &'static str)>,
    /// Empty unless the setup creates a routing tree.
    pub fields: Vec<Field>,
    /// The address for links. `None` if the server's configuration has one.
    pub address: Option<String>,
    /// Why the submitted form was not carried out.
    pub refused: Option<String>,
    pub may_change: bool,
}

/// A handler or an integration that gets the library's alerts.
pub struct Testable {
    pub topic: String,
    pub id: String,
    pub name: String,
}

/// The name of the form's field with [`Setup::address`].
pub const ADDRESS: &str = "address";

/// The `kind` that adds no receiver.
pub const EXISTING: &str = "existing";

pub(crate) fn offer(offer: &Offer) -> Html {
    html! {
        div.box.offer {
            p { b { "Ready-made rules for " (offer.set) } }
            p.meta { (offer.rules.join(", ")) }
            p { a.button.primary href=(page(&["setup"], &[("set", offer.set)])) { "Set up " (plural(offer.rules.len(), "rule")) } }
        }
    }
}

pub fn setup(setup: &Setup) -> Html {
    let Offer { set, database, rules } = &setup.offer;
    html! {
        p.path { a href="/console/start" { "New rule" } }
        h1 { "Rules for " (set) }
        (crate::frame::permission(setup.may_change))
        @if setup.is_installed && !setup.handlers.is_empty() && setup.refused.is_none() { (installed(setup)) } @else {
            p { (plural(rules.len(), "rule")) " will watch the database " b { (shown(database)) } ": " (rules.join(", ")) ". "
                "You can change their thresholds afterwards." }
            @if setup.databases.len() > 1 {
                @let databases: Vec<_> = setup.databases.iter().map(|name| (&**name, &**name)).collect();
                p { "Its data arrives in several databases: " (choices(&setup.query, &["setup"], "db", &databases)) }
            }
            (form(setup))
        }
    }
}

fn form(setup: &Setup) -> Html {
    html! {
        h2 { "Who is notified?" }
        p { (choices(&setup.query, &["setup"], "kind", &setup.kinds)) }
        form.box.fields method="post" action=(setup.query.on(&["setup"])) data-mine {
            @if let Some(why) = &setup.refused { p.error role="alert" { (shown(why)) } }
            @if setup.query.get("kind") == EXISTING {
                p { "The handlers of the topic " code { (TOPIC) } ": " (shown(&setup.handlers.join(", "))) }
            } @else if setup.fields.is_empty() {
                p { "The alerts go to your " a href="/console/routes" { "routing tree" } ", which stays as it is." }
            } @else {
                @for entry in &setup.fields { (field(entry)) }
                @if let Some(address) = &setup.address { (field(&address_field(address))) }
                p { "You get one notification for each rule and host, a reminder every four hours, and the recovery. "
                    "A silent host causes one alert instead of many. Farad reports its own problems there too." }
            }
            @if setup.may_change { button.primary { "Enable the rules" } }
        }
        p.meta { "For other receivers and options, apply a routing tree or " a href="/console/receivers/new-handler" { "add a handler" }
            " to the topic " code { (TOPIC) } " first." }
    }
}

fn address_field(address: &str) -> Field {
    Field {
        name: ADDRESS.to_owned(),
        label: "Address of this console".to_owned(),
        about: "Notifications link to it, so it must work for everybody who is on call.".to_owned(),
        input: Input::Text(Vec::new()),
        value: address.to_owned(),
        is_required: false,
        is_advanced: false,
    }
}

fn installed(setup: &Setup) -> Html {
    html! {
        p.notice role="status" { "The rules are set up. " a href="/console/receivers" { "Notifications" } " shows who gets their alerts." }
        div.actions {
            @for Testable { topic, id, name } in &setup.testable {
                form method="post" action=(handler_address(topic, id)) {
                    button.primary name="do" value="test" { "Send a test notification to " (shown(name)) }
                }
            }
        }
        p.meta { "To change a receiver of the routing tree, edit the output of " code { "kapacitor routes show" }
            " and pass it to " code { "kapacitor routes apply" } "." }
        h2 { "Rules" }
        p.meta { "Each page shows the hosts with their values, and lets you change the thresholds." }
        ul.rules { @for id in &setup.offer.rules { li { a href=(page(&["tasks", id], &[])) { b { (id) } } } } }
    }
}
