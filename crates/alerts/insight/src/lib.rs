//! Explains from the engine's records what happened to an alert, why one did not fire, and which rules are noisy.

pub mod current;
pub mod names;
mod noise;
pub mod thresholds;
mod timeline;
mod why;

pub use noise::{NOISE_PERIOD, NoiseQuery, noise};
pub use timeline::timeline;
pub use why::{RuleScope, tag_matchers, why, why_all};

use engine::Engine;
use engine::summaries::TaskSummary;
use jiff::Timestamp;
use model::Time;
use model::units::{MINUTE, SECOND};

/// Why a summary may lack groups.
pub fn gaps(engine: &Engine, summary: &TaskSummary) -> Vec<String> {
    let causes = [
        (summary.shards < engine.options().shards, "Some shards have not responded"),
        (summary.is_partial, "The memory for summaries is full"),
    ];
    causes
        .into_iter()
        .filter(|(holds, _)| *holds)
        .map(|(_, cause)| format!("{cause}, so groups may be missing."))
        .collect()
}

/// The API's word for a value.
fn word(value: impl serde::Serialize) -> Option<String> {
    serde_json::to_value(value).ok()?.as_str().map(str::to_owned)
}

/// In RFC 3339, to the second.
fn timestamp(time: Time) -> String {
    Timestamp::from_second(time.div_euclid(SECOND)).unwrap_or_default().to_string()
}

/// As in a script, and in whole minutes unless it is short.
fn duration(nanos: i64) -> String {
    let unit = if nanos < 2 * MINUTE { SECOND } else { MINUTE };
    tick::duration::format_influx(nanos.max(0) / unit * unit)
}
