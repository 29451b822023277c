//! Lists what the load directory defines, and loads it again.

use crate::call::Call;
use crate::reply::Reply;
use api_types::{LoadedFile, LoadedFiles};
use catalog::Definition;
use http::StatusCode;

/// GET /load
pub async fn list(call: Call) -> Reply {
    let catalog = call.server.engine.catalog();
    let files = catalog.load_dir().definitions().map(|(path, definition)| {
        let (kind, id) = match definition {
            Definition::Template(id) => ("template", id.to_string()),
            Definition::Task(id) => ("task", id.to_string()),
            Definition::Handler { topic, id } => ("handler", format!("{topic}/{id}")),
            Definition::Flux(name) => ("flux task", name.to_string()),
            Definition::Routes => ("routing", String::new()),
            Definition::Table(name) => ("table", name.to_string()),
            Definition::Silence(id) => ("silence", id.to_string()),
            Definition::Rules(name) => ("rule file", name.to_string()),
        };
        LoadedFile { file: path.to_string(), kind: kind.to_owned(), id }
    });
    Reply::object(LoadedFiles { files: files.collect() })
}

/// POST /load/reload: loads the directory of this member, as SIGHUP does.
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
