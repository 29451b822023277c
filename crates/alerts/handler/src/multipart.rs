//! `multipart/form-data` (RFC 7578) with text fields and a chart.

use crate::charts::{FILE_NAME, MEDIA_TYPE};
use serde_json::Value;

/// Returns the content type and the body. Values in `fields` that are not strings are written as JSON.
pub(crate) fn encode(fields: &Value, file_field: &str, png: &[u8]) -> (String, Vec<u8>) {
    // Derived from the content, so that the content does not contain it.
    let hash = xxhash_rust::xxh3::xxh3_128(&[fields.to_string().as_bytes(), png].concat());
    let boundary = format!("farad-{hash:032x}");
    let head = |name: &str| format!("--{boundary}\r\nContent-Disposition: form-data; name=\"{name}\"");

    let mut text = String::new();
    for (name, value) in fields.as_object().into_iter().flatten() {
        text += &format!("{}\r\n\r\n{}\r\n", head(name), field_text(value));
    }

    text += &format!("{}; filename=\"{FILE_NAME}\"\r\nContent-Type: {MEDIA_TYPE}\r\n\r\n", head(file_field));
    let body = [text.as_bytes(), png, format!("\r\n--{boundary}--\r\n").as_bytes()].concat();
    (format!("multipart/form-data; boundary={boundary}"), body)
}

pub(crate) fn field_text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
