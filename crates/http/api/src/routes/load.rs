//! POST /load/reload: loads the load directory of this member again, as SIGHUP does.

use crate::call::Call;
use crate::reply::Reply;
use http::StatusCode;

pub async fn reload(call: Call) -> Reply {
    let Some(load_dir) = call.server.settings.load_dir.clone() else {
        let text = "this server has no load directory: set enabled and dir in the [load] section";
        return Reply::error(StatusCode::NOT_FOUND, text);
    };

    let jobs = call.server.jobs.clone();
    // Spawned, so that the load completes even if the client disconnects.
    match tokio::spawn(async move { load_dir.load(&jobs, true).await }).await {
        Ok(report) => Reply::object(report),
        Err(_) => {
            let text = "the load failed: the server's log has the details";
            Reply::error(StatusCode::INTERNAL_SERVER_ERROR, text)
        }
    }
}
