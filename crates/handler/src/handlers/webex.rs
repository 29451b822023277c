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
    let (messages, links) = (services.messages.clone(), services.links());
    Web {
        table: "webex",
        enabled: table.enabled,
        tls: Tls::default(),
        secrets: vec![table.token.clone()],
        request: Box::new(move |delivery, retry| {
            let (field, markup) =
                if retry.is_plain() { ("text", Markup::Plain) } else { ("markdown", Markup::AdaptiveCard) };
            let message = messages.with_runbook(&delivery.event, retry);
            let clipped = |max| alert::clip(&markup.escape(&message, max), max).to_string();
            let body = json!({ "roomId": room, field: links.append(delivery, (markup, MESSAGE_BYTES_MAX), clipped) });
            let request = Request::json(&table.url, &body).bearer(&table.token);
            Ok(Some(request.or_with_chart(|url, body, png| Some(Request::multipart(url, &body, "files", png)))))
        }),
        refusal: by_status,
    }
    .build(services)
}
