//! Reads the file that defines a topic handler, and warns about definitions that are valid but misleading.

use crate::{KINDS, OptionDef, OptionKind, Secrets};
use alert_types::{HandlerSpec, MatchExpression};
use files::Document;
use serde_json::{Map, Value};

/// The keys of a definition. Their letter case does not matter, as in Go.
pub const KEYS: [&str; 5] = ["topic", "id", "kind", "match", "options"];

/// Responses have this key, and clients send it back.
const LINK: &str = "link";

/// The key of a file under which options refer to their values. See [`resolve_secrets`].
const SECRETS: &str = "secrets";

/// Reads the values of a handler's file by their declared types, and adds warnings about keys that are ignored.
pub fn read(mut file: Document) -> Document {
    file.respell(|key| !key.eq_ignore_ascii_case("options"));
    let declared = declared_options(text(&file.values, "kind"));
    let options = file.values.iter_mut().find(|(key, _)| key.eq_ignore_ascii_case("options"));
    if let Some((key, Value::Object(options))) = options {
        for (name, value) in options {
            if find(declared, name).is_some_and(|option| holds_strings(option.kind)) {
                files::respell(value, &file.spelling[key][name]);
            }
        }
    }

    let mut checked = file.values.clone();
    checked.shift_remove(SECRETS);
    file.warnings.extend(ignored_keys(&checked));
    file
}

/// Moves what a file has under `secrets` into its options, with values instead of `{env: NAME}` and `{file: PATH}`. Returns
/// false if it has none.
pub fn resolve_secrets(file: &mut Document, secrets: Secrets<'_>) -> Result<bool, String> {
    let references = match file.values.shift_remove(SECRETS) {
        None | Some(Value::Null) => return Ok(false),
        Some(Value::Object(references)) => references,
        Some(_) => return Err(format!("{SECRETS} must map options to {REFERENCE}")),
    };

    let declared = declared_options(text(&file.values, "kind"));
    let key = file.values.keys().find(|key| key.eq_ignore_ascii_case("options"));
    let options = file.values.entry(key.map_or("options", String::as_str).to_owned()).or_insert(Value::Null);
    for (name, reference) in &references {
        // The API would show its value.
        if find(declared, name).is_none_or(|option| option.hide.is_none()) {
            return Err(format!(
                "{SECRETS}: {name} is not a secret option of this kind of handler: set it under options"
            ));
        }
        resolve(options, name, reference, secrets).map_err(|why| format!("{SECRETS}: {name}: {why}"))?;
    }
    Ok(true)
}

const REFERENCE: &str = "{env: NAME} or {file: PATH}";

/// Sets a key of `parent`. A mapping of references, such as headers, is merged with the literal entries.
fn resolve(parent: &mut Value, name: &str, reference: &Value, secrets: Secrets<'_>) -> Result<(), String> {
    let entries = reference.as_object().filter(|entries| !entries.is_empty());
    let entries = entries.ok_or_else(|| format!("write {REFERENCE}"))?;
    if !parent.is_null() && !parent.is_object() {
        return Err("it cannot be merged with the options".to_owned());
    }

    let place = &mut parent[name];
    let only_entry = if entries.len() == 1 { entries.iter().next() } else { None };
    let value = match only_entry {
        Some((source, Value::String(name))) if source == "env" => secrets.environment(name)?,
        Some((source, Value::String(path))) if source == "file" => secrets.file(path)?,
        _ => {
            return entries.iter().try_for_each(|(name, reference)| resolve(place, name, reference, secrets));
        }
    };

    if value.is_empty() {
        return Err("its file is empty".to_owned());
    }
    if !place.is_null() {
        return Err("it is also set under options: remove one of the two".to_owned());
    }

    *place = value.into();
    Ok(())
}

/// The topic and the handler that a file defines. Fails if the file lacks an essential key.
pub fn spec(file: &Document) -> Result<(&str, HandlerSpec), String> {
    let required = |name| match text(&file.values, name) {
        "" => Err(format!("it has no {name}; it needs topic, id and kind as strings")),
        text => Ok(text),
    };

    let options = match field(&file.values, "options") {
        Value::Null => Map::new(),
        Value::Object(options) => options.clone(),
        _ => return Err("options must be a mapping of keys to values".to_owned()),
    };

    let kind = required("kind")?;
    let topic = required("topic")?;
    let id = required("id")?;
    let matching = match field(&file.values, "match") {
        Value::Null => String::new(),
        Value::String(matching) => matching.clone(),
        _ => return Err("match must be a string: put the expression in quotes".to_owned()),
    };
    Ok((topic, HandlerSpec { matching, ..HandlerSpec::new(id, kind, options) }))
}

