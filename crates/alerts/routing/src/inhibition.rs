//! Inhibition rules.

use crate::Section;
use crate::matchers::Matchers;

#[derive(Clone, Debug)]
pub struct Rule {
    pub source: Matchers,
    pub target: Matchers,
    pub equal: Vec<String>,
}

impl Rule {
    pub fn read(section: &Section<'_>) -> Rule {
        // The name is only for people.
        section.text("name");
        let mut equal = section.strings("equal").unwrap_or_default();
        equal.sort();
        Rule { source: Matchers::read(section, "source_"), target: Matchers::read(section, "target_"), equal }
    }
}
