//! `mattermost_configs`: a message by an incoming webhook.

use super::http::Service;
use super::setting::Setting;
use super::settings::Settings;
use super::{Sender, slack};
use crate::markup::Markup;
use crate::messages::payload;
use crate::messages::slack::Attachment;
use crate::web::Request;
use serde_json::{Value, json};

const CHARS_MAX: usize = 16_383;

/// The keys that [`attachment`] reads, apart from `text`.
const ATTACHMENT_KEYS: &[&str] = &[
    "fallback",
    "color",
    "fields",
    "title",
    "title_link",
    "pretext",
    "author_name",
    "author_link",
    "author_icon",
    "image_url",
    "thumb_url",
    "footer",
    "footer_icon",
];

payload! {
    struct Message {
        text: String,
        channel: String,
        username: String,
        icon_url: String,
        icon_emoji: String,
        attachments: Vec<Attachment>,
        r#type: String,
        props: Option<Value>,
        priority: Option<Priority>,
    }
}

payload! {
    struct Priority {
        priority: String,
        requested_ack: bool,
        persistent_notifications: bool,
    }
}

pub(super) fn read(s: &Settings<'_>) -> Sender {
    let url = s.url("webhook_url", "mattermost_webhook_url", "");
    let body = s.body("text", "mattermost.default.text").escaped(Markup::Chat, CHARS_MAX);
    let own = attachment(s, true);
    let listed = s.own.sections("attachments");

    // The integration's keys describe one attachment, unless it lists some.
    let (text, attachments) = if listed.is_empty() {
        let with_text =
            Setting::new(move |group| vec![Attachment { text: Some(body.get(group)), ..own.get(group) }]);
        (Setting::fixed(String::new()), with_text)
    } else {
        s.own.ignore_all(ATTACHMENT_KEYS, "set it in each of the attachments");
        (
            body,
            Setting::all(listed.into_iter().map(|section| attachment(&s.with(section), false)).collect())
                .unless_plain(),
        )
    };

    let card = s.with(s.own.section("props")).optional("card", "").escaped(Markup::Chat, CHARS_MAX);
    let message = setting!(Message {
        text: text,
        channel: s.kept("channel", ""),
        username: s.text("username", "mattermost.default.username"),
        icon_url: s.text("icon_url", ""),
        icon_emoji: s.text("icon_emoji", ""),
        attachments: attachments,
        r#type: s.text("type", ""),
        props: card.if_filled().map(|card| card.map(|card| json!({ "card": card }))),
        priority: priority(&s.with(s.own.section("priority"))),
    });

    Service::new("slack", &url, &[&url])
        .sender(s, move |group| Ok(Some(Request::json(&url, &json!(message.get(group))))))
}

fn attachment(s: &Settings<'_>, has_defaults: bool) -> Setting<Attachment> {
    let default = |name| if has_defaults { name } else { "" };
    let escaped = |key, name| s.optional(key, default(name)).escaped(Markup::Chat, CHARS_MAX);
    setting!(Attachment {
        fallback: s.text("fallback", default("mattermost.default.fallback")).if_filled(),
        color: s.kept("color", default("mattermost.default.color")),
        text: escaped("text", "").if_filled(),
        fields: slack::fields(s, Markup::Chat, false),
        title: s.text("title", default("mattermost.default.title")),
        title_link: s.text("title_link", default("mattermost.default.titlelink")),
        pretext: escaped("pretext", ""),
        author_name: s.text("author_name", ""),
        author_link: s.text("author_link", ""),
        author_icon: s.text("author_icon", ""),
        image_url: s.text("image_url", ""),
        thumb_url: s.text("thumb_url", ""),
        footer: s.text("footer", ""),
        footer_icon: s.text("footer_icon", ""),
    })
}

/// Mattermost refuses the options that a priority does not have.
fn priority(s: &Settings<'_>) -> Setting<Option<Priority>> {
    let requests_ack = s.switch("requested_ack");
    let persists = s.switch("persistent_notifications");

    let written = s.own.filled("priority").unwrap_or_default().trim().to_ascii_lowercase();
    if matches!(written.as_str(), "" | "standard") {
        s.own.ignore("requested_ack", "it needs the priority important or urgent");
    }
    if matches!(written.as_str(), "" | "standard" | "important") {
        s.own.ignore("persistent_notifications", "it needs the priority urgent");
    }

    s.choice("priority", &["urgent", "important", "standard"]).map(move |priority| {
        priority.map(|priority| Priority {
            priority: priority.to_owned(),
            requested_ack: requests_ack && priority != "standard",
            persistent_notifications: persists && priority == "urgent",
        })
    })
}
