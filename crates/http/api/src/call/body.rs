//! Reads the whole body of a request, within the limits on its length and memory.

use super::Call;
use crate::body::{drain, next, too_large, without_memory};
use crate::error::ApiError;
use crate::go_json;
use crate::reply::Reply;
use http::header::CONTENT_LENGTH;
use limits::budget::BudgetError;
use serde::de::{Deserialize, DeserializeOwned};
use serde_json::Value;

const JSON_BYTES_MAX: usize = 16 << 20;

/// Limits the values in a JSON body, because each takes many times the memory of its text.
const JSON_VALUES_MAX: usize = 200_000;

impl Call {
    /// The `Content-Length` header.
    pub fn content_length(&self) -> Option<u64> {
        self.header(CONTENT_LENGTH).parse().ok()
    }

    /// Reads a JSON body. As in Go, anything after the first value is ignored. `Ok(Err(_))` means that the body
    /// is not valid JSON.
    pub async fn read_json(&mut self) -> Result<Result<Value, serde_json::Error>, Reply> {
        let bytes = self.read_bytes().await?;
        Ok(Value::deserialize(&mut serde_json::Deserializer::from_slice(&bytes)))
    }

    /// Does the same, and responds to invalid JSON with the position and the cause.
    async fn read_valid_json(&mut self) -> Result<Value, Reply> {
        let bytes = self.read_bytes().await?;
        Value::deserialize(&mut serde_json::Deserializer::from_slice(&bytes))
            .map_err(|error| ApiError::InvalidJson(files::json::explain(&bytes, &error).to_string()).into())
    }

    /// Reads a JSON object, or null.
    pub async fn read_object(&mut self) -> Result<Value, Reply> {
        let body = self.read_valid_json().await?;
        if body.is_object() || body.is_null() {
            Ok(body)
        } else {
            Err(ApiError::InvalidJson("the body must be an object".to_owned()).into())
        }
    }

    /// Reads one of the request types of `api_types`.
    pub async fn read<T: DeserializeOwned>(&mut self) -> Result<T, Reply> {
        Ok(go_json::parse(&self.read_valid_json().await?)?)
    }

    /// Reads a body as UTF-8, bounded in its length and in its number of JSON values.
    pub async fn read_bytes(&mut self) -> Result<Vec<u8>, Reply> {
        let text = files::decode(&self.read_body(JSON_BYTES_MAX).await?);
        let bytes =
            text.map_err(|error| Reply::bad_request(&format!("cannot read the body: {error}")))?.into_bytes();
        if values(&bytes) > JSON_VALUES_MAX {
            return Err(too_large(&format!("the body has more than {JSON_VALUES_MAX} JSON values")));
        }
        Ok(bytes)
    }

    /// The longest body that is read as a whole, at most `max`.
    pub fn body_length_max(&self, max: usize) -> usize {
        match usize::try_from(self.server.settings.max_body_bytes) {
            Ok(set) if set > 0 => set.min(max),
            _ => max,
        }
    }

    /// Reads a body of up to `max` bytes.
    pub async fn read_body(&mut self, max: usize) -> Result<Vec<u8>, Reply> {
        let max = self.body_length_max(max);
        let mut bytes = Vec::new();
        loop {
            match next(&mut self.body, self.server.settings.timeouts.request_body).await {
                Ok(Some(chunk)) if !self.memory.grow(chunk.len()) => {
                    let shortage = self.memory.exhausted_error(chunk.len());
                    self.memory.release();
                    if let BudgetError::TooLarge { .. } = shortage {
                        drain(&mut self.body).await;
                    }
                    return Err(without_memory(shortage, Reply::error).closing());
                }
                Ok(Some(chunk)) if bytes.len() + chunk.len() <= max => bytes.extend_from_slice(&chunk),
                Ok(Some(_)) => {
                    drain(&mut self.body).await;
                    return Err(too_large(&format!("the body is longer than {max} bytes")).closing());
                }
                Ok(None) => return Ok(bytes),
                Err(unreadable) => {
                    let (status, text) = unreadable.status_and_message();
                    return Err(Reply::error(status, &text).closing());
                }
            }
        }
    }
}

/// The approximate number of values in a JSON text.
fn values(text: &[u8]) -> usize {
    let mut values = 0;
    let mut quoted = false;
    let mut bytes = text.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => quoted = !quoted,
            b'\\' if quoted => drop(bytes.next()),
            b',' | b'[' | b'{' if !quoted => values += 1,
            _ => {}
        }
    }
    values
}

#[cfg(test)]
mod tests {
    use super::values;

    #[test]
    fn values_are_counted_outside_of_strings() {
        for (text, expected) in [
            ("", 0),
            ("[1,2,[3]]", 4),
            (r#"{"a":"1,2,[3]","b":"\",\\"}"#, 2),
            (r#"{"script":"from().groupBy('a', 'b')"}"#, 1),
            (r#""\"#, 0),
        ] {
            assert_eq!(values(text.as_bytes()), expected, "{text}");
        }
    }
}
