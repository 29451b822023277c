//! A setting that is one URL, or a list with one for each replica.

use toml::Value;
use toml::de::DeValue;

use crate::scalars::{Plain, ValueError};

/// An environment variable separates the URLs by spaces, because a URL may have commas.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Urls(pub Vec<String>);

impl Plain for Urls {
    const WANTED: &'static str = "a string or a list of strings";

    fn plain_zero() -> Self {
        Urls::default()
    }

    fn from_toml(value: &DeValue<'_>) -> Result<Option<Self>, ValueError> {
        let urls: Option<Vec<&str>> = match value {
            DeValue::Array(items) => items.iter().map(|item| item.get_ref().as_str()).collect(),
            _ => value.as_str().map(|url| vec![url]),
        };
        let urls = urls.ok_or(ValueError::WrongType)?.into_iter().filter(|url| !url.is_empty());
        Ok(Some(Urls(urls.map(str::to_owned).collect())))
    }

    fn from_text(text: &str) -> Result<Self, ValueError> {
        Ok(Urls(text.split_whitespace().map(str::to_owned).collect()))
    }

    fn to_value(&self) -> Value {
        match &self.0[..] {
            [] | [_] => Value::String(self.0.concat()),
            urls => Value::Array(urls.iter().cloned().map(Value::String).collect()),
        }
    }
}
