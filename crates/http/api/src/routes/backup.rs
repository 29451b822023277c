//! GET /storage/backup: a backup of the cluster, while it runs.

use crate::call::Call;
use crate::reply::{Content, Reply};
use axum::body::Body;
use bytes::Bytes;
use futures::{StreamExt, stream};
use http::StatusCode;
use parking_lot::Mutex;
use std::sync::Arc;

/// Up to this length a backup is sent with its length. Kapacitor's own client reports a failure without it.
const WHOLE_BYTES_MAX: usize = 4 << 20;

pub async fn show(call: Call) -> Reply {
    let actor = call.into_actor();
    if let Err(refusal) = actor.admit_backup() {
        return refusal.into();
    }

    let Some(mut backup) = actor.server.engine.backup().await else {
        let text = "another backup is being written: wait until it is done";
        return Reply::error(StatusCode::SERVICE_UNAVAILABLE, text).retry_after(10);
    };
    let missing: Vec<String> = backup.missing.iter().map(|shard| format!("shard-{shard}")).collect();

    let mut begin = Vec::new();
    while begin.len() < WHOLE_BYTES_MAX {
        match backup.chunks.recv().await {
            Some(Ok(chunk)) => begin.extend_from_slice(&chunk),
            Some(Err(error)) => {
                let text = format!("the backup did not complete: {error}");
                return Reply::error(StatusCode::INTERNAL_SERVER_ERROR, &text);
            }
            None => return Reply::new(StatusCode::OK, Content::Bytes, begin).missing(&missing),
        }
    }

    // After an error the connection ends in the middle of the body, so that the client knows.
    let rest = stream::poll_fn(move |cx| backup.chunks.poll_recv(cx));
    let chunks = stream::iter([Ok(Bytes::from(begin))]).chain(rest);
    let stream = Some(Arc::new(Mutex::new(Body::from_stream(chunks))));
    Reply { stream, ..Reply::new(StatusCode::OK, Content::Bytes, "") }.missing(&missing)
}
