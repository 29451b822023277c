//! The effects of a task during a replay.

use model::{Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Bytes of all effects that a report shows. All members of a cluster keep it.
const BYTES_MAX: usize = 128 << 10;

/// Maximum bytes of one string.
const TEXT_BYTES_MAX: usize = 1000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EffectKind {
    /// An alert event, with the handlers that get it.
    Alert,
    /// A request of an `httpPost` node.
    Post,
    /// Points for InfluxDB.
    InfluxDb,
    /// Points for the server itself.
    Loopback,
    /// A line for the server's log.
    Log,
    /// Another number of replicas.
    Scale,
}

impl EffectKind {
    pub fn name(self) -> &'static str {
        match self {
            EffectKind::Alert => "alert",
            EffectKind::Post => "post",
            EffectKind::InfluxDb => "influxdb",
            EffectKind::Loopback => "loopback",
            EffectKind::Log => "log",
            EffectKind::Scale => "scale",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Effect {
    pub kind: EffectKind,
    pub time: Time,
    pub node: Name,
    /// Of an alert, or of a line for the log.
    pub level: String,
    /// Of an alert.
    pub id: String,
    /// The kinds of the handlers, a URL, or a database and retention policy.
    pub to: Vec<String>,
    pub text: String,
}

/// The first effects in their order, and how many there were.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub effects: Vec<Effect>,
    pub counts: BTreeMap<EffectKind, u64>,
    /// The errors of executed effects, each with its count.
    pub failures: BTreeMap<String, u64>,
    bytes: usize,
}

/// Different reasons for failures.
const FAILURES_MAX: usize = 20;

impl Report {
    /// Counts an effect, and keeps it unless the report is full.
    pub(crate) fn add(&mut self, kind: EffectKind, effect: impl FnOnce() -> Effect) {
        *self.counts.entry(kind).or_default() += 1;
        if self.bytes >= BYTES_MAX {
            return;
        }

        let mut effect = effect();
        for text in [&mut effect.text, &mut effect.id].into_iter().chain(&mut effect.to) {
            if text.len() > TEXT_BYTES_MAX {
                *text = format!("{}…", alert_types::clip(text, TEXT_BYTES_MAX));
            }
        }

        let string_bytes =
            effect.text.len() + effect.id.len() + effect.to.iter().map(String::len).sum::<usize>();
        self.bytes += size_of::<Effect>() + string_bytes;
        self.effects.push(effect);
    }

    pub fn fail(&mut self, why: &str) {
        let why = alert_types::clip(why, TEXT_BYTES_MAX);
        let known = self.failures.contains_key(why) || self.failures.len() < FAILURES_MAX;
        let why = if known { why } else { "other reasons" };
        *self.failures.entry(why.to_owned()).or_default() += 1;
    }
}
