//! The routes, with the parameters and fields that the OpenAPI description declares for them.

use super::source::{captures, code};
use super::{ANY, Facts, scenario};
use serde_json::Value;

pub struct Operation<'a> {
    pub method: String,
    /// With parameters in braces.
    pub path: &'a str,
    pub description: &'a Value,
}

impl Operation<'_> {
    pub fn name(&self) -> String {
        format!("{} {}", self.method, self.path)
    }

    /// Whether a request belongs to this operation. `path` has no query.
    pub fn matches(&self, method: &str, path: &str) -> bool {
        let wanted = self.path.split('/');
        let given = path.split('/');
        method == self.method
            && wanted.clone().count() == given.clone().count()
            && wanted.zip(given).all(|(wanted, given)| wanted == given || wanted.starts_with('{'))
    }

    /// The status and schema of each JSON response.
    pub fn responses(&self) -> impl Iterator<Item = (&String, &Value)> {
        members(&self.description["responses"])
            .filter_map(|(status, response)| Some((status, schema(response)?)))
    }
}

fn members(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

fn schema(message: &Value) -> Option<&Value> {
    message["content"]["application/json"].get("schema")
}

pub fn operations(openapi: &Value) -> Vec<Operation<'_>> {
    let mut operations = Vec::new();
    for (path, methods) in members(&openapi["paths"]) {
        for (method, description) in members(methods) {
            operations.push(Operation { method: method.to_uppercase(), path, description });
        }
    }
    operations
}

/// Operations and their query parameters, and the routes of the console and of other ports.
pub fn facts() -> Facts {
    let operations = operations(&scenario::observed().openapi);
    let mut facts = Facts::new();
    for operation in &operations {
        facts.insert(operation.name());
        let query =
            items(&operation.description["parameters"]).filter(|parameter| parameter["in"] == "query");
        let names = query.filter_map(|parameter| parameter["name"].as_str());
        facts.extend(names.map(|name| format!("{} ?{name}", operation.name())));
    }

    let lists = ["crates/http/api/src/routes.rs", "crates/http/console-routes/src/lib.rs"].map(code).concat();
    let undescribed = captures(r#"Route::new\(\s*Method::(\w+),\s*"([^"]+)""#, &lists);
    facts.extend(undescribed.into_iter().map(|[method, pattern]| format!("{method} {pattern}")));
    facts
}

/// The declared fields of requests and successful responses. They include optional fields that the scenario does
/// not produce.
pub fn declared_fields() -> Facts {
    let openapi = &scenario::observed().openapi;
    let mut facts = Facts::new();
    for operation in operations(openapi) {
        let request = schema(&operation.description["requestBody"]).map(|schema| ("request", schema));
        let responses = operation.responses().map(|(status, schema)| (status.as_str(), schema));
        for (part, schema) in responses.filter(|(status, _)| status.starts_with('2')).chain(request) {
            add_schema(&mut facts, openapi, &format!("{} {part} ", operation.name()), schema);
        }
    }
    facts
}

fn add_schema(facts: &mut Facts, openapi: &Value, path: &str, schema: &Value) {
    if let Some(reference) = schema["$ref"].as_str() {
        let target = openapi.pointer(reference.trim_start_matches('#')).expect("a declared schema");
        return add_schema(facts, openapi, path, target);
    }

    for alternative in items(&schema["anyOf"]).chain(items(&schema["oneOf"])) {
        add_schema(facts, openapi, path, alternative);
    }

    if !path.ends_with(' ') {
        let types = items(&schema["type"]).chain([&schema["type"]]).filter_map(Value::as_str);
        facts.extend(types.filter(|kind| *kind != "null").map(|kind| format!("{path} {kind}")));
        let words = items(&schema["enum"]).chain([&schema["const"]]).filter_map(Value::as_str);
        facts.extend(words.map(|word| format!("{path} = {word}")));
        if members(schema).all(|(keyword, _)| keyword == "description") {
            facts.insert(format!("{path}{ANY}"));
        }
    }

    for (name, property) in members(&schema["properties"]) {
        add_schema(facts, openapi, &format!("{path}.{name}"), property);
    }

    for (keyword, suffix) in [("items", "[]"), ("additionalProperties", ".*")] {
        if schema[keyword].is_object() {
            add_schema(facts, openapi, &format!("{path}{suffix}"), &schema[keyword]);
        }
    }
}
