//! The definition of a handler on a topic.

use crate::DefinitionError;
use model::Name;
use serde::{Deserialize, Serialize};

/// The options of a handler as the user gave them.
pub type Options = serde_json::Map<String, serde_json::Value>;

/// Reads a whole number. JSON of other programs may write it as a float, such as `1e10`.
pub fn integer(value: &serde_json::Value) -> Option<i64> {
    value.as_i64().or_else(|| value.as_f64().map(|float| float as i64))
}

/// The definition of a topic handler, from the API, the load directory, or an alert node (`.log('/tmp/x')`). It
/// does not name its topic.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HandlerSpec {
    /// Unique on its topic.
    pub id: Name,
    /// Such as `log` or `post`.
    pub kind: Name,
    /// Checked by the `handler` crate, which knows the kinds.
    #[serde(with = "json_text")]
    pub options: Options,
    /// A lambda expression that an event must satisfy; empty for every event.
    pub matching: String,
}

impl HandlerSpec {
    /// A handler for every event.
    pub fn new(id: &str, kind: &str, options: Options) -> HandlerSpec {
        HandlerSpec { id: id.into(), kind: kind.into(), options, matching: String::new() }
    }

    /// Approximate bytes of the definition.
    pub fn bytes(&self) -> usize {
        let options = self.options.iter().map(|(name, value)| name.len() + json_bytes(value));
        self.id.len() + self.kind.len() + self.matching.len() + options.sum::<usize>()
    }
}

/// Levels of nesting in stored JSON. Readers refuse more than 128, and stored JSON must be readable.
const NESTING_MAX: usize = 64;

/// Approximate bytes of stored JSON.
const BYTES_MAX: usize = 1 << 20;

/// Checks that JSON from outside is neither too large nor too deeply nested to be stored.
pub fn check_bounds(value: &serde_json::Value) -> Result<(), DefinitionError> {
    let mut left = BYTES_MAX;
    weigh(value, 0, &mut left).map_err(DefinitionError::Options)
}

/// Approximate bytes of JSON that was checked when it came.
pub fn json_bytes(value: &serde_json::Value) -> usize {
    let mut left = usize::MAX;
    // Cannot fail for what has passed the check.
    let _ = weigh(value, 0, &mut left);
    usize::MAX - left
}

fn weigh(value: &serde_json::Value, depth: usize, left: &mut usize) -> Result<(), String> {
    use serde_json::Value::{Array, Object, String};

    if depth > NESTING_MAX {
        return Err(format!("the JSON nests more than {NESTING_MAX} levels deep"));
    }

    let mut take = |bytes: usize| {
        *left =
            left.checked_sub(bytes).ok_or_else(|| format!("the JSON is longer than {BYTES_MAX} bytes"))?;
        Ok(())
    };

    match value {
        String(text) => take(text.len() + 2),
        Array(items) => {
            take(items.len() + 2)?;
            items.iter().try_for_each(|item| weigh(item, depth + 1, left))
        }
        Object(members) => {
            take(members.keys().map(|key| key.len() + 4).sum::<usize>() + 2)?;
            members.values().try_for_each(|value| weigh(value, depth + 1, left))
        }
        _ => take(4),
    }
}

/// Stores options as text inside binary records, because the binary encoding does not describe the types of values.
mod json_text {
    use super::Options;
    use serde::{Deserialize, Deserializer, Serializer, de, ser};

    pub(super) fn serialize<S: Serializer>(options: &Options, serializer: S) -> Result<S::Ok, S::Error> {
        let text = serde_json::to_string(options).map_err(ser::Error::custom)?;
        serializer.serialize_str(&text)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Options, D::Error> {
        let text = String::deserialize(deserializer)?;
        serde_json::from_str(&text).map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn bounds() {
        let nested = |depth| (0..depth).fold(json!(1), |value, _| json!([value]));
        assert_eq!(check_bounds(&nested(NESTING_MAX)), Ok(()));
        assert!(check_bounds(&nested(NESTING_MAX + 1)).is_err());
        assert!(check_bounds(&json!({"a": nested(NESTING_MAX)})).is_err());
        assert!(check_bounds(&json!({"a": "x".repeat(BYTES_MAX / 2), "b": 1})).is_ok());
        for value in [json!("x".repeat(BYTES_MAX)), Value::Array(vec![json!(1); BYTES_MAX / 4])] {
            let error = check_bounds(&value).expect_err("too long").to_string();
            assert!(error.contains("longer than 1048576 bytes"), "{error}");
        }
    }
}
