//! The pages that add a handler or a service, first its kind and then the fields of that kind, and the page that edits one.

use crate::text::shown;
use crate::url::page;
use maud::{Html, html};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sort {
    Handler,
    Service,
}

pub struct NewReceiver {
    pub sort: Sort,
    pub kinds: Vec<Kind>,
    /// `None` until the user has chosen one.
    pub kind: Option<Kind>,
    pub fields: Vec<Field>,
    /// The handler needs a service that is not enabled.
    pub lacks_service: bool,
    /// Why the submitted form was not saved.
    pub refused: Option<String>,
    pub may_add: bool,
}

pub struct Kind {
    pub name: &'static str,
    pub title: String,
    pub about: &'static str,
}

pub struct Field {
    pub name: String,
    pub label: String,
    /// Words between backticks are code.
    pub about: String,
    pub input: Input,
    pub value: String,
    pub is_required: bool,
    /// Most users leave it empty.
    pub is_advanced: bool,
}

pub enum Input {
    /// With suggestions.
    Text(Vec<String>),
    Password,
    Lines,
    Choice(Vec<&'static str>),
}

pub fn new(new: &NewReceiver) -> Html {
    let (sort, path) = match new.sort {
        Sort::Handler => ("handler", ["receivers", "new-handler"]),
        Sort::Service => ("service", ["receivers", "new-service"]),
    };

    html! {
        p.meta { a href="/console/receivers" { "Receivers" } }
        h1 { "New " @if let Some(kind) = &new.kind { (kind.title) " " } (sort) }
        @if !new.may_add {
            p.error role="alert" { "Your user may not add a " (sort) " on this server." }
        } @else if let Some(Kind { name: kind, .. }) = &new.kind {
            @if new.lacks_service {
                p.caution {
                    "This service is not enabled, so the handler cannot notify yet. "
                    a href=(page(&["receivers", "new-service"], &[("kind", kind)])) { "Add the service" } " first."
                }
            }
            form.box.fields method="post" action=(page(&path, &[("kind", kind)])) data-mine {
                @if let Some(why) = &new.refused { p.error role="alert" { "Not added: " (shown(why)) } }
                (fields(&new.fields, new.refused.is_some()))
                p.meta { "An empty field keeps the value of the configuration, or its default." }
                button.primary { "Add " (sort) }
            }
        } @else {
            p {
                @if new.sort == Sort::Handler { "A handler sends the alerts of one topic to a receiver. " }
                @else { "A service holds the address and credentials that its handlers use. " }
                "Choose its kind:"
            }
            ul.kinds {
                @for kind in &new.kinds {
                    li { a href=(page(&path, &[("kind", kind.name)])) { (kind.title) } p.meta { (described(kind.about)) } }
                }
            }
        }
    }
}

/// `address` is the receiver's page.
pub fn edit(name: &str, address: &str, revision: &str, all: &[Field], refused: Option<&str>) -> Html {
    html! {
        p.meta { a href="/console/receivers" { "Receivers" } " / " a href=(address) { (shown(name)) } }
        h1 { "Edit " (shown(name)) }
        form.box.fields method="post" action=(address) data-mine {
            @if let Some(why) = refused { p.error role="alert" { (shown(why)) } }
            input type="hidden" name="revision" value=(revision);
            (fields(all, true))
            p.meta { "A hidden secret stays as it is unless you replace it. An empty field has the value of the configuration, or its default." }
            button.primary name="do" value="save" { "Save" }
        }
    }
}

fn fields(all: &[Field], is_open: bool) -> Html {
    let (advanced, basic): (Vec<_>, Vec<_>) = all.iter().partition(|entry| entry.is_advanced);
    html! {
        @for entry in basic { (field(entry)) }
        @if !advanced.is_empty() { details open[is_open] { summary { "More options" } @for entry in advanced { (field(entry)) } } }
    }
}

pub(crate) fn field(field: &Field) -> Html {
    let name = &field.name;
    let about = format!("about-{}", field.name);
    let list = format!("list-{}", field.name);

    html! {
        label { (field.label)
            @match &field.input {
                Input::Text(suggestions) => {
                    input name=(name) value=(field.value) required[field.is_required] aria-describedby=(about)
                        list=[(!suggestions.is_empty()).then_some(&list)] autocapitalize="off";
                },
                Input::Password => {
                    input type="password" name=(name) value=(field.value) required[field.is_required] autocomplete="new-password"
                        aria-describedby=(about);
                },
                Input::Lines => {
                    textarea name=(name) rows="2" required[field.is_required] aria-describedby=(about) spellcheck="false" {
                        "\n" (field.value)
                    }
                },
                Input::Choice(choices) => {
                    select name=(name) aria-describedby=(about) {
                        option value="" { "default" }
                        @for choice in choices { option value=(choice) selected[**choice == *field.value] { (choice) } }
                        // A saved value may be written in another way.
                        @if !field.value.is_empty() && !choices.contains(&&*field.value) {
                            option value=(field.value) selected { (shown(&field.value)) }
                        }
                    }
                },
            }
        }
        @if let Input::Text(suggestions) = &field.input {
            @if !suggestions.is_empty() { datalist id=(list) { @for suggestion in suggestions { option value=(suggestion) {} } } }
        }
        p.meta id=(about) { (described(&field.about)) }
    }
}

/// A description from the manual, with its code marked and its links reduced to their text.
fn described(markdown: &str) -> Html {
    let mut text = String::new();
    let mut rest = markdown;
    while let Some((before, after)) = rest.split_once("](") {
        let (prose, label) = before.rsplit_once('[').unwrap_or((before, ""));
        text.extend([prose, label]);
        rest = after.split_once(')').map_or("", |(_, rest)| rest);
    }
    text.push_str(rest);
    html! { @for (at, part) in text.split('`').enumerate() { @if at % 2 == 1 { code { (part) } } @else { (part) } } }
}
