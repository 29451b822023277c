//! `victorops`: an incident in VictorOps, now Splunk On-Call.

use super::{Built, Kind, Method, Services};
use crate::DeliveryError;
use crate::links::FIELD;
use crate::options::{Options, text};
use crate::service_test::{Start, Target};
use crate::web::{FAILED, Request, Web, below, clip, complaint, data, seconds, short_id};
use http_client::Tls;
use model::Level;
use serde_json::{Value, json};

pub(super) static KIND: Kind = Kind {
    name: "victorops",
    config: "victorops.HandlerConfig",
    about: "Opens and resolves incidents in VictorOps (Splunk On-Call).",
    method: Some(Method { name: "victorOps", go: "VictorOpsHandler", ..Method::PLAIN }),
    options: &[text("routing-key", &["routingKey"], "Routing key, which selects who is notified.")],
    table: "victorops",
    test: &[
        ("routingKey", Target::Option("routing-key"), Start::Setting("routing-key")),
        ("messageType", Target::Level, Start::Json("\"CRITICAL\"")),
        ("message", Target::Message, Start::Json("\"test victorops message\"")),
        ("entityID", Target::Id, Start::Json("\"testEntityID\"")),
    ],
    build,
};

const ID_CHARS_MAX: usize = 512;
const MESSAGE_CHARS_MAX: usize = 20_480;

fn build(options: &Options<'_>, services: &Services) -> Built {
    let table = services.config.victorops.clone();
    let routing_key = options.text_or("routing-key", &table.routing_key)?;
    let links = services.links();
    Web {
        table: "victorops",
        enabled: table.enabled,
        tls: Tls::default(),
        secrets: vec![table.api_key.clone()],
        request: Box::new(move |delivery, _| {
            let state = &delivery.event.state;
            let data = data(delivery);
            let mut body = json!({
                "message_type": if state.level == Level::Ok { "RECOVERY" } else { state.level.name() },
                "entity_id": short_id(&state.id, ID_CHARS_MAX),
                "state_message": clip(&state.message, MESSAGE_CHARS_MAX),
                "timestamp": seconds(state.time),
                "monitoring_tool": "kapacitor",
                "data": if table.json_data { data } else { data.to_string().into() },
            });
            for (name, text) in delivery.event.annotations() {
                let kind = if Some(text) == delivery.event.runbook() { 'u' } else { 's' };
                body[format!("vo_annotate.{kind}.{name}")] = text.into();
            }
            if let Some(url) = links.page(delivery) {
                body[format!("vo_annotate.u.{FIELD}")] = url.into();
            }
            Ok(Some(Request::json(below(&table.url, &[&table.api_key, &routing_key])?, &body)))
        }),
        refusal,
    }
    .build(services)
}

fn refusal(answer: &Value) -> Option<DeliveryError> {
    let failed = answer.get("result").and_then(Value::as_str) == Some("failure");
    failed.then(|| DeliveryError::lasting(FAILED, complaint(answer, answer.to_string().as_bytes())))
}
