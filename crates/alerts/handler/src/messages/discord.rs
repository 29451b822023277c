//! Discord: a message with one embed, by a webhook. Discord refuses empty names, URLs and times.

use crate::charts::FILE_NAME;
use crate::markup::Markup;
use crate::web::Request;
use http_client::clip;
use model::Level;
use serde_json::{Value, json};
use template::MarkedText;

pub(crate) const TITLE_CHARS_MAX: usize = 256;
pub(crate) const DESCRIPTION_CHARS_MAX: usize = 4096;

payload! {
    struct Message {
        content: String,
        username: String,
        avatar_url: String,
        embeds: Vec<Embed>,
    }
}

payload! {
    struct Embed {
        color: Option<u32>,
        title: String,
        description: String,
        timestamp: Value,
    }
}

impl Message {
    pub fn request(&self, url: &str) -> Request {
        Request::json(url, &json!(self)).or_with_chart(embed_image)
    }
}

pub(crate) fn color(level: Level) -> u32 {
    match level {
        Level::Critical => 0xF9_5F53,
        Level::Warning => 0xF4_8D38,
        _ => 0x7A_65F2,
    }
}

/// Escapes count towards Discord's limits.
pub(crate) fn escaped(text: &MarkedText, chars_max: usize) -> String {
    clip(&Markup::Discord.escape(text, chars_max), chars_max)
}

fn embed_image(url: &str, mut body: Value, png: &[u8]) -> Option<Request> {
    body.pointer_mut("/embeds/0")?["image"] = json!({ "url": format!("attachment://{FILE_NAME}") });
    Some(Request::multipart(url, &json!({ "payload_json": body }), "files[0]", png))
}
