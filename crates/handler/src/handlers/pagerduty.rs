//! `pagerduty`: an incident, by version 1 of PagerDuty's events.

use super::{Built, Kind, Method, Services};
use crate::options::{Options, text};
use crate::service_test::{Start, Target};
use crate::web::{Request, Web, by_status, clip, short_id};
use http_client::Tls;
use model::Level;
use serde_json::json;

pub(super) static KIND: Kind = Kind {
    name: "pagerduty",
    config: "pagerduty.HandlerConfig",
    about: "Opens and resolves incidents in PagerDuty, with Events API v1. INFO events are not sent.",
    method: Some(Method { name: "pagerDuty", go: "PagerDutyHandler", ..Method::PLAIN }),
    options: &[text("service-key", &["serviceKey"], "PagerDuty service key.").secret()],
    table: "pagerduty",
    test: &[
        ("incident-key", Target::Id, Start::Json("\"testIncidentKey\"")),
        ("description", Target::Message, Start::Json("\"test pagerduty message\"")),
        ("details", Target::Details, Start::Json("\"\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
    ],
    build,
};

const KEY_CHARS_MAX: usize = 255;
const DESCRIPTION_CHARS_MAX: usize = 1024;

fn build(options: &Options<'_>, services: &Services) -> Built {
    let table = services.config.pagerduty.clone();
    let service_key = options.text_or("service-key", &table.service_key)?;
    let client_url = services.url.clone();
    Web {
        table: "pagerduty",
        enabled: table.enabled,
        tls: Tls::default(),
        secrets: vec![service_key.clone()],
        request: Box::new(move |delivery| {
            let state = &delivery.event.state;
            let event_type = match state.level {
                Level::Ok => "resolve",
                Level::Info => return Ok(None),
                Level::Warning | Level::Critical => "trigger",
            };
            let body = json!({
                "service_key": service_key,
                "event_type": event_type,
                "description": clip(&state.message, DESCRIPTION_CHARS_MAX),
                "incident_key": short_id(&state.id, KEY_CHARS_MAX),
                "client": "kapacitor",
                "client_url": client_url,
                "details": state.details,
            });
            Ok(Some(Request::json(&table.url, &body)))
        }),
        refusal: by_status,
    }
    .build(services)
}
