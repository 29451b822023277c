//! `opsgenie_configs`.

use super::Sender;
use super::http::Service;
use super::setting::Setting;
use super::settings::Settings;
use crate::markup::Markup;
use crate::messages::opsgenie::{
    self, Alert, Api, DESCRIPTION_CHARS_MAX, MESSAGE_CHARS_MAX, NOTE_CHARS_MAX, Remark, Responder,
};
use crate::web::Request;
use http_client::clip;
use serde_json::Value;

const SOURCE_CHARS_MAX: usize = 100;

pub(super) fn read(s: &Settings<'_>) -> Sender {
    let url = format!(
        "{}/v2/alerts",
        s.url("api_url", "opsgenie_api_url", "https://api.opsgenie.com").trim_end_matches('/')
    );
    s.warn_if_ended(&url);
    let secret = s.required("api_key", "opsgenie_api_key");
    let key = s.rendered("api_key", &secret);
    s.ignore_credentials("api_key replaces it");
    let updates = s.switch("update_alerts");
    let chosen = s.choice("priority", &["P1", "P2", "P3", "P4", "P5"]);

    let own_entity = s.kept("entity", "").if_filled();
    let group_key = Setting::new(|group| opsgenie::bounded(&group.notification.key)).for_tasks();
    let closing_note =
        s.summary("message", "opsgenie.default.message", Markup::Plain, NOTE_CHARS_MAX).for_tasks();

    let given = s.pairs("details").unless_plain();
    let empty = s.empty_details();
    let alert = setting!(Alert {
        entity: Setting::new(move |group| own_entity.get(group).unwrap_or_else(|| group_key.get(group))),
        message: s.summary("message", "opsgenie.default.message", Markup::Plain, MESSAGE_CHARS_MAX),
        priority: Setting::new(move |group| chosen
            .get(group)
            .or(group.urgency().map(opsgenie::priority))
            .unwrap_or_default()
            .to_owned()),
        responders: s.each("responders", responders).map(|lists| lists.concat()),
        description: s
            .body("description", "opsgenie.default.description")
            .escaped(Markup::Plain, DESCRIPTION_CHARS_MAX),
        details: Setting::new(move |group| {
            let labels = group.notification.common_labels();
            let labels = labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned()));
            let mut details = empty.get(group);
            details.extend(labels.chain(given.get(group)).map(|(name, value)| (name, Value::from(value))));
            details
        }),
        source: s.kept("source", "opsgenie.default.source").map(|source| clip(&source, SOURCE_CHARS_MAX)),
        tags: s.kept("tags", "").map(|list| split(&list)),
        note: s.optional("note", "").escaped(Markup::Plain, NOTE_CHARS_MAX),
        actions: s.text("actions", "").map(|list| split(&list)),
    });

    Service::new("opsgenie2", &url, &[&secret]).sender(s, move |group| {
        let alert = alert.get(group);
        let key = key.get(group);
        let mut requests = Vec::new();
        let api = Api { url: &url, key: &key };

        let note = if group.is_resolved() { closing_note.get(group) } else { String::new() };
        let remark = Remark { note, source: alert.source.clone() };
        for alias in group.incident_keys(opsgenie::alias) {
            if group.is_resolved() || group.is_acknowledgement() {
                let action = if group.is_resolved() { "close" } else { "acknowledge" };
                requests.push(api.act(&alias, action, &remark)?);
                continue;
            }

            requests.push(api.create(&Alert { alias: alias.clone(), ..alert.clone() }));
            if updates {
                requests.push(api.update(&alias, "message", &alert.message)?);
                requests.push(api.update(&alias, "description", &alert.description)?);
            }
        }

        Ok(Request::sequence(requests))
    })
}

/// The type `teams` stands for one responder for each name in a list. Opsgenie refuses a responder without type or name.
fn responders(s: &Settings<'_>) -> Setting<Vec<Responder>> {
    s.own.required("type");
    if ["id", "name", "username"].iter().all(|key| s.own.filled(key).is_none()) {
        s.own.report(&[], "id, name or username is missing");
    }

    let responder = setting!(Responder {
        id: s.kept("id", ""),
        name: s.kept("name", ""),
        username: s.kept("username", ""),
        r#type: s
            .choice("type", &["team", "teams", "user", "escalation", "schedule"])
            .map(|kind| kind.unwrap_or_default().to_owned()),
    });

    let all = responder.map(|responder| match responder.r#type.as_str() {
        "teams" => split(&responder.name)
            .into_iter()
            .map(|name| Responder { name, r#type: "team".to_owned(), ..Responder::default() })
            .collect(),
        _ => vec![responder],
    });

    all.filter(|responder| {
        !responder.r#type.is_empty()
            && [&responder.id, &responder.name, &responder.username].iter().any(|name| !name.is_empty())
    })
}

fn split(list: &str) -> Vec<String> {
    list.split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect()
}
