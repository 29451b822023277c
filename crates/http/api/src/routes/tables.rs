//! Lists, shows, changes and deletes the tables that `sideload` nodes read.

use crate::call::Call;
use crate::reply::Reply;
use api_types::{Table, TableRows, Tables};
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
            let mut warnings =
                call.server.cpu.acquire().await.run(|| call.server.engine.table_warnings(name));
            warnings.extend(call.server.engine.unused_row_warnings(name).await);
            Reply::object(Table { name: name.to_owned(), rows: (*rows).clone(), warnings })
        }
        None => Reply::error(StatusCode::NOT_FOUND, &format!("unknown table: {}", tick::quote(name))),
    }
}

/// PUT /tables/NAME
pub async fn replace(mut call: Call) -> Result<Reply, Reply> {
    let rows = rows(call.read().await?)?;
    call.server.engine.change_table(call.rest(PREFIX), &rows, true).await?;
    Ok(Reply::no_content())
}

/// PATCH /tables/NAME
pub async fn update(mut call: Call) -> Result<Reply, Reply> {
    let name = call.rest(PREFIX).to_owned();
    let rows = rows(call.read().await?)?;
    call.into_actor().merge_table(&name, &rows).await?;
    Ok(Reply::no_content())
}

fn rows(request: TableRows) -> Result<catalog::tables::Table, Reply> {
    match request.rows {
        Value::Object(rows) => Ok(rows),
        _ => Err(Reply::bad_request(r#"must provide rows, an object such as {"db1": {"limit": 90}}"#)),
    }
}

/// DELETE /tables/NAME
pub async fn delete(call: Call) -> Result<Reply, Reply> {
    let name = call.rest(PREFIX).to_owned();
    call.into_actor().delete_table(&name).await?;
    Ok(Reply::no_content())
}
