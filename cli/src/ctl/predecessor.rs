//! Reads the firing alerts of the server that Farad replaces. It makes only GET requests.

use super::session::{Failure, Session, server_url};
use crate::client::{BASE, Client, ClientError, topic_path};
use reqwest::StatusCode;
use serde_json::Value;

pub fn connect(session: &Session<'_>, url: &str) -> Result<Client, Failure> {
    Ok(Client::with_limit(&server_url(url), &session.tls, session.timeout)?)
}

/// The `wanted` topics that have firing alerts, each with those events as the API shows them.
pub fn firing(
    client: &Client,
    wanted: impl Fn(&str) -> bool,
) -> Result<Vec<(String, Vec<Value>)>, ClientError> {
    let (query, mut found) = ([("min-level", "INFO")], Vec::new());
    let topics = client.array(&format!("{BASE}/alerts/topics"), "topics", &query)?;
    for topic in topics.iter().filter_map(|topic| topic["id"].as_str()).filter(|topic| wanted(topic)) {
        match client.array(&format!("{}/events", topic_path(topic)), "events", &query) {
            Ok(events) => found.push((topic.to_owned(), events)),
            // Its task has just stopped.
            Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(found)
}
