//! `pushover`: a notification on phones and desktops.

use super::{HandlerKind, Method, Start, Target};
use crate::Services;
use crate::client::BuildResult;
use crate::fallback::summary;
use crate::links::LABEL;
use crate::markup::Markup;
use crate::messages::pushover::{MESSAGE_CHARS_MAX, Message, rules};
use crate::options::{CheckedOptions, text};
use crate::web::{Web, by_status};
use http_client::Tls;
use model::Level;

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "pushover",
    config: "pushover.HandlerConfig",
    about: "Sends a notification through Pushover.",
    method: Some(Method { name: "pushover", go: "PushoverHandler", ..Method::PLAIN }),
    options: &[
        text("device", &["device"], "Devices, separated by commas; all if empty."),
        text("title", &["title"], "Title of the notification; the application's name if empty."),
        text("url", &["URL"], "A link below the message."),
        text("url-title", &["URLTitle"], "Text of the link."),
        text("sound", &["sound"], "One of Pushover's sounds."),
        text("user-key", &["userKey"], "Key of the user or the group.").secret(),
    ],
    section: "pushover",
    test: &[
        ("user-key", Target::Option("user-key"), Start::Setting("user-key")),
        ("message", Target::Message, Start::Json("\"test pushover message\"")),
        ("device", Target::Option("device"), Start::Json("\"\"")),
        ("title", Target::Option("title"), Start::Json("\"\"")),
        ("url", Target::Option("url"), Start::Json("\"\"")),
        ("url-title", Target::Option("url-title"), Start::Json("\"\"")),
        ("sound", Target::Option("sound"), Start::Json("\"\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
    ],
    build,
};

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = services.config.pushover.clone();
    let user = options.text_or("user-key", &section.user_key)?;
    let given = Message {
        token: Some(section.token.clone()),
        user: Some(user.clone()),
        device: options.text("device")?,
        title: options.text("title")?,
        url: options.text("url")?,
        url_title: options.text("url-title")?,
        sound: options.text("sound")?,
        ..Message::default()
    };

    let links = services.links();
    Web {
        section: "pushover",
        enabled: section.enabled,
        tls: Tls::default(),
        secrets: vec![section.token.clone(), user.clone()],
        request: Box::new(move |delivery, retry| {
            let state = &delivery.event.state;
            // A notification has one URL. If another link takes it, the page goes into the message.
            let has_url = !given.url.is_empty();
            let runbook = delivery.event.runbook();
            let page = links.page(delivery);
            let link = runbook.map(|url| (url, "Runbook")).or(page.as_deref().map(|url| (url, LABEL)));

            let message = if has_url || runbook.is_some() || retry.is_plain() {
                links.append(delivery, (Markup::Plain, MESSAGE_CHARS_MAX), |max| summary(state, max))
            } else {
                summary(state, MESSAGE_CHARS_MAX)
            };
            let mut notification =
                Message { message, priority: priority(state.level).to_owned(), ..given.clone() };

            if retry.is_plain() {
                notification.title.clear();
                notification.url.clear();
                notification.url_title.clear();
                notification.sound.clear();
            } else if !has_url && let Some((url, title)) = link {
                notification.url = url.to_owned();
                notification.url_title = title.to_owned();
            }

            Ok(Some(notification.request(&section.url)))
        }),
        refusal: by_status,
    }
    .build_with(services, rules())
}

/// From no notification at all to one that ignores quiet hours.
fn priority(level: Level) -> &'static str {
    match level {
        Level::Ok => "-2",
        Level::Info => "-1",
        Level::Warning => "0",
        Level::Critical => "1",
    }
}
