//! `[[triton]]`: targets from the container monitor of Joyent Triton.

use super::cloud::require;
use super::{Discoverer, List, add, client, json};
use config::tables::Triton;
use files::SettingError;
use reqwest::Client;
use serde::Deserialize;
use std::sync::Arc;

struct Monitor {
    section: Triton,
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

pub fn discoverer(section: &Triton) -> Result<Discoverer, SettingError> {
    require("triton", &[("endpoint", &section.endpoint), ("dns-suffix", &section.dns_suffix)])?;
    let Triton { ssl_ca, ssl_cert, ssl_key, ssl_server_name, insecure_skip_verify, .. } = section;
    let client = client([ssl_ca, ssl_cert, ssl_key], *insecure_skip_verify, ssl_server_name)?;
    Ok(Discoverer::new(section.refresh_interval, Monitor { section: section.clone(), client }, find))
}

async fn find(monitor: Arc<Monitor>) -> Result<Vec<String>, String> {
    let Triton { endpoint, port, version, dns_suffix, .. } = &monitor.section;
    let url = format!("https://{endpoint}:{port}/v{version}/discover");
    let Containers { containers } = json(monitor.client.get(url)).await?;
    let mut found = Vec::new();
    add(
        &mut found,
        containers.0.iter().map(|container| format!("{}.{dns_suffix}:{port}", container.vm_uuid)),
    )?;
    Ok(found)
}
