//! The operations that the OpenAPI description declares.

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

    pub fn returns_json(&self) -> bool {
        members(&self.description["responses"]).any(|(status, response)| {
            status.starts_with('2') && response["content"]["application/json"].get("schema").is_some()
        })
    }
}

fn members(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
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
