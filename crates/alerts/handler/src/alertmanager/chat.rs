//! The chat services with few settings: Discord, Teams, Telegram and Webex.

use super::Sender;
use super::http::Service;
use super::setting::Setting;
use super::settings::Settings;
use crate::markup::Markup;
use crate::messages::discord::{self, DESCRIPTION_CHARS_MAX, Embed, Message, TITLE_CHARS_MAX};
use crate::messages::teams::{self, Card};
use crate::messages::{telegram, webex};
use config::tables;
use http_client::{Proxy, clip};
use model::Level;
use routing::secrets::HIDDEN;

const DISCORD_CONTENT_CHARS_MAX: usize = 2000;

/// Alertmanager's colors in Discord.
const FIRING: u32 = 0x99_2D22;
const RESOLVED: u32 = 0x2E_CC71;

pub(super) fn discord(s: &Settings<'_>) -> Sender {
    let url = s.url("webhook_url", "", "");
    let embed = setting!(Embed {
        color: Setting::new(|group| Some(
            group.urgency().map_or(if group.is_resolved() { RESOLVED } else { FIRING }, discord::color)
        )),
        title: s
            .optional("title", "discord.default.title")
            .map(|text| discord::escaped(&text, TITLE_CHARS_MAX)),
        description: s
            .body("message", "discord.default.message")
            .map(|text| discord::escaped(&text, DESCRIPTION_CHARS_MAX)),
    });

    let content =
        s.optional("content", "discord.default.content").escaped(Markup::Chat, DISCORD_CONTENT_CHARS_MAX);
    let message = setting!(Message {
        content: content.map(|text| clip(&text, DISCORD_CONTENT_CHARS_MAX)),
        username: s.text("username", ""),
        avatar_url: s.text("avatar_url", ""),
        embeds: Setting::all(vec![embed]),
    });
    Service::new("discord", &url, &[&url]).sender(s, move |group| Ok(Some(message.get(group).request(&url))))
}

/// `list` is `msteams` or `msteamsv2`.
pub(super) fn teams(s: &Settings<'_>, list: &str) -> Sender {
    let url = s.url("webhook_url", "", "");
    s.warn_if_ended(&url);
    let escaped = |text| teams::escaped(Markup::AdaptiveCard, &text);
    let card = setting!(Card {
        title: s.optional("title", &format!("{list}.default.title")).map(escaped),
        text: s.body("text", &format!("{list}.default.text")).map(escaped),
        level: Setting::new(|group| group.urgency().unwrap_or(if group.is_resolved() {
            Level::Ok
        } else {
            Level::Critical
        })),
        summary: if list == "msteams" {
            s.text("summary", "msteams.default.summary")
        } else {
            Setting::fixed(String::new())
        },
    });

    let mut transport = s.transport();
    if list == "msteamsv2" {
        inherit_proxy(s, &mut transport.connection.proxy);
    }

    Service::new("teams", &url, &[&url]).sender_with(transport, move |group| {
        let card = card.get(group);
        let text = if group.is_plain() { teams::paragraphs(&card.text) } else { card.text.clone() };
        Ok(Some(Card { text, ..card }.request(&url)))
    })
}

/// As in Alertmanager, `msteamsv2_configs` alone keep the global `proxy_url` beside an `http_config` of their own.
fn inherit_proxy(s: &Settings<'_>, proxy: &mut Proxy) {
    let global = s.global.value("http_config").and_then(|http| http["proxy_url"].as_str());
    if let Some(url) = global.filter(|url| !url.is_empty())
        && matches!(proxy, Proxy::FromEnvironment)
    {
        *proxy = Proxy::Url { url: url.to_owned(), exceptions: String::new(), headers: Vec::new() };
    }
}

pub(super) fn telegram(s: &Settings<'_>) -> Sender {
    let api = s.url("api_url", "telegram_api_url", "https://api.telegram.org");
    let token = s.required("bot_token", "telegram_bot_token");
    let url = format!("{}/bot{token}", api.trim_end_matches('/'));
    let parse_mode = s.own.text("parse_mode").unwrap_or_else(|| "HTML".to_owned());
    let markup = telegram::markup(&parse_mode).unwrap_or_else(|| {
        s.own.report(&["parse_mode"], "expected HTML, Markdown, MarkdownV2 or nothing");
        Markup::Plain
    });

    let fixed = telegram::Message {
        chat_id: s.own.required("chat_id"),
        message_thread_id: s.own.integer("message_thread_id").filter(|id| *id != 0),
        disable_web_page_preview: true,
        disable_notification: s.switch("disable_notifications"),
        ..telegram::Message::default()
    };
    let chat = &fixed.chat_id;

    if !["", HIDDEN].contains(&chat.as_str()) && !chat.starts_with('@') && chat.parse::<i64>().is_err() {
        s.own.warn(&["chat_id"], format_args!("{chat:?} is neither a number nor a channel such as @ops"));
    }

    let body = s.body("message", "telegram.default.message");
    Service { refusal: telegram::refusal, ..Service::new("telegram", &api, &[&token]) }.sender(
        s,
        move |group| {
            let (markup, parse_mode) =
                if group.is_plain() { (Markup::Plain, String::new()) } else { (markup, parse_mode.clone()) };
            let text = telegram::fitted(markup, &body.get(group));
            Ok(Some(telegram::Message { text, parse_mode, ..fixed.clone() }.request(&url)))
        },
    )
}

pub(super) fn webex(s: &Settings<'_>) -> Sender {
    let url = s.url("api_url", "webex_api_url", &tables::Webex::default().url);
    let room = s.rendered("room_id", &s.own.required("room_id"));
    let body = s.body("message", "webex.default.message");

    let transport = s.transport();
    if transport.oauth.is_none() && transport.secrets().next().is_none() {
        s.own.warn(&[], "Webex needs a token in http_config.authorization.credentials");
    }

    Service::new("webex", &url, &[]).sender(s, move |group| {
        let markup = webex::markup(group.is_plain());
        let text = webex::escaped(markup, &body.get(group), webex::MESSAGE_BYTES_MAX);
        Ok(Some(webex::Message { room_id: room.get(group), text, markup }.request(&url, "")))
    })
}