/// Warns about each key of a definition that has no effect.
pub fn ignored_keys(definition: &Map<String, Value>) -> Vec<String> {
    let declared = declared_options(text(definition, "kind"));
    let is_unknown = |key: &&String| !KEYS.iter().chain([&LINK]).any(|known| known.eq_ignore_ascii_case(key));
    let warning = |key: &String| match find(declared, key) {
        Some(_) => format!("the key {key:?} is ignored here: indent it below options"),
        None => format!("the key {key:?} is ignored: a handler has topic, id, kind, match and options"),
    };
    definition.keys().filter(is_unknown).map(warning).collect()
}

/// Warns about options and match expressions that do not mean what they seem to.
pub fn warnings(spec: &HandlerSpec) -> Vec<String> {
    let declared = declared_options(&spec.kind);
    let of_option = |(name, value): (&String, &Value)| match find(declared, name)? {
        option if option.kind == OptionKind::Duration => files::bare_duration_warning(name, value),
        option if is_literal(option) && has_template(value) => Some(format!(
            "the option {name} of {} is not a template: {{{{ … }}}} is sent as it is written",
            spec.kind
        )),
        _ => None,
    };

    let retired = (&*spec.kind == "opsgenie")
        .then(|| "opsgenie uses version 1 of the API, which was shut down in 2018: use opsgenie2".to_owned());
    spec.options
        .iter()
        .filter_map(of_option)
        .chain(retired)
        .chain(MatchExpression::warnings(&spec.matching))
        .collect()
}

/// True if a template in this option would be an error of its author. A password may contain anything.
pub fn is_literal(option: &OptionDef) -> bool {
    !option.is_template && (option.hide.is_none() || option.kind != OptionKind::Text)
}

/// True if a string has an action of a Go template.
pub fn looks_like_template(text: &str) -> bool {
    text.split_once("{{").is_some_and(|(_, rest)| rest.contains("}}"))
}

fn has_template(value: &Value) -> bool {
    match value {
        Value::String(text) => looks_like_template(text),
        Value::Array(items) => items.iter().any(has_template),
        Value::Object(entries) => entries.values().any(has_template),
        _ => false,
    }
}

fn holds_strings(kind: OptionKind) -> bool {
    matches!(
        kind,
        OptionKind::Text | OptionKind::Id | OptionKind::Strings | OptionKind::Map | OptionKind::Objects(_)
    )
}

fn declared_options(kind: &str) -> &'static [OptionDef] {
    KINDS.iter().find(|known| known.name == kind).map_or(&[], |known| known.options)
}

fn find(declared: &'static [OptionDef], name: &str) -> Option<&'static OptionDef> {
    declared.iter().find(|option| option.is_named(name))
}

fn field<'d>(definition: &'d Map<String, Value>, name: &str) -> &'d Value {
    definition.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map_or(&Value::Null, |(_, value)| value)
}

fn text<'d>(definition: &'d Map<String, Value>, name: &str) -> &'d str {
    field(definition, name).as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::assert_matches;

    fn file(rest: &str) -> Document {
        read(Document::from_yaml(&format!("topic: ops\nid: 007\n{rest}")).expect("YAML"))
    }

    #[test]
    fn values_have_the_types_of_their_options() {
        let file = file("kind: telegram\noptions:\n  chat-id: -1001234567890\n  disable-notification: no\n");
        let (topic, spec) = spec(&file).expect("a handler");
        assert_eq!((topic, &*spec.id), ("ops", "007"));
        assert_eq!(json!(spec.options), json!({"chat-id": "-1001234567890", "disable-notification": false}));
        assert!(file.warnings.is_empty() && warnings(&spec).is_empty());
    }

    #[test]
    fn a_match_is_never_dropped() {
        let matching =
            |text| spec(&file(&format!("kind: log\nmatch: {text}\n"))).map(|(_, spec)| spec.matching);
        assert_eq!(matching("FALSE").as_deref(), Ok("FALSE"));
        assert!(matching("[changed()]").is_err_and(|why| why.starts_with("match must be a string")));
    }

    #[test]
    fn misleading_definitions_get_a_warning() {
        for (rest, expected) in [
            ("kind: slack\noptions:\n  channel: #db\n", "write '#db' in quotes"),
            (
                "kind: slack\noptions:\nchannel: '#db'\n",
                "\"channel\" is ignored here: indent it below options",
            ),
            ("kind: opsgenie\n", "use opsgenie2"),
            ("kind: slack\nstatus: disabled\n", "\"status\" is ignored"),
            ("kind: escalate\noptions: {after: 900, topic: boss}\n", "write a duration such as 900s"),
            ("kind: post\noptions: {url: 'http://a/{{ .ID }}', timeout: 10}\n", "timeout: 10 has no unit"),
            ("kind: slack\nmatch: level() == 'CRITICAL'\n", "write CRITICAL without quotes"),
            ("kind: exec\noptions: {prog: page, args: ['{{ .ID }}']}\n", "args of exec is not a template"),
        ] {
            let file = file(rest);
            let found = [file.warnings.clone(), warnings(&spec(&file).expect("a handler").1)].concat();
            assert_matches!(&found[..], [only] if only.contains(expected), "{rest}: {found:?}");
        }
    }
}
