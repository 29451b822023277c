//! `pagerduty2`: an incident, by version 2 of PagerDuty's events. The event's id is the key that recognises repeats.

use super::{HandlerKind, Method, Start, Target};
use crate::client::BuildResult;
use crate::fallback::{last_point, summary};
use crate::messages::pagerduty::{
    Action, DETAILS_BYTES_MAX, Event, KEY_CHARS_MAX, Link, Payload, TEXT_CHARS_MAX, Version, rules, severity,
};
use crate::options::{CheckedOptions, objects, push, text};
use crate::template_data::{TemplateData, Text};
use crate::web::{Web, by_status, data, rows, short_id, time};
use crate::{BuildError, DeliveryError, Services};
use alert_types::Delivery;
use http_client::{Tls, clip};
use model::Level;
use pipeline::args::{Args, ArgumentError};
use serde_json::{Value, json};

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "pagerduty2",
    config: "pagerduty2.HandlerConfig",
    about: "Opens and resolves incidents in PagerDuty, with Events API v2.",
    method: Some(Method {
        name: "pagerDuty2",
        go: "PagerDuty2Handler",
        failed: "failed to create PagerDuty2 handler",
        ..Method::PLAIN
    }),
    options: &[
        text("routing-key", &["routingKey", "serviceKey"], "Integration key of the service in PagerDuty.")
            .secret(),
        objects(
            "links",
            &["href", "text"],
            &["link"],
            add_link,
            "Links in the incident; both are templates.",
        )
        .template(),
    ],
    section: "pagerduty2",
    test: &[
        ("alert_id", Target::Id, Start::Json("\"testAlertID\"")),
        ("description", Target::Message, Start::Json("\"test pagerduty2 message\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
        (
            "event_data",
            Target::Data,
            Start::Json(
                r#"{"Name":"testPagerDuty2","TaskName":"","Category":"","Group":"","Tags":{},"Fields":{},"Recoverable":false,"Result":{"series":null}}"#,
            ),
        ),
        ("timestamp", Target::Nothing, Start::Json("\"2014-11-12T11:45:26.371Z\"")),
        (
            "links",
            Target::Option("links"),
            Start::Json(
                r#"[{"href":"https://example.com/a","text":"a"},{"href":"https://example.com/b","text":"b"}]"#,
            ),
        ),
    ],
    build,
};

fn add_link(links: &mut Value, a: &Args<'_>) -> Result<(), ArgumentError> {
    let href = a.get::<String>(0)?;
    let labels = a.rest::<String>(1)?;
    push(links, [json!({ "href": href, "text": labels.into_iter().next().unwrap_or_default() })]);
    Ok(())
}

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = services.config.pagerduty2.clone();
    let routing_key = options.text_or("routing-key", &section.routing_key)?;
    let member_url = services.url.clone();
    let console = services.links();
    let links = options.objects("links", ["href", "text"])?.into_iter().map(|[href, text]| {
        let text = if text.is_empty() { &href } else { &text };
        Ok((Text::parse("href", &href)?, Text::parse("text", text)?))
    });
    let links: Vec<(Text, Text)> = links.collect::<Result<_, BuildError>>()?;

    Web {
        section: "pagerduty2",
        enabled: section.enabled,
        tls: Tls::default(),
        secrets: vec![routing_key.clone()],
        request: Box::new(move |delivery, retry| {
            let event = &delivery.event;
            let state = &delivery.event.state;
            let host = event.tags.get("host").filter(|host| !host.is_empty()).unwrap_or("unknown");
            let mut message = Event {
                routing_key: routing_key.clone(),
                action: if state.level == Level::Ok { Action::Resolve } else { Action::Trigger },
                incident_key: short_id(&state.id, KEY_CHARS_MAX),
                payload: Payload {
                    summary: summary(state, TEXT_CHARS_MAX),
                    source: clip(host, TEXT_CHARS_MAX),
                    severity: severity(state.level).to_owned(),
                    timestamp: time(state.time),
                    class: Some(event.task.to_string()),
                    ..Payload::default()
                },
                client: "kapacitor".to_owned(),
                client_url: console.page(delivery).unwrap_or_else(|| member_url.clone()),
                ..Event::default()
            };

            if !retry.is_plain() {
                let context = TemplateData::new(event);
                let links = links.iter().map(|(href, text)| {
                    Ok(Link { href: href.marked(&context)?.to_url(), text: text.render(&context)? })
                });
                let own = console
                    .buttons(delivery)
                    .into_iter()
                    .map(|(text, href)| Ok(Link { href, text: text.to_owned() }));
                message.links = Some(links.chain(own).collect::<Result<_, DeliveryError>>()?);

                if state.level != Level::Ok {
                    message.payload.custom_details = details(delivery);
                }
            }

            Ok(Some(message.request(Version::Two, &section.url)))
        }),
        refusal: by_status,
    }
    .build_with(services, rules(Version::Two))
}

fn details(delivery: &Delivery) -> Value {
    let result = data(delivery);
    let mut details = match result.to_string().len() {
        ..=DETAILS_BYTES_MAX => json!({ "result": result }),
        _ => json!({ "result": rows(&last_point(&delivery.event.data)), "truncated": true }),
    };
    for (name, text) in delivery.event.annotations() {
        details["annotations"][name] = text.into();
    }
    details
}
