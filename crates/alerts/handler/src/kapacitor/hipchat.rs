//! `hipchat`: a notification in a room.

use super::{HandlerKind, Method, Start, Target};
use crate::Services;
use crate::client::BuildResult;
use crate::markup::Markup;
use crate::options::{CheckedOptions, text};
use crate::web::{Request, Web, below, by_status};
use http_client::Tls;
use model::Level;
use serde_json::json;

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "hipchat",
    config: "hipchat.HandlerConfig",
    about: "Posts to a HipChat room. Atlassian has discontinued HipChat.",
    method: Some(Method { name: "hipChat", go: "HipChatHandler", ..Method::PLAIN }),
    options: &[
        text("room", &["room"], "Name or id of the room."),
        text("token", &["token"], "Token for the room.").secret(),
    ],
    section: "hipchat",
    test: &[
        ("room", Target::Option("room"), Start::Setting("room")),
        ("message", Target::Message, Start::Json("\"test hipchat message\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
    ],
    build,
};

const CHARS_MAX: usize = 10_000;

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = services.config.hipchat.clone();
    let room = options.text_or("room", &section.room)?;
    let token = options.text_or("token", &section.token)?;
    let messages = services.messages.clone();

    Web {
        section: "hipchat",
        enabled: section.enabled,
        tls: Tls::default(),
        secrets: vec![token.clone()],
        request: Box::new(move |delivery, retry| {
            let state = &delivery.event.state;
            let color = match state.level {
                Level::Critical => "red",
                Level::Warning => "yellow",
                _ => "green",
            };

            let message = Markup::Html.escape(&messages.for_attempt(&delivery.event, retry), CHARS_MAX);
            let body = json!({ "from": "kapacitor", "color": color, "message": message, "notify": true });
            let request = Request::json(below(&section.url, &[&room, "notification"])?, &body);
            Ok(Some(request.header("Authorization", format!("Bearer {token}"))))
        }),
        refusal: by_status,
    }
    .build(services)
}
