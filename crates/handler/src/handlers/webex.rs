//! `webex`: a message from a bot to a room in Webex.

use super::{Built, Kind, Method, Services};
use crate::markup::Markup;
use crate::options::{Options, text};
use crate::service_test::{Start, Target};
use crate::web::{Request, Web, by_status};
use http_client::Tls;
use serde_json::json;

pub(super) static KIND: Kind = Kind {
    name: "webex",
    config: "webex.HandlerConfig",
    about: "Posts to a Webex room of which the bot is a member.",
    method: Some(Method { name: "webex", go: "WebexHandler", ..Method::PLAIN }),
    options: &[text("room-id", &["roomId"], "Id of the room.")],
    table: "webex",
    test: &[
        ("room-id", Target::Option("room-id"), Start::Setting("room-id")),
        ("message", Target::Message, Start::Json("\"test webex message\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
    ],
    build,
};

const MESSAGE_BYTES_MAX: usize = 7439;

fn build(options: &Options<'_>, services: &Services) -> Built {
    let table = services.config.webex.clone();
    let room = options.text_or("room-id", &table.room_id)?;
    let messages = services.messages.clone();
    Web {
        table: "webex",
        enabled: table.enabled,
        tls: Tls::default(),
        secrets: vec![table.token.clone()],
        request: Box::new(move |delivery, retry| {
            let (field, markup) =
                if retry.is_plain() { ("text", Markup::Plain) } else { ("markdown", Markup::AdaptiveCard) };
            let message = markup.escape(&messages.with_runbook(&delivery.event, retry), MESSAGE_BYTES_MAX);
            let body = json!({ "roomId": room, field: alert::clip(&message, MESSAGE_BYTES_MAX) });
            Ok(Some(Request::json(&table.url, &body).bearer(&table.token)))
        }),
        refusal: by_status,
    }
    .build(services)
}
