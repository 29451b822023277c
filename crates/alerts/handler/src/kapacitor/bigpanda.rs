//! `bigpanda`: an alert in BigPanda.

use super::{HandlerKind, Method, Start, Target};
use crate::Services;
use crate::client::BuildResult;
use crate::links::FIELD;
use crate::options::{CheckedOptions, text, url, values};
use crate::template_data::{TemplateData, Text, Values};
use crate::web::{Request, Web, by_status, seconds, without_empty};
use alert_types::notification::UTC_OFFSET;
use http_client::{Tls, clip};
use model::Level;
use serde_json::{Value, json};

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "bigpanda",
    config: "bigpanda.HandlerConfig",
    about: "Sends an alert to BigPanda, with the event's tags and fields. Those named like a property of the alert get a prefix: `tag_status`, `field_status`.",
    method: Some(Method { name: "bigPanda", go: "BigPandaHandler", ..Method::PLAIN }),
    options: &[
        text("app-key", &["appKey"], "BigPanda application key.").secret(),
        url("url", &[], "URL of the service."),
        text("token", &["token"], "API token.").secret(),
        text("host", &["host"], "Template: what caused the alert; the tag `host` if empty.").template(),
        text("primary-property", &["primaryProperty"], "Name of BigPanda's primary property."),
        text("secondary-property", &["secondaryProperty"], "Name of BigPanda's secondary property."),
        values("attributes", &["attribute"], "Additional attributes; strings are templates.").template(),
    ],
    section: "bigpanda",
    test: &[
        ("app_key", Target::Option("app-key"), Start::Setting("app-key")),
        ("message", Target::Message, Start::Json("\"test bigpanda message\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
        (
            "event_data",
            Target::Data,
            Start::Json(
                r#"{"Name":"testBigPanda","TaskName":"","Category":"","Group":"","Tags":{},"Fields":{},"Recoverable":false,"Result":{"series":null}}"#,
            ),
        ),
        ("timestamp", Target::Nothing, Start::Json("\"1970-01-01T00:00:01Z\"")),
        ("host", Target::Option("host"), Start::Json("\"serverA\"")),
        ("primary_property", Target::Option("primary-property"), Start::Json("\"\"")),
        ("secondary_property", Target::Option("secondary-property"), Start::Json("\"\"")),
    ],
    build,
};

const DESCRIPTION_CHARS_MAX: usize = 2048;
/// Properties that the handler sets or that BigPanda interprets.
const RESERVED: [&str; 11] = [
    "alerts",
    "app_key",
    "check",
    "description",
    "details",
    "incident_identifier",
    "primary_property",
    "secondary_property",
    "status",
    "task",
    "timestamp",
];

/// The property for a tag or a field.
fn property(prefix: &str, name: &str) -> String {
    if RESERVED.iter().any(|reserved| reserved.eq_ignore_ascii_case(name)) {
        format!("{prefix}_{name}")
    } else {
        name.to_owned()
    }
}

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = services.config.bigpanda.clone();
    let app_key = options.text_or("app-key", &section.app_key)?;
    let url = options.text_or("url", &section.url)?;
    let token = options.text_or("token", &section.token)?;
    let host = Text::parse("host", &options.text("host")?)?;
    let primary = options.text("primary-property")?;
    let secondary = options.text("secondary-property")?;
    let attributes = Values::parse(options.values("attributes")?)?;
    let automatic = section.auto_attributes.to_lowercase();
    let sends_tags = automatic.contains("tags");
    let sends_fields = automatic.contains("fields");
    let links = services.links();

    Web {
        section: "bigpanda",
        enabled: section.enabled,
        tls: Tls { insecure_skip_verify: section.insecure_skip_verify, ..Tls::default() },
        secrets: vec![token.clone()],
        request: Box::new(move |delivery, retry| {
            let event = &delivery.event;
            let state = &delivery.event.state;
            let context = TemplateData::new(event);
            let mut body = without_empty(json!({
                "description": clip(&state.message, DESCRIPTION_CHARS_MAX),
                "details": details(&state.details),
                "check": state.id,
                "task": format!("{}:{}", event.task, event.name),
                "timestamp": seconds(state.time),
                "status": status(state.level),
                "primary_property": primary,
                "secondary_property": secondary,
                "app_key": app_key,
                FIELD: links.page(delivery),
            }));

            if sends_tags {
                for (name, value) in event.tags.iter() {
                    body[property("tag", name)] = value.into();
                }
            }

            if sends_fields {
                // A field may be part of the alert's identity, which the fallback must keep.
                let is_wanted = |name: &str| !retry.is_plain() || [&*primary, &*secondary].contains(&name);
                for (name, value) in
                    event.fields.iter().filter(|(name, _)| is_wanted(name) && **name != *UTC_OFFSET)
                {
                    let mut json = Vec::new();
                    alert_types::json::value(&mut json, value);
                    body[property("field", name)] = plain(serde_json::from_slice(&json).unwrap_or_default());
                }
            }

            let host = host.render(&context)?;
            if !host.is_empty() {
                body["host"] = host.into();
            }

            for (name, value) in attributes.render(&context)? {
                body[name] = plain(value);
            }

            Ok(Some(Request::json(&url, &body).bearer(&token)))
        }),
        refusal: by_status,
    }
    .build(services)
}

fn status(level: Level) -> &'static str {
    match level {
        Level::Ok | Level::Info => "ok",
        Level::Warning => "warning",
        Level::Critical => "critical",
    }
}

/// BigPanda's attributes are strings.
fn plain(value: Value) -> Value {
    if value.is_string() { value } else { value.to_string().into() }
}

/// The details as plain text. The default details, which are the event's JSON, are left out.
fn details(html: &str) -> String {
    if html.trim_start().starts_with('{') {
        return String::new();
    }
    let characters =
        [("&lt;", "<"), ("&gt;", ">"), ("&#34;", "\""), ("&#39;", "'"), ("&#43;", "+"), ("&amp;", "&")];
    characters.iter().fold(html.to_owned(), |text, (escaped, plain)| text.replace(escaped, plain))
}
