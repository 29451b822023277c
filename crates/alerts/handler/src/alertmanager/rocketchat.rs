//! `rocketchat_configs`: a message by the REST API.

use super::http::Service;
use super::setting::{CHARS_MAX, Setting};
use super::settings::Settings;
use super::{Sender, slack};
use crate::DeliveryError;
use crate::error::FAILED;
use crate::markup::Markup;
use crate::messages::payload;
use crate::messages::slack::{Action, Attachment};
use crate::web::{Request, below, error_message};
use serde_json::{Value, json};

const TITLE_CHARS_MAX: usize = 1024;

payload! {
    struct Message {
        channel: String,
        text: String,
        emoji: String,
        avatar: String,
        attachments: Vec<Attachment>,
    }
}

pub(super) fn read(s: &Settings<'_>) -> Sender {
    s.own.ignore("link_names", "Rocket.Chat has no such option");
    let url = s.url("api_url", "rocketchat_api_url", "https://open.rocket.chat/");
    let token = s.required("token", "rocketchat_token");
    let user = s.required("token_id", "rocketchat_token_id");

    let attachment = setting!(Attachment {
        color: s.kept("color", "farad.rocketchat.color"),
        text: s.body("text", "rocketchat.default.text").escaped(Markup::Chat, CHARS_MAX).if_filled(),
        fields: slack::fields(s, Markup::Chat, s.switch("short_fields")),
        title: s.optional("title", "rocketchat.default.title").escaped(Markup::Plain, TITLE_CHARS_MAX),
        title_link: s.text("title_link", "rocketchat.default.titlelink"),
        actions: s.each("actions", button).filter(|button| !(button.url.is_empty() && button.msg.is_empty())),
        image_url: s.text("image_url", ""),
        thumb_url: s.text("thumb_url", ""),
    });

    let message = setting!(Message {
        channel: s.kept("channel", ""),
        text: s.optional("message_text", "").escaped(Markup::Chat, CHARS_MAX),
        emoji: s.text("emoji", "rocketchat.default.emoji"),
        avatar: s.text("icon_url", "rocketchat.default.iconurl"),
        attachments: Setting::all(vec![attachment]),
    });

    Service { refusal, ..Service::new("slack", &url, &[&token]) }.sender(s, move |group| {
        let request =
            Request::json(below(&url, &["api", "v1", "chat.postMessage"])?, &json!(message.get(group)));
        Ok(Some(request.header("X-Auth-Token", token.clone()).header("X-User-Id", user.clone())))
    })
}

fn button(s: &Settings<'_>) -> Setting<Action> {
    s.choice("type", &["button"]);
    for key in ["imageurl", "iswebview", "webviewheightratio", "msginchatwindow", "msgprocessingtype"] {
        s.own.ignore(key, "Alertmanager does not send it either");
    }

    setting!(Action {
        r#type: Setting::fixed("button".to_owned()),
        text: s.text("text", ""),
        url: s.text("url", ""),
        msg: s.text("msg", ""),
    })
}

fn refusal(response: &Value) -> Option<DeliveryError> {
    (response["success"] == false)
        .then(|| DeliveryError::permanent(FAILED, error_message(response, b"no success")))
}
