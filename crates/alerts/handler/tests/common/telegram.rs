//! A fake of Telegram's `sendMessage`, with the markup rules of the Bot API.

use super::Request;
use serde_json::json;
use test_support::http::Response;

pub fn respond(request: &Request) -> Response {
    match displayed(request) {
        Ok(_) => Response::new(200, &[], r#"{"ok":true}"#),
        Err(why) => {
            let body =
                json!({ "ok": false, "error_code": 400, "description": format!("Bad Request: {why}") });
            Response::new(400, &[], body.to_string())
        }
    }
}

/// The text that the chat shows.
pub fn displayed(request: &Request) -> Result<String, &'static str> {
    let body = request.json();
    let text = body["text"].as_str().unwrap_or_default();
    let parsed = match body["parse_mode"].as_str() {
        Some("Markdown") => markdown(text),
        Some("MarkdownV2") => markdown_v2(text),
        Some("HTML") => html(text),
        _ => Some(text.to_owned()),
    };
    let text = parsed.ok_or("can't parse entities")?;

    match text.trim().chars().count() {
        0 => Err("message text is empty"),
        4097.. => Err("message is too long"),
        _ => Ok(text),
    }
}

/// Entities do not nest, and escapes work only outside of them.
fn markdown(text: &str) -> Option<String> {
    let mut out = String::new();
    let mut open = None;
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        match (open, c) {
            (None, '\\') => out.push(chars.next_if(|next| "_*`[".contains(*next)).unwrap_or(c)),
            (None, '_' | '*' | '`') => open = Some(c),
            (None, '[') => open = Some(']'),
            _ if open == Some(c) => open = None,
            _ => out.push(c),
        }
    }

    open.is_none().then_some(out)
}

/// Without links, quotes and the special rules for code.
fn markdown_v2(text: &str) -> Option<String> {
    let mut out = String::new();
    let mut open = Vec::new();
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        match c {
            '\\' => out.push(chars.next()?),
            _ if open.last() == Some(&c) => open.truncate(open.len() - 1),
            '_' | '*' | '~' | '`' => open.push(c),
            _ if "[]()>#+-=|{}.!".contains(c) => return None,
            _ => out.push(c),
        }
    }

    open.is_empty().then_some(out)
}

fn html(text: &str) -> Option<String> {
    let mut pieces = text.split('<');
    let mut out = pieces.next()?.to_owned();
    let mut open = Vec::new();
    for piece in pieces {
        let (tag, rest) = piece.split_once('>')?;
        match tag.strip_prefix('/') {
            Some(name) if open.pop() == Some(name) => {}
            None if ["b", "i", "u", "s", "code", "pre"].contains(&tag) => open.push(tag),
            _ => return None,
        }
        out.push_str(rest);
    }

    open.is_empty().then(|| out.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&"))
}
