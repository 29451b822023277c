//! Reads the YAML or JSON file that defines a task from a template.

use files::Document;
use serde_json::Value;

/// Their letter case does not matter to the server.
pub const KEYS: [&str; 4] = ["id", "template-id", "dbrps", "vars"];

/// Reads the values by their declared types, and adds warnings about what is ignored or probably misread.
pub fn read(mut file: Document) -> Document {
    let is_vars = |key: &str| key.eq_ignore_ascii_case("vars");
    file.respell(|key| !is_vars(key));
    for (key, value) in &mut file.values {
        if is_vars(key) {
            file.warnings.extend(read_vars(value, &file.spelling[key]));
        } else if key.eq_ignore_ascii_case("status") {
            let warning = "the key \"status\" is ignored: to disable the task, remove the file or run kapacitor disable";
            if value.as_str() != Some("enabled") {
                file.warnings.push(warning.to_owned());
            }
        } else if !KEYS.iter().any(|known| known.eq_ignore_ascii_case(key)) {
            file.warnings
                .push(format!("the key {key:?} is ignored: a task has id, template-id, dbrps and vars"));
        }
    }
    file
}

/// Does the same for a mapping of names to variables, and returns the warnings.
pub fn read_vars(vars: &mut Value, spelling: &Value) -> Vec<String> {
    let vars = vars.as_object_mut().into_iter().flatten();
    vars.filter_map(|(name, var)| read_var(name, var, None, &spelling[name])).collect()
}

/// Reads one variable by its type, and returns a warning about it. A bare value has the `declared` type.
pub fn read_var(name: &str, var: &mut Value, declared: Option<&str>, spelling: &Value) -> Option<String> {
    match var["type"].as_str().or(declared)? {
        "duration" => return files::bare_duration_warning(name, var.get("value").unwrap_or(var)),
        "string" | "regex" | "lambda" | "list" => files::respell(var, spelling),
        _ => {}
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn values_have_their_types_and_ignored_keys_are_reported() {
        let text = "template-id: 007\nstatus: disabled\nlimit: {type: float, value: 1}\nvars:\n  \
                    country: {type: string, value: NO}\n  muted: {type: bool, value: no}\n  \
                    period: {type: duration, value: 60}\n  filter: {type: lambda, value: TRUE}\n";
        let file = read(Document::from_yaml(text).expect("YAML"));
        let vars = &file.values["vars"];
        let values = [&file.values["template-id"], &vars["country"]["value"], &vars["muted"]["value"]];
        assert_eq!(json!(values), json!(["007", "NO", false]));
        assert_eq!(vars["filter"]["value"], "TRUE");

        let expected =
            ["the key \"status\" is ignored", "the key \"limit\" is ignored", "period: 60 has no unit"];
        assert_eq!(file.warnings.len(), expected.len(), "{:?}", file.warnings);

        for (warning, expected) in file.warnings.iter().zip(expected) {
            assert!(warning.starts_with(expected), "{warning}");
        }
    }
}
