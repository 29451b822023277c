//! Ends alerts that no task will end: their host is gone, or their task was deleted.

use super::alerts::{Selection, select};
use super::recordings::read;
use super::tasks::failed;
use crate::call::Call;
use crate::go_json::member;
use crate::reply::Reply;
use serde_json::{Value, json};

/// POST /alerts/resolve
pub async fn resolve(mut call: Call) -> Result<Reply, Reply> {
    let body = read(&mut call).await?;
    let (engine, selection) = (&call.server.engine, select(&call, &body)?);
    let forgets = member(&body, "forget") == Some(&Value::Bool(true));
    // A host can be retired before its deadman fires.
    let Selection { alerts, shown, tags, author, comment } =
        if forgets && !selection.tags.is_empty() { selection } else { selection.require_alerts()? };
    if forgets {
        engine.forget_groups(&alerts, tags).await.map_err(|error| failed(&error))?;
    }
    let comment =
        if forgets && comment.is_empty() { "forgotten until it reports again".to_owned() } else { comment };
    engine.resolve(alerts, author, comment).await.map_err(|error| failed(&error))?;
    Ok(Reply::json(&json!({ "alerts": shown })))
}
