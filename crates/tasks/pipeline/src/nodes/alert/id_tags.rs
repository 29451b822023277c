//! Finds the tags in which groups with the same alert ID agree.
//!
//! The template is rendered with probe values, which covers variables, `printf`, `range` and conditions alike. The result
//! only narrows a placement, so a wrong one costs parallelism or the order of a shared ID, but never splits a group.

use super::Alert;
use super::templates::{Subject, Templates};
use crate::group::{Group, GroupBy};
use crate::node::Server;
use model::{Name, TagSet};
use std::collections::BTreeSet;

/// Stands for all tags that neither the template nor the grouping names.
const UNNAMED_TAG: &str = "unnamed tag";

/// Two probe values differ only after this many characters and before as many, so that a part of a tag does not count.
const PADDING: usize = 64;

/// Limits the work, which is quadratic in the number of a template's words.
const WORDS_MAX: usize = 32;

impl Alert {
    /// The tags whose values follow from the ID, if the input is grouped `by`.
    pub(crate) fn id_tags(&self, task: &str, by: &GroupBy) -> GroupBy {
        let Ok(templates) = Templates::parse(&self.id, "", "", &Server::default()) else { return by.clone() };
        let probe = Probe { templates, task, by, words: words(&self.id) };
        if !by.all {
            let tags = by.tags.iter().filter(|tag| probe.determines(tag)).cloned().collect();
            return GroupBy { tags, ..GroupBy::default() };
        }

        let (tags, exclude) =
            probe.words.iter().map(|&word| Name::from(word)).partition(|tag| probe.determines(tag));
        if probe.determines(UNNAMED_TAG) {
            GroupBy { all: true, exclude, ..GroupBy::default() }
        } else {
            GroupBy { tags, ..GroupBy::default() }
        }
    }
}

/// The strings and keys in a template: the tags that it may read, and the values that it may compare them with.
pub(crate) fn words(template: &str) -> BTreeSet<&str> {
    let actions = template.split("{{").skip(1).filter_map(|rest| rest.split("}}").next());
    let strings = actions.flat_map(|action| action.split(['"', '`']).skip(1).step_by(2));
    let ends_key = |c: char| !c.is_alphanumeric() && c != '_';
    let keys = template.split(".Tags.").skip(1).filter_map(|rest| rest.split(ends_key).next());
    keys.chain(strings).filter(|word| !word.is_empty()).take(WORDS_MAX).collect()
}

struct Probe<'a> {
    templates: Templates,
    task: &'a str,
    by: &'a GroupBy,
    words: BTreeSet<&'a str>,
}

impl Probe<'_> {
    /// Whether another value of `tag` gives another ID, whichever branch the other tags select.
    fn determines(&self, tag: &str) -> bool {
        let padding = "x".repeat(PADDING);
        let first = format!("{padding}1{padding}");
        let second = format!("{padding}2{padding}");
        self.words.iter().copied().chain(["", &padding]).all(|others| {
            // A point whose ID cannot be rendered has no event.
            let id = self.render(tag, &first, others);
            id.is_none() || id != self.render(tag, &second, others)
        })
    }

    /// The ID of a point whose measurement and other tags all have the value `others`.
    fn render(&self, tag: &str, value: &str, others: &str) -> Option<String> {
        let tags = TagSet::new(self.words.iter().map(|&key| (key, others))).with(tag, value);
        let group = Group { tags: self.by.project(&tags), name: None }.id();
        let subject = Subject { name: others, task: self.task, group: &group, tags: &tags };
        self.templates.id(subject, &mut String::new()).ok()
    }
}
