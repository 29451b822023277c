//! `[[consul]]`: targets from Consul's catalog of services.

use super::metadata::{Meta, Supplied};
use super::{Discoverer, List, Target, Wanted, add, address, client, json};
use crate::relabel::Labels;
use config::tables::Consul;
use files::SettingError;
use reqwest::{Client, RequestBuilder};
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;

/// Kapacitor watches for changes; polling is enough.
const INTERVAL: Duration = Duration::from_secs(30);

const LABELS: [&str; 11] = [
    "address",
    "dc",
    "metadata_",
    "node",
    "service",
    "service_address",
    "service_id",
    "service_metadata_",
    "service_port",
    "tagged_address_",
    "tags",
];

struct Catalog {
    section: Consul,
    client: Client,
    wanted: Wanted,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Instance {
    address: String,
    #[serde(default)]
    node: String,
    #[serde(default)]
    datacenter: String,
    node_meta: Option<Labels>,
    tagged_addresses: Option<Labels>,
    /// Empty when the service has that of the node.
    #[serde(default)]
    service_address: String,
    service_port: u16,
    #[serde(default, rename = "ServiceID")]
    service_id: String,
    #[serde(default)]
    service_tags: List<String>,
    service_meta: Option<Labels>,
}

pub fn discoverer(section: &Consul, wanted: Wanted) -> Result<Discoverer, SettingError> {
    let Consul { ssl_ca, ssl_cert, ssl_key, ssl_server_name, insecure_skip_verify, .. } = section;
    let client = client([ssl_ca, ssl_cert, ssl_key], *insecure_skip_verify, ssl_server_name)?;
    let catalog = Catalog { section: section.clone(), client, wanted };
    Ok(Discoverer::new(INTERVAL, catalog, find).supplying(Supplied::new("consul_", &LABELS)))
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

    fn target(&self, service: &str, instance: Instance) -> Target {
        // The separator also surrounds the list, so that a pattern need not know the position of a tag.
        let separator = &self.section.tag_separator;
        let tags = format!("{separator}{}{separator}", instance.service_tags.0.join(separator));

        let meta = Meta::new(&self.wanted, "consul_")
            .label("address", &instance.address)
            .label("dc", &instance.datacenter)
            .label("node", &instance.node)
            .label("service", service)
            .label("service_address", &instance.service_address)
            .label("service_id", &instance.service_id)
            .label("service_port", &instance.service_port.to_string())
            .label("tags", &tags)
            .map("metadata", &instance.node_meta.unwrap_or_default())
            .map("service_metadata", &instance.service_meta.unwrap_or_default())
            .map("tagged_address", &instance.tagged_addresses.unwrap_or_default());

        let has_own_address = !instance.service_address.is_empty();
        let host = if has_own_address { &instance.service_address } else { &instance.address };
        meta.at(address(host, instance.service_port))
    }
}

async fn find(catalog: Arc<Catalog>) -> Result<Vec<Target>, String> {
    let mut services = catalog.section.services.clone();
    if services.is_empty() {
        let List(all) = json(catalog.get("services")).await?;
        add(&mut services, all)?;
    }

    let mut found = Vec::new();
    for service in services {
        let List(instances) = json(catalog.get(&format!("service/{service}"))).await?;
        add(&mut found, instances.into_iter().map(|instance| catalog.target(&service, instance)))?;
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::super::fake;
    use super::*;

    #[tokio::test]
    async fn instances_have_the_labels_of_prometheus() {
        let web = r#"[{"Node": "n1", "Address": "10.0.0.1", "Datacenter": "eu", "TaggedAddresses": {"lan": "10.0.0.1"},
            "NodeMeta": {"rack-id": "7"}, "ServiceID": "web-1", "ServiceTags": ["metrics", "v2"],
            "ServiceAddress": "10.0.0.2", "ServiceMeta": {"path": "/m"}, "ServicePort": 80},
            {"Address": "10.0.0.3", "NodeMeta": null, "ServiceTags": null, "ServicePort": 81}]"#;
        let url = fake::serve([("GET /v1/catalog/service/web ".to_owned(), 200, web.to_owned())]);
        let section =
            Consul { address: url.replace("http://", ""), services: vec!["web".into()], ..Consul::default() };

        let found =
            fake::discover(&discoverer(&section, Wanted::all()).expect("a discoverer"), "consul").await;
        assert_eq!(
            found,
            [
                "10.0.0.2:80 address=10.0.0.1 dc=eu metadata_rack_id=7 node=n1 service=web service_address=10.0.0.2 \
                 service_id=web-1 service_metadata_path=/m service_port=80 tagged_address_lan=10.0.0.1 tags=,metrics,v2,",
                "10.0.0.3:81 address=10.0.0.3 service=web service_port=81 tags=,,"
            ]
        );
    }
}
