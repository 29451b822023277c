//! Acknowledgements: somebody takes care of an alert, so it is not repeated until its level changes.

use crate::DefinitionError;
use model::{Level, Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const AUTHOR_BYTES_MAX: usize = 200;
const COMMENT_BYTES_MAX: usize = 500;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ack {
    pub author: String,
    pub comment: String,
    pub time: Time,
    /// The level that was acknowledged. Any other level ends the acknowledgement.
    pub level: Level,
    /// The number of deliveries that were not made because of it, for each handler.
    pub deliveries: BTreeMap<Name, u64>,
}

pub fn check(author: &str, comment: &str) -> Result<(), DefinitionError> {
    if author.len() > AUTHOR_BYTES_MAX || comment.len() > COMMENT_BYTES_MAX {
        return Err(DefinitionError::Silence(format!(
            "the author is limited to {AUTHOR_BYTES_MAX} bytes and the comment to {COMMENT_BYTES_MAX}"
        )));
    }
    Ok(())
}
