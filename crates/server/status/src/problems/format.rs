//! Helpers for formatting problems.

use crate::{MemberStatus, MemberView, Problem, Severity, Subject};

/// Maximum number of names in a list. The rest are counted.
const LISTED_MAX: usize = 8;

/// The subject selects the built-in alert that reports the problem.
pub fn critical(subject: Subject, what: impl Into<String>, advice: impl Into<String>) -> Problem {
    Problem::new(Severity::Critical, what, advice).about(subject)
}

pub fn warning(what: impl Into<String>, advice: impl Into<String>) -> Problem {
    Problem::new(Severity::Warning, what, advice)
}

/// A warning on which nobody needs to act. `reason` explains why.
pub fn informational(what: String, reason: &str) -> Problem {
    Problem { is_informational: true, ..warning(what, format!("nothing: {reason}")) }
}

/// True if a member is believed able to vote. An unresponsive member cannot, whatever its status: without quorum it cannot be
/// marked as down.
pub fn is_available(member: &MemberView) -> bool {
    matches!(member.status, MemberStatus::Alive | MemberStatus::Joining) && !member.silent
}

/// `a`, `a and b`, `a, b and c`; the rest counted when there are many.
pub fn list<S: AsRef<str>>(names: &[S], and: &str) -> String {
    let shown = names.len().min(LISTED_MAX);
    let mut words: Vec<String> = names[..shown].iter().map(|name| name.as_ref().to_owned()).collect();
    if names.len() > shown {
        words.push(format!("{} more", names.len() - shown));
    }

    match words.split_last() {
        None => String::new(),
        Some((only, [])) => only.clone(),
        Some((last, first)) => format!("{} {and} {last}", first.join(", ")),
    }
}

/// `shard 3` or `shards 0, 3 and 7`.
pub fn shard_list(shards: &[u32]) -> String {
    let numbers: Vec<String> = shards.iter().map(u32::to_string).collect();
    format!("{} {}", if shards.len() == 1 { "shard" } else { "shards" }, list(&numbers, "and"))
}

/// `1 shard`, `2 shards`.
pub fn count(number: usize, word: &str) -> String {
    if number == 1 { format!("1 {word}") } else { format!("{number} {word}s") }
}

/// `is` or `are`.
pub fn are(number: usize) -> &'static str {
    if number == 1 { "is" } else { "are" }
}

/// Formats a duration in its two largest units.
pub fn span(seconds: i64) -> String {
    let seconds = seconds.max(0);
    let minutes = seconds / 60;
    let hours = seconds / 3600;
    let days = seconds / 86_400;

    if days > 0 {
        format!("{days}d{}h", hours % 24)
    } else if hours > 0 {
        format!("{hours}h{}m", minutes % 60)
    } else if minutes > 0 {
        format!("{minutes}m{}s", seconds % 60)
    } else {
        format!("{seconds}s")
    }
}
