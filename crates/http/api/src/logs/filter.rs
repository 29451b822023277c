//! Selects the lines of a log stream by the query of its request.

use super::LogLine;
use crate::query;
use std::collections::BTreeMap;
use tracing::Level;

pub struct Filter {
    /// The most detailed level.
    level: Level,
    tags: BTreeMap<String, String>,
}

/// The tags that a query filters by.
pub fn tags(query: &str) -> Result<BTreeMap<String, String>, &'static str> {
    let mut tags = BTreeMap::new();
    // The parameters `u` and `p` are credentials, not tags.
    for (key, value) in query::pairs(query).filter(|(key, _)| !matches!(&**key, "u" | "p")) {
        if tags.insert(key.into_owned(), value.into_owned()).is_some() {
            return Err("query params cannot contain duplicate params");
        }
    }
    Ok(tags)
}

impl Filter {
    pub fn new(tags: BTreeMap<String, String>) -> Filter {
        let mut filter = Filter { level: Level::TRACE, tags };
        // `+` is a space in a query, unless it is escaped.
        if let Some(level) = filter.tags.get("lvl").and_then(|level| level.strip_suffix(['+', ' '])) {
            // As in Kapacitor, an unknown level stands for all.
            filter.level = level.parse().unwrap_or(Level::TRACE);
            filter.tags.remove("lvl");
        }
        filter
    }

    pub fn matches(&self, line: &LogLine) -> bool {
        line.level <= self.level
            && self.tags.iter().all(|(key, value)| line.value(key).as_deref() == Some(value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queries() {
        let levels = [Level::ERROR, Level::WARN, Level::INFO, Level::DEBUG];
        let lines = levels.map(|level| LogLine::new(level, "a text", " task=cpu status=204 tag_h=\"a b\""));
        for (query, expected) in [
            ("", "error warn info debug"),
            ("task=cpu&msg=a+text&status=204&tag_h=a+b", "error warn info debug"),
            ("u=ann&task=cpu&p=secret", "error warn info debug"),
            ("task=mem", ""),
            ("node=log2", ""),
            ("lvl=error", "error"),
            ("lvl=info", "info"),
            ("lvl=info%2B", "error warn info"),
            ("lvl=info+", "error warn info"),
            ("lvl=WARN%2B&task=cpu", "error warn"),
            ("lvl=loud%2B", "error warn info debug"),
            ("lvl=loud", ""),
        ] {
            let filter = Filter::new(tags(query).unwrap());
            let matching = lines.iter().filter(|line| filter.matches(line));
            let found: Vec<_> = matching.filter_map(|line| line.value("lvl")).collect();
            assert_eq!(found.join(" "), expected, "{query}");
        }

        assert!(tags("task=a&node=b&task=a").is_err());
    }
}
