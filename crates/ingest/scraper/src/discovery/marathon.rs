//! `[[marathon]]`: targets from the tasks of Marathon's applications.

use super::{Discoverer, List, add, address, client, json};
use config::tables::Marathon;
use files::SettingError;
use reqwest::Client;
use serde::Deserialize;
use std::sync::Arc;

struct Servers {
    section: Marathon,
    client: Client,
}

#[derive(Deserialize)]
struct Apps {
    apps: List<App>,
}

#[derive(Deserialize)]
struct App {
    #[serde(default)]
    tasks: List<Task>,
}

#[derive(Deserialize)]
struct Task {
    host: String,
    #[serde(default)]
    ports: List<u16>,
}

pub fn discoverer(section: &Marathon) -> Result<Discoverer, SettingError> {
    let Marathon { ssl_ca, ssl_cert, ssl_key, ssl_server_name, insecure_skip_verify, .. } = section;
    let client = client([ssl_ca, ssl_cert, ssl_key], *insecure_skip_verify, ssl_server_name)?;
    Ok(Discoverer::new(section.refresh_interval, Servers { section: section.clone(), client }, find))
}

/// Tries each server until one responds.
async fn find(servers: Arc<Servers>) -> Result<Vec<String>, String> {
    let mut last = "marathon.servers is empty".to_owned();
    for url in &servers.section.servers {
        let mut request =
            servers.client.get(format!("{}/v2/apps/?embed=apps.tasks", url.trim_end_matches('/')));
        if !servers.section.bearer_token.is_empty() {
            request = request.bearer_auth(&servers.section.bearer_token);
        }

        match json::<Apps>(request).await {
            Ok(Apps { apps }) => {
                let tasks = apps.0.iter().flat_map(|app| &app.tasks.0);
                let mut found = Vec::new();
                let addresses =
                    tasks.flat_map(|task| task.ports.0.iter().map(|port| address(&task.host, port)));
                return add(&mut found, addresses).map(|()| found);
            }
            Err(error) => last = error,
        }
    }
    Err(last)
}
