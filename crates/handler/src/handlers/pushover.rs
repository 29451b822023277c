//! `pushover`: a notification on phones and desktops.

use super::{Built, Kind, Method, Services};
use crate::options::{Options, text};
use crate::service_test::{Start, Target};
use crate::web::{Request, Web, by_status, clip};
use http_client::Tls;
use model::Level;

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
    Web {
        table: "pushover",
        enabled: table.enabled,
        tls: Tls::default(),
        secrets: vec![table.token.clone(), user.clone()],
        request: Box::new(move |delivery| {
            let state = &delivery.event.state;
            let message = clip(&state.message, MESSAGE_CHARS_MAX);
            let mut form = vec![
                ("token", table.token.as_str()),
                ("user", user.as_str()),
                ("message", message.as_str()),
                ("priority", priority(state.level)),
            ];
            form.extend(given.iter().map(|(field, value)| (*field, value.as_str())));
            Ok(Some(Request::form(&table.url, &form)))
        }),
        refusal: by_status,
    }
    .build(services)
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
