//! `slack`: a message with an attachment in the colour of the level, by an incoming webhook or `chat.postMessage`.

use super::{HandlerKind, Method, Start, Target};
use crate::client::{BuildResult, no_workspace};
use crate::markup::Markup;
use crate::messages::slack::{Attachment, CHARS_MAX, Field, Message, Refusal, refusal, rules};
use crate::options::{CheckedOptions, text};
use crate::settings::chosen;
use crate::template_data::{TemplateData, Text};
use crate::web::Web;
use crate::{DeliveryError, Services};
use http_client::Tls;
use model::Level;

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "slack",
    config: "slack.HandlerConfig",
    about: "Posts to a Slack channel. Also works with Mattermost and Rocket.Chat.",
    method: Some(Method { name: "slack", go: "SlackHandler", ..Method::PLAIN }),
    options: &[
        text("workspace", &["workspace"], "Name of a `[[slack]]` section; the default one if empty."),
        text("channel", &["channel"], "Channel or user: `#alerts`, `@jim`; a template. If it renders an empty or unknown channel, the configured one is used.").template(),
        text("username", &["username"], "Name of the sender; a template.").template(),
        text("icon-emoji", &["iconEmoji"], "Emoji used as the sender's icon, such as `:fire:`; a template.").template(),
    ],
    section: "slack",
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

const TITLE_CHARS_MAX: usize = 200;

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let workspace = options.text("workspace")?;
    let Some(section) =
        chosen(&services.config.slack, &workspace, |section| (section.workspace.as_str(), section.default))
            .cloned()
    else {
        return no_workspace(
            "slack",
            &workspace,
            services.config.slack.iter().any(|section| section.enabled),
        );
    };

    let option = |name, setting: &str| {
        options.text_or(name, setting).map(|source| TemplateOption::new(name, source, setting))
    };
    let channel = option("channel", &section.channel)?;
    let username = option("username", &section.username)?;
    let icon_emoji = option("icon-emoji", &section.icon_emoji)?;
    let channel_varies = channel.template.is_some();
    let messages = services.messages.clone();
    let links = services.links();

    Web {
        section: "slack",
        enabled: section.enabled,
        tls: Tls {
            ca: section.ssl_ca,
            cert: section.ssl_cert,
            key: section.ssl_key,
            insecure_skip_verify: section.insecure_skip_verify,
            ..Tls::default()
        },
        secrets: vec![section.url.clone(), section.token.clone()],
        request: Box::new(move |delivery, retry| {
            let context = TemplateData::new(&delivery.event);
            let state = &delivery.event.state;
            let plain = retry.is_plain();
            let is_unknown = retry.refusal.as_deref().map(Refusal::classify) == Some(Refusal::Channel);
            let channel = channel
                .render(&context, is_unknown)
                .or_else(|error| if plain { Ok(channel.default.clone()) } else { Err(error) })?;

            let message = Markup::Slack.escape(&messages.for_attempt(&delivery.event, retry), CHARS_MAX);
            let color = match state.level {
                Level::Critical => "danger",
                Level::Warning => "warning",
                _ => "good",
            };

            let mut attachment = Attachment {
                fallback: Some(message.clone()),
                color: color.to_owned(),
                text: Some(message),
                mrkdwn_in: Some(if plain { Vec::new() } else { vec!["text".to_owned()] }),
                ..Attachment::default()
            };

            if !plain {
                for (name, text) in delivery.event.annotations() {
                    let value = Some(Markup::Slack.escape_value(text, CHARS_MAX));
                    attachment.fields.push(Field { title: name.to_owned(), value, short: None });
                }
            }

            if !plain && let Some(url) = links.page(delivery) {
                attachment.title = Markup::Slack.escape_value(&state.id, TITLE_CHARS_MAX);
                attachment.title_link = url;
            }

            let message = Message {
                channel: Some(channel),
                text: Some(String::new()),
                attachments: vec![attachment],
                username: Some(username.render(&context, plain)?),
                icon_emoji: Some(icon_emoji.render(&context, plain)?),
                ..Message::default()
            };
            Ok(Some(message.request(&section.url, &section.token)))
        }),
        refusal,
    }
    .build_with(services, rules(channel_varies))
}

/// An option that is a template, or any literal string as in Kapacitor.
struct TemplateOption {
    template: Option<Text>,
    /// The literal. For a template, what replaces it if it renders nothing, and in the fallback.
    default: String,
}

impl TemplateOption {
    fn new(name: &str, source: String, setting: &str) -> TemplateOption {
        match source.contains("{{").then(|| Text::parse(name, &source)) {
            Some(Ok(template)) => {
                let default = if setting.contains("{{") { "" } else { setting };
                return TemplateOption { template: Some(template), default: default.to_owned() };
            }
            Some(Err(error)) => {
                tracing::warn!(option = name, err = %error, "a handler option is not a valid template and is used literally");
            }
            None => {}
        }

        TemplateOption { template: None, default: source }
    }

    fn render(&self, context: &TemplateData<'_>, use_default: bool) -> Result<String, DeliveryError> {
        let template = if use_default { None } else { self.template.as_ref() };
        let text = template.map(|template| template.render(context)).transpose()?.unwrap_or_default();
        Ok(if text.trim_matches(['#', '@', ':', ' ']).is_empty() { self.default.clone() } else { text })
    }
}
