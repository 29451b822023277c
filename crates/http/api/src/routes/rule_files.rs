//! Lists, shows, replaces and deletes Prometheus rule files.

use crate::call::Call;
use crate::reply::Reply;
use api_types::{NewRuleFile, RuleFileSummary, RuleFiles};
use http::StatusCode;
use prometheus_rules::RuleFile;
use serde::Serialize;
use std::collections::BTreeMap;

const PREFIX: &str = "/kapacitor/v1/rules/";

#[derive(Serialize)]
struct StoredRuleFile {
    #[serde(flatten)]
    file: RuleFile,
    /// A group still has an earlier `evaluation-interval` of its store.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    outdated: bool,
}

/// GET /rules
pub async fn list(call: Call) -> Reply {
    let engine = &call.server.engine;
    let mut files: BTreeMap<String, RuleFileSummary> = BTreeMap::new();
    for (id, group) in call.server.cpu.acquire().await.run(|| engine.stored_groups()) {
        let new = RuleFileSummary { name: group.file.clone(), shadow: group.shadow, tasks: Vec::new() };
        files.entry(group.file).or_insert(new).tasks.push(id.to_string());
    }

    Reply::object(RuleFiles {
        stores: engine.stores().0.iter().map(|store| store.name.clone()).collect(),
        files: files.into_values().collect(),
    })
}

/// GET /rules/NAME
pub async fn show(call: Call) -> Reply {
    let name = call.rest(PREFIX);
    match call.server.cpu.acquire().await.run(|| call.server.engine.rule_file(name)) {
        Some((file, outdated)) => Reply::object(StoredRuleFile { file, outdated }),
        None => Reply::error(StatusCode::NOT_FOUND, &format!("unknown rule file: {}", tick::quote(name))),
    }
}

/// PUT /rules/NAME
pub async fn replace(mut call: Call) -> Result<Reply, Reply> {
    let name = call.rest(PREFIX).to_owned();
    let NewRuleFile { groups, store, shadow, dry_run } = call.read().await?;
    let groups = serde_json::from_value(groups)
        .map_err(|error| Reply::bad_request(&format!("invalid groups: {error}")))?;
    let file = RuleFile { store, shadow, groups };

    if dry_run {
        call.server.engine.check_rule_file(&name, &file).await?;
    } else {
        call.into_actor().set_rule_file(name, file).await?;
    }
    Ok(Reply::no_content())
}

/// DELETE /rules/NAME
pub async fn delete(call: Call) -> Result<Reply, Reply> {
    let name = call.rest(PREFIX).to_owned();
    call.into_actor().delete_rule_file(name).await?;
    Ok(Reply::no_content())
}
