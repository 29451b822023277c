//! Parses sideload YAML, which is more lenient than other YAML: released versions accept files with an invalid nested
//! value, with text after `...`, or with a value such as `-`, and those files must keep their values.

use files::{Document, SyntaxError};
use serde_json::Value;

/// Parses a file. If it is invalid even after its entries are repaired, the error is about the original text.
pub(crate) fn parse(text: &str) -> Result<Document, SyntaxError> {
    let entries = entries(text);
    let repaired = || entries.iter().map(|lines| repair(lines)).collect::<String>();
    let mut document = Document::from_yaml(text).or_else(|error| {
        Document::from_json(text).or_else(|_| Document::from_yaml(&repaired())).map_err(|_| error)
    })?;

    // The YAML library reads `1_000.5` and `08` as strings.
    for lines in &entries {
        let Some((key, rest)) = split(lines[0]) else { continue };
        let Some(value) = document.values.get_mut(key.trim().trim_matches(['"', '\''])) else { continue };
        let written = folded(rest, &lines[1..]);
        let is_plain = value.as_str() == Some(written.as_str()) && !written.starts_with('_');
        let number = written.replace('_', "").parse::<f64>().ok();
        if let Some(number) = number.filter(|number| is_plain && number.is_finite()) {
            *value = number.into();
        }
    }
    Ok(document)
}

/// Groups the lines before `...` by their top-level key.
fn entries(text: &str) -> Vec<Vec<&str>> {
    let indent = |line: &str| line.len() - line.trim_start_matches(' ').len();
    let mut entries: Vec<Vec<&str>> = Vec::new();
    for line in text.lines() {
        let content = uncommented(line);
        let continues = |first: &str| content.is_empty() || is_item(content) || indent(line) > indent(first);
        match entries.last_mut() {
            Some(lines) if continues(lines[0]) && split(lines[0]).is_some() => lines.push(line),
            _ if content == "..." => break,
            _ => entries.push(vec![line]),
        }
    }
    entries
}

/// Rewrites an entry as valid YAML with the same number of lines. An invalid list or mapping becomes an empty one,
/// because no field or tag can use its content.
fn repair(lines: &[&str]) -> String {
    let original = lines.join("\n") + "\n";
    let Some((key, rest)) = split(lines[0]) else { return original };

    // Keys are strings: `null` is a valid one, and `1` differs from `01`.
    let name = key.trim_start_matches(' ');
    let quoted_key = if name.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '~') {
        format!("{}{}", &key[..key.len() - name.len()], Value::from(name.trim_end()))
    } else {
        key.to_owned()
    };
    let entry = format!("{quoted_key}{}", &original[key.len()..]);

    if Document::from_yaml(&entry).is_ok() {
        return entry;
    }

    let value = folded(rest, &lines[1..]);
    let first_below = lines[1..].iter().map(|line| uncommented(line)).find(|line| !line.is_empty());
    let replacement = match (uncommented(rest).chars().next(), first_below) {
        (None, Some(first)) if is_item(first) => "[]".to_owned(),
        (None, Some(first)) if split(first).is_some() && !first.starts_with(['[', '{']) => "{}".to_owned(),
        (Some('['), _) if value.ends_with(']') => "[]".to_owned(),
        (Some('{'), _) if value.ends_with('}') => "{}".to_owned(),
        (Some(start), _) if "[{\"'|>&*!@`%".contains(start) || split(&value).is_some() => return entry,
        _ => Value::from(value).to_string(),
    };
    format!("{quoted_key}: {replacement}{}", "\n".repeat(lines.len()))
}

/// Splits a line into its key, including the indentation, and the text after the colon.
fn split(line: &str) -> Option<(&str, &str)> {
    let (key, rest) = line.split_once(": ").or_else(|| Some((line.strip_suffix(':')?, "")))?;
    (uncommented(key) == key.trim()).then_some((key, rest))
}

/// Joins the lines of a value with spaces.
fn folded(rest: &str, below: &[&str]) -> String {
    let lines = std::iter::once(rest).chain(below.iter().copied()).map(uncommented);
    lines.filter(|line| !line.is_empty()).collect::<Vec<_>>().join(" ")
}

fn uncommented(line: &str) -> &str {
    let line = line.trim();
    if line.starts_with('#') { "" } else { line.split_once(" #").map_or(line, |(text, _)| text.trim_end()) }
}

fn is_item(content: &str) -> bool {
    content == "-" || content.starts_with("- ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn values(text: &str) -> Value {
        Value::Object(parse(text).expect(text).values)
    }

    #[test]
    fn files_of_released_versions_keep_their_values() {
        for (text, expected) in [
            ("null: 1\n~: 2", json!({"null": 1, "~": 2})),
            ("1: a\n01: b", json!({"1": "a", "01": "b"})),
            ("v:\n  a: 1\n  a: 2", json!({"v": {}})),
            ("v: {a: 1, a: 2}", json!({"v": {}})),
            ("v: # hosts\n- a: 1\n  a: 2", json!({"v": []})),
            ("v:\n  message: {{ .ID }} is down", json!({"v": {}})),
            ("v: - # none", json!({"v": "-"})),
            ("v: - a\n  b", json!({"v": "- a b"})),
            ("v: {{ .ID }}", json!({"v": {}})),
            ("v: {{ .ID }} is {{ .Level }}", json!({"v": {}})),
            ("v: [a] or [b]", json!({"v": []})),
            ("v:\n  {{ .ID }} is down", json!({"v": "{{ .ID }} is down"})),
            ("v: 1_000.5 # many", json!({"v": 1000.5})),
            ("v:\n  -1_0e1", json!({"v": -100.0})),
            ("v: 08", json!({"v": 8.0})),
            ("v: '1_000.5'", json!({"v": "1_000.5"})),
            ("v: _1", json!({"v": "_1"})),
        ] {
            assert_eq!(values(text), expected, "{text}");
            let mut expected = expected;
            expected["before"] = json!("a # b\n");
            expected["after"] = json!(2);
            let text = format!("# note: x\n---\nbefore: |\n  a # b\n{text}\n\nafter: 2\n...\nv: [ \"\n");
            assert_eq!(values(&text), expected, "{text}");
            assert_eq!(values(&text.replace('\n', "\r\n")), expected, "{text}");
        }

        assert_eq!(values("---\n  null: -\n  b: 2\n"), json!({"null": "-", "b": 2}));
        assert_eq!(values(r#"{"a": 1, "a": 2}"#), json!({"a": 2}));
    }

    #[test]
    fn string_targets_keep_the_spelling() {
        let mut document = parse("v: 1_000.5\nnull: 007\n").expect("YAML");
        document.respell(|_| true);
        assert_eq!(Value::Object(document.values), json!({"v": "1_000.5", "null": "007"}));
    }

    #[test]
    fn other_errors_are_reported() {
        for text in [
            "a: 1\na: 2",
            "a: 1\n b: 2",
            "a: 1\n\tb: 2",
            "a: b: c",
            "a: 'x' y",
            "a: [1",
            "a: *x",
            "a: @x",
            "a: {{ .ID }} is down",
            "a: 1\n---\nb: 2",
            "- a: 1",
            "text",
        ] {
            assert_eq!(parse(text).expect_err(text), Document::from_yaml(text).expect_err(text));
        }
    }
}
