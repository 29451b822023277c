//! `webex`: a message from a bot to a room in Webex.

use super::{HandlerKind, Method, Start, Target};
use crate::Services;
use crate::client::BuildResult;
use crate::messages::webex::{MESSAGE_BYTES_MAX, Message, escaped, markup};
use crate::options::{CheckedOptions, text};
use crate::web::{Web, by_status};
use http_client::Tls;

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "webex",
    config: "webex.HandlerConfig",
    about: "Posts to a Webex room of which the bot is a member.",
    method: Some(Method { name: "webex", go: "WebexHandler", ..Method::PLAIN }),
    options: &[text("room-id", &["roomId"], "Id of the room.")],
    section: "webex",
    test: &[
        ("room-id", Target::Option("room-id"), Start::Setting("room-id")),
        ("message", Target::Message, Start::Json("\"test webex message\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
    ],
    build,
};

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = services.config.webex.clone();
    let room = options.text_or("room-id", &section.room_id)?;
    let messages = services.messages.clone();
    let links = services.links();

    Web {
        section: "webex",
        enabled: section.enabled,
        tls: Tls::default(),
        secrets: vec![section.token.clone()],
        request: Box::new(move |delivery, retry| {
            let markup = markup(retry.is_plain());
            let message = messages.with_runbook(&delivery.event, retry);
            let text =
                links.append(delivery, (markup, MESSAGE_BYTES_MAX), |max| escaped(markup, &message, max));
            Ok(Some(Message { room_id: room.clone(), text, markup }.request(&section.url, &section.token)))
        }),
        refusal: by_status,
    }
    .build(services)
}
