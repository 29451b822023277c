//! `telegram`: a message by the bot API.

use super::{HandlerKind, Method, Start, Target};
use crate::client::BuildResult;
use crate::markup::Markup;
use crate::messages::telegram::{self, CHARS_MAX, Message};
use crate::options::{CheckedOptions, id, int, switch, text};
use crate::web::Web;
use crate::{BuildError, Services};
use http_client::Tls;

pub(super) static KIND: HandlerKind = HandlerKind {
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
    section: "telegram",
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

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = services.config.telegram.clone();
    let chat = options.id_or("chat-id", &section.chat_id)?;
    let thread = Some(options.int("thread-id")?).filter(|id| *id != 0);
    let parse_mode = options.text_or("parse-mode", &section.parse_mode)?;
    let markup = telegram::markup(&parse_mode).ok_or_else(|| {
        BuildError::Invalid(format!("parseMode {parse_mode} is not valid, please use 'Markdown' or 'HTML'"))
    })?;
    let messages = services.messages.clone();
    let links = services.links();
    let no_preview = options.flag("disable-web-page-preview")? || section.disable_web_page_preview;
    let silent = options.flag("disable-notification")? || section.disable_notification;

    Web {
        section: "telegram",
        enabled: section.enabled,
        tls: Tls::default(),
        secrets: vec![section.token.clone()],
        request: Box::new(move |delivery, retry| {
            let (markup, parse_mode) =
                if retry.is_plain() { (Markup::Plain, "") } else { (markup, parse_mode.as_str()) };
            let message = messages.with_runbook(&delivery.event, retry);
            let message = Message {
                chat_id: chat.clone(),
                message_thread_id: thread,
                text: links.append(delivery, (markup, CHARS_MAX), |max| markup.escape(&message, max)),
                parse_mode: parse_mode.to_owned(),
                disable_web_page_preview: no_preview,
                disable_notification: silent,
            };
            Ok(Some(message.request(&format!("{}{}", section.url, section.token))))
        }),
        refusal: telegram::refusal,
    }
    .build(services)
}
