//! Slack: a message with an attachment, by an incoming webhook or `chat.postMessage`.

use crate::error::FAILED;
use crate::web::{Request, Rules};
use crate::{DeliveryError, FailureCause};
use serde_json::{Value, json};

/// Slack truncates longer messages.
pub(crate) const CHARS_MAX: usize = 40_000;

const CONTENT_ERRORS: [&str; 4] =
    ["msg_too_long", "no_text", "invalid_attachments", "attachment_payload_limit_exceeded"];
const CHANNEL_ERRORS: [&str; 4] =
    ["channel_not_found", "channel_is_archived", "is_archived", "not_in_channel"];

/// Why Slack has refused a message.
#[derive(PartialEq)]
pub(crate) enum Refusal {
    /// The channel does not exist, is archived, or does not include the app.
    Channel,
    Other,
}

impl Refusal {
    /// Finds Slack's error code in [`crate::Retry::refusal`], which members exchange as a string.
    pub fn classify(refusal: &str) -> Refusal {
        if CHANNEL_ERRORS.iter().any(|code| refusal.contains(code)) {
            Refusal::Channel
        } else {
            Refusal::Other
        }
    }
}

payload! {
    struct Message {
        channel: Option<String>,
        text: Option<String>,
        attachments: Vec<Attachment>,
        username: Option<String>,
        icon_emoji: Option<String>,
        icon_url: String,
        link_names: bool,
        /// The message that this one replaces.
        ts: String,
        /// The message that this one replies to.
        thread_ts: String,
    }
}

payload! {
    /// Mattermost and Rocket.Chat have adopted it.
    struct Attachment {
        fallback: Option<String>,
        color: String,
        text: Option<String>,
        mrkdwn_in: Option<Vec<String>>,
        fields: Vec<Field>,
        title: String,
        title_link: String,
        pretext: String,
        callback_id: String,
        actions: Vec<Action>,
        author_name: String,
        author_link: String,
        author_icon: String,
        image_url: String,
        thumb_url: String,
        footer: String,
        footer_icon: String,
    }
}

payload! {
    struct Field {
        title: String,
        value: Option<String>,
        short: Option<bool>,
    }
}

payload! {
    struct Action {
        r#type: String,
        text: String,
        url: String,
        style: String,
        name: String,
        value: String,
        confirm: Option<Confirmation>,
        /// Only in Rocket.Chat.
        msg: String,
    }
}

payload! {
    struct Confirmation {
        text: String,
        title: String,
        ok_text: String,
        dismiss_text: String,
    }
}

impl Message {
    pub fn request(&self, url: &str, token: &str) -> Request {
        Request::json(url, &json!(self)).bearer(token)
    }
}

/// `has_other_channel`: the fallback would go to another channel.
pub(crate) fn rules(has_other_channel: bool) -> Rules {
    let revise = move |_: u16, _: &Value, error: &mut DeliveryError| {
        let code = error.error.as_str();
        if CONTENT_ERRORS.contains(&code) || (has_other_channel && CHANNEL_ERRORS.contains(&code)) {
            error.cause = FailureCause::Content;
        }
    };
    Rules { revise: Box::new(revise), ..Rules::default() }
}

/// `chat.postMessage` responds with 200 even after an error.
pub(crate) fn refusal(response: &Value) -> Option<DeliveryError> {
    if response.get("ok") != Some(&Value::Bool(false)) {
        return None;
    }
    let error = response.get("error").and_then(Value::as_str).unwrap_or("unknown error");
    let transient = ["ratelimited", "rate_limited", "internal_error", "fatal_error", "service_unavailable"];
    let cause = if error.starts_with("rate") { FailureCause::RateLimit } else { FailureCause::Other };
    Some(DeliveryError {
        retryable: transient.contains(&error),
        cause,
        ..DeliveryError::permanent(FAILED, error)
    })
}
