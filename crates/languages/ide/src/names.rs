//! Sets of names of which only a part may be known.

use std::collections::BTreeSet;

/// The fields or the tags that points may have. It never lacks one that a point has.
#[derive(Clone, Debug, Default)]
pub struct Names {
    known: BTreeSet<String>,
    open: Vec<OpenPrefix>,
}

/// Any name with a prefix, with exceptions.
#[derive(Clone, Debug, Default)]
struct OpenPrefix {
    prefix: String,
    /// Without the prefix.
    without: BTreeSet<String>,
}

impl Names {
    /// Any names.
    pub fn any() -> Names {
        Names { known: BTreeSet::new(), open: vec![OpenPrefix::default()] }
    }

    pub fn only<T: Into<String>>(names: impl IntoIterator<Item = T>) -> Names {
        Names { known: names.into_iter().map(Into::into).collect(), open: Vec::new() }
    }

    pub fn may_have(&self, name: &str) -> bool {
        let is_match = |open: &OpenPrefix| {
            name.strip_prefix(&open.prefix).is_some_and(|rest| !open.without.contains(rest))
        };
        self.known.contains(name) || self.open.iter().any(is_match)
    }

    pub fn add(&mut self, name: &str) {
        self.known.insert(name.to_owned());
    }

    pub fn remove(&mut self, name: &str) {
        self.known.remove(name);
        for open in &mut self.open {
            if let Some(rest) = name.strip_prefix(&open.prefix) {
                open.without.insert(rest.to_owned());
            }
        }
    }

    /// The names of either set.
    pub fn join(&mut self, other: Names) {
        self.known.extend(other.known);
        self.open.extend(other.open);
    }

    pub fn prefixed(&self, prefix: &str) -> Names {
        let open = self
            .open
            .iter()
            .map(|open| OpenPrefix { prefix: format!("{prefix}{}", open.prefix), ..open.clone() });
        Names {
            known: self.known.iter().map(|name| format!("{prefix}{name}")).collect(),
            open: open.collect(),
        }
    }

    /// The approximate size.
    pub fn bytes(&self) -> usize {
        let open = self.open.iter().flat_map(|open| open.without.iter().chain([&open.prefix]));
        self.known.iter().chain(open).map(|name| 32 + name.len()).sum()
    }

    /// The names that are known, even if there may be others.
    pub fn known(&self) -> impl Iterator<Item = &str> {
        self.known.iter().map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joined_and_prefixed() {
        let mut left = Names::any();
        left.remove("old");
        left.add("new");

        let mut both = left.prefixed("l.");
        both.join(Names::only(["sum"]).prefixed("r."));
        for (name, expected) in [
            ("l.new", true),
            ("l.x", true),
            ("l.old", false),
            ("r.sum", true),
            ("r.x", false),
            ("new", false),
        ] {
            assert_eq!(both.may_have(name), expected, "{name}");
        }
    }
}
