//! Rewrites the expectations of tests to match the actual results. Correct lines stay as they are, with their comments.

use super::file::{ExpectedList, Subject, Suite};
use super::test::{List, Outcome};
use crate::Fact;
use crate::fact::after;
use model::{Time, Value};
use std::collections::BTreeMap;

/// Words that YAML does not read as strings.
const WORDS: [&str; 10] = ["true", "false", "yes", "no", "on", "off", "null", "~", "y", "n"];

impl Suite {
    /// Whether `text` differs from the file's content.
    pub fn differs(&self, text: &str) -> bool {
        text.trim_end() != self.text.trim_end()
    }

    /// The text of the file in which the tests expect what they did. Tests without an outcome stay as they are.
    pub fn updated(&self, outcomes: &[Outcome]) -> String {
        let mut lines: Vec<String> = self.text.lines().map(str::to_owned).collect();
        for case in self.cases.iter().rev() {
            let outcome = outcomes.iter().find(|outcome| outcome.row == case.row && !outcome.passed());
            let Some(outcome) = outcome else { continue };
            match &case.expected {
                None => {
                    let depth = depth(&lines[case.row - 1]);
                    let end = end_of_block(&lines, case.row - 1, depth - 1);
                    lines.splice(end..end, whole(&outcome.lists, depth, self.clock.start));
                }
                Some(_) if outcome.error.is_some() => {}
                Some(expected) => {
                    let mut edited = lines.clone();
                    let mut lists: Vec<_> = expected.lists.iter().zip(&outcome.lists).collect();
                    lists.sort_by_key(|(wanted, _)| wanted.row);

                    let mut differing = lists.into_iter().rev().filter(|(_, list)| !list.matches());
                    let is_edited = differing.all(|(wanted, list)| {
                        // A list behind a YAML alias is shared with other tests, so it cannot be edited in place.
                        let is_own = wanted.rows.first().is_some_and(|first| *first > expected.row);
                        is_own && edit(&mut edited, wanted, list, self.clock.start).is_some()
                    });

                    if is_edited {
                        lines = edited;
                    } else if let Some(key) =
                        key_before(&lines, expected.row, "expect").filter(|key| key + 1 >= case.row)
                    {
                        let old = lines[key].clone();
                        let depth = depth(&lines[key]);
                        let end = end_of_block(&lines, key, depth);
                        let errors = expected.errors.as_ref().map(|errors| {
                            format!("{}  errors: {}", " ".repeat(depth), serde_json::json!(errors))
                        });
                        lines.splice(
                            key..end,
                            whole(&outcome.lists, depth, self.clock.start).into_iter().chain(errors),
                        );

                        // It may be the first key of the test, after the dash.
                        lines[key].replace_range(..depth, &old[..depth]);
                        if let Some(anchor) = old.split_whitespace().find(|word| word.starts_with('&')) {
                            lines[key] += &format!(" {anchor}");
                        }
                    }
                }
            }
        }
        lines.join("\n") + "\n"
    }
}

