//! Parses sideload YAML.

use files::{Document, SyntaxError};

pub(crate) fn parse(text: &str) -> Result<Document, SyntaxError> {
    // Kapacitor ignores what follows the end of the document.
    let text = text.find("\n...\n").map_or(text, |end| &text[..=end]);
    let mut document = Document::from_yaml(text)?;

    // Kapacitor reads `1_000.5` and `08` as numbers, whereas the YAML library reads them as strings.
    for (key, rest) in text.lines().filter_map(|line| line.split_once(": ")) {
        let Some(value) = document.values.get_mut(key.trim().trim_matches(['"', '\''])) else { continue };

        let written = rest.split_once(" #").map_or(rest, |(before_comment, _)| before_comment).trim();
        let is_plain = value.as_str() == Some(written) && !written.starts_with('_');
        let number = written.replace('_', "").parse::<f64>().ok();
        if let Some(number) = number.filter(|number| is_plain && number.is_finite()) {
            *value = number.into();
        }
    }
    Ok(document)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn values_have_the_types_that_kapacitor_gives_them() {
        for (text, expected) in [
            ("v: 1_000.5 # many", json!({"v": 1000.5})),
            ("v: 08", json!({"v": 8.0})),
            ("v: '1_000.5'", json!({"v": "1_000.5"})),
            ("v: _1", json!({"v": "_1"})),
            ("v: 1\n...\nno YAML: [ \"\n", json!({"v": 1})),
            (r#"{"v": 1}"#, json!({"v": 1})),
        ] {
            assert_eq!(Value::Object(parse(text).expect(text).values), expected, "{text}");
        }
    }

    #[test]
    fn string_targets_keep_the_spelling() {
        let mut document = parse("v: 1_000.5\nw: 007\n").expect("YAML");
        document.respell(|_| true);
        assert_eq!(Value::Object(document.values), json!({"v": "1_000.5", "w": "007"}));
    }
}
