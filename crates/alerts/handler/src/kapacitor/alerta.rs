//! `alerta`: an alert in Alerta, which itself recognises repeated ones by environment, resource and event.

use super::{HandlerKind, Method, Start, Target};
use crate::client::BuildResult;
use crate::error::FAILED;
use crate::links::LABEL;
use crate::markup::Markup;
use crate::options::{CheckedOptions, duration, strings, text, values};
use crate::template_data::{TemplateData, Text, Values};
use crate::web::{Request, Web, below, by_status, data};
use crate::{DeliveryError, Services};
use http_client::Tls;
use model::Level;
use serde_json::{Map, Value, json};
use std::time::Duration;

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "alerta",
    config: "alerta.HandlerConfig",
    about: "Sends the event to Alerta.",
    method: Some(Method {
        name: "alerta",
        go: "AlertaHandler",
        failed: "failed to create Alerta handler",
        ..Method::PLAIN
    }),
    options: &[
        text("token", &["token"], "API key.").secret(),
        text("token-prefix", &[], "Prefix of the token: `Bearer` if empty, `Key` for API keys."),
        text("resource", &["resource"], "Template; `{{ .Name }}` if empty.").template(),
        text("event", &["event"], "Template; `{{ .ID }}` if empty.").template(),
        text("environment", &["environment"], "Template.").template(),
        text("group", &["group"], "Template; `{{ .Group }}` if empty.").template(),
        text("value", &["value"], "Template.").template(),
        text("origin", &["origin"], "Origin of the alert."),
        strings("service", &["services"], "Templates; the measurement if empty.").template(),
        strings("correlate", &["correlated"], "Templates of related events; the measurement if empty.")
            .template(),
        values("attributes", &["attribute"], "Additional attributes; strings are templates.").template(),
        duration("timeout", &["timeout"], "Time until Alerta expires the alert; 24 h if zero."),
    ],
    section: "alerta",
    test: &[
        ("resource", Target::Option("resource"), Start::Json("\"testResource\"")),
        ("event", Target::Option("event"), Start::Json("\"testEvent\"")),
        ("environment", Target::Option("environment"), Start::Setting("environment")),
        ("severity", Target::Level, Start::Json("\"critical\"")),
        ("group", Target::Option("group"), Start::Json("\"testGroup\"")),
        ("value", Target::Option("value"), Start::Json("\"testValue\"")),
        ("message", Target::Message, Start::Json("\"test alerta message\"")),
        ("origin", Target::Option("origin"), Start::Setting("origin")),
        ("service", Target::Option("service"), Start::Json("[\"testServiceA\",\"testServiceB\"]")),
        ("correlate", Target::Option("correlate"), Start::Json("[\"testServiceX\",\"testServiceY\"]")),
        (
            "attributes",
            Target::Option("attributes"),
            Start::Json("{\"testAttributeA\":\"A\",\"testAttributeB\":true,\"testAttributeC\":9001}"),
        ),
        ("timeout", Target::Option("timeout"), Start::Json("\"24h0m0s\"")),
    ],
    build,
};

const TIMEOUT: Duration = Duration::from_hours(24);

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = services.config.alerta.clone();
    let template = |name, default: &str| Text::parse(name, &options.text_or(name, default)?);
    let resource = template("resource", "{{ .Name }}")?;
    let event = template("event", "{{ .ID }}")?;
    let environment = template("environment", &section.environment)?;
    let group = template("group", "{{ .Group }}")?;
    let value = template("value", "")?;
    let measurement = ["{{ .Name }}".to_owned()];
    let affected = Text::parse_all("service", &options.strings_or("service", &measurement)?)?;
    let correlate = Text::parse_all("correlate", &options.strings_or("correlate", &measurement)?)?;
    let attributes = Values::parse(options.values("attributes")?)?;

    let origin = options.text_or("origin", &section.origin)?;
    let given = options.duration("timeout")?;
    let timeout = given.into_iter().chain([section.timeout]).find(|timeout| !timeout.is_zero());
    let timeout = timeout.unwrap_or(TIMEOUT).as_secs();
    let token = options.text_or("token", &section.token)?;
    let prefix = options.text_or("token-prefix", &section.token_prefix)?;
    let prefix = if prefix.is_empty() { "Bearer".to_owned() } else { prefix };

    let links = services.links();
    Web {
        section: "alerta",
        enabled: section.enabled,
        tls: Tls { insecure_skip_verify: section.insecure_skip_verify, ..Tls::default() },
        secrets: vec![token.clone()],
        request: Box::new(move |delivery, retry| {
            let context = TemplateData::new(&delivery.event);
            let state = &delivery.event.state;
            let render_all = |templates: &[Text]| -> Result<Vec<String>, DeliveryError> {
                templates.iter().map(|template| template.render(&context)).collect()
            };

            let resource = resource.render(&context)?;
            let event = event.render(&context)?;
            if resource.is_empty() || event.is_empty() {
                let why = "Resource and Event are required to send an alert";
                return Err(DeliveryError::permanent(FAILED, why));
            }

            let tags = delivery.event.tags.iter().map(|(name, value)| format!("{name}={value}"));
            let mut body = json!({
                "resource": resource,
                "event": event,
                "environment": environment.render(&context)?,
                "severity": severity(state.level),
                "group": group.render(&context)?,
                "value": value.render(&context)?,
                "text": state.message,
                "origin": origin,
                "rawData": data(delivery),
                "service": render_all(&affected)?,
                "correlate": render_all(&correlate)?,
                "timeout": timeout,
                "tags": tags.collect::<Vec<_>>(),
            });

            let mut attributes = if retry.is_plain() { Map::new() } else { attributes.render(&context)? };
            if !retry.is_plain()
                && let Some(url) = links.page(delivery)
            {
                // Alerta shows attributes as HTML.
                let href = Markup::Html.escape_value(&url, usize::MAX);
                attributes.entry("moreInfo").or_insert(format!("<a href=\"{href}\">{LABEL}</a>").into());
            }

            if !attributes.is_empty() {
                body["attributes"] = Value::Object(attributes);
            }

            let request = Request::json(below(&section.url, &["alert"])?, &body);
            Ok(Some(request.header("Authorization", format!("{prefix} {token}"))))
        }),
        refusal: by_status,
    }
    .build(services)
}

fn severity(level: Level) -> &'static str {
    match level {
        Level::Ok => "ok",
        Level::Info => "informational",
        Level::Warning => "warning",
        Level::Critical => "critical",
    }
}
