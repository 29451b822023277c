//! Words and sentences of problems.

use crate::{MemberStatus, MemberView, Problem, Severity};

/// Names that one sentence lists; more are counted.
const LISTED_MAX: usize = 8;

pub fn critical(what: impl Into<String>, advice: impl Into<String>) -> Problem {
    Problem { severity: Severity::Critical, what: what.into(), advice: advice.into() }
}

pub fn warning(what: impl Into<String>, advice: impl Into<String>) -> Problem {
    Problem { severity: Severity::Warning, what: what.into(), advice: advice.into() }
}

/// True if a member can take part in a vote, as far as anybody knows. A member that does not answer cannot,
/// whatever its status: without a quorum nobody can mark it as down.
pub fn is_there(member: &MemberView) -> bool {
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

/// `1 shard`, `2 shards`.
pub fn count(number: usize, word: &str) -> String {
    if number == 1 { format!("1 {word}") } else { format!("{number} {word}s") }
}

/// `is` or `are`.
pub fn are(number: usize) -> &'static str {
    if number == 1 { "is" } else { "are" }
}

/// A time span as people say it: the two largest units.
pub fn span(seconds: i64) -> String {
    let seconds = seconds.max(0);
    let (minutes, hours, days) = (seconds / 60, seconds / 3600, seconds / 86_400);
    match () {
        () if days > 0 => format!("{days}d{}h", hours % 24),
        () if hours > 0 => format!("{hours}h{}m", minutes % 60),
        () if minutes > 0 => format!("{minutes}m{}s", seconds % 60),
        () => format!("{seconds}s"),
    }
}
