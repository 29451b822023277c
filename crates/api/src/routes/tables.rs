//! Lists, shows, changes and deletes the tables that `sideload` nodes read.

use super::recordings::read;
use super::tasks::failed;
use crate::call::Call;
use crate::reply::Reply;
use api_types::{Table, Tables};
use http::StatusCode;
use serde_json::Value;

const PREFIX: &str = "/kapacitor/v1/tables/";

/// GET /tables
pub async fn list(call: Call) -> Reply {
    let tables = call.server.engine.catalog().tables().clone();
    Reply::object(Tables { tables: tables.keys().map(ToString::to_string).collect() })
}

/// GET /tables/NAME
pub async fn show(call: Call) -> Reply {
    let name = call.rest(PREFIX);
    let rows = call.server.engine.catalog().tables().get(name).cloned();
    match rows {
        Some(rows) => {
            let warnings = call.server.cpu.acquire().await.run(|| call.server.engine.table_warnings(name));
            Reply::object(Table { name: name.to_owned(), rows: (*rows).clone(), warnings })
        }
        None => Reply::error(StatusCode::NOT_FOUND, &format!("unknown table: {}", tick::quote(name))),
    }
}

/// PUT /tables/NAME
pub async fn replace(call: Call) -> Result<Reply, Reply> {
    change(call, true).await
}

/// PATCH /tables/NAME
pub async fn update(call: Call) -> Result<Reply, Reply> {
    change(call, false).await
}

async fn change(mut call: Call, replaces: bool) -> Result<Reply, Reply> {
    let body = read(&mut call).await?;
    let Some(Value::Object(rows)) = body.get("rows") else {
        return Err(Reply::bad_request("must provide rows, an object such as {\"db1\": {\"limit\": 90}}"));
    };
    call.server
        .engine
        .change_table(call.rest(PREFIX), rows, replaces)
        .await
        .map_err(|error| failed(&error))?;
    Ok(Reply::no_content())
}

/// DELETE /tables/NAME
pub async fn delete(call: Call) -> Result<Reply, Reply> {
    call.server.engine.delete_table(call.rest(PREFIX)).await.map_err(|error| failed(&error))?;
    Ok(Reply::no_content())
}
