//! The results of a rule group, which return through the log of its shard.

use super::assessment::Remarks;
use model::{Level, TagSet};
use prometheus_rules::RuleKey;
use serde::{Deserialize, Serialize};

/// The results of some rules. A large or slow evaluation has several parts.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Part(pub Vec<RuleResult>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RuleResult {
    pub key: RuleKey,
    /// In nanoseconds.
    pub duration: i64,
    /// A recording rule has no alerts.
    pub alerts: Result<Vec<ResultAlert>, Fault>,
    /// A failure without remarks leaves those of the last result. Version 5 has the notice of a hold.
    pub remarks: Remarks<String>,
}

/// A series for which the expression of an alerting rule holds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ResultAlert {
    pub labels: TagSet,
    /// With the external labels, as receivers get them.
    pub tags: TagSet,
    /// With `generatorURL`.
    pub annotations: TagSet,
    pub value: f64,
    pub level: Level,
}

/// Why a rule has no result.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Fault {
    pub culprit: Culprit,
    pub why: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Culprit {
    /// Any rule would have failed.
    Store,
    Rule,
}

impl Fault {
    pub fn of_store(why: impl Into<String>) -> Fault {
        Fault { culprit: Culprit::Store, why: why.into() }
    }

    pub fn of_rule(why: impl Into<String>) -> Fault {
        Fault { culprit: Culprit::Rule, why: why.into() }
    }
}

impl ResultAlert {
    /// About its size in a log entry.
    pub fn bytes(&self) -> usize {
        [&self.labels, &self.tags, &self.annotations].iter().map(|pairs| pairs.as_bytes().len()).sum()
    }
}

impl Part {
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("plain values always encode")
    }

    pub fn decode(bytes: &[u8]) -> Result<Part, String> {
        postcard::from_bytes(bytes).map_err(|error| error.to_string())
    }
}
