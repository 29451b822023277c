//! `telegram`: a message by the bot API.

use super::{Built, Kind, Method, Services};
use crate::Error;
use crate::markup::Markup;
use crate::options::{Options, id, int, switch, text};
use crate::service_test::{Start, Target};
use crate::web::{Request, Web, by_status, without_empty};
use http_client::Tls;
use serde_json::{Value, json};

pub(super) static KIND: Kind = Kind {
    name: "telegram",
    config: "telegram.HandlerConfig",
    about: "Posts to a Telegram chat.",
    method: Some(Method { name: "telegram", go: "TelegramHandler", ..Method::PLAIN }),
    options: &[
        id("chat-id", &["chatId"], "Id of the chat, or `@channel`."),
        int("thread-id", &["threadId"], "Id of a topic in a forum group."),
        text("parse-mode", &["parseMode"], "`Markdown`, `MarkdownV2` or `HTML`; plain text if empty."),
        switch("disable-web-page-preview", &["disableWebPagePreview"], "Disable link previews."),
        switch("disable-notification", &["disableNotification"], "Send the message silently."),
    ],
    table: "telegram",
    test: &[
        ("chat-id", Target::Option("chat-id"), Start::Setting("chat-id")),
        ("parse-mode", Target::Option("parse-mode"), Start::Setting("parse-mode")),
        ("message", Target::Message, Start::Json("\"test telegram message\"")),
        (
            "disable-web-page-preview",
            Target::Option("disable-web-page-preview"),
            Start::Setting("disable-web-page-preview"),
        ),
        (
            "disable-notification",
            Target::Option("disable-notification"),
            Start::Setting("disable-notification"),
        ),
    ],
    build,
};

/// The longest message that Telegram takes.
const CHARS_MAX: usize = 4096;
/// The longest caption of a photo, in UTF-16 code units.
const CAPTION_UNITS_MAX: usize = 1024;

fn build(options: &Options<'_>, services: &Services) -> Built {
    let table = services.config.telegram.clone();
    let chat = options.id_or("chat-id", &table.chat_id)?;
    let thread = Some(options.int("thread-id")?).filter(|id| *id != 0);
    let parse_mode = options.text_or("parse-mode", &table.parse_mode)?;
    let markup = match parse_mode.to_lowercase().as_str() {
        "" => Markup::Plain,
        "markdown" => Markup::TelegramMarkdown,
        "markdownv2" => Markup::TelegramMarkdownV2,
        "html" => Markup::Html,
        _ => {
            let why = format!("parseMode {parse_mode} is not valid, please use 'Markdown' or 'HTML'");
            return Err(Error::Invalid(why));
        }
    };
    let (messages, links) = (services.messages.clone(), services.links());
    let no_preview = options.flag("disable-web-page-preview")? || table.disable_web_page_preview;
    let silent = options.flag("disable-notification")? || table.disable_notification;
    Web {
        table: "telegram",
        enabled: table.enabled,
        tls: Tls::default(),
        secrets: vec![table.token.clone()],
        request: Box::new(move |delivery, retry| {
            let (markup, parse_mode) =
                if retry.is_plain() { (Markup::Plain, "") } else { (markup, parse_mode.as_str()) };
            let message = messages.with_runbook(&delivery.event, retry);
            let body = json!({
                "chat_id": chat,
                "message_thread_id": thread,
                "text": links.append(delivery, (markup, CHARS_MAX), |max| markup.escape(&message, max)),
                "parse_mode": parse_mode,
                "disable_web_page_preview": no_preview,
                "disable_notification": silent,
            });
            let url = format!("{}{}/sendMessage", table.url, table.token);
            Ok(Some(Request::json(url, &without_empty(body)).or_with_chart(send_photo)))
        }),
        refusal: by_status,
    }
    .build(services)
}

/// A message that is too long for a caption is sent whole, without the chart.
fn send_photo(url: &str, mut body: Value, png: &[u8]) -> Option<Request> {
    let fields = body.as_object_mut()?;
    let text = fields.remove("text")?;
    if text.as_str()?.encode_utf16().count() > CAPTION_UNITS_MAX {
        return None;
    }
    fields.insert("caption".to_owned(), text);
    fields.remove("disable_web_page_preview");
    Some(Request::multipart(format!("{}sendPhoto", url.strip_suffix("sendMessage")?), &body, "photo", png))
}
