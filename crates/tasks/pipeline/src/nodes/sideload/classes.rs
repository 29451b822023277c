//! Rows of a table that apply to a class of points: a pattern such as `load/worker*`, or a tag such as `load/role=worker`.

use gofmt::glob::{Glob, Slash};
use model::TagSet;
use std::cmp::Reverse;

/// The rows for classes that a node can use, in order of precedence.
#[derive(Debug, Default)]
pub struct Classes {
    /// The number of places that come before them: all up to the last one that depends on tags.
    position: usize,
    rows: Vec<Class>,
}

#[derive(Debug)]
struct Class {
    row: String,
    /// The pattern is for the value of this tag, or else for a place.
    tag: Option<String>,
    /// Only `*` is special, because the names of hosts and disks have brackets and backslashes.
    pattern: Glob,
}

impl Classes {
    /// `order` has the templates of the places. A script that writes `*` or `=` in them means that character.
    pub fn new<'a>(order: &[&str], rows: impl Iterator<Item = &'a str>) -> Classes {
        let Some(last) = order.iter().rposition(|template| template.contains("{{")) else {
            return Classes::default();
        };
        let is_special = |sign: char| order.iter().all(|template| !template.contains(sign));
        let prefixes = || order.iter().filter_map(|template| Some(template.split_once("{{")?.0.trim_end()));

        let class = |row: &str| {
            let rest = prefixes().find_map(|prefix| row.strip_prefix(prefix))?;
            let (tag, pattern) = match rest.split_once('=') {
                Some((tag, value)) if is_special('=') => {
                    (Some(tag.to_owned()), Glob::with_stars_only(value, Slash::Matches))
                }
                _ if rest.contains('*') && is_special('*') => {
                    (None, Glob::with_stars_only(row, Slash::Stops))
                }
                _ => return None,
            };
            Some(Class { row: row.to_owned(), tag, pattern })
        };

        let mut rows: Vec<Class> = rows.filter_map(class).collect();
        rows.sort_by_key(|class| (class.tag.is_some(), Reverse(class.row.len())));
        Classes { position: last + 1, rows }
    }

    /// Adds the rows that select a point to its places.
    pub fn add(&self, places: &mut Vec<String>, tags: &TagSet) {
        let Some(own) = places.get(..self.position) else { return };
        let selects = |class: &&Class| match &class.tag {
            Some(tag) => tags.get(tag).is_some_and(|value| class.pattern.matches(value)),
            None => own.iter().any(|place| class.pattern.matches(place)),
        };

        let selecting: Vec<String> =
            self.rows.iter().filter(selects).map(|class| class.row.clone()).collect();
        places.splice(self.position..self.position, selecting);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn places(order: &[&str], own: &str, rows: &str) -> String {
        let mut places: Vec<String> = own.split(' ').map(str::to_owned).collect();
        Classes::new(order, rows.split(' ')).add(&mut places, &TagSet::new([("role", "worker")]));
        places.join(" ")
    }

    #[test]
    fn classes_come_between_a_hosts_own_rows_and_the_general_one() {
        let order = ["disk/{{.host}}{{.path}}", "disk/{{.host}}", "disk"];
        let rows = "cpu/web* disk/* disk/*/var disk/*/tmp disk/db* disk/role=db disk/role=work* disk/web** disk/web[1]*";
        assert_eq!(
            places(&order, "disk/web1/var disk/web1 disk", rows),
            "disk/web1/var disk/web1 disk/*/var disk/web** disk/* disk/role=work* disk"
        );
    }

    #[test]
    fn a_script_that_uses_the_signs_has_no_classes() {
        assert_eq!(places(&["{{.host}}", "*"], "a *", "* a*"), "a *");
        assert_eq!(places(&["role={{.team}}"], "role=a", "role=role=worker role=worker"), "role=a");
    }
}
