//! `victorops_configs`.

use super::Sender;
use super::http::Service;
use super::setting::Setting;
use super::settings::Settings;
use crate::markup::Markup;
use crate::services::victorops::{self, ID_CHARS_MAX, MESSAGE_CHARS_MAX, Message, refusal};
use crate::web::{Request, short_id};
use config::tables;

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
        // Its rules engine may route by them.
        custom_fields: s
            .pairs("custom_fields")
            .map(|pairs| pairs.into_iter().map(|(name, value)| (name, value.into())).collect()),
    });

    Service { refusal, ..Service::new("victorops", &url, &[&key]) }.sender(s, move |group| {
        let message = message.get(group);
        let routing_key = routing_key.get(group);
        let request = |entity_id| Message { entity_id, ..message.clone() }.request(&url, &key, &routing_key);
        let requests = group.incident_keys(|key| short_id(key, ID_CHARS_MAX)).into_iter().map(request);
        Ok(Request::sequence(requests.collect::<Result<Vec<_>, _>>()?))
    })
}
