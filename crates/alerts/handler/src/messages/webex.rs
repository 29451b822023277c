//! Webex: a message from a bot to a room.

use crate::markup::Markup;
use crate::web::Request;
use serde_json::json;
use template::MarkedText;

pub(crate) const MESSAGE_BYTES_MAX: usize = 7439;

pub(crate) struct Message {
    pub room_id: String,
    pub text: String,
    pub markup: Markup,
}

impl Message {
    pub fn request(&self, url: &str, token: &str) -> Request {
        let field = if self.markup == Markup::Plain { "text" } else { "markdown" };
        let request = Request::json(url, &json!({ "roomId": self.room_id, field: self.text })).bearer(token);
        request.or_with_chart(|url, body, png| Some(Request::multipart(url, &body, "files", png)))
    }
}

pub(crate) fn markup(is_plain: bool) -> Markup {
    if is_plain { Markup::Plain } else { Markup::AdaptiveCard }
}

pub(crate) fn escaped(markup: Markup, text: &MarkedText, bytes_max: usize) -> String {
    alert_types::clip(&markup.escape(text, bytes_max), bytes_max).to_owned()
}
