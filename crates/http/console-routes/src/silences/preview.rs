//! What the matchers in a silence form match, and whether the user has seen that.

use crate::firing::{FiringAlerts, TopicAlert, distinct};
use crate::search::{as_pattern, text};
use alert_types::labels::Matcher;
use alert_types::{Silence, SilenceSpec};
use api::Server;
use catalog::Catalog;
use console_pages::silences::{MatchedAlert, Matches, Preview};
use model::{TagSet, Time};
use std::cmp::Reverse;
use xxhash_rust::xxh3::xxh3_64;

/// Alerts that the preview lists.
const LISTED_MAX: usize = 25;

/// A count may rise by this part of itself unseen. Otherwise nothing could be silenced during a storm.
const GROWTH_DIVISOR: usize = 20;

/// The matchers in the text of a form.
pub fn matchers(lines: &str) -> Vec<&str> {
    lines.lines().map(str::trim).filter(|line| !line.is_empty()).collect()
}

/// The text of a form with these matchers. A value with a line break is quoted, so that it stays one matcher.
pub fn lines<'t>(matchers: impl Iterator<Item = &'t str>) -> String {
    let line = |given: &str| match given.contains('\n').then(|| Matcher::parse(given)) {
        Some(Ok(matcher)) => text(&matcher),
        _ => given.to_owned(),
    };
    matchers.map(line).collect::<Vec<_>>().join("\n")
}

pub async fn of(server: &Server, lines: &str) -> Preview {
    let expressions = matchers(lines);
    if expressions.is_empty() {
        return Preview { matches: None, seen: String::new() };
    }

    let spec = SilenceSpec {
        id: "preview".into(),
        matchers: expressions.iter().map(|text| (*text).to_owned()).collect(),
        start: 0,
        end: 1,
        every: 0,
        until: Time::MAX,
        zone: None,
        author: String::new(),
        comment: String::new(),
    };

    let permit = server.cpu.acquire().await;
    let matches: Result<Matches, String> = permit.run(|| {
        let silence = Silence::new(spec).map_err(|error| error.to_string())?;
        let catalog = server.engine.catalog_in_turn();
        let (count, first) = matching(&FiringAlerts::new(server, &catalog), &silence);
        let warnings = silence.matchers().iter().filter_map(|matcher| warning(&catalog, matcher, count));
        Ok(Matches { count, first, warnings: warnings.collect() })
    });
    let seen = matches.as_ref().map(|matches| format!("{}-{}", digest(lines), matches.count));
    Preview { seen: seen.unwrap_or_default(), matches: Some(matches) }
}

/// The number of firing alerts that a silence matches, and the most severe ones. An alert in several topics counts once.
fn matching(firing: &FiringAlerts<'_>, silence: &Silence) -> (usize, Vec<MatchedAlert>) {
    let mut found: Vec<_> =
        distinct(firing.all().filter(|candidate| silence.matches(&candidate.labels()))).collect();
    // Stable and nearly sorted already, so it takes about one pass.
    found.sort_by_key(|candidate| Reverse(candidate.alert.level()));
    let first = found.iter().take(LISTED_MAX).map(|TopicAlert { topic, alert, .. }| MatchedAlert {
        topic: topic.to_string(),
        id: alert.state.id.clone(),
        level: alert.level(),
    });
    (found.len(), first.collect())
}

/// Whether a firing alert, or one in the history, has the label that a matcher names.
fn is_known_label(catalog: &Catalog, name: &str) -> bool {
    if ["topic", "id", "level", "alertname", "task", "severity"].contains(&name) || name.starts_with("label:")
    {
        return true;
    }
    let has_tag = |tags: &TagSet| tags.get(name.trim_prefix("tag:")).is_some();
    catalog.history().iter().any(|(_, change)| has_tag(&change.tags))
        || catalog.topics().any(|(_, topic)| topic.firing().any(|(_, alert)| has_tag(&alert.tags)))
}

/// Whether the preview `seen` was of these matchers, and showed about as many alerts as they match now, or more.
pub fn is_seen(seen: &str, lines: &str, count: usize) -> bool {
    let shown =
        seen.strip_prefix(&digest(lines)).and_then(|rest| rest.strip_prefix('-')?.parse::<usize>().ok());
    shown.is_some_and(|shown| count <= shown.saturating_add(shown / GROWTH_DIVISOR))
}

fn digest(lines: &str) -> String {
    format!("{:016x}", xxh3_64(matchers(lines).join("\n").as_bytes()))
}

/// Why a valid matcher is probably not what was meant. `count` alerts match the whole silence.
fn warning(catalog: &Catalog, matcher: &Matcher, count: usize) -> Option<String> {
    let (name, value, is_pattern, negated) = matcher.parts();
    // A match proves that the label exists, unless the matcher also accepts its absence.
    if count > 0 && !matcher.matches_empty() {
        return None;
    }
    if !is_known_label(catalog, &name) {
        return Some(format!("No alert has the label {}.", tick::quote(&name)));
    }

    if count > 0 || is_pattern || negated {
        None
    } else if value.contains([',', ' ']) && value.contains('=') {
        Some(format!("{} is read as one value. Put each matcher on its own line.", tick::quote(value)))
    } else if value.contains('*') {
        Some(format!("* is not a wildcard. Use {}", as_pattern(&name, value)))
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_preview_counts_for_its_matchers_and_about_its_count() {
        let seen = |count: usize| format!("{}-{count}", digest("a=1\nb=2"));
        for (shown, count, expected) in
            [(1, 1, true), (1, 2, false), (0, 1, false), (5, 0, true), (100, 105, true), (100, 106, false)]
        {
            assert_eq!(is_seen(&seen(shown), " a=1\r\n\r\nb=2", count), expected, "{shown} {count}");
        }
        assert!(!is_seen(&seen(1), "a=1", 1) && !is_seen("", "a=1", 0));
    }

    #[test]
    fn a_line_break_stays_in_its_matcher() {
        assert_eq!(lines(["id=a\nb", "host=x"].into_iter()), "id=\"a\\nb\"\nhost=x");
    }
}
