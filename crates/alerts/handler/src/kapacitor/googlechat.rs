//! `googlechat`: a card in a space of Google Chat, by an incoming webhook.

use super::{HandlerKind, Method, Start, Target};
use crate::Services;
use crate::client::BuildResult;
use crate::fallback::summary;
use crate::markup::Markup;
use crate::options::{CheckedOptions, text};
use crate::web::{Request, Web, by_status, short_id};
use http_client::{Tls, clip};
use serde_json::json;

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "googlechat",
    config: "googlechat.HandlerConfig",
    about: "Posts a card to a space in Google Chat. The notifications of one alert share a thread.",
    method: Some(Method { name: "googleChat", go: "GoogleChatHandler", ..Method::PLAIN }),
    options: &[text("url", &["URL"], "Webhook of the space.").secret().address()],
    section: "googlechat",
    test: &[
        ("url", Target::Option("url"), Start::Setting("url")),
        ("message", Target::Message, Start::Json("\"test googlechat message\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
    ],
    build,
};

/// A message may have 32,000 bytes, and an escaped character takes up to six.
const TEXT_CHARS_MAX: usize = 4000;
const TITLE_CHARS_MAX: usize = 200;

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = &services.config.googlechat;
    let webhook = options.text_or("url", &section.url)?;
    let separator = if webhook.contains('?') { '&' } else { '?' };
    let url = format!("{webhook}{separator}messageReplyOption=REPLY_MESSAGE_FALLBACK_TO_NEW_THREAD");
    let messages = services.messages.clone();
    let links = services.links();

    Web {
        section: "googlechat",
        enabled: section.enabled,
        tls: Tls::default(),
        secrets: vec![webhook],
        request: Box::new(move |delivery, retry| {
            let event = &delivery.event;
            let state = &delivery.event.state;

            // Only cards can escape text. In a plain message, a tag could mention everybody.
            let text = Markup::Html.escape(&messages.for_attempt(event, retry), TEXT_CHARS_MAX);
            let mut widgets = vec![json!({ "textParagraph": { "text": text.replace('\n', "<br>") } })];
            let button = |(label, url)| json!({ "text": label, "onClick": { "openLink": { "url": url } } });
            let buttons: Vec<_> = links.buttons(delivery).into_iter().map(button).collect();
            if !buttons.is_empty() && !retry.is_plain() {
                widgets.push(json!({ "buttonList": { "buttons": buttons } }));
            }

            let header = json!({ "title": clip(&state.id, TITLE_CHARS_MAX), "subtitle": state.level.name() });
            let body = json!({
                "fallbackText": summary(state, TITLE_CHARS_MAX),
                "cardsV2": [{ "cardId": "alert", "card": { "header": header, "sections": [{ "widgets": widgets }] } }],
                "thread": { "threadKey": short_id(&state.id, TITLE_CHARS_MAX) },
            });
            Ok(Some(Request::json(&url, &body)))
        }),
        refusal: by_status,
    }
    .build(services)
}
