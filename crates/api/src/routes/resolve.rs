//! Ends alerts that no task will end: their host is gone, or their task was deleted.

use super::alerts::{Selection, select};
use super::recordings::read;
use super::tasks::failed;
use crate::call::Call;
use crate::reply::Reply;
use serde_json::json;

/// POST /alerts/resolve
pub async fn resolve(mut call: Call) -> Result<Reply, Reply> {
    let body = read(&mut call).await?;
    let Selection { alerts, shown, author, comment } = select(&call, &body)?;
    call.server.engine.resolve(alerts, author, comment).await.map_err(|error| failed(&error))?;
    Ok(Reply::json(&json!({ "alerts": shown })))
}
