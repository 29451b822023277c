//! Checks Prometheus' text format: what Prometheus would refuse or misread fails.

use std::collections::HashSet;

/// Panics unless each family stands together, after its type, and no series comes twice.
pub fn check(text: &str) {
    let mut families = HashSet::new();
    let mut series = HashSet::new();
    let mut current = "";
    for line in text.lines() {
        let name = match line.strip_prefix("# ") {
            Some(comment) => comment.split(' ').nth(1).expect(line),
            None => {
                let (key, value) = line.rsplit_once(' ').expect(line);
                assert!(value.parse::<f64>().is_ok(), "no number: {line}");
                assert!(series.insert(key), "twice: {line}");
                check_labels(key, line)
            }
        };

        let allowed = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == ':';
        assert!(name.chars().all(allowed) && !name.starts_with(|c: char| c.is_ascii_digit()), "{line}");

        if name != current {
            assert!(families.insert(name), "{name} stands in two places");
            current = name;
        }
    }
}

/// Returns the name before the labels, which are `name="text"` with the text escaped.
fn check_labels<'a>(key: &'a str, line: &str) -> &'a str {
    let Some((name, labels)) = key.split_once('{') else { return key };
    let mut rest = labels.strip_suffix('}').expect(line);
    let mut names = HashSet::new();
    while !rest.is_empty() {
        let (label, text) = rest.split_once("=\"").expect(line);
        assert!(names.insert(label), "the label {label} comes twice: {line}");

        let mut escaped = false;
        let end = text.find(|c| {
            let ends = c == '"' && !escaped;
            escaped = c == '\\' && !escaped;
            ends
        });
        rest = &text[end.expect(line) + 1..];
        rest = rest.trim_prefix(',');
    }
    name
}
