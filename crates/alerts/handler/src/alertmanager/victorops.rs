//! `victorops_configs`.

use super::Sender;
use super::http::Service;
use super::setting::Setting;
use super::settings::Settings;
use crate::markup::Markup;
use crate::messages::victorops::{self, ID_CHARS_MAX, MESSAGE_CHARS_MAX, Message, refusal};
use crate::web::{Request, rows, seconds, short_id};
use config::tables;
use serde_json::{Map, Value};

/// The fields that decide which incident a message is for, and what happens to it.
const RESERVED: [&str; 2] = ["message_type", "entity_id"];

pub(super) fn read(s: &Settings<'_>) -> Sender {
    let url = s.url("api_url", "victorops_api_url", &tables::Victorops::default().url);
    let key = s.required("api_key", "victorops_api_key");
    let routing_key = s.rendered("routing_key", &s.own.required("routing_key"));
    for name in RESERVED
        .iter()
        .filter(|name| s.own.value("custom_fields").is_some_and(|fields| fields.get(name).is_some()))
    {
        s.own
            .warn(&["custom_fields", name], "it replaces the field by which incidents are opened and closed");
    }

    let chosen = s.choice("message_type", &["CRITICAL", "WARNING", "INFO"]);
    let message = setting!(Message {
        message_type: Setting::new(move |group| {
            let firing =
                chosen.get(group).or(group.urgency().map(victorops::message_type)).unwrap_or("CRITICAL");
            if group.is_acknowledgement() {
                "ACKNOWLEDGEMENT".to_owned()
            } else if group.is_resolved() {
                "RECOVERY".to_owned()
            } else {
                firing.to_owned()
            }
        }),
        entity_display_name: s.text("entity_display_name", "victorops.default.entity_display_name"),
        state_message: s
            .body("state_message", "victorops.default.state_message")
            .escaped(Markup::Plain, MESSAGE_CHARS_MAX)
            .if_filled(),
        monitoring_tool: s.kept("monitoring_tool", "victorops.default.monitoring_tool"),
        timestamp: Setting::new(|group| Some(seconds(group.notification.time))).for_tasks(),
        custom_fields: custom_fields(s),
    });

    Service { refusal, ..Service::new("victorops", &url, &[&key]) }.sender(s, move |group| {
        let message = message.get(group);
        let routing_key = routing_key.get(group);
        let request = |entity_id| Message { entity_id, ..message.clone() }.request(&url, &key, &routing_key);
        let requests = group.incident_keys(|key| short_id(key, ID_CHARS_MAX)).into_iter().map(request);
        Ok(Request::sequence(requests.collect::<Result<Vec<_>, _>>()?))
    })
}

/// The fallback keeps them, because the service's rules engine may route by them.
fn custom_fields(s: &Settings<'_>) -> Setting<Map<String, Value>> {
    // The `victorops` handler sends an event's points in this field. A group has none.
    let data = Setting::fixed(vec![("data".to_owned(), rows(&[]).to_string())]).for_tasks();
    let given = s.pairs("custom_fields");
    Setting::new(move |group| {
        let pairs = data.get(group).into_iter().chain(given.get(group));
        pairs.map(|(name, value)| (name, Value::from(value))).collect()
    })
}
