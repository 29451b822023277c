//! `pagerduty`: an incident, by version 1 of PagerDuty's events.

use super::{Built, Kind, Method, Services};
use crate::Cause;
use crate::fallback::summary;
use crate::options::{Options, text};
use crate::service_test::{Start, Target};
use crate::web::{Request, Rules, Web, by_status, clip, short_id};
use http_client::Tls;
use model::Level;
use serde_json::json;
use std::time::Duration;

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
/// An event may have 512 KB, and a character takes up to six bytes in JSON.
const DETAILS_CHARS_MAX: usize = 80_000;
/// The interval that PagerDuty asks for between retries.
const RATE_LIMIT_PAUSE: Duration = Duration::from_secs(30);

/// `status` is the one by which a version of the API reports its rate limit, besides 429.
pub(super) fn rate_limit(status: u16) -> Rules {
    Rules {
        serial: false,
        revise: Box::new(move |got, _, error| {
            if got == status || got == 429 {
                (error.retryable, error.cause) = (true, Cause::RateLimit);
                error.retry_after.get_or_insert(RATE_LIMIT_PAUSE);
            }
        }),
    }
}

fn build(options: &Options<'_>, services: &Services) -> Built {
    let table = services.config.pagerduty.clone();
    let service_key = options.text_or("service-key", &table.service_key)?;
    let (member_url, links) = (services.url.clone(), services.links());
    Web {
        table: "pagerduty",
        enabled: table.enabled,
        tls: Tls::default(),
        secrets: vec![service_key.clone()],
        request: Box::new(move |delivery, _| {
            let state = &delivery.event.state;
            let event_type = match state.level {
                Level::Ok => "resolve",
                Level::Info => return Ok(None),
                Level::Warning | Level::Critical => "trigger",
            };
            let body = json!({
                "service_key": service_key,
                "event_type": event_type,
                "description": summary(state, DESCRIPTION_CHARS_MAX),
                "incident_key": short_id(&state.id, KEY_CHARS_MAX),
                "client": "kapacitor",
                "client_url": links.page(delivery).as_ref().unwrap_or(&member_url),
                "details": clip(&state.details, DETAILS_CHARS_MAX),
            });
            Ok(Some(Request::json(&table.url, &body)))
        }),
        refusal: by_status,
    }
    .build_with(services, rate_limit(403))
}
