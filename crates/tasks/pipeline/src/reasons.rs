//! Counts the points that a node could not use by reason, with the last example.

use model::Time;
use serde::{Deserialize, Serialize};
use std::fmt::{self, Display};

/// Maximum number of reasons for one node.
pub const REASONS_MAX: usize = 16;

/// All reasons beyond [`REASONS_MAX`] count as this one.
const OTHERS: &str = "other reasons";

/// A node's error reads `what failed: why`.
const SEPARATOR: &str = ": ";

/// Longest example, in bytes.
const EXAMPLE_MAX: usize = 500;

/// An error of a running node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeError {
    /// What failed. Errors are counted, and log lines merged, by this part.
    pub what: String,
    /// The cause, which may differ from point to point.
    pub why: Option<String>,
}

impl NodeError {
    pub fn new(what: impl Into<String>, why: impl Display) -> NodeError {
        NodeError { what: what.into(), why: Some(why.to_string()) }
    }

    pub fn without_cause(what: impl Into<String>) -> NodeError {
        NodeError { what: what.into(), why: None }
    }
}

impl Display for NodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.why {
            Some(why) => write!(f, "{}{SEPARATOR}{why}", self.what),
            None => f.write_str(&self.what),
        }
    }
}

/// Points that a node could not use for one reason.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reason {
    pub what: String,
    pub points: u64,
    /// Why the last point failed. Empty if there is nothing to add.
    pub last: String,
    /// The clock of the entry with the last point.
    pub at: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReasonKind {
    /// The point lacks a field or tag that the node reads.
    MissingValue,
    Other,
}

/// Members exchange reasons as strings in a released format, so their meaning is decoded here.
impl Reason {
    /// The most specific part of the last error.
    pub fn detail(&self) -> &str {
        if self.last.is_empty() { &self.what } else { &self.last }
    }

    /// The last error in full.
    pub fn message(&self) -> String {
        let separator = if self.last.is_empty() { "" } else { SEPARATOR };
        format!("{}{separator}{}", self.what, self.last)
    }

    pub fn kind(&self) -> ReasonKind {
        if self.detail().contains("missing") { ReasonKind::MissingValue } else { ReasonKind::Other }
    }

    /// The field or tag that the last point lacked, if the error quotes it.
    pub fn missing_name(&self) -> Option<String> {
        let message = self.message();
        let name = match message.split_once("\" is missing") {
            Some((before, _)) => before.rsplit('"').next(),
            None => message.split_once("missing")?.1.split('"').nth(1),
        };
        name.map(str::to_owned)
    }
}

/// The reasons of one node, in the order in which they were first met.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reasons(Vec<Reason>);

impl Reasons {
    /// Counts points.
    pub fn add(&mut self, error: &NodeError, points: u64, at: Time) {
        let last = error.why.as_deref().unwrap_or_default();
        self.note(Reason { what: cut(&error.what).into(), points, last: cut(last).into(), at });
    }

    /// Adds the reasons of another instance of the node.
    pub fn merge(&mut self, other: &Reasons) {
        for reason in other.0.iter() {
            self.note(reason.clone());
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = &Reason> {
        self.0.iter()
    }

    pub fn latest(&self) -> Option<&Reason> {
        self.iter().max_by_key(|reason| reason.at)
    }

    fn note(&mut self, reason: Reason) {
        let known = self.0.iter_mut().position(|known| known.what == reason.what);
        let at = known.unwrap_or_else(|| {
            let what = if self.0.len() < REASONS_MAX - 1 { reason.what.as_str() } else { OTHERS };
            self.0.iter().position(|known| known.what == what).unwrap_or_else(|| {
                self.0.push(Reason { what: what.into(), at: Time::MIN, ..Reason::default() });
                self.0.len() - 1
            })
        });

        let known = &mut self.0[at];
        known.points += reason.points;
        if reason.at >= known.at {
            known.last = reason.last;
            known.at = reason.at;
        }
    }
}

fn cut(text: &str) -> &str {
    let end = (0..=EXAMPLE_MAX.min(text.len())).rev().find(|&end| text.is_char_boundary(end));
    &text[..end.unwrap_or(0)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn points_are_counted_by_reason_with_the_last_example() {
        let mut reasons = Reasons::default();
        reasons.add(&NodeError::new("no field", "\"a\" is missing"), 2, 10);
        reasons.add(&NodeError::without_cause("no time"), 1, 11);
        reasons.add(&NodeError::new("no field", "\"b\" is missing"), 3, 12);
        let mut both = reasons.clone();
        both.merge(&reasons);
        let counted: Vec<(&str, u64, &str, Time)> =
            both.iter().map(|r| (&*r.what, r.points, &*r.last, r.at)).collect();
        assert_eq!(counted, [("no field", 10, "\"b\" is missing", 12), ("no time", 2, "", 11)]);
    }

    #[test]
    fn missing_values_are_decoded() {
        for (what, why, kind, name) in [
            ("failed", "reference \"a\" is missing value", ReasonKind::MissingValue, Some("a")),
            ("failed", "missing value: \"b\"", ReasonKind::MissingValue, Some("b")),
            ("tag c is missing from point", "", ReasonKind::MissingValue, None),
            ("failed", "\"d\" is not a number", ReasonKind::Other, None),
        ] {
            let mut reasons = Reasons::default();
            reasons.add(&NodeError::new(what, why), 1, 0);

            let reason = reasons.latest().unwrap();
            let message = if why.is_empty() { what.to_owned() } else { format!("{what}: {why}") };
            assert_eq!(reason.message(), message);
            assert_eq!(reason.kind(), kind, "{message}");
            assert_eq!(reason.missing_name().as_deref(), name, "{message}");
        }
    }

    #[test]
    fn the_number_of_reasons_is_bounded() {
        let mut reasons = Reasons::default();
        for n in 0..1000 {
            reasons.add(&NodeError::new(format!("reason {n} {}", "x".repeat(1000)), "é".repeat(1001)), 1, n);
        }
        assert_eq!(reasons.iter().count(), REASONS_MAX);
        assert_eq!(reasons.iter().map(|reason| reason.points).sum::<u64>(), 1000);
        assert!(reasons.iter().all(|reason| reason.what.len() + reason.last.len() <= 2 * EXAMPLE_MAX));
    }
}
