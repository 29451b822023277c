//! `opsgenie2`: an alert, by version 2 of OpsGenie's API. The alias is made of the event's id and recognises repeats.

use super::{HandlerKind, Method, Start, Target};
use crate::Services;
use crate::client::BuildResult;
use crate::fallback::summary;
use crate::links::FIELD;
use crate::messages::opsgenie::{
    Alert, Api, DESCRIPTION_CHARS_MAX, MESSAGE_CHARS_MAX, NOTE_CHARS_MAX, Remark, Responder, alias, bounded,
    priority,
};
use crate::options::{CheckedOptions, strings, switch, text};
use crate::web::{Request, Web, by_status, data};
use http_client::{Tls, clip};
use model::{Event, Level};
use serde_json::{Map, Value, json};

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "opsgenie2",
    config: "opsgenie2.HandlerConfig",
    about: "Opens alerts in OpsGenie, version 2 of its API. A recovery closes the alert. A 202 means that the request \
            is queued; later failures appear in OpsGenie's logs. Atlassian ends OpsGenie in April 2027; Jira Service Management is \
            reported to accept the same requests at `https://api.atlassian.com/jsm/ops/integration/v2/alerts`.",
    method: Some(Method { name: "opsGenie2", go: "OpsGenie2Handler", ..Method::PLAIN }),
    options: &[
        strings("teams-list", &["teams"], "Teams to notify."),
        strings("recipients-list", &["recipients"], "Recipients to notify."),
        text(
            "recovery_action",
            &["recoveryAction"],
            "`close` or `notes`. With `notes` the alert stays open, and its next outage notifies nobody.",
        ),
        switch("details", &["details"], "Use the event's details as the description, instead of its data."),
    ],
    section: "opsgenie2",
    test: &[
        ("teams", Target::Option("teams-list"), Start::Setting("teams")),
        ("recipients", Target::Option("recipients-list"), Start::Setting("recipients")),
        ("recovery_action", Target::Option("recovery_action"), Start::Setting("recovery_action")),
        ("message-type", Target::Level, Start::Json("\"CRITICAL\"")),
        ("message", Target::Message, Start::Json("\"test opsgenie message\"")),
        ("entity-id", Target::Id, Start::Json("\"testEntityID\"")),
    ],
    build,
};

/// For all names and values together.
const DETAILS_CHARS_MAX: usize = 8000;

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = services.config.opsgenie2.clone();
    let teams = options.strings_or("teams-list", &section.teams)?;
    let recipients = options.strings_or("recipients-list", &section.recipients)?;
    let actions = [options.text("recovery_action")?, section.recovery_action.clone(), "close".to_owned()];
    let action = actions.into_iter().find(|action| ["notes", "close"].contains(&action.as_str()));
    let action = action.unwrap_or_default();
    let describes = options.flag("details")? || section.details;

    let teams =
        teams.into_iter().map(|name| Responder { name, r#type: "team".to_owned(), ..Responder::default() });
    let people = recipients.into_iter().map(|username| Responder {
        username,
        r#type: "user".to_owned(),
        ..Responder::default()
    });
    let responders: Vec<Responder> = teams.chain(people).collect();
    let links = services.links();

    Web {
        section: "opsgenie2",
        enabled: section.enabled,
        tls: Tls::default(),
        secrets: vec![section.api_key.clone()],
        request: Box::new(move |delivery, retry| {
            let state = &delivery.event.state;
            let api = Api { url: &section.url, key: &section.api_key };
            let alias = alias(&state.id);
            if state.level == Level::Ok {
                let remark = Remark { note: summary(state, NOTE_CHARS_MAX), ..Remark::default() };
                return api.act(&alias, &action, &remark).map(Some);
            }

            let mut alert = Alert {
                entity: bounded(&state.id),
                alias,
                message: summary(state, MESSAGE_CHARS_MAX),
                priority: priority(state.level).to_owned(),
                responders: responders.clone(),
                ..Alert::default()
            };

            if !retry.is_plain() {
                let details = describes && !state.details.is_empty();
                let description = if details { state.details.clone() } else { data(delivery).to_string() };
                alert.description = clip(&description, DESCRIPTION_CHARS_MAX);
                alert.details = details_of(&delivery.event, links.page(delivery));
            }

            let mut requests = vec![api.create(&alert)];
            if delivery.previous_level != Level::Ok && delivery.previous_level < state.level {
                requests.push(api.update(&alert.alias, "priority", &alert.priority)?);
            }
            Ok(Request::sequence(requests))
        }),
        refusal: by_status,
    }
    .build(services)
}

/// Values by which OpsGenie can filter.
fn details_of(event: &Event, page: Option<String>) -> Map<String, Value> {
    let mut details = Map::new();
    details.insert("Monitoring Tool".into(), "Kapacitor".into());
    details.insert("Level".into(), event.state.level.name().into());
    details.extend(page.map(|url| (FIELD.to_owned(), url.into())));

    if let Some(row) = event.data.first() {
        details.insert("Kapacitor Task Name".into(), Value::from(&*row.name));
        // Counting JSON's punctuation too keeps a margin.
        let mut remaining = DETAILS_CHARS_MAX.saturating_sub(json!(details).to_string().chars().count());
        for (name, value) in event.annotations().chain(row.tags.iter()) {
            if let Some(left) = remaining.checked_sub(name.chars().count() + value.chars().count()) {
                details.entry(name).or_insert(value.into());
                remaining = left;
            }
        }
    }
    details
}
