//! `pagerduty`: an incident, by version 1 of PagerDuty's events.

use super::{HandlerKind, Method, Start, Target};
use crate::Services;
use crate::client::BuildResult;
use crate::fallback::summary;
use crate::messages::pagerduty::{Action, Event, KEY_CHARS_MAX, Payload, TEXT_CHARS_MAX, Version, rules};
use crate::options::{CheckedOptions, text};
use crate::web::{Web, by_status, short_id};
use http_client::{Tls, clip};
use model::Level;

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "pagerduty",
    config: "pagerduty.HandlerConfig",
    about: "Opens and resolves incidents in PagerDuty, with Events API v1. INFO events are not sent.",
    method: Some(Method { name: "pagerDuty", go: "PagerDutyHandler", ..Method::PLAIN }),
    options: &[text("service-key", &["serviceKey"], "PagerDuty service key.").secret()],
    section: "pagerduty",
    test: &[
        ("incident-key", Target::Id, Start::Json("\"testIncidentKey\"")),
        ("description", Target::Message, Start::Json("\"test pagerduty message\"")),
        ("details", Target::Details, Start::Json("\"\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
    ],
    build,
};

/// An event may have 512 KB, and a character takes up to six bytes in JSON.
const DETAILS_CHARS_MAX: usize = 80_000;

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = services.config.pagerduty.clone();
    let service_key = options.text_or("service-key", &section.service_key)?;
    let member_url = services.url.clone();
    let links = services.links();

    Web {
        section: "pagerduty",
        enabled: section.enabled,
        tls: Tls::default(),
        secrets: vec![service_key.clone()],
        request: Box::new(move |delivery, _| {
            let state = &delivery.event.state;
            let action = match state.level {
                Level::Ok => Action::Resolve,
                Level::Info => return Ok(None),
                Level::Warning | Level::Critical => Action::Trigger,
            };

            let event = Event {
                routing_key: service_key.clone(),
                action,
                incident_key: short_id(&state.id, KEY_CHARS_MAX),
                payload: Payload {
                    summary: summary(state, TEXT_CHARS_MAX),
                    custom_details: clip(&state.details, DETAILS_CHARS_MAX).into(),
                    ..Payload::default()
                },
                client: "kapacitor".to_owned(),
                client_url: links.page(delivery).unwrap_or_else(|| member_url.clone()),
                ..Event::default()
            };
            Ok(Some(event.request(Version::One, &section.url)))
        }),
        refusal: by_status,
    }
    .build_with(services, rules(Version::One))
}
