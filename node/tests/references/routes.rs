//! `routes.md`: every operation of the server's OpenAPI description.

use super::{check, code_list, table};
use crate::support::Site;
use serde_json::Value;

fn row(method: &str, path: &str, operation: &Value) -> [String; 3] {
    let parameters = operation["parameters"].as_array().into_iter().flatten();
    let of_query = parameters.filter(|parameter| parameter["in"] == "query");
    [
        format!("{} `{path}`", method.to_uppercase()),
        code_list(of_query.filter_map(|parameter| parameter["name"].as_str())),
        operation["summary"].as_str().unwrap_or_default().to_owned(),
    ]
}

#[test]
fn the_page_is_current() {
    let site = Site::new();
    let response = site.start().request("GET", "/kapacitor/v1/openapi.json", "");
    let description: Value = serde_json::from_str(&response.body).expect("JSON");

    let mut rows = Vec::new();
    for (path, operations) in description["paths"].as_object().expect("paths") {
        for (method, operation) in operations.as_object().expect("operations") {
            rows.push(row(method, path, operation));
        }
    }
    check("routes", |_, _| table(["Route", "Parameters", "Purpose"], rows.clone()));
}
