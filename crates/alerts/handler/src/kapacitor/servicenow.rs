//! `servicenow`: an event for ServiceNow's event management. The message key recognises repeated ones.

use super::{HandlerKind, Method, Start, Target};
use crate::Services;
use crate::client::BuildResult;
use crate::links::FIELD;
use crate::options::{CheckedOptions, text, url, values};
use crate::template_data::{TemplateData, Text, Values};
use crate::web::{Request, Web, by_status, short_id, without_empty};
use http_client::Tls;
use model::Level;
use serde_json::{Map, Value, json};

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "servicenow",
    config: "servicenow.HandlerConfig",
    about: "Sends an event to ServiceNow. A recovery closes the alert.",
    method: Some(Method { name: "serviceNow", go: "ServiceNowHandler", ..Method::PLAIN }),
    options: &[
        url("url", &["URL"], "URL of the events API."),
        text("username", &["username"], "User name."),
        text("password", &["password"], "Password.").secret(),
        text("source", &["source"], "Source of the event."),
        text("node", &["node"], "Template: what the event is about.").template(),
        text("type", &["type"], "Template: type of the metric.").template(),
        text("resource", &["resource"], "Template: part of the node.").template(),
        text("metric_name", &["metricName"], "Template: name of the metric.").template(),
        text(
            "message_key",
            &["messageKey"],
            "Template: events with the same key are correlated; the id if empty.",
        )
        .template(),
        values("additional_info", &["additionalInfo"], "Additional information; strings are templates.")
            .template(),
    ],
    section: "servicenow",
    test: &[
        ("alert_id", Target::Id, Start::Json("\"1001\"")),
        ("message", Target::Message, Start::Json("\"test servicenow message\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
        ("source", Target::Option("source"), Start::Json("\"Kapacitor\"")),
        ("node", Target::Option("node"), Start::Json("\"\"")),
        ("type", Target::Option("type"), Start::Json("\"\"")),
        ("resource", Target::Option("resource"), Start::Json("\"\"")),
        ("metric_name", Target::Option("metric_name"), Start::Json("\"\"")),
        ("message_key", Target::Option("message_key"), Start::Json("\"\"")),
        ("additional_info", Target::Option("additional_info"), Start::Json("{}")),
    ],
    build,
};

const CHARS_MAX: usize = 100;
const KEY_CHARS_MAX: usize = 1024;
const DESCRIPTION_CHARS_MAX: usize = 4000;

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = &services.config.servicenow;
    let url = options.text_or("url", &section.url)?;
    let username = options.text_or("username", &section.username)?;
    let password = options.text_or("password", &section.password)?;
    let source = options.text_or("source", &section.source)?;
    let template = |option| Text::parse(option, &options.text(option)?);

    let templates = [
        ("node", template("node")?),
        ("type", template("type")?),
        ("resource", template("resource")?),
        ("metric_name", template("metric_name")?),
    ];

    let key = Text::parse("message_key", &options.text_or("message_key", "{{ .ID }}")?)?;
    let information = Values::parse(options.values("additional_info")?)?;
    let links = services.links();
    Web {
        section: "servicenow",
        enabled: section.enabled,
        tls: Tls::default(),
        secrets: vec![password.clone()],
        request: Box::new(move |delivery, retry| {
            let context = TemplateData::new(&delivery.event);
            let state = &delivery.event.state;
            let mut information = if retry.is_plain() { Map::new() } else { information.render(&context)? };
            if !retry.is_plain()
                && let Some(url) = links.page(delivery)
            {
                information.entry(FIELD).or_insert(url.into());
            }

            let mut record = json!({
                "source": cut(&source, CHARS_MAX),
                "message_key": short_id(&key.render(&context)?, KEY_CHARS_MAX),
                "severity": severity(state.level),
                "description": cut(&state.message, DESCRIPTION_CHARS_MAX),
                "additional_info": plain(information),
            });

            for (name, text) in &templates {
                record[*name] = cut(&text.render(&context)?, CHARS_MAX).into();
            }

            let request = Request::json(&url, &json!({ "records": [without_empty(record)] }));
            Ok(Some(request.basic(&username, &password)))
        }),
        refusal: by_status,
    }
    .build(services)
}

fn cut(text: &str, chars_max: usize) -> String {
    text.chars().take(chars_max).collect()
}

/// Encodes a JSON object whose values are all strings. Empty if there are none.
fn plain(information: Map<String, Value>) -> String {
    if information.is_empty() {
        return String::new();
    }

    let text = |value: Value| match value {
        Value::String(text) => text,
        other => other.to_string(),
    };
    let strings: Map<String, Value> =
        information.into_iter().map(|(name, value)| (name, text(value).into())).collect();
    Value::Object(strings).to_string()
}

fn severity(level: Level) -> &'static str {
    match level {
        // Only 0, "Clear", closes an alert. 5 is called "OK" but opens one.
        Level::Ok => "0",
        Level::Info => "5",
        Level::Warning => "4",
        Level::Critical => "1",
    }
}
