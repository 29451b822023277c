//! What all rules of the builder have in common: the measurement that they read, its grouping, and their receiver.

use crate::limit::quote;
use crate::text::{short, shown};
use crate::url::Query;
use maud::{Html, html};
use model::Value;

/// A measurement that was written to the server.
#[derive(Clone, Debug, Default)]
pub struct Measurement {
    pub db: String,
    pub rp: String,
    pub name: String,
    pub points: u64,
    /// With the values that were seen last.
    pub tags: Vec<(String, String)>,
    pub fields: Vec<(String, Value)>,
}

/// The result of a completed form.
pub struct Rule {
    /// The name that is suggested for the task.
    pub id: String,
    pub script: String,
    /// A point that fires the alert and one that resolves it, as line protocol, if single points can.
    pub test_points: Option<[String; 2]>,
}

/// The invalid fields of a form, each with its name and the reason.
#[derive(Default)]
pub struct Errors(pub Vec<(String, String)>);

impl Errors {
    pub fn add(&mut self, field: &str, why: String) {
        self.0.push((field.to_owned(), why));
    }

    fn of(&self, field: &str) -> Option<&String> {
        self.0.iter().find(|(name, _)| name == field).map(|(_, why)| why)
    }

    /// The value of `aria-invalid`.
    pub fn invalid(&self, field: &str) -> Option<&'static str> {
        self.of(field).map(|_| "true")
    }

    pub fn remark(&self, field: &str) -> Html {
        remark(self.of(field))
    }
}

pub fn remark(why: Option<&String>) -> Html {
    html! { @if let Some(why) = why { " " span.error role="alert" { (shown(why)) } } }
}

impl Measurement {
    /// The retention policy that a task should read.
    pub fn policy(&self) -> &str {
        if self.rp.is_empty() { model::AUTOGEN } else { &self.rp }
    }

    /// The `dbrp` statement of a script that reads it.
    pub(super) fn dbrp(&self) -> String {
        format!("dbrp {}.{}\n\n", reference(&self.db), reference(self.policy()))
    }

    /// A valid name for a task, made of the measurement's name and `what`.
    pub(super) fn task_id(&self, what: &str) -> String {
        let plain =
            |char: char| if char.is_ascii_alphanumeric() || "-_.".contains(char) { char } else { '_' };
        format!("{}_{what}", self.name).chars().map(plain).collect()
    }
}

pub fn reference(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\\\""))
}

/// The chosen tags, as arguments in a script.
pub fn groups(query: &Query) -> String {
    query.all("group").map(quote).collect::<Vec<_>>().join(", ")
}

pub fn group_fields(measurement: &Measurement, is_checked: impl Fn(&str) -> bool) -> Html {
    html! {
        @if !measurement.tags.is_empty() {
            fieldset { legend { "One alert for each" }
                @for (tag, last) in &measurement.tags { label.check {
                    input type="checkbox" name="group" value=(tag) checked[is_checked(tag)];
                    " " (shown(tag)) " " span.meta { "such as " (short(last, 40)) }
                } }
            }
        }
    }
}

/// The property of an alert node that notifies the chosen receiver, as one line. `ready` has the possible methods.
pub fn receiver(query: &Query, ready: &[&str], errors: &mut Errors) -> String {
    match query.get("to") {
        "" => return String::new(),
        "post" if is_url(query.get("url")) => return format!("        .post({})\n", quote(query.get("url"))),
        "post" => errors.add(
            "url",
            "Enter the URL to post the alerts to, such as https://example.com/alerts.".to_owned(),
        ),
        method if ready.contains(&method) => return format!("        .{method}()\n"),
        method => errors.add("to", format!("The receiver {method} is not configured: choose another one.")),
    }
    String::new()
}

pub fn receiver_fields(query: &Query, ready: &[&str], errors: &Errors) -> Html {
    html! {
        p { "Notify "
            label { span.hidden { "Receiver" } select name="to" aria-invalid=[errors.invalid("to")] {
                option value="" { "the handlers of its topic, by default alerts" }
                @for method in ready { option value=(method) selected[*method == query.get("to")] { (method) } }
                option value="post" selected[query.get("to") == "post"] { "a URL, by POST" }
            } }
            (errors.remark("to"))
            " " label.url { span.hidden { "URL" }
                input name="url" type="url" size="30" placeholder="https://…" value=(query.get("url"))
                    aria-invalid=[errors.invalid("url")];
                (errors.remark("url"))
            }
        }
        p.meta { "Slack, e-mail and other receivers are listed once they are configured: their sections need "
            code { "enabled = true" } "." }
    }
}

fn is_url(url: &str) -> bool {
    let Some((scheme, rest)) = url.split_once("://") else { return false };
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let place = authority.rsplit_once('@').map_or(authority, |(_, place)| place);

    // The colons in an IPv6 address do not introduce a port.
    let port = if place.ends_with(']') { None } else { place.rsplit_once(':') };
    let (host, port) = port.map_or((place, Ok(0)), |(host, port)| (host, port.parse::<u16>()));
    ["http", "https"].contains(&scheme)
        && !host.is_empty()
        && port.is_ok()
        && !url.contains(char::is_whitespace)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_of_receivers() {
        for (url, expected) in [
            ("https://example.com/alerts", true),
            ("http://u:p@[::1]/x", true),
            ("http://[::1]:80?a=b:c", true),
            ("http://127.0.0.1:99999/x", false),
            ("http://a b/x", false),
            ("http://", false),
            ("http://:80", false),
            ("ftp://a", false),
        ] {
            assert_eq!(is_url(url), expected, "{url}");
        }
    }
}
