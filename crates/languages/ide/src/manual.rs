//! Reads the node descriptions that editors show from the manual, which is their only source.

use std::collections::BTreeMap;
use std::sync::LazyLock;

const PAGE: &str = include_str!("../../../../docs/reference/nodes.md");

/// Something that can be called, as the page describes it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Entry {
    /// An example of the call: `period(10m)`.
    pub call: &'static str,
    /// Markdown.
    pub text: String,
}

impl Entry {
    pub fn name(&self) -> &'static str {
        self.call.split('(').next().unwrap_or_default()
    }
}

#[derive(Clone, Debug, Default)]
pub struct Node {
    pub entry: Entry,
    pub properties: Vec<Entry>,
}

/// The nodes by their chain methods.
pub static NODES: LazyLock<BTreeMap<&str, Node>> = LazyLock::new(|| read(PAGE));

/// Properties that every node has.
static COMMON: LazyLock<Vec<Entry>> = LazyLock::new(|| {
    let head = PAGE.split("\n## ").next().unwrap_or_default();
    head.lines().filter_map(|line| row(line, "| `.")).collect()
});

pub fn property(node: &str, name: &str) -> Option<&'static Entry> {
    let own = NODES.get(node).into_iter().flat_map(|node| &node.properties);
    own.chain(COMMON.iter()).find(|entry| entry.name().eq_ignore_ascii_case(name))
}

/// A row of a table, `` | `call(…)` | text | … ``.
fn row(line: &'static str, start: &str) -> Option<Entry> {
    let (call, rest) = line.strip_prefix(start)?.split_once("` | ")?;
    let text = rest.split(" | ").next().unwrap_or_default().trim_end_matches(" |");
    call.ends_with(')').then(|| Entry { call, text: text.to_owned() })
}

fn read(page: &'static str) -> BTreeMap<&'static str, Node> {
    let mut nodes = BTreeMap::new();
    for chapter in page.split("\n## ").skip(1) {
        let mut sections = chapter.split("\n### ");
        let properties = |text: &'static str| text.lines().filter_map(|line| row(line, "| `."));

        // Properties above the first node of a chapter are those of all its nodes.
        let shared: Vec<Entry> = sections.next().into_iter().flat_map(properties).collect();
        for section in sections {
            let (title, body) = section.split_once('\n').unwrap_or((section, ""));
            let properties: Vec<Entry> = properties(body).chain(shared.iter().cloned()).collect();
            let functions =
                body.lines().filter_map(|line| row(line, "| `")).filter(|entry| !entry.call.starts_with('.'));

            for entry in functions {
                nodes.insert(entry.name(), Node { entry, properties: properties.clone() });
            }

            let entry = Entry { call: example_call(title, body), text: text(body) };
            if !entry.call.is_empty() {
                nodes.insert(title, Node { entry, properties });
            }
        }
    }
    nodes
}

/// The first call of a node in its example, without the properties.
fn example_call(name: &str, body: &'static str) -> &'static str {
    let starts = body.match_indices('|').map(|(at, _)| &body[at + 1..]);
    let call =
        starts.into_iter().find(|rest| rest.strip_prefix(name).is_some_and(|rest| rest.starts_with('(')));
    let Some(call) = call else { return "" };
    let mut depth = 0;
    let end = call.find(|c| {
        depth += i32::from(c == '(') - i32::from(c == ')');
        c == ')' && depth == 0
    });
    end.map_or("", |end| &call[..=end])
}

/// The prose and the script of a section, without tables and points.
fn text(body: &str) -> String {
    let mut text = String::new();
    let mut block = None;
    for line in body.lines() {
        match (block, line.strip_prefix("```")) {
            (None, Some(kind)) => block = Some(kind),
            (Some("points"), Some(_)) => {
                block = None;
                continue;
            }
            (Some(_), Some(_)) => block = None,
            _ => {}
        }

        if block != Some("points") && !line.starts_with("| ") && !line.starts_with("|--") {
            text.push_str(line);
            text.push('\n');
        }
    }
    text.trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    /// The page describes exactly the nodes and properties that exist.
    #[test]
    fn the_page_describes_every_property() {
        let mut wrong = Vec::new();
        for kind in pipeline::nodes::all() {
            let Some(node) = NODES.get(kind.name) else {
                wrong.push(format!("{} is missing", kind.name));
                continue;
            };
            let described: BTreeSet<&str> = node.properties.iter().map(Entry::name).collect();
            let there: BTreeSet<&str> = kind.properties.iter().map(|property| property.name).collect();
            wrong.extend(
                there.difference(&described).map(|name| format!("{}.{name} is not described", kind.name)),
            );
            wrong.extend(
                described.difference(&there).map(|name| format!("{}.{name} does not exist", kind.name)),
            );

            if node.entry.text.is_empty() && !kind.name.ends_with("Autoscale") {
                wrong.push(format!("{} has no text", kind.name));
            }
        }

        assert!(wrong.is_empty(), "docs/reference/nodes.md:\n{}", wrong.join("\n"));
        assert!(property("window", "quiet").is_some());
    }

    #[test]
    fn entries() {
        let window = &NODES["window"];
        assert_eq!(window.entry.call, "window()");
        assert!(window.entry.text.contains("```tick") && !window.entry.text.contains("points\n"));
        assert_eq!(property("mean", "as").map(Entry::name), Some("as"));
        assert_eq!(NODES["deadman"].entry.call, "deadman(0.0, 10s)");
    }
}
