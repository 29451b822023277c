//! `incidentio`: an event for an HTTP alert source of incident.io. The event's id is the deduplication key.

use super::{HandlerKind, Method, Start, Target};
use crate::Services;
use crate::client::BuildResult;
use crate::fallback::summary;
use crate::options::{CheckedOptions, text, url};
use crate::web::{Request, Web, by_status, short_id, without_empty};
use http_client::Tls;
use model::Level;
use serde_json::{Value, json};

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "incidentio",
    config: "incidentio.HandlerConfig",
    about: "Opens and resolves alerts in incident.io, through an HTTP alert source. The metadata has the level, tags and annotations.",
    method: Some(Method { name: "incidentIO", go: "IncidentIOHandler", ..Method::PLAIN }),
    options: &[
        url("url", &["URL"], "URL of the alert source."),
        text("token", &["token"], "Token of the alert source.").secret(),
    ],
    section: "incidentio",
    test: &[
        ("url", Target::Option("url"), Start::Setting("url")),
        ("message", Target::Message, Start::Json("\"test incidentio message\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
    ],
    build,
};

const TITLE_CHARS_MAX: usize = 255;
const DESCRIPTION_CHARS_MAX: usize = 10_000;

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = &services.config.incidentio;
    let url = options.text_or("url", &section.url)?;
    let token = options.text_or("token", &section.token)?;
    let links = services.links();

    Web {
        section: "incidentio",
        enabled: section.enabled,
        tls: Tls::default(),
        secrets: vec![token.clone()],
        request: Box::new(move |delivery, retry| {
            let event = &delivery.event;
            let state = &delivery.event.state;
            let annotations = event.annotations().filter(|_| !retry.is_plain());
            let metadata: Value =
                event.tags.iter().chain(annotations).chain([("level", state.level.name())]).collect();

            let body = json!({
                "title": summary(state, TITLE_CHARS_MAX).trim_start().lines().next(),
                "description": summary(state, DESCRIPTION_CHARS_MAX),
                "status": if state.level == Level::Ok { "resolved" } else { "firing" },
                "deduplication_key": short_id(&state.id, TITLE_CHARS_MAX),
                "source_url": links.page(delivery).as_deref().or(event.runbook()),
                "metadata": metadata,
            });
            Ok(Some(Request::json(&url, &without_empty(body)).bearer(&token)))
        }),
        refusal: by_status,
    }
    .build(services)
}
