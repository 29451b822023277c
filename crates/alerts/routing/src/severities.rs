//! The mapping between the label `severity` and levels.

use crate::Section;
use model::Level;

/// Values of the label that the routing file assigns to levels, in its order.
#[derive(Clone, Debug, Default)]
pub struct Severities(Vec<(String, Level)>);

const NAMES: [(&str, Level); 3] =
    [("info", Level::Info), ("warning", Level::Warning), ("critical", Level::Critical)];

impl Severities {
    pub(crate) fn read(section: &Section<'_>) -> Severities {
        let of_level =
            |(key, level)| section.strings(key).into_iter().flatten().map(move |name| (name, level));
        Severities(NAMES.into_iter().flat_map(of_level).collect())
    }

    /// The label is free text, so anything unknown is critical.
    pub fn level(&self, severity: &str) -> Level {
        let configured = self.0.iter().map(|(name, level)| (name.as_str(), *level));
        let mut all = configured.chain(NAMES).chain([("warn", Level::Warning), ("none", Level::Info)]);
        all.find(|(name, _)| name.eq_ignore_ascii_case(severity)).map_or(Level::Critical, |(_, level)| level)
    }

    pub fn label(&self, level: Level) -> &str {
        let mut all = self.0.iter().map(|(name, level)| (name.as_str(), *level)).chain(NAMES);
        all.find(|(_, known)| *known == level).map_or("", |(name, _)| name)
    }
}
