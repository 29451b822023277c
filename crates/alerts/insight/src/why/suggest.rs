//! Suggests the nearest name for a task or a tag value that does not exist.

use alert_types::labels::{Matcher, quoted};
use engine::Engine;
use engine::summaries::{GetSummary, Purpose};
use model::Time;

/// The pattern for a longer value would be too large.
const VALUE_CHARS_MAX: usize = 48;

const CANDIDATES_MAX: usize = 32;

/// A note for each matcher that selects none of a task's groups, if a similar value would.
pub(super) async fn similar_values(
    engine: &Engine,
    task: &str,
    matchers: &[(String, Matcher)],
    at: Time,
) -> Vec<String> {
    let mut notes = Vec::new();
    for (tag, matcher) in matchers {
        let (_, value, is_pattern, is_negated) = matcher.parts();
        if is_pattern || is_negated || value.chars().count() > VALUE_CHARS_MAX {
            continue;
        }

        let similar = format!("tag:{tag}=~{}", quoted(&within_one_edit(value)));
        if Matcher::parse(&similar).is_err() {
            continue;
        }

        let request = GetSummary {
            task: task.to_owned(),
            matchers: vec![similar],
            at,
            purpose: Purpose::List,
            limit: CANDIDATES_MAX,
        };
        let summary = engine.summary(&request).await;
        let known: Vec<&str> = summary.groups.iter().filter_map(|entry| entry.group.tags.get(tag)).collect();
        if !known.contains(&value)
            && let Some(nearest) = tick::did_you_mean(value, known)
        {
            notes.push(format!("No group has {tag}={value}. Did you mean {tag}={nearest}?"));
        }
    }
    notes
}

/// A pattern for the value itself, and for those that differ from it in letter case or by one typing error. The shards select
/// the candidates with it, so that they need not send all groups.
fn within_one_edit(value: &str) -> String {
    let chars: Vec<char> = value.chars().collect();
    let literal = |chars: &[char]| -> String {
        let escape =
            |c: &char| if c.is_ascii_punctuation() { format!("\\x{:02x}", *c as u32) } else { c.to_string() };
        chars.iter().map(escape).collect()
    };

    // Up to two other characters in place of one cover a replaced, a surplus and a missing character.
    let mut variants = Vec::new();
    for at in 0..chars.len() {
        variants.push(format!("{}.?.?{}", literal(&chars[..at]), literal(&chars[at + 1..])));
        if at > 0 {
            let mut swapped = chars.clone();
            swapped.swap(at - 1, at);
            variants.push(literal(&swapped));
        }
    }
    format!("(?i){}", variants.join("|"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pattern_matches_one_typing_error() {
        let matcher = Matcher::parse(&format!("host=~{}", quoted(&within_one_edit("db3.eu")))).unwrap();
        for near in ["db3.eu", "db03.eu", "DB3.eu", "db.eu", "db4.eu", "bd3.eu", "db3.eux"] {
            assert!(matcher.matches_value(near), "{near}");
        }
        for far in ["web3.us", "db3", "db03-us", ""] {
            assert!(!matcher.matches_value(far), "{far}");
        }
    }
}
