//! The JSON of InfluxDB's `/query`.

use crate::Error;
use crate::error::shorten;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// A whole response, or one document of a chunked response.
#[derive(Deserialize)]
pub(crate) struct Results<'a> {
    #[serde(default, borrow)]
    results: Vec<Statement<'a>>,
    error: Option<String>,
}

#[derive(Deserialize)]
struct Statement<'a> {
    #[serde(default, borrow)]
    series: Vec<Table<'a>>,
    /// More series follow in the next document.
    #[serde(default)]
    partial: bool,
    error: Option<String>,
}

#[derive(Deserialize)]
pub(crate) struct Table<'a> {
    #[serde(default)]
    pub name: String,
    pub tags: Option<BTreeMap<String, String>>,
    #[serde(default)]
    pub columns: Vec<String>,
    /// The rows. They are validated as JSON here, and decoded by the caller, which knows their types.
    #[serde(borrow)]
    pub values: Option<&'a RawValue>,
}

impl<'a> Results<'a> {
    /// Also fails if the response reports an error.
    pub fn read(text: &'a [u8]) -> Result<Results<'a>, Error> {
        let mut read: Results<'_> = serde_json::from_slice(text).map_err(|error| {
            let beginning = shorten(&String::from_utf8_lossy(text));
            Error::InvalidResponse(format!("{error}, in {beginning:?}"))
        })?;
        let reported = read.results.iter_mut().find_map(|statement| statement.error.take());
        match read.error.take().or(reported) {
            Some(error) => Err(Error::Query(error)),
            None => Ok(read),
        }
    }

    /// True if another document must follow.
    pub fn is_partial(&self) -> bool {
        self.results.iter().any(|statement| statement.partial)
    }

    pub fn into_tables(self) -> impl Iterator<Item = Table<'a>> {
        self.results.into_iter().flat_map(|statement| statement.series)
    }
}
