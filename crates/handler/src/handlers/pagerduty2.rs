//! `pagerduty2`: an incident, by version 2 of PagerDuty's events. The event's id is the key that recognises repeats.

use super::pagerduty::rate_limit;
use super::{Built, Kind, Method, Services};
use crate::fallback::{last_point, summary};
use crate::options::{Options, objects, push, text};
use crate::service_test::{Start, Target};
use crate::template_data::{TemplateData, Text};
use crate::web::{Request, Web, by_status, clip, data, rows, short_id, time};
use crate::{DeliveryError, Error};
use http_client::Tls;
use model::Level;
use pipeline::args::{Args, Refused};
use serde_json::{Value, json};

pub(super) static KIND: Kind = Kind {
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
    table: "pagerduty2",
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

const KEY_CHARS_MAX: usize = 255;
const SUMMARY_CHARS_MAX: usize = 1024;
const SOURCE_CHARS_MAX: usize = 1024;
/// An event may have 512 KB.
const DATA_BYTES_MAX: usize = 480_000;

fn add_link(links: &mut Value, a: &Args<'_>) -> Result<(), Refused> {
    let (href, texts) = (a.get::<String>(0)?, a.rest::<String>(1)?);
    push(links, [json!({ "href": href, "text": texts.into_iter().next().unwrap_or_default() })]);
    Ok(())
}

fn build(options: &Options<'_>, services: &Services) -> Built {
    let table = services.config.pagerduty2.clone();
    let routing_key = options.text_or("routing-key", &table.routing_key)?;
    let (member_url, console) = (services.url.clone(), services.links());
    let links = options.objects("links", ["href", "text"])?.into_iter().map(|[href, text]| {
        let text = if text.is_empty() { &href } else { &text };
        Ok((Text::parse("href", &href)?, Text::parse("text", text)?))
    });
    let links: Vec<(Text, Text)> = links.collect::<Result<_, Error>>()?;
    Web {
        table: "pagerduty2",
        enabled: table.enabled,
        tls: Tls::default(),
        secrets: vec![routing_key.clone()],
        request: Box::new(move |delivery, retry| {
            let (event, state) = (&delivery.event, &delivery.event.state);
            let mut body = json!({
                "routing_key": routing_key,
                "event_action": if state.level == Level::Ok { "resolve" } else { "trigger" },
                "dedup_key": short_id(&state.id, KEY_CHARS_MAX),
                "payload": {
                    "summary": summary(state, SUMMARY_CHARS_MAX),
                    "source": clip(event.tags.get("host").filter(|host| !host.is_empty()).unwrap_or("unknown"), SOURCE_CHARS_MAX),
                    "severity": severity(state.level),
                    "timestamp": time(state.time),
                    "class": &*event.task,
                },
                "client": "kapacitor",
                "client_url": console.page(delivery).as_ref().unwrap_or(&member_url),
            });
            if retry.is_plain() {
                return Ok(Some(Request::json(&table.url, &body)));
            }
            let about = TemplateData::new(event);
            let links = links.iter().map(|(href, text)| {
                Ok(json!({ "href": href.marked(&about)?.to_url(), "text": text.render(&about)? }))
            });
            let own = console.buttons(delivery).into_iter().map(|(text, url)| Ok(json!({ "href": url, "text": text })));
            body["links"] = links.chain(own).collect::<Result<Vec<Value>, DeliveryError>>()?.into();
            if state.level != Level::Ok {
                let result = data(delivery);
                body["payload"]["custom_details"] = match result.to_string().len() {
                    ..=DATA_BYTES_MAX => json!({ "result": result }),
                    _ => json!({ "result": rows(&last_point(&event.data)), "truncated": true }),
                };
                for (name, text) in event.annotations() {
                    body["payload"]["custom_details"]["annotations"][name] = text.into();
                }
            }
            Ok(Some(Request::json(&table.url, &body)))
        }),
        refusal: by_status,
    }
    .build_with(services, rate_limit(429))
}

/// PagerDuty asks for one in recoveries, too.
fn severity(level: Level) -> &'static str {
    match level {
        Level::Ok | Level::Info => "info",
        Level::Warning => "warning",
        Level::Critical => "critical",
    }
}
