//! Reads and checks the definition of a topic handler, from a request or a file.

use crate::go_json::member;
use alert_types::HandlerSpec;
use alerting::Topic;
use catalog::Catalog;
use engine::Engine;
use serde_json::{Map, Value};

/// A handler's definition with its topic, which only patches and files use.
pub struct HandlerRequest {
    pub spec: HandlerSpec,
    pub topic: String,
    /// Warnings about keys that have no effect.
    pub ignored: Vec<String>,
}

impl HandlerRequest {
    /// Logs the warnings about a definition that was accepted, and returns them.
    pub fn log_warnings(&self, engine: &Engine, topic: &str) -> Vec<String> {
        let warnings = [self.ignored.clone(), engine.handler_warnings(&self.spec)].concat();
        for warning in &warnings {
            tracing::warn!(topic, handler = &*self.spec.id, warning, "a handler may not work as intended");
        }
        warnings
    }
}

/// The handlers that were put on a topic, without those of its script.
pub fn specs<'c>(catalog: &'c Catalog, name: &str) -> impl Iterator<Item = &'c HandlerSpec> {
    let handlers = catalog.topic(name).into_iter().flat_map(Topic::handlers);
    handlers.filter(|handler| handler.defined).map(|handler| &*handler.spec)
}

/// Makes the checks that Kapacitor makes first.
pub fn check_names(topic: &str, spec: &HandlerSpec) -> Result<(), String> {
    let invalid = |why: String| format!("invalid handler spec: {why}");
    if alert_types::check_topic_name(topic).is_err() {
        // Kapacitor's error names the handler, not the topic.
        let wrong = alert_types::DefinitionError::TopicName(spec.id.to_string());
        return Err(invalid(wrong.to_string()));
    }

    alert_types::check_handler_id(&spec.id).map_err(|error| invalid(error.to_string()))?;
    if spec.kind.is_empty() {
        return Err(invalid(alert_types::DefinitionError::NoKind.to_string()));
    }
    Ok(())
}

/// The JSON keys of a handler. Responses include `link`, and clients send it back.
const MEMBERS: [&str; 6] = ["link", "id", "topic", "kind", "options", "match"];

/// Go's name for the type of a JSON value.
fn kind(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "bool",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}

/// Reads a handler. Unknown members are ignored unless they look misspelt, and null counts as missing.
pub fn read(value: &Value) -> Result<HandlerRequest, String> {
    if !value.is_object() && !value.is_null() {
        return Err(format!(
            "json: cannot unmarshal {} into Go value of type alert.HandlerSpec",
            kind(value)
        ));
    }

    let names = value.as_object().into_iter().flatten().map(|(name, _)| name);
    let mut unknown = names.filter(|name| MEMBERS.iter().all(|known| !known.eq_ignore_ascii_case(name)));
    if let Some((name, known)) = unknown.find_map(|name| Some((name, tick::did_you_mean(name, MEMBERS)?))) {
        return Err(format!("unknown member {name:?}; did you mean {known:?}?"));
    }

    let wrong = |name: &str, found: &Value, wanted: &str| {
        let found = kind(found);
        format!("json: cannot unmarshal {found} into Go struct field HandlerSpec.{name} of type {wanted}")
    };

    let text = |name: &str| match member(value, name) {
        None | Some(Value::Null) => Ok(String::new()),
        Some(Value::String(text)) => Ok(text.clone()),
        Some(other) => Err(wrong(name, other, "string")),
    };

    let options = match member(value, "options") {
        None | Some(Value::Null) => Map::new(),
        Some(Value::Object(options)) => options.clone(),
        Some(other) => return Err(wrong("options", other, "map[string]interface {}")),
    };
    let spec = HandlerSpec::new(&text("id")?, &text("kind")?, options);
    let ignored = value.as_object().map_or_default(handler::definition::ignored_keys);
    Ok(HandlerRequest {
        spec: HandlerSpec { matching: text("match")?, ..spec },
        topic: text("topic")?,
        ignored,
    })
}