/// Where the first key of a line begins.
fn depth(line: &str) -> usize {
    line.len() - line.trim_start_matches([' ', '-']).len()
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// The index of the line with a key, at the row `row` or before it.
fn key_before(lines: &[String], row: usize, name: &str) -> Option<usize> {
    let is_key = |line: &String| {
        let (key, _) = line[depth(line)..].split_once(':').unwrap_or_default();
        // The name of a place may have a colon, and may be in quotes.
        key.trim_matches(['"', '\'']) == name.split(':').next().unwrap_or_default()
    };
    lines[..row.min(lines.len())].iter().rposition(is_key)
}

/// The end of the lines below a key at `depth`, without the empty ones at the end.
fn end_of_block(lines: &[String], key: usize, depth: usize) -> usize {
    let is_below = |line: &String| line.trim().is_empty() || indent(line) > depth;
    let end = key + 1 + lines[key + 1..].iter().take_while(|line| is_below(line)).count();
    let empty = lines[key + 1..end].iter().rev().take_while(|line| line.trim().is_empty()).count();
    end - empty
}

/// Edits a list whose items are on separate lines. Returns `None` for other layouts.
fn edit(lines: &mut Vec<String>, wanted: &ExpectedList, list: &List, start: Time) -> Option<()> {
    let first = *wanted.rows.first()?;
    let name = match &wanted.subject {
        Subject::Events => "events",
        Subject::Changes => "changes",
        Subject::Deliveries => "deliveries",
        Subject::Results(name) | Subject::Written(name) => name,
    };
    let key = key_before(lines, first, name)?;

    if key + 1 >= first || !wanted.rows.is_sorted_by(|a, b| a < b) {
        return None;
    }

    let depth = indent(&lines[first - 1]);
    let is_list = lines[first - 1].trim_start().starts_with("- ");
    let end = |item: usize| {
        let row = wanted.rows[item];
        let limit = wanted.rows.get(item + 1).map_or(lines.len(), |next| next - 1);
        let is_continuation = |line: &&String| is_list && !line.trim().is_empty() && indent(line) > depth;
        row + lines[row..limit].iter().take_while(is_continuation).count()
    };

    // Comments belong to what follows.
    let own = |item: usize| item.checked_sub(1).map_or(key + 1, end)..end(item);
    let mut body: Vec<String> = Vec::new();
    for row in &list.rows {
        match (row.expected, row.actual) {
            (Some(item), Some(_)) => body.extend_from_slice(&lines[own(item)]),
            (None, Some(actual)) => {
                let text = written(&list.actual[actual], &list.expected, start, is_list);
                body.push(format!("{}{}{text}", " ".repeat(depth), if is_list { "- " } else { "" }));
            }
            (_, None) => {}
        }
    }

    let all = key + 1..end(wanted.rows.len() - 1);
    if body.is_empty() {
        let colon = lines[key].rfind(':')?;
        lines[key].truncate(colon);
        lines[key] += ": []";
    }

    lines.splice(all, body);
    Some(())
}

/// A new `expect` with these lists.
fn whole(lists: &[List], depth: usize, start: Time) -> Vec<String> {
    let line = |more: usize, text: &str| format!("{}{text}", " ".repeat(depth + more));
    let mut out = vec![line(0, "expect:")];
    let mut groups: BTreeMap<&str, Vec<(Option<&str>, &List)>> = BTreeMap::new();
    for list in lists {
        let (group, name) = match &list.subject {
            Subject::Events => ("events", None),
            Subject::Changes => ("changes", None),
            Subject::Deliveries => ("deliveries", None),
            Subject::Results(name) => ("results", Some(name.as_str())),
            Subject::Written(name) => ("written", Some(name.as_str())),
        };
        groups.entry(group).or_default().push((name, list));
    }

    for (group, lists) in groups {
        if lists[0].0.is_some() {
            out.push(line(2, &format!("{group}:")));
        }

        for (name, list) in lists {
            let (name, more) = name.map_or((group, 2), |name| (name, 4));
            let none = if list.actual.is_empty() { " []" } else { "" };
            out.push(line(more, &format!("{}:{none}", quoted(name, false))));
            let item = |fact| line(more + 2, &format!("- {}", written(fact, &list.expected, start, true)));
            out.extend(list.actual.iter().map(item));
        }
    }
    out
}

/// Formats a fact as a list item, with the keys that the facts in `like` use.
fn written(fact: &Fact, like: &[Fact], start: Time, is_yaml: bool) -> String {
    let shows_time = like.is_empty() || like.iter().any(|other| other.time.is_some());
    let time = if shows_time { fact.time.map(|time| after(start, time)) } else { None };

    if fact.is_point() {
        let text = fact.like(like).to_string() + &time.map_or_default(|time| format!(" {time}"));
        return if is_yaml { quoted(&text, false) } else { text };
    }

    let named = |name: &str| match like {
        [] => ["to", "level", "id"].contains(&name),
        _ => like.iter().any(|other| other.values.contains_key(name)),
    };
    let text = |value: &Value| match value {
        Value::Str(text) => quoted(text, true),
        other => format!("{other:?}"),
    };

    let mut parts = Vec::new();
    let mut options = Vec::new();
    parts.extend(time.map(|time| format!("time: {time}")));
    for (name, value) in fact.in_order().filter(|(name, _)| named(name)) {
        match name.strip_prefix("option ") {
            Some(option) => options.push(format!("{option}: {}", text(value))),
            None => parts.push(format!("{name}: {}", text(value))),
        }
    }

    if !options.is_empty() {
        parts.push(format!("options: {{{}}}", options.join(", ")));
    }
    format!("{{{}}}", parts.join(", "))
}

/// Quotes a string for YAML if necessary, within braces or on a line.
fn quoted(text: &str, in_braces: bool) -> String {
    let is_plain = text.starts_with(|first: char| first.is_alphanumeric() || first == '/')
        && !text.ends_with([' ', ':'])
        && !text.contains(": ")
        && !text.contains(" #")
        && (!in_braces || !text.contains([',', '{', '}', '[', ']', ':']))
        && text.parse::<f64>().is_err()
        && !WORDS.contains(&text.to_lowercase().as_str());

    if text.chars().any(char::is_control) {
        serde_json::Value::from(text).to_string()
    } else if is_plain {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', "''"))
    }
}
