//! `opsgenie`: an alert, by version 1 of OpsGenie's API.

use super::{HandlerKind, Method, Start, Target};
use crate::Services;
use crate::client::BuildResult;
use crate::links::FIELD;
use crate::options::{CheckedOptions, strings};
use crate::web::{Request, Web, by_status, data, short_id, without_empty};
use http_client::Tls;
use model::Level;
use serde_json::json;

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "opsgenie",
    config: "opsgenie.HandlerConfig",
    about: "Sends alerts to OpsGenie, version 1 of its API. A recovery adds a note. That API was shut down in 2018: use `opsgenie2`.",
    method: Some(Method { name: "opsGenie", go: "OpsGenieHandler", ..Method::PLAIN }),
    options: &[
        strings("teams-list", &["teams"], "Teams to notify."),
        strings("recipients-list", &["recipients"], "Recipients to notify."),
    ],
    section: "opsgenie",
    test: &[
        ("teams", Target::Option("teams-list"), Start::Setting("teams")),
        ("recipients", Target::Option("recipients-list"), Start::Setting("recipients")),
        ("message-type", Target::Level, Start::Json("\"CRITICAL\"")),
        ("message", Target::Message, Start::Json("\"test opsgenie message\"")),
        ("entity-id", Target::Id, Start::Json("\"testEntityID\"")),
    ],
    build,
};

const ALIAS_CHARS_MAX: usize = 512;

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = services.config.opsgenie.clone();
    let teams = options.strings_or("teams-list", &section.teams)?;
    let recipients = options.strings_or("recipients-list", &section.recipients)?;
    let links = services.links();

    Web {
        section: "opsgenie",
        enabled: section.enabled,
        tls: Tls::default(),
        secrets: vec![section.api_key.clone()],
        request: Box::new(move |delivery, _| {
            let state = &delivery.event.state;
            let recovered = state.level == Level::Ok;
            let url = if recovered { &section.recovery_url } else { &section.url };
            let alias = short_id(&state.id, ALIAS_CHARS_MAX);

            let mut body = json!({
                "apiKey": section.api_key,
                "entity": alias,
                "alias": alias,
                "message": state.message,
                "note": if recovered { &state.message } else { "" },
                "monitoring_tool": "kapacitor",
                "details": {
                    "Level": if recovered { "RECOVERY" } else { state.level.name() },
                    "Monitoring Tool": "Kapacitor",
                },
                "description": data(delivery).to_string(),
                "teams": teams,
                "recipients": recipients,
            });

            if let Some(page) = links.page(delivery) {
                body["details"][FIELD] = page.into();
            }
            Ok(Some(Request::json(format!("{url}/"), &without_empty(body))))
        }),
        refusal: by_status,
    }
    .build(services)
}
