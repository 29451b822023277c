//! VictorOps, now Splunk On-Call: a message about an entity, through its REST endpoint.

use crate::DeliveryError;
use crate::error::FAILED;
use crate::web::{Request, below, error_message};
use model::Level;
use serde_json::{Map, Value, json};

pub(crate) const ID_CHARS_MAX: usize = 512;
pub(crate) const MESSAGE_CHARS_MAX: usize = 20_480;

payload! {
    struct Message {
        message_type: String,
        entity_id: String,
        entity_display_name: String,
        state_message: Option<String>,
        timestamp: Option<i64>,
        monitoring_tool: String,
        #[serde(flatten)]
        custom_fields: Map<String, Value>,
    }
}

impl Message {
    pub fn request(&self, url: &str, api_key: &str, routing_key: &str) -> Result<Request, DeliveryError> {
        Ok(Request::json(below(url, &[api_key, routing_key])?, &json!(self)))
    }
}

pub(crate) fn message_type(level: Level) -> &'static str {
    if level == Level::Ok { "RECOVERY" } else { level.name() }
}

pub(crate) fn refusal(response: &Value) -> Option<DeliveryError> {
    let failed = response.get("result").and_then(Value::as_str) == Some("failure");
    failed.then(|| DeliveryError::permanent(FAILED, error_message(response, response.to_string().as_bytes())))
}
