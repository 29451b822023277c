//! `slack`: a message with an attachment in the colour of the level, by an incoming webhook or `chat.postMessage`.

use super::{Built, Kind, Method, Services};
use crate::DeliveryError;
use crate::options::{Options, text};
use crate::service_test::{Start, Target};
use crate::settings::chosen;
use crate::web::{FAILED, Request, Web, no_workspace};
use http_client::Tls;
use model::Level;
use serde_json::{Value, json};

pub(super) static KIND: Kind = Kind {
    name: "slack",
    config: "slack.HandlerConfig",
    about: "Posts to a Slack channel. Also works with Mattermost and Rocket.Chat.",
    method: Some(Method { name: "slack", go: "SlackHandler", ..Method::PLAIN }),
    options: &[
        text("workspace", &["workspace"], "Name of a `[[slack]]` section; the default one if empty."),
        text("channel", &["channel"], "Channel or user: `#alerts`, `@jim`."),
        text("username", &["username"], "Name of the sender."),
        text("icon-emoji", &["iconEmoji"], "Emoji used as the sender's icon, such as `:fire:`."),
    ],
    table: "slack",
    test: &[
        ("workspace", Target::Option("workspace"), Start::Setting("workspace")),
        ("channel", Target::Option("channel"), Start::Setting("channel")),
        ("message", Target::Message, Start::Json("\"test slack message\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
        ("username", Target::Option("username"), Start::Json("\"\"")),
        ("icon-emoji", Target::Option("icon-emoji"), Start::Json("\"\"")),
    ],
    build,
};

fn build(options: &Options<'_>, services: &Services) -> Built {
    let workspace = options.text("workspace")?;
    let Some(table) =
        chosen(&services.config.slack, &workspace, |table| (table.workspace.as_str(), table.default))
            .cloned()
    else {
        return no_workspace("slack", &workspace, services.config.slack.iter().any(|table| table.enabled));
    };
    let channel = options.text_or("channel", &table.channel)?;
    let username = options.text_or("username", &table.username)?;
    let icon_emoji = options.text_or("icon-emoji", &table.icon_emoji)?;
    Web {
        table: "slack",
        enabled: table.enabled,
        tls: Tls {
            ca: table.ssl_ca,
            cert: table.ssl_cert,
            key: table.ssl_key,
            insecure_skip_verify: table.insecure_skip_verify,
            ..Tls::default()
        },
        secrets: vec![table.url.clone(), table.token.clone()],
        request: Box::new(move |delivery| {
            let state = &delivery.event.state;
            let color = match state.level {
                Level::Critical => "danger",
                Level::Warning => "warning",
                _ => "good",
            };
            let request = Request::json(
                &table.url,
                &json!({
                    "channel": channel,
                    "text": "",
                    "attachments": [{
                        "fallback": state.message,
                        "color": color,
                        "text": state.message,
                        "mrkdwn_in": ["text"],
                    }],
                    "username": username,
                    "icon_emoji": icon_emoji,
                }),
            );
            Ok(Some(match table.token.as_str() {
                "" => request,
                token => request.header("Authorization", format!("Bearer {token}")),
            }))
        }),
        refusal,
    }
    .build(services)
}

/// `chat.postMessage` answers 200 whatever happened.
fn refusal(answer: &Value) -> Option<DeliveryError> {
    if answer.get("ok") != Some(&Value::Bool(false)) {
        return None;
    }
    let error = answer.get("error").and_then(Value::as_str).unwrap_or("unknown error");
    let passes = ["ratelimited", "rate_limited", "internal_error", "fatal_error", "service_unavailable"];
    Some(DeliveryError { retryable: passes.contains(&error), ..DeliveryError::lasting(FAILED, error) })
}
