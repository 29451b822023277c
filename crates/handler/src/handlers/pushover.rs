//! `pushover`: a notification on phones and desktops.

use super::{Built, Kind, Method, Services};
use crate::fallback::summary;
use crate::links::LABEL;
use crate::markup::Markup;
use crate::options::{Options, text};
use crate::service_test::{Start, Target};
use crate::web::{Request, Rules, Web, by_status};
use crate::{Cause, DeliveryError};
use http_client::Tls;
use model::Level;
use serde_json::Value;
use std::time::Duration;

pub(super) static KIND: Kind = Kind {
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
    table: "pushover",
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

const MESSAGE_CHARS_MAX: usize = 1024;
/// Pushover blocks addresses that retry sooner or cause many errors.
const ERROR_PAUSE: Duration = Duration::from_secs(5);
/// 429 means that the monthly quota is used up.
const QUOTA_PAUSE: Duration = Duration::from_secs(300);

fn build(options: &Options<'_>, services: &Services) -> Built {
    let table = services.config.pushover.clone();
    let user = options.text_or("user-key", &table.user_key)?;
    let mut given = Vec::new();
    for (option, field) in [
        ("device", "device"),
        ("title", "title"),
        ("url", "url"),
        ("url-title", "url_title"),
        ("sound", "sound"),
    ] {
        given.push((field, options.text(option)?));
    }
    given.retain(|(_, value)| !value.is_empty());
    let links = services.links();
    Web {
        table: "pushover",
        enabled: table.enabled,
        tls: Tls::default(),
        secrets: vec![table.token.clone(), user.clone()],
        request: Box::new(move |delivery, retry| {
            let state = &delivery.event.state;
            // A notification has one URL. If another link takes it, the page goes into the message.
            let has_url = given.iter().any(|(field, _)| *field == "url");
            let (runbook, page) = (delivery.event.runbook(), links.page(delivery));
            let link = runbook.map(|url| (url, "Runbook")).or(page.as_deref().map(|url| (url, LABEL)));
            let message = if has_url || runbook.is_some() || retry.is_plain() {
                links.append(delivery, (Markup::Plain, MESSAGE_CHARS_MAX), |max| summary(state, max))
            } else {
                summary(state, MESSAGE_CHARS_MAX)
            };
            let mut form = vec![
                ("token", table.token.as_str()),
                ("user", user.as_str()),
                ("message", message.as_str()),
                ("priority", priority(state.level)),
            ];
            let wanted = given.iter().filter(|(field, _)| !retry.is_plain() || *field == "device");
            form.extend(wanted.map(|(field, value)| (*field, value.as_str())));
            if let Some((url, title)) = link.filter(|_| !retry.is_plain() && !has_url) {
                form.extend([("url", url), ("url_title", title)]);
            }
            let request = Request::form(&table.url, &form);
            Ok(Some(
                request
                    .or_with_chart(|url, form, png| Some(Request::multipart(url, &form, "attachment", png))),
            ))
        }),
        refusal: by_status,
    }
    .build_with(services, Rules { serial: true, revise: Box::new(revise) })
}

fn revise(status: u16, response: &Value, error: &mut DeliveryError) {
    // The response names the invalid parameter.
    if response.get("token").is_some() || response.get("user").is_some() {
        error.cause = Cause::Other;
    }
    error.retry_after = error.retry_after.max(Some(if status == 429 { QUOTA_PAUSE } else { ERROR_PAUSE }));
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
