//! `discord`: an embed in the colour of the level, by a webhook.

use super::{HandlerKind, Method, Start, Target};
use crate::Services;
use crate::client::{BuildResult, no_workspace};
use crate::markup::Markup;
use crate::messages::discord::{DESCRIPTION_CHARS_MAX, Embed, Message, TITLE_CHARS_MAX, color, escaped};
use crate::options::{CheckedOptions, text};
use crate::settings::chosen;
use crate::template_data::{TemplateData, Text};
use crate::web::{Web, by_status, time};
use http_client::Tls;
use serde_json::Value;

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "discord",
    config: "discord.HandlerConfig",
    about: "Posts to a Discord channel.",
    method: Some(Method {
        name: "discord",
        go: "DiscordHandler",
        failed: "failed to create Discord handler",
        ..Method::PLAIN
    }),
    options: &[
        text("workspace", &["workspace"], "Name of a `[[discord]]` section; the default one if empty."),
        text("username", &["username"], "Name of the sender."),
        text("avatar-url", &["avatarURL"], "URL of the sender's avatar."),
        text("embed-title", &["embedTitle"], "Title of the message; a template.").template(),
    ],
    section: "discord",
    test: &[
        ("workspace", Target::Option("workspace"), Start::Setting("workspace")),
        ("message", Target::Message, Start::Json("\"test discord message\"")),
        ("level", Target::Level, Start::Json("\"INFO\"")),
        ("username", Target::Option("username"), Start::Json("\"Kapacitor\"")),
        (
            "avatar-url",
            Target::Option("avatar-url"),
            Start::Json(
                "\"https://influxdata.github.io/branding/img/downloads/influxdata-logo--symbol--pool-alpha.png\"",
            ),
        ),
        ("embed-title", Target::Option("embed-title"), Start::Json("\"Kapacitor Alert\"")),
        ("time-val", Target::Nothing, Start::Json("\"1970-01-01T00:00:01Z\"")),
    ],
    build,
};

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let workspace = options.text("workspace")?;
    let Some(section) =
        chosen(&services.config.discord, &workspace, |section| (section.workspace.as_str(), section.default))
            .cloned()
    else {
        return no_workspace(
            "discord",
            &workspace,
            services.config.discord.iter().any(|section| section.enabled),
        );
    };

    let title = Text::parse("embedTitle", &options.text_or("embed-title", &section.embed_title)?)?;
    let username = options.text_or("username", &section.username)?;
    let avatar = options.text_or("avatar-url", &section.avatar_url)?;
    let messages = services.messages.clone();
    let links = services.links();

    Web {
        section: "discord",
        enabled: section.enabled,
        tls: Tls {
            ca: section.ssl_ca,
            cert: section.ssl_cert,
            key: section.ssl_key,
            insecure_skip_verify: section.insecure_skip_verify,
            ..Tls::default()
        },
        secrets: vec![section.url.clone()],
        request: Box::new(move |delivery, retry| {
            let state = &delivery.event.state;
            let message = messages.with_runbook(&delivery.event, retry);
            let description = links
                .append(delivery, (Markup::Discord, DESCRIPTION_CHARS_MAX), |max| escaped(&message, max));
            let mut embed = Embed { color: Some(color(state.level)), description, ..Embed::default() };
            if retry.is_plain() {
                return Ok(Some(Message { embeds: vec![embed], ..Message::default() }.request(&section.url)));
            }

            let origins = messages.origins(&delivery.event);
            let title = title.marked_with(&TemplateData::new(&delivery.event), &origins.given)?;
            embed.title = escaped(&title, TITLE_CHARS_MAX);
            embed.timestamp = if section.timestamp { time(state.time) } else { Value::Null };

            let message = Message {
                content: String::new(),
                username: username.clone(),
                avatar_url: avatar.clone(),
                embeds: vec![embed],
            };
            Ok(Some(message.request(&section.url)))
        }),
        refusal: by_status,
    }
    .build(services)
}
