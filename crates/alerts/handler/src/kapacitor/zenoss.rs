//! `zenoss`: an event for the router of a Zenoss server.

use super::{HandlerKind, Method, Start, Target};
use crate::client::BuildResult;
use crate::error::FAILED;
use crate::links::FIELD;
use crate::options::{CheckedOptions, int, text, url, values};
use crate::template_data::{TemplateData, Text, Values};
use crate::web::{Request, Web};
use crate::{DeliveryError, Services};
use config::tables::{Severity, SeverityMap};
use http_client::Tls;
use model::Level;
use serde_json::{Value, json};

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "zenoss",
    config: "zenoss.HandlerConfig",
    about: "Sends an event to Zenoss.",
    method: Some(Method { name: "zenoss", go: "ZenossHandler", ..Method::PLAIN }),
    options: &[
        url("url", &["URL"], "URL of the router."),
        text("username", &["username"], "User name."),
        text("password", &["password"], "Password.").secret(),
        text("action", &["action"], "Name of the router."),
        text("method", &["method"], "Method of the router."),
        text("type", &["type"], "Type of the call."),
        int("tid", &["tid"], "Transaction id."),
        text("collector", &["collector"], "Template: name of the collector.").template(),
        text("summary", &["summary"], "Template; the event's message if empty.").template(),
        text("device", &["device"], "Template: the device.").template(),
        text("component", &["component"], "Template: part of the device.").template(),
        text("eventclasskey", &["eventClassKey"], "Template: key of the event's class.")
            .or_named("evclasskey")
            .template(),
        text("eventclass", &["eventClass"], "Template: the event's class.").or_named("evclass").template(),
        text("message", &["message"], "Template: a longer description.").template(),
        values("customField", &["customField"], "Additional fields; strings are templates, and may be JSON.")
            .template(),
    ],
    section: "zenoss",
    test: &[
        ("alert_id", Target::Id, Start::Json("\"1001\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
        ("message", Target::Message, Start::Json("\"test zenoss message\"")),
        ("action", Target::Option("action"), Start::Setting("action")),
        ("method", Target::Option("method"), Start::Setting("method")),
        ("type", Target::Option("type"), Start::Setting("type")),
        ("tid", Target::Option("tid"), Start::Setting("tid")),
        ("summary", Target::Option("summary"), Start::Json("\"\"")),
        ("device", Target::Option("device"), Start::Json("\"\"")),
        ("component", Target::Option("component"), Start::Json("\"\"")),
        ("eventclasskey", Target::Option("eventclasskey"), Start::Json("\"\"")),
        ("eventclass", Target::Option("eventclass"), Start::Json("\"\"")),
        ("collector", Target::Option("collector"), Start::Setting("collector")),
        ("custom_fields", Target::Option("customField"), Start::Json("{}")),
    ],
    build,
};

const SUMMARY_CHARS_MAX: usize = 256;
const MESSAGE_CHARS_MAX: usize = 4096;

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = services.config.zenoss.clone();
    let url = options.text_or("url", &section.url)?;
    let username = options.text_or("username", &section.username)?;
    let password = options.text_or("password", &section.password)?;
    let action = options.text_or("action", &section.action)?;
    let method = options.text_or("method", &section.method)?;
    let kind = options.text_or("type", &section.kind)?;
    let tid = Some(options.int("tid")?).filter(|tid| *tid != 0).unwrap_or(section.tid);

    let template = |option, default: &str| Text::parse(option, &options.text_or(option, default)?);
    let summary = template("summary", "{{ .Message }}")?;

    // Zenoss requires these fields even if they are empty.
    let needed = [
        ("device", template("device", "")?),
        ("component", template("component", "")?),
        ("evclasskey", template("eventclasskey", "")?),
        ("evclass", template("eventclass", "")?),
    ];

    let collector = template("collector", &section.collector)?;
    let message = template("message", "")?;
    let custom = Values::parse(options.values("customField")?)?;
    let links = services.links();

    Web {
        section: "zenoss",
        enabled: section.enabled,
        tls: Tls::default(),
        secrets: vec![password.clone()],
        request: Box::new(move |delivery, retry| {
            let context = TemplateData::new(&delivery.event);
            let cut = |text: String, chars_max| text.chars().take(chars_max).collect::<String>();
            let mut data = json!({
                "summary": cut(summary.render(&context)?, SUMMARY_CHARS_MAX),
                "severity": severity(&section.severity_map, delivery.event.state.level),
            });

            for (name, text) in &needed {
                data[*name] = text.render(&context)?.into();
            }

            let collector = collector.render(&context)?;
            let message = cut(message.render(&context)?, MESSAGE_CHARS_MAX);
            for (name, text) in [("collector", collector), ("message", message)] {
                if !text.is_empty() {
                    data[name] = text.into();
                }
            }

            if !retry.is_plain()
                && let Some(url) = links.page(delivery)
            {
                data[FIELD] = url.into();
            }

            for (name, value) in custom.render(&context)? {
                data[name] = unpacked(value);
            }

            let body =
                json!({ "action": action, "method": method, "data": [data], "type": kind, "tid": tid });
            Ok(Some(Request::json(&url, &body).basic(&username, &password)))
        }),
        refusal,
    }
    .build(services)
}

fn severity(map: &SeverityMap, level: Level) -> Value {
    let severity = match level {
        Level::Ok => &map.ok,
        Level::Info => &map.info,
        Level::Warning => &map.warning,
        Level::Critical => &map.critical,
    };

    match severity {
        Severity::Word(word) => word.as_str().into(),
        Severity::Number(number) => (*number).into(),
    }
}

/// Parses a string that holds a JSON object or array.
fn unpacked(value: Value) -> Value {
    let json = value.as_str().filter(|text| text.starts_with(['{', '[']));
    json.and_then(|text| serde_json::from_str(text).ok()).unwrap_or(value)
}

/// The router responds with 200 even if it has rejected the event.
fn refusal(response: &Value) -> Option<DeliveryError> {
    let result = response.get("result")?;
    let failed = result.get("success") == Some(&Value::Bool(false));
    failed.then(|| {
        let why = result.get("msg").and_then(Value::as_str).unwrap_or("Zenoss did not accept the event");
        DeliveryError::permanent(FAILED, why)
    })
}
