//! Opsgenie: an alert, in version 2 of its API. Its alias identifies it.

use crate::DeliveryError;
use crate::web::{Request, below, short_id};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE;
use model::Level;
use serde_json::{Map, Value, json};

pub(crate) const MESSAGE_CHARS_MAX: usize = 130;
pub(crate) const DESCRIPTION_CHARS_MAX: usize = 15_000;
pub(crate) const NOTE_CHARS_MAX: usize = 25_000;

/// Base64 makes them the 512 characters that an alias may have.
const ID_BYTES_MAX: usize = 384;

payload! {
    struct Alert {
        entity: String,
        alias: String,
        message: String,
        priority: String,
        responders: Vec<Responder>,
        description: String,
        details: Map<String, Value>,
        source: String,
        tags: Vec<String>,
        note: String,
        actions: Vec<String>,
    }
}

payload! {
    struct Responder {
        id: String,
        name: String,
        username: String,
        r#type: String,
    }
}

payload! {
    /// The body of an action on an existing alert.
    struct Remark {
        note: String,
        source: String,
    }
}

pub(crate) struct Api<'a> {
    /// Up to `/v2/alerts`.
    pub url: &'a str,
    pub key: &'a str,
}

impl Api<'_> {
    /// While the alert is open, this only increments its count.
    pub fn create(&self, alert: &Alert) -> Request {
        self.authorized(Request::json(self.url, &json!(alert)))
    }

    /// `action` is `close`, `acknowledge` or `notes`.
    pub fn act(&self, alias: &str, action: &str, remark: &Remark) -> Result<Request, DeliveryError> {
        Ok(self.authorized(Request::json(self.existing(alias, action)?, &json!(remark))))
    }

    pub fn update(&self, alias: &str, field: &str, value: &str) -> Result<Request, DeliveryError> {
        Ok(self.authorized(Request::update(self.existing(alias, field)?, &json!({ field: value }))))
    }

    fn existing(&self, alias: &str, part: &str) -> Result<String, DeliveryError> {
        Ok(below(self.url, &[alias, part])? + "?identifierType=alias")
    }

    fn authorized(&self, request: Request) -> Request {
        request.header("Authorization", format!("GenieKey {}", self.key))
    }
}

/// Kapacitor's alias for an ID.
pub(crate) fn alias(id: &str) -> String {
    URL_SAFE.encode(bounded(id))
}

pub(crate) fn bounded(id: &str) -> String {
    // A character has up to four bytes.
    if id.len() <= ID_BYTES_MAX { id.to_owned() } else { short_id(id, ID_BYTES_MAX / 4) }
}

pub(crate) fn priority(level: Level) -> &'static str {
    match level {
        Level::Critical => "P1",
        Level::Warning => "P3",
        Level::Ok | Level::Info => "P5",
    }
}
