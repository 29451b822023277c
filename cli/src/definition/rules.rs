//! Prometheus rule files in one form, whether they come from a file or from a server.

use super::write_yaml;
use crate::client::{BASE, Client, ClientError, decode};
use api_types::RuleFiles;
use prometheus_rules::RuleFile;
use reqwest::StatusCode;
use serde_json::{Map, Value, json};

/// Reads a file, and returns its request.
pub fn read(text: &str, warnings: &mut Vec<String>) -> Result<Map<String, Value>, String> {
    let file = config::rule_file::read(text)?;
    warnings.extend(expression_warnings(&file));
    Ok(json!(file).as_object().cloned().unwrap_or_default())
}

/// A warning for each expression that is not PromQL as this build knows it.
pub fn expression_warnings(file: &RuleFile) -> Vec<String> {
    let rules = file.groups.iter().flat_map(|group| &group.rules);
    let warning = |rule: &prometheus_rules::Rule| {
        Some(format!(
            "rule {:?}: the store may refuse its expression: {}",
            rule.name(),
            promql::syntax_error(&rule.expr)?
        ))
    };
    rules.filter_map(warning).collect()
}

pub fn text_of_request(request: &Map<String, Value>) -> String {
    text(serde_json::from_value(request.clone().into()).unwrap_or_default())
}

/// The groups are sorted, because a server does not keep their order.
pub fn text(mut file: RuleFile) -> String {
    file.groups.sort_by(|a, b| a.name.cmp(&b.name));
    config::rule_file::header(&file) + &write_yaml(&json!({"groups": file.groups}))
}

/// The stores and files of a server. Kapacitor has none.
pub fn on_server(client: &Client) -> Result<RuleFiles, ClientError> {
    match client.json(&format!("{BASE}/rules"), &[]) {
        Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. }) => Ok(RuleFiles::default()),
        response => decode(response?),
    }
}
