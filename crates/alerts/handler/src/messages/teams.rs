//! Microsoft Teams: an Adaptive Card, by the webhook of a workflow.

use crate::links::LABEL;
use crate::markup::Markup;
use crate::web::Request;
use http_client::clip;
use model::Level;
use serde_json::json;
use template::MarkedText;

/// Teams limits a card to 28 KB of UTF-16, and a flow fails silently on a larger one.
const TEXT_CHARS_MAX: usize = 10_000;

#[derive(Default)]
pub(crate) struct Card {
    pub title: String,
    pub text: String,
    /// Decides the color of the title.
    pub level: Level,
    /// The text of the toast.
    pub summary: String,
    /// The target of a button.
    pub page: Option<String>,
}

impl Card {
    pub fn request(&self, url: &str) -> Request {
        let color = match self.level {
            Level::Critical => "Attention",
            Level::Warning => "Warning",
            _ => "Good",
        };

        let title = json!({
            "type": "TextBlock", "text": self.title, "weight": "Bolder", "size": "Medium", "style": "heading",
            "color": color, "wrap": true,
        });

        let mut content = json!({
            "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
            "type": "AdaptiveCard",
            "version": "1.2",
            "body": [title, { "type": "TextBlock", "text": self.text, "wrap": true }],
            "msteams": { "width": "full" },
        });

        if let Some(url) = &self.page {
            content["actions"] = json!([{ "type": "Action.OpenUrl", "title": LABEL, "url": url }]);
        }

        let attachment =
            json!({ "contentType": "application/vnd.microsoft.card.adaptive", "content": content });
        let mut body = json!({ "type": "message", "attachments": [attachment] });
        if !self.summary.is_empty() {
            body["summary"] = self.summary.as_str().into();
        }

        Request::json(url, &body)
    }
}

/// Escapes count towards the size of a card.
pub(crate) fn escaped(markup: Markup, text: &MarkedText) -> String {
    clip(&markup.escape(text, TEXT_CHARS_MAX), TEXT_CHARS_MAX)
}

/// Preserves line breaks. A card joins adjacent lines, except for those of a list.
pub(crate) fn paragraphs(text: &str) -> String {
    let mut out = String::new();
    let mut previous = None;
    for line in text.split('\n') {
        let is_separate = line.is_empty() || line.starts_with("- ") || previous == Some("");
        if previous.is_some() {
            out.push_str(if is_separate { "\n" } else { "\n\n" });
        }
        out.push_str(line);
        previous = Some(line);
    }
    clip(&out, TEXT_CHARS_MAX)
}
