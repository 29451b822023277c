//! `victorops`: an incident in VictorOps, now Splunk On-Call.

use super::{HandlerKind, Method, Start, Target};
use crate::Services;
use crate::client::BuildResult;
use crate::links::FIELD;
use crate::messages::victorops::{ID_CHARS_MAX, MESSAGE_CHARS_MAX, Message, message_type, refusal};
use crate::options::{CheckedOptions, text};
use crate::web::{Web, data, seconds, short_id};
use http_client::{Tls, clip};
use serde_json::Map;

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "victorops",
    config: "victorops.HandlerConfig",
    about: "Opens and resolves incidents in VictorOps (Splunk On-Call).",
    method: Some(Method { name: "victorOps", go: "VictorOpsHandler", ..Method::PLAIN }),
    options: &[text("routing-key", &["routingKey"], "Routing key, which selects who is notified.")],
    section: "victorops",
    test: &[
        ("routingKey", Target::Option("routing-key"), Start::Setting("routing-key")),
        ("messageType", Target::Level, Start::Json("\"CRITICAL\"")),
        ("message", Target::Message, Start::Json("\"test victorops message\"")),
        ("entityID", Target::Id, Start::Json("\"testEntityID\"")),
    ],
    build,
};

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = services.config.victorops.clone();
    let routing_key = options.text_or("routing-key", &section.routing_key)?;
    let links = services.links();
    Web {
        section: "victorops",
        enabled: section.enabled,
        tls: Tls::default(),
        secrets: vec![section.api_key.clone()],
        request: Box::new(move |delivery, _| {
            let state = &delivery.event.state;
            let data = data(delivery);
            let mut custom_fields = Map::new();
            custom_fields
                .insert("data".to_owned(), if section.json_data { data } else { data.to_string().into() });

            for (name, text) in delivery.event.annotations() {
                let kind = if Some(text) == delivery.event.runbook() { 'u' } else { 's' };
                custom_fields.insert(format!("vo_annotate.{kind}.{name}"), text.into());
            }

            custom_fields
                .extend(links.page(delivery).map(|url| (format!("vo_annotate.u.{FIELD}"), url.into())));
            let message = Message {
                message_type: message_type(state.level).to_owned(),
                entity_id: short_id(&state.id, ID_CHARS_MAX),
                entity_display_name: String::new(),
                state_message: Some(clip(&state.message, MESSAGE_CHARS_MAX)),
                timestamp: Some(seconds(state.time)),
                monitoring_tool: "kapacitor".to_owned(),
                custom_fields,
            };
            message.request(&section.url, &section.api_key, &routing_key).map(Some)
        }),
        refusal,
    }
    .build(services)
}
