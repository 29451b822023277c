//! Telegram: a message by the bot API.

use crate::DeliveryError;
use crate::error::FAILED;
use crate::http::rejected;
use crate::markup::Markup;
use crate::web::{Request, error_message};
use reqwest::StatusCode;
use serde_json::{Value, json};
use template::MarkedText;

/// The longest message that Telegram accepts.
pub(crate) const CHARS_MAX: usize = 4096;
/// The longest HTML that Telegram parses.
const HTML_BYTES_MAX: usize = 32 << 10;
/// The longest caption of a photo, in UTF-16 code units.
const CAPTION_UNITS_MAX: usize = 1024;

payload! {
    struct Message {
        chat_id: String,
        message_thread_id: Option<i64>,
        text: String,
        parse_mode: String,
        disable_web_page_preview: bool,
        disable_notification: bool,
    }
}

impl Message {
    /// `url` ends with the bot's token.
    pub fn request(&self, url: &str) -> Request {
        Request::json(format!("{url}/sendMessage"), &json!(self)).or_with_chart(send_photo)
    }
}

/// A proxy may pass on Telegram's error with the status 200.
pub(crate) fn refusal(response: &Value) -> Option<DeliveryError> {
    if response["ok"] != false {
        return None;
    }
    let code = response["error_code"].as_u64().and_then(|code| u16::try_from(code).ok());
    let status = code.and_then(|code| StatusCode::from_u16(code).ok()).unwrap_or(StatusCode::BAD_GATEWAY);
    Some(rejected(status, FAILED, error_message(response, b"unknown error")))
}

pub(crate) fn markup(parse_mode: &str) -> Option<Markup> {
    match parse_mode.to_lowercase().as_str() {
        "" => Some(Markup::Plain),
        "markdown" => Some(Markup::TelegramMarkdown),
        "markdownv2" => Some(Markup::TelegramMarkdownV2),
        "html" => Some(Markup::Html),
        _ => None,
    }
}

/// Escapes a message, and shortens it if Telegram would refuse it. The tags of HTML, and so the targets of links, do not count.
pub(crate) fn fitted(markup: Markup, message: &MarkedText) -> String {
    if markup == Markup::Html && message.text().len() <= HTML_BYTES_MAX {
        let html = markup.escape(message, HTML_BYTES_MAX);
        if html.len() <= HTML_BYTES_MAX && chars_outside_tags(&html) <= CHARS_MAX {
            return html;
        }
    }
    markup.escape(message, CHARS_MAX)
}

fn chars_outside_tags(html: &str) -> usize {
    let mut parts = html.split('<');
    let beginning = parts.next();
    let after_tags = parts.map(|part| part.split_once('>').map_or(part, |(_, text)| text));
    beginning.into_iter().chain(after_tags).map(|text| text.chars().count()).sum()
}

/// A message that is too long for a caption is sent whole, without the chart.
fn send_photo(url: &str, mut body: Value, png: &[u8]) -> Option<Request> {
    let fields = body.as_object_mut()?;
    let text = fields.remove("text")?;
    if text.as_str()?.encode_utf16().count() > CAPTION_UNITS_MAX {
        return None;
    }
    fields.insert("caption".to_owned(), text);
    fields.remove("disable_web_page_preview");
    Some(Request::multipart(format!("{}sendPhoto", url.strip_suffix("sendMessage")?), &body, "photo", png))
}
