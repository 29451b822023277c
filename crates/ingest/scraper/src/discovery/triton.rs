//! `[[triton]]`: targets from the container monitor of Joyent Triton.

use super::cloud::require;
use super::{Discoverer, List, add, client, json};
use config::tables::Triton;
use reqwest::Client;
use serde::Deserialize;
use std::sync::Arc;

struct Monitor {
    table: Triton,
    client: Client,
}

#[derive(Deserialize)]
struct Containers {
    containers: List<Container>,
}

#[derive(Deserialize)]
struct Container {
    vm_uuid: String,
}

pub fn discoverer(table: &Triton) -> Result<Discoverer, String> {
    require("triton", &[("endpoint", &table.endpoint), ("dns-suffix", &table.dns_suffix)])?;
    let Triton { ssl_ca, ssl_cert, ssl_key, ssl_server_name, insecure_skip_verify, .. } = table;
    let client = client([ssl_ca, ssl_cert, ssl_key], *insecure_skip_verify, ssl_server_name)?;
    Ok(Discoverer::new(table.refresh_interval, Monitor { table: table.clone(), client }, find))
}

async fn find(monitor: Arc<Monitor>) -> Result<Vec<String>, String> {
    let Triton { endpoint, port, version, dns_suffix, .. } = &monitor.table;
    let url = format!("https://{endpoint}:{port}/v{version}/discover");
    let Containers { containers } = json(monitor.client.get(url)).await?;
    let mut found = Vec::new();
    add(
        &mut found,
        containers.0.iter().map(|container| format!("{}.{dns_suffix}:{port}", container.vm_uuid)),
    )?;
    Ok(found)
}
