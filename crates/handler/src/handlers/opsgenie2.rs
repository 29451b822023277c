//! `opsgenie2`: an alert, by version 2 of OpsGenie's API. The alias is made of the event's id and recognises repeats.

use super::{Built, Kind, Method, Services};
use crate::fallback::summary;
use crate::links::FIELD;
use crate::options::{Options, switch, text, texts};
use crate::service_test::{Start, Target};
use crate::web::{Request, Web, below, by_status, clip, data, short_id, without_empty};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE;
use http_client::Tls;
use model::{Event, Level};
use serde_json::{Map, Value, json};

pub(super) static KIND: Kind = Kind {
    name: "opsgenie2",
    config: "opsgenie2.HandlerConfig",
    about: "Opens alerts in OpsGenie, version 2 of its API. A recovery closes the alert. A 202 means that the request \
            is queued; later failures appear in OpsGenie's logs. Atlassian ends OpsGenie in April 2027; Jira Service Management is \
            reported to accept the same requests at `https://api.atlassian.com/jsm/ops/integration/v2/alerts`.",
    method: Some(Method { name: "opsGenie2", go: "OpsGenie2Handler", ..Method::PLAIN }),
    options: &[
        texts("teams-list", &["teams"], "Teams to notify."),
        texts("recipients-list", &["recipients"], "Recipients to notify."),
        text(
            "recovery_action",
            &["recoveryAction"],
            "`close` or `notes`. With `notes` the alert stays open, and its next outage notifies nobody.",
        ),
        switch("details", &["details"], "Use the event's details as the description, instead of its data."),
    ],
    table: "opsgenie2",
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

/// Base64 makes them the 512 characters that an alias may have.
const ID_BYTES_MAX: usize = 384;
const MESSAGE_CHARS_MAX: usize = 130;
const DESCRIPTION_CHARS_MAX: usize = 15_000;
const NOTE_CHARS_MAX: usize = 25_000;
/// For all names and values together.
const DETAILS_CHARS_MAX: usize = 8000;

fn build(options: &Options<'_>, services: &Services) -> Built {
    let table = services.config.opsgenie2.clone();
    let teams = options.texts_or("teams-list", &table.teams)?;
    let recipients = options.texts_or("recipients-list", &table.recipients)?;
    let actions = [options.text("recovery_action")?, table.recovery_action.clone(), "close".to_owned()];
    let action = actions.into_iter().find(|action| ["notes", "close"].contains(&action.as_str()));
    let action = action.unwrap_or_default();
    let describes = options.flag("details")? || table.details;
    let teams = teams.iter().map(|name| json!({ "name": name, "type": "team" }));
    let people = recipients.iter().map(|name| json!({ "username": name, "type": "user" }));
    let responders: Vec<Value> = teams.chain(people).collect();
    let links = services.links();
    Web {
        table: "opsgenie2",
        enabled: table.enabled,
        tls: Tls::default(),
        secrets: vec![table.api_key.clone()],
        request: Box::new(move |delivery, retry| {
            let state = &delivery.event.state;
            let alias = URL_SAFE.encode(bounded(&state.id));
            let request = |url: &str, body: Value| {
                Request::json(url, &body).header("Authorization", format!("GenieKey {}", table.api_key))
            };
            let existing =
                |action| below(&table.url, &[&alias, action]).map(|url| url + "?identifierType=alias");
            if state.level == Level::Ok {
                return Ok(Some(request(
                    &existing(&action)?,
                    json!({ "note": summary(state, NOTE_CHARS_MAX) }),
                )));
            }
            let mut body = json!({
                "entity": bounded(&state.id),
                "alias": alias,
                "message": summary(state, MESSAGE_CHARS_MAX),
                "priority": priority(state.level),
                "responders": responders,
            });
            if !retry.is_plain() {
                let details = describes && !state.details.is_empty();
                let description = if details { state.details.clone() } else { data(delivery).to_string() };
                body["description"] = clip(&description, DESCRIPTION_CHARS_MAX).into();
                body["details"] = details_of(&delivery.event, links.page(delivery)).into();
            }
            let create = request(&table.url, without_empty(body));
            if delivery.previous_level == Level::Ok || delivery.previous_level >= state.level {
                return Ok(Some(create));
            }
            // While the alert is open, creating it again only increments its count.
            Ok(Some(
                create
                    .then_put(request(&existing("priority")?, json!({ "priority": priority(state.level) }))),
            ))
        }),
        refusal: by_status,
    }
    .build(services)
}

fn bounded(id: &str) -> String {
    // A character has up to four bytes.
    if id.len() <= ID_BYTES_MAX { id.to_owned() } else { short_id(id, ID_BYTES_MAX / 4) }
}

fn priority(level: Level) -> &'static str {
    match level {
        Level::Critical => "P1",
        Level::Warning => "P3",
        Level::Ok | Level::Info => "P5",
    }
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
        let mut room = DETAILS_CHARS_MAX.saturating_sub(json!(details).to_string().chars().count());
        for (name, value) in event.annotations().chain(row.tags.iter()) {
            if let Some(left) = room.checked_sub(name.chars().count() + value.chars().count()) {
                details.entry(name).or_insert(value.into());
                room = left;
            }
        }
    }
    details
}
