//! Secrets in the options of handlers: the API accepts them but never shows them.

use crate::options::is_same;
use crate::{KINDS, OptionDef, hosts};
use alert_types::HandlerSpec;
use alert_types::spec::Options;
use serde_json::Value;

/// The options of a handler, redacted for API responses.
pub fn shown_options(spec: &HandlerSpec) -> Options {
    let shown = |(name, value): (&String, &Value)| {
        let hide = def(spec, name).and_then(|def| def.hide);
        (name.clone(), hide.map_or_else(|| value.clone(), |hide| hide(value)))
    };
    spec.options.iter().map(shown).collect()
}

/// Restores the secrets in a definition that a client copied from a response. `before` is the stored definition. If the
/// definition names another host, its placeholders stay, and building it fails.
pub fn restore_secrets(spec: &mut HandlerSpec, before: &HandlerSpec) {
    if spec.kind != before.kind {
        return;
    }

    restore_options(spec, before, |option| option.is_address);
    if hosts::are_same(spec, before) {
        restore_options(spec, before, OptionDef::is_credential);
    }
}

fn restore_options(spec: &mut HandlerSpec, before: &HandlerSpec, is_wanted: fn(&OptionDef) -> bool) {
    let shown = shown_options(before);
    for (name, value) in spec.options.iter_mut().filter(|(name, _)| def(before, name).is_some_and(is_wanted))
    {
        let same = |(known, _): &(&String, &Value)| is_same(known, name);
        if let (Some((_, shown)), Some((_, secret))) =
            (shown.iter().find(same), before.options.iter().find(same))
        {
            restore(value, shown, secret);
        }
    }
}

fn restore(value: &mut Value, shown: &Value, secret: &Value) {
    if value == shown {
        *value = secret.clone();
    } else if let (Value::Object(fields), Value::Object(shown), Value::Object(secrets)) =
        (value, shown, secret)
    {
        for (name, field) in fields {
            if let (Some(shown), Some(secret)) = (shown.get(name), secrets.get(name)) {
                restore(field, shown, secret);
            }
        }
    }
}

fn def(spec: &HandlerSpec, name: &str) -> Option<&'static OptionDef> {
    let kind = KINDS.iter().find(|kind| *kind.name == *spec.kind)?;
    kind.options.iter().find(|def| def.is_named(name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use routing::secrets::HIDDEN;
    use serde_json::json;

    fn post(options: Value) -> HandlerSpec {
        HandlerSpec::new("h", "post", options.as_object().expect("an object").clone())
    }

    #[test]
    fn responses_show_no_secrets_and_can_be_sent_back() {
        let before = post(json!({
            "url": "http://me:s3cret@a/{{ .ID }}?token=s3cret", "Headers": { "A": "s3cret", "B": "b" }, "timeout": 5,
        }));
        let shown = Value::from(shown_options(&before));
        let expected = json!({
            "url": "http://(hidden)@a/(hidden)", "Headers": { "A": HIDDEN, "B": HIDDEN }, "timeout": 5,
        });
        assert_eq!(shown, expected);
        // The crate `config` has a constant of its own for the placeholder.
        assert!(shown["url"].as_str().is_some_and(|url| url.ends_with(HIDDEN)));

        let mut again = post(shown);
        restore_secrets(&mut again, &before);
        assert_eq!(again, before);
        let mut changed = post(json!({ "url": "http://a/b", "headers": { "A": HIDDEN, "B": "new" } }));
        restore_secrets(&mut changed, &before);
        assert_eq!(changed, post(json!({ "url": "http://a/b", "headers": { "A": "s3cret", "B": "new" } })));
    }

    #[test]
    fn a_secret_is_not_restored_for_another_host() {
        let before = post(json!({ "url": "http://a/s3cret", "headers": { "A": "s3cret" } }));
        for address in [
            json!({ "url": "http://b/" }),
            json!({ "url": "http://b/(hidden)" }),
            json!({ "url": "http://a/(hidden)", "URL": "http://b/" }),
            json!({ "url": "http://a/(hidden)", "endpoint": "other" }),
        ] {
            let mut moved = post(address.clone());
            moved.options.insert("headers".to_owned(), json!({ "A": HIDDEN }));
            restore_secrets(&mut moved, &before);
            assert_eq!(moved.options["headers"]["A"], HIDDEN, "{address}");
        }
    }
}
