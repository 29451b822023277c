//! `slack_configs`.

mod follow_ups;

use super::Sender;
use super::http::Service;
use super::setting::Setting;
use super::settings::Settings;
use crate::markup::Markup;
use crate::messages::slack::{Action, Attachment, CHARS_MAX, Confirmation, Field, Message, refusal, rules};
use follow_ups::FollowUps;

const APP_URL: &str = "https://slack.com/api/chat.postMessage";
const TITLE_CHARS_MAX: usize = 1024;

pub(super) fn read(s: &Settings<'_>) -> Sender {
    let (url, token) = endpoint(s);
    let escaped = |key, default| s.optional(key, default).escaped(Markup::Slack, CHARS_MAX);
    let marked = s.own.strings("mrkdwn_in").filter(|names| !names.is_empty());
    let marked = marked.unwrap_or_else(|| ["fallback", "pretext", "text"].map(str::to_owned).into());

    let attachment = setting!(Attachment {
        fallback: s.body("fallback", "slack.default.fallback").escaped(Markup::Slack, CHARS_MAX).if_filled(),
        color: s.kept("color", "slack.default.color"),
        text: s.body("text", "slack.default.text").escaped(Markup::Slack, CHARS_MAX).if_filled(),
        mrkdwn_in: Setting::fixed(marked).unless_plain().map(Some),
        fields: fields(s, Markup::Slack, s.switch("short_fields")),
        title: s.optional("title", "slack.default.title").escaped(Markup::Slack, TITLE_CHARS_MAX),
        title_link: s.text("title_link", "slack.default.titlelink"),
        pretext: escaped("pretext", "slack.default.pretext"),
        callback_id: s.text("callback_id", "slack.default.callbackid"),
        actions: s
            .each("actions", action)
            .filter(|action| !action.text.is_empty() && (!action.url.is_empty() || !action.name.is_empty())),
        image_url: s.text("image_url", ""),
        thumb_url: s.text("thumb_url", ""),
        footer: escaped("footer", "slack.default.footer"),
    });

    let message = setting!(Message {
        channel: s.kept("channel", "").if_filled(),
        text: escaped("message_text", "").if_filled(),
        attachments: Setting::all(vec![attachment]),
        username: s.text("username", "slack.default.username").if_filled(),
        icon_emoji: s.text("icon_emoji", "slack.default.iconemoji").if_filled(),
        icon_url: s.text("icon_url", "slack.default.iconurl"),
        link_names: Setting::fixed(s.switch("link_names")).unless_plain(),
    });

    let follow_ups = FollowUps::read(s, &url);
    let service = Service { refusal, rules: rules(false), ..Service::new("slack", &url, &[&url, &token]) };
    service.sender(s, move |group| {
        Ok(Some(match &follow_ups {
            Some(follow_ups) => follow_ups.request(group, message.get(group), &url, &token),
            None => message.get(group).request(&url, &token),
        }))
    })
}

/// The URL and the token of an app, or a URL alone. The integration's own settings take precedence over `global`.
fn endpoint(s: &Settings<'_>) -> (String, String) {
    let has_authorization = s.own.value("http_config").is_some_and(|http| !http["authorization"].is_null());
    let inherits_token = s.own.filled("api_url").is_none() && !has_authorization;
    let app_url = s.url("app_url", "slack_app_url", APP_URL);
    match s.inherited("app_token", if inherits_token { "slack_app_token" } else { "" }) {
        Some(token) => {
            s.own.ignore("api_url", "messages with app_token go to app_url");
            s.ignore_credentials("the app token replaces it");
            (app_url, token)
        }
        None => {
            s.own.ignore("app_url", "it needs app_token");
            (s.url("api_url", "slack_api_url", ""), String::new())
        }
    }
}

/// The fields of an attachment. One without a value is left out.
pub(super) fn fields(s: &Settings<'_>, markup: Markup, are_short: bool) -> Setting<Vec<Field>> {
    let field = |field: &Settings<'_>| {
        field.warn_if_missing("value");
        setting!(Field {
            title: field.optional("title", "").escaped(markup, CHARS_MAX),
            value: field.optional("value", "").escaped(markup, CHARS_MAX).if_filled(),
            short: Setting::fixed(Some(field.own.flag("short").unwrap_or(are_short))),
        })
    };
    s.each("fields", field).filter(|field| field.value.is_some())
}

fn action(s: &Settings<'_>) -> Setting<Action> {
    s.own.required("type");
    s.own.required("text");

    let question = s.with(s.own.section("confirm"));
    let confirm = setting!(Confirmation {
        text: question.text("text", ""),
        title: question.text("title", ""),
        ok_text: question.text("ok_text", ""),
        dismiss_text: question.text("dismiss_text", ""),
    });

    // A link is not an interactive button.
    let is_link = s.own.filled("url").is_some();
    if is_link {
        s.own.ignore_all(&["name", "value", "confirm"], "a button with url is only a link");
    }
    let interactive = |key| s.text(key, "").map(move |text| if is_link { String::new() } else { text });
    setting!(Action {
        r#type: s.text("type", ""),
        text: s.text("text", ""),
        url: s.text("url", ""),
        style: s.text("style", ""),
        name: interactive("name"),
        value: interactive("value"),
        confirm: confirm
            .map(move |confirm| Some(confirm).filter(|confirm| !is_link && !confirm.text.is_empty())),
    })
}
