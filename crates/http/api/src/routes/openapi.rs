//! GET /openapi.json: the routes in OpenAPI 3.1, with the types of the crate `api_types`.

use super::{ROUTES, consistency};
use crate::call::Call;
use crate::reply::Reply;
use crate::route::{Content, Operation};
use api_types::BASE;
use http::Method;
use schemars::generate::{SchemaGenerator, SchemaSettings};
use schemars::{JsonSchema, Schema};
use serde_json::{Map, Value, json};
use std::sync::OnceLock;

pub async fn show(call: Call) -> Reply {
    // The document is expensive to build and never changes.
    static DOCUMENT: OnceLock<Reply> = OnceLock::new();
    let permit = call.server.cpu.acquire().await;
    permit.run(|| DOCUMENT.get_or_init(|| Reply::json(&document(&call.server.settings.version))).clone())
}

fn document(version: &str) -> Value {
    let settings = SchemaSettings::draft2020_12().with(|settings| {
        settings.definitions_path = "/components/schemas".into();
    });
    let mut schemas = settings.into_generator();
    let parameters = api_types::Parameters::json_schema(&mut schemas);

    let mut paths: Map<String, Value> = Map::new();
    for route in ROUTES.iter() {
        for operation in &route.operations {
            let path = paths.entry(operation.path).or_insert_with(|| json!({}));
            path[route.method.as_str().to_lowercase()] =
                describe(&route.method, operation, &parameters, &mut schemas);
        }
    }

    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Farad",
            "version": version,
            "description": "The Kapacitor 1.x API, with Farad's extensions.",
        },
        "security": [{}, {"basic": []}, {"bearer": []}],
        "paths": paths,
        "components": {
            "schemas": schemas.take_definitions(true),
            "securitySchemes": {
                "basic": {"type": "http", "scheme": "basic"},
                "bearer": {"type": "http", "scheme": "bearer", "bearerFormat": "JWT"},
            },
        },
    })
}

fn describe(
    method: &Method,
    operation: &Operation,
    parameters: &Schema,
    schemas: &mut SchemaGenerator,
) -> Value {
    let Operation { path, summary, query, request, responses, error } = operation;
    let in_path = path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
    let in_path = in_path.map(|name| {
        json!({"name": name, "in": "path", "required": true, "schema": {"type": "string", "minLength": 1}})
    });
    let is_replicated = *method == Method::GET && consistency::is_replicated(path);
    let in_query = query.split_whitespace().chain(is_replicated.then_some("consistency"));
    let in_query = in_query.map(|name| {
        let schema = &parameters.as_value()["properties"][name];
        json!({"name": name, "in": "query", "description": schema["description"], "schema": schema})
    });

    let below_base = path.trim_prefix(BASE);
    let words = path.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
    let mut described = json!({
        "operationId": words.fold(method.as_str().to_lowercase(), |id, word| format!("{id}-{word}")),
        "summary": summary,
        "tags": [below_base.split('/').nth(1)],
        "parameters": in_path.chain(in_query).collect::<Vec<_>>(),
    });

    if let Some(content) = content(request, schemas) {
        described["requestBody"] = json!({ "content": content });
    }

    let statuses = responses.iter().map(|(status, content)| (status.to_string(), content));
    let statuses = statuses.chain([("default".to_owned(), error)]).map(|(status, kind)| {
        let mut response = json!({"description": if status == "default" { "An error" } else { "Done" }});
        if let Some(content) = content(kind, schemas) {
            response["content"] = content;
        }
        (status, response)
    });
    described["responses"] = Value::Object(statuses.collect());
    described
}

fn content(content: &Content, schemas: &mut SchemaGenerator) -> Option<Value> {
    match content {
        Content::Nothing => None,
        Content::Json(schema) => Some(json!({"application/json": {"schema": schema(schemas)}})),
        Content::Other(kind) => Some(json!({*kind: {"schema": {"type": "string"}}})),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_and_types_are_there() {
        let document = document("1");
        let mut count = 0;
        for path in document["paths"].as_object().expect("paths").values() {
            for operation in path.as_object().expect("operations").values() {
                for parameter in operation["parameters"].as_array().expect("parameters") {
                    count += 1;
                    assert!(parameter["schema"].is_object(), "api_types lacks the parameter {parameter}");
                }
            }
        }

        assert!(count > 100, "{count}");
        let text = document.to_string();
        for reference in text.split("\"#/components/schemas/").skip(1) {
            let name = reference.split('"').next().expect("a name");
            assert!(document["components"]["schemas"][name].is_object(), "{name}");
        }
    }
}
