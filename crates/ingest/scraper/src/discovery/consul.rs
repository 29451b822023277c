//! `[[consul]]`: targets from Consul's catalog of services.

use super::{Discoverer, List, add, address, client, json};
use config::tables::Consul;
use files::SettingError;
use reqwest::{Client, RequestBuilder};
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;

/// Kapacitor watches for changes; polling is enough.
const INTERVAL: Duration = Duration::from_secs(30);

struct Catalog {
    section: Consul,
    client: Client,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Instance {
    address: String,
    /// Empty when the service has that of the node.
    #[serde(default)]
    service_address: String,
    service_port: u16,
}

pub fn discoverer(section: &Consul) -> Result<Discoverer, SettingError> {
    let Consul { ssl_ca, ssl_cert, ssl_key, ssl_server_name, insecure_skip_verify, .. } = section;
    let client = client([ssl_ca, ssl_cert, ssl_key], *insecure_skip_verify, ssl_server_name)?;
    Ok(Discoverer::new(INTERVAL, Catalog { section: section.clone(), client }, find))
}

impl Catalog {
    fn get(&self, path: &str) -> RequestBuilder {
        let Consul { scheme, address, datacenter, token, username, password, .. } = &self.section;
        // Names of datacenters have letters, digits, hyphens and underscores.
        let query = if datacenter.is_empty() { String::new() } else { format!("?dc={datacenter}") };
        let mut request = self.client.get(format!("{scheme}://{address}/v1/catalog/{path}{query}"));
        if !token.is_empty() {
            request = request.header("X-Consul-Token", token);
        }
        if !username.is_empty() {
            request = request.basic_auth(username, Some(password));
        }
        request
    }
}

async fn find(catalog: Arc<Catalog>) -> Result<Vec<String>, String> {
    let mut services = catalog.section.services.clone();
    if services.is_empty() {
        let List(all) = json(catalog.get("services")).await?;
        add(&mut services, all)?;
    }

    let mut found = Vec::new();
    for service in services {
        let List(instances) = json(catalog.get(&format!("service/{service}"))).await?;
        let addresses = instances.into_iter().map(|instance: Instance| {
            let is_own = !instance.service_address.is_empty();
            address(if is_own { &instance.service_address } else { &instance.address }, instance.service_port)
        });
        add(&mut found, addresses)?;
    }
    Ok(found)
}
