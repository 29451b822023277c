//! Reads the firing alerts of the server that Farad replaces. It makes only GET requests.

use super::session::{Failure, Session, server_url};
use crate::client::{BASE, Client, ClientError, topic_path};
use reqwest::StatusCode;
use serde_json::Value;
use std::collections::BTreeMap;

/// Topics with their events.
pub type Topics = Vec<(String, Vec<Value>)>;

pub fn connect(session: &Session<'_>, url: &str) -> Result<Client, Failure> {
    Ok(Client::with_timeout(&server_url(url), &session.tls, session.timeout)?)
}

/// The `wanted` topics, each with its firing events as the API shows them.
pub fn firing(client: &Client, wanted: impl Fn(&str) -> bool) -> Result<Topics, ClientError> {
    let mut found = Vec::new();
    let topics = client.array(&format!("{BASE}/alerts/topics"), "topics", &[])?;
    for topic in topics.iter().filter_map(|topic| topic["id"].as_str()).filter(|topic| wanted(topic)) {
        // With `min-level`, Kapacitor 1.5 can omit firing events that follow a recovered one.
        match events(client, topic) {
            Ok(mut events) => {
                events.retain(|event| event["state"]["level"] != "OK");
                found.push((topic.to_owned(), events));
            }
            // Its task has just stopped.
            Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(found)
}

/// Finds the last events of alerts, even of resolved ones, during one reading of a server.
pub struct LastEvents<'a> {
    client: &'a Client,
    by_topic: BTreeMap<String, Vec<Value>>,
}

impl LastEvents<'_> {
    pub fn new(client: &Client) -> LastEvents<'_> {
        LastEvents { client, by_topic: BTreeMap::new() }
    }

    /// It reads the whole topic, because Kapacitor has no path for an ID with a slash.
    pub fn get(&mut self, topic: &str, id: &str) -> Option<&Value> {
        let list = || events(self.client, topic).unwrap_or_default();
        self.by_topic.entry(topic.to_owned()).or_insert_with(list).iter().find(|event| event["id"] == id)
    }
}

fn events(client: &Client, topic: &str) -> Result<Vec<Value>, ClientError> {
    client.array(&format!("{}/events", topic_path(topic)), "events", &[])
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use test_support::http::{Response, Server};

    #[test]
    fn an_id_with_a_slash_is_found_in_the_list() {
        http_client::install_crypto_provider();
        let server = Server::start(|request| {
            if request.target().ends_with("/t/events") {
                Response::new(200, &[], json!({"events": [{"id": "cpu/a"}, {"id": "cpu/b"}]}).to_string())
            } else {
                Response::status(404)
            }
        });
        let client = Client::new(&server.url(), &Default::default()).unwrap();
        let mut events = LastEvents::new(&client);
        assert_eq!(events.get("t", "cpu/b"), Some(&json!({"id": "cpu/b"})));
        assert_eq!((events.get("t", "cpu/c"), server.requests().len()), (None, 1));
    }

    #[test]
    fn the_servers_own_filter_is_not_used() {
        http_client::install_crypto_provider();
        let event = |level: &str| json!({"id": level, "state": {"level": level}});
        let server = Server::start(move |request| {
            let body = match request.target() {
                "/kapacitor/v1/alerts/topics" => json!({"topics": [{"id": "t"}]}),
                "/kapacitor/v1/alerts/topics/t/events" => json!({"events": [event("OK"), event("WARNING")]}),
                _ => json!({}),
            };
            Response::new(200, &[], body.to_string())
        });
        let client = Client::new(&server.url(), &Default::default()).unwrap();
        assert_eq!(firing(&client, |_| true).unwrap(), [("t".to_owned(), vec![event("WARNING")])]);
    }
}
