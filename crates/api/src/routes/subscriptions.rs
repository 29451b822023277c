//! POST /subscriptions: brings the subscriptions at all InfluxDBs up to date, without waiting for the next look at their
//! databases.

use crate::call::Call;
use crate::reply::Reply;
use http::StatusCode;

pub async fn renew(call: Call) -> Reply {
    match call.server.listeners.renew_subscriptions().await {
        Ok(()) => Reply::no_content(),
        Err(error) => Reply::error(StatusCode::INTERNAL_SERVER_ERROR, &error.to_string()),
    }
}
