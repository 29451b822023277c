//! Flux tasks of a server. Files know them by the names in their scripts, the API by IDs.

use super::Definition;
use crate::client::{BASE, Cause, Client, ClientError, FLUX_PAGE, FLUX_TASKS};
use crate::printable::{Lines, escape};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

const NONE: &str = "Flux tasks are disabled on this server: set enabled = true in the [fluxtask] section";

/// The task with a name, as the server shows it. Fails if there are several.
pub fn shown(client: &Client, name: &str) -> Result<Option<Value>, ClientError> {
    let refused = |status, message: String| ClientError::Refused { status, message, cause: Cause::Other };
    let mut found = match client.flux_tasks(&[("name", name), ("consistency", "linearizable")]) {
        Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. }) => {
            return Err(refused(StatusCode::NOT_IMPLEMENTED, NONE.to_owned()));
        }
        found => found?,
    };

    if let [first, other, ..] = &found[..] {
        let text = format!("{} and {} are both called {name}: delete one of them", first["id"], other["id"]);
        let text = escape(&text, Lines::One);
        return Err(refused(StatusCode::CONFLICT, format!("the Flux tasks {text}")));
    }
    Ok(found.pop())
}

fn path(task: &Value) -> String {
    format!("{BASE}{FLUX_TASKS}/{}", task["id"].as_str().unwrap_or_default())
}

/// The names of all tasks, each once. A server may have none.
pub fn names(client: &Client) -> Result<Vec<String>, ClientError> {
    let mut names = Vec::new();
    let mut after = String::new();
    loop {
        let query = [("after", after.as_str())];
        let tasks = match client.flux_tasks(if after.is_empty() { &[] } else { &query }) {
            Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. }) => Vec::new(),
            tasks => tasks?,
        };
        names.extend(tasks.iter().filter_map(|task| task["name"].as_str().map(str::to_owned)));

        match tasks.get(FLUX_PAGE - 1).and_then(|last| last["id"].as_str()) {
            Some(last) => after = last.to_owned(),
            None => break,
        }
    }

    names.sort();
    names.dedup();
    Ok(names)
}

/// Creates a task, or gives the one with its name another script.
pub fn put(client: &Client, new: &Definition) -> Result<(), ClientError> {
    let (method, path) = match shown(client, &new.id)? {
        Some(task) => (Method::PATCH, path(&task)),
        None => (Method::POST, format!("{BASE}{FLUX_TASKS}")),
    };
    client.request(method, &path, &json!(new.request)).map(drop)
}

pub fn delete(client: &Client, name: &str) -> Result<(), ClientError> {
    shown(client, name)?.map_or(Ok(()), |task| client.delete(&path(&task)))
}
