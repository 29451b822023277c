//! Fills a request type from JSON as Go does: the case of names does not matter, and null counts as missing.

use super::member;
use crate::error::ApiError;
use serde::de::value::{MapDeserializer, SeqDeserializer};
use serde::de::{DeserializeOwned, Deserializer, IntoDeserializer, Visitor};
use serde_json::Value;

/// Unknown members are ignored.
pub fn parse<T: DeserializeOwned>(body: &Value) -> Result<T, ApiError> {
    T::deserialize(Member::new("the body", body))
}

/// As [`parse`], but strings keep a byte order mark, and the error has no prefix.
pub fn parse_verbatim<T: DeserializeOwned>(body: &Value) -> Result<T, String> {
    let body = Member { name: "the body", value: body, is_verbatim: true };
    T::deserialize(body).map_err(ApiError::without_prefix)
}

/// One string of an object; empty if it is missing.
pub fn text(object: &Value, name: &str) -> Result<String, ApiError> {
    let given = member(object, name).filter(|value| !value.is_null());
    given.map_or(Ok(String::new()), |value| serde::Deserialize::deserialize(Member::new(name, value)))
}

impl serde::de::Error for ApiError {
    fn custom<T: std::fmt::Display>(message: T) -> ApiError {
        ApiError::InvalidJson(message.to_string())
    }
}

struct Member<'v> {
    name: &'v str,
    value: &'v Value,
    is_verbatim: bool,
}

impl<'v> Member<'v> {
    fn new(name: &'v str, value: &'v Value) -> Self {
        Member { name, value, is_verbatim: false }
    }

    fn must_be(&self, what: &str) -> ApiError {
        ApiError::InvalidJson(format!("{} must be {what}", self.name))
    }

    fn invalid_list(&self) -> ApiError {
        match self.name {
            "dbrps" => self.must_be(r#"a list such as [{"db": "telegraf", "rp": "autogen"}]"#),
            "permissions" => ApiError::invalid(r#"permissions must be a list, such as ["api"]"#),
            name => ApiError::Invalid(format!("{name} must be a list of strings")),
        }
    }
}

impl<'v> IntoDeserializer<'v, ApiError> for Member<'v> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl<'v> Deserializer<'v> for Member<'v> {
    type Error = ApiError;

    fn deserialize_any<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value, ApiError> {
        self.value.deserialize_any(visitor).map_err(serde::de::Error::custom)
    }

    fn deserialize_option<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value, ApiError> {
        visitor.visit_some(self)
    }

    fn deserialize_bool<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value, ApiError> {
        let invalid = || ApiError::Invalid(format!("{} must be true or false", self.name));
        visitor.visit_bool(self.value.as_bool().ok_or_else(invalid)?)
    }

    fn deserialize_u32<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value, ApiError> {
        let number = self.value.as_u64().and_then(|number| u32::try_from(number).ok());
        visitor.visit_u32(number.ok_or_else(|| self.must_be("an integer"))?)
    }

    fn deserialize_string<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value, ApiError> {
        let text = self.value.as_str().ok_or_else(|| self.must_be("a string"))?;
        // Other clients pass on the byte order mark of a script's file.
        visitor.visit_str(if self.is_verbatim { text } else { text.trim_start_matches('\u{feff}') })
    }

    fn deserialize_seq<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value, ApiError> {
        let items = self.value.as_array().ok_or_else(|| self.invalid_list())?;
        // An error within an object names its member.
        let has_objects = self.name == "dbrps" && items.iter().all(|item| item.is_object() || item.is_null());
        let items = items.iter().map(|value| Member { value, ..self });
        let list = visitor.visit_seq(SeqDeserializer::new(items));
        list.map_err(|error| if has_objects { error } else { self.invalid_list() })
    }

    fn deserialize_enum<V: Visitor<'v>>(
        self,
        _: &'static str,
        words: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ApiError> {
        let Some(&word) = words.iter().find(|word| self.value == **word) else {
            let words: Vec<String> = words.iter().map(|word| format!("{word:?}")).collect();
            return Err(self.must_be(&words.join(" or ")));
        };
        visitor.visit_enum(word.into_deserializer())
    }

    fn deserialize_struct<V: Visitor<'v>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ApiError> {
        if !self.value.is_object() && !self.value.is_null() {
            return Err(self.must_be("an object"));
        }
        let given = fields.iter().filter_map(|&name| {
            let value = member(self.value, name).filter(|value| !value.is_null())?;
            Some((name, Member { name, value, ..self }))
        });
        visitor.visit_map(MapDeserializer::new(given))
    }

    serde::forward_to_deserialize_any! {
        <V: Visitor<'v>>
        i8 i16 i32 i64 u8 u16 u64 f32 f64 char str bytes byte_buf unit unit_struct newtype_struct tuple tuple_struct map
        identifier ignored_any
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use api_types::{Acknowledgement, FluxTaskChange, NewReplay, NewTask};
    use serde_json::json;

    #[test]
    fn names_have_any_case_and_null_is_missing() {
        let body =
            json!({"ID": "a", "script": null, "DBRPs": [{"DB": "d"}, null], "status": "enabled", "other": 1});
        let task: NewTask = parse(&body).expect("a valid request");
        assert_eq!((&*task.id, &*task.script, task.dbrps.len()), ("a", "", 2));
        assert!(task.status.is_some() && task.r#type.is_none());
        assert!(!parse::<Acknowledgement>(&json!({"undo": "yes"})).expect("a valid request").undo);
    }

    #[test]
    fn verbatim() {
        let body = json!({"flux": "\u{feff}a", "description": 1, "retry": 2});
        let change: FluxTaskChange = parse_verbatim(&body).expect("a valid request");
        assert_eq!(
            (change.flux.as_deref(), change.description, change.retry),
            (Some("\u{feff}a"), None, Some(2))
        );
        let error = parse_verbatim::<FluxTaskChange>(&json!({"retry": -1})).err();
        assert_eq!(error.as_deref(), Some("retry must be an integer"));
    }

    #[test]
    fn errors_name_the_member() {
        fn error<T: DeserializeOwned>(body: &Value) -> String {
            parse::<T>(body).err().map_or_default(|error| error.to_string())
        }

        for (found, expected) in [
            (error::<NewTask>(&json!([])), "invalid JSON: the body must be an object"),
            (error::<NewTask>(&json!({"template-id": 1})), "invalid JSON: template-id must be a string"),
            (error::<NewTask>(&json!({"type": ""})), r#"invalid JSON: type must be "stream" or "batch""#),
            (error::<Acknowledgement>(&json!({"matchers": [1]})), "matchers must be a list of strings"),
            (error::<NewReplay>(&json!({"execute": 1})), "execute must be true or false"),
        ] {
            assert_eq!(found, expected);
        }
    }
}
