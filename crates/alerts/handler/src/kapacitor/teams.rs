//! `teams`: a card in a channel of Microsoft Teams.

use super::{HandlerKind, Method, Start, Target};
use crate::client::BuildResult;
use crate::links::LABEL;
use crate::markup::Markup;
use crate::messages::teams::{Card, escaped, paragraphs};
use crate::options::{CheckedOptions, text};
use crate::web::{Request, Web, by_status};
use crate::{BuildError, Services};
use http_client::Tls;
use model::{EventState, Level};
use serde_json::{Value, json};
use template::{MarkedText, Origin};

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "teams",
    config: "teams.HandlerConfig",
    about: "Posts a card to a channel of Microsoft Teams. A Workflows webhook responds with 202 before its flow runs, so later \
            failures appear only in the flow's run history.",
    method: Some(Method { name: "teams", go: "TeamsHandler", ..Method::PLAIN }),
    options: &[
        text("channel-url", &["channelURL"], "Webhook of the channel.").secret().address(),
        text("card", &["card"], "`adaptive` or `message`. If empty, `adaptive` for Workflows URLs."),
    ],
    section: "teams",
    test: &[
        ("channel_url", Target::Option("channel-url"), Start::Setting("channel-url")),
        ("alert_topic", Target::Nothing, Start::Json("\"test kapacitor alert topic\"")),
        ("alert_id", Target::Id, Start::Json("\"foo/bar/bat\"")),
        ("message", Target::Message, Start::Json("\"test teams message\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
    ],
    build,
};

const SUMMARY_CHARS_MAX: usize = 70;

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = &services.config.teams;
    let url = options.text_or("channel-url", &section.channel_url)?;
    let is_adaptive = match options.text("card")?.as_str() {
        "adaptive" => true,
        "" => url.contains("/workflows/"),
        "message" => false,
        other => {
            return Err(BuildError::Invalid(format!(
                "card {other:?} is not valid: use \"adaptive\" or \"message\""
            )));
        }
    };

    let messages = services.messages.clone();
    let links = services.links();
    Web {
        section: "teams",
        enabled: section.enabled,
        tls: Tls::default(),
        secrets: vec![url.clone()],
        request: Box::new(move |delivery, retry| {
            let message = messages.with_runbook(&delivery.event, retry);
            let page = if retry.is_plain() { None } else { links.page(delivery) };
            let title = title(delivery.event.state.level, &messages.id(&delivery.event));
            let state = &delivery.event.state;

            if !is_adaptive {
                return Ok(Some(Request::json(&url, &message_card(state, &title, &message, page))));
            }

            let [title, text] = [title, message].map(|text| escaped(Markup::AdaptiveCard, &text));
            let card =
                Card { title, text: paragraphs(&text), level: state.level, summary: String::new(), page };
            Ok(Some(card.request(&url)))
        }),
        refusal: by_status,
    }
    .build(services)
}

fn title(level: Level, id: &MarkedText) -> MarkedText {
    let mut title = MarkedText::new(Origin::Author, &format!("{}: [", level.name()));
    for (origin, text) in id.parts() {
        title.push(origin, text);
    }
    title.push(Origin::Author, "]");
    title
}

/// Teams formats only the `text` of such a card.
fn message_card(state: &EventState, title: &MarkedText, message: &MarkedText, page: Option<String>) -> Value {
    let summary = format!("{} - {}", title.text(), state.message);
    let color = match state.level {
        Level::Critical => "CC4A31",
        Level::Warning => "FFA533",
        _ => "34CC25",
    };

    let mut card = json!({
        "@type": "MessageCard",
        "@context": "http://schema.org/extensions",
        "title": title.text(),
        "text": escaped(Markup::MessageCard, message),
        "summary": summary.chars().take(SUMMARY_CHARS_MAX).collect::<String>() + "...",
        "themeColor": color,
    });

    if let Some(url) = page {
        let targets = json!([{ "os": "default", "uri": url }]);
        card["potentialAction"] = json!([{ "@type": "OpenUri", "name": LABEL, "targets": targets }]);
    }
    card
}
