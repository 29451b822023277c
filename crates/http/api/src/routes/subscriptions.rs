//! The subscriptions at all InfluxDBs.

use crate::call::Call;
use crate::reply::Reply;
use http::StatusCode;
use limits::Failure;

/// POST /subscriptions: updates them without waiting for the next poll of the databases.
pub async fn renew(call: Call) -> Reply {
    reply(call.server.listeners.renew_subscriptions().await)
}

/// DELETE /subscriptions
pub async fn delete(call: Call) -> Reply {
    reply(call.server.listeners.drop_subscriptions().await)
}

fn reply(result: Result<(), Failure>) -> Reply {
    match result {
        Ok(()) => Reply::no_content(),
        Err(error) => Reply::error(StatusCode::INTERNAL_SERVER_ERROR, &error.to_string()),
    }
}
