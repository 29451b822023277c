//! `ntfy`: a push notification, published as JSON.

use super::{HandlerKind, Method, Start, Target};
use crate::Services;
use crate::charts::{FILE_NAME, MEDIA_TYPE};
use crate::client::BuildResult;
use crate::fallback::summary;
use crate::multipart::field_text;
use crate::options::{CheckedOptions, text};
use crate::web::{Request, Web, below, by_status};
use http_client::{Tls, clip};
use model::Level;
use reqwest::Url;
use serde_json::{Value, json};

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "ntfy",
    config: "ntfy.HandlerConfig",
    about: "Publishes to a topic of ntfy. The level sets the priority.",
    method: Some(Method { name: "ntfy", go: "NtfyHandler", ..Method::PLAIN }),
    options: &[text(
        "topic",
        &["ntfyTopic"],
        "The topic in ntfy. On a public server it serves as a password.",
    )
    .secret()],
    section: "ntfy",
    test: &[
        ("topic", Target::Option("topic"), Start::Setting("topic")),
        ("message", Target::Message, Start::Json("\"test ntfy message\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
    ],
    build,
};

/// A longer message becomes an attachment.
const MESSAGE_BYTES_MAX: usize = 4095;
const TITLE_CHARS_MAX: usize = 250;

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = services.config.ntfy.clone();
    let topic = options.text_or("topic", &section.topic)?;
    let links = services.links();
    Web {
        section: "ntfy",
        enabled: section.enabled,
        tls: Tls::default(),
        secrets: vec![section.token.clone(), topic.clone()],
        request: Box::new(move |delivery, retry| {
            let state = &delivery.event.state;
            let (priority, icon) = match state.level {
                Level::Ok => (2, "white_check_mark"),
                Level::Info => (3, "information_source"),
                Level::Warning => (4, "warning"),
                Level::Critical => (5, "rotating_light"),
            };

            let mut body = json!({
                "topic": topic,
                "title": clip(&format!("{}: {}", state.level, state.id), TITLE_CHARS_MAX),
                "message": alert_types::clip(&summary(state, MESSAGE_BYTES_MAX), MESSAGE_BYTES_MAX),
                "priority": priority,
                "tags": [icon],
            });

            let buttons = links.buttons(delivery);
            if !buttons.is_empty() && !retry.is_plain() {
                let action = |(label, url)| json!({ "action": "view", "label": label, "url": url });
                body["actions"] = buttons.into_iter().map(action).collect();
            }

            if !retry.is_plain()
                && let Some(url) = links.page(delivery)
            {
                body["click"] = url.into();
            }
            Ok(Some(Request::json(&section.url, &body).bearer(&section.token).or_with_chart(upload)))
        }),
        refusal: by_status,
    }
    .build(services)
}

/// JSON cannot carry a file. The file is then the body, and all else is in the URL.
fn upload(url: &str, mut body: Value, png: &[u8]) -> Option<Request> {
    // In a URL, ntfy takes `\n` for a line break, and has no way to escape it.
    if body["message"].as_str()?.contains(r"\n") {
        return None;
    }

    body["tags"] = body["tags"][0].take();
    body["filename"] = FILE_NAME.into();
    let fields = body.as_object_mut()?;
    let mut url = Url::parse(&below(url, &[fields.remove("topic")?.as_str()?]).ok()?).ok()?;
    url.query_pairs_mut().extend_pairs(fields.iter().map(|(name, value)| (name, field_text(value))));
    Some(Request::raw(url, MEDIA_TYPE.to_owned(), png.to_vec()))
}
