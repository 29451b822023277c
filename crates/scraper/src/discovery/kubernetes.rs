//! `[[kubernetes]]`: targets from the API of Kubernetes, each port of a node, pod, service or endpoint.

use super::cloud::pages;
use super::{Discoverer, List, add, address, json};
use config::tables::Kubernetes;
use http_client::Tls;
use reqwest::{Client, Url};
use scaler::kubernetes::SERVICE_ACCOUNT;
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;

/// Kapacitor waits for changes; asking is enough.
const INTERVAL: Duration = Duration::from_secs(30);

/// Resources on a page. Some pods take 50 KB.
const PAGE_SIZE: &str = "500";

struct Api {
    table: Kubernetes,
    servers: Vec<String>,
    client: Client,
}

#[derive(Deserialize)]
struct Page {
    #[serde(default)]
    items: List<Item>,
    #[serde(default)]
    metadata: Next,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Next {
    /// Empty on the last page.
    #[serde(rename = "continue")]
    page: String,
}

/// The parts of all resources that say where something listens.
#[derive(Deserialize)]
struct Item {
    metadata: Metadata,
    #[serde(default)]
    spec: Spec,
    #[serde(default)]
    status: Status,
    /// Of endpoints.
    #[serde(default)]
    subsets: List<Subset>,
}

#[derive(Deserialize)]
struct Metadata {
    name: String,
    #[serde(default)]
    namespace: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Spec {
    containers: List<Container>,
    ports: List<Port>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Container {
    ports: List<Port>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Port {
    #[serde(alias = "containerPort", alias = "Port")]
    port: u16,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Status {
    #[serde(rename = "podIP")]
    pod_ip: String,
    addresses: List<NodeAddress>,
    daemon_endpoints: DaemonEndpoints,
}

#[derive(Deserialize)]
struct NodeAddress {
    #[serde(rename = "type")]
    kind: String,
    address: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct DaemonEndpoints {
    kubelet_endpoint: Option<Port>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Subset {
    addresses: List<Address>,
    ports: List<Port>,
}

#[derive(Deserialize)]
struct Address {
    ip: String,
}

pub fn discoverer(table: &Kubernetes) -> Result<Discoverer, String> {
    let mut tls = Tls { ca: table.ca_path.clone(), ..Tls::default() };
    let mut servers = table.api_servers.clone();
    if table.in_cluster {
        let variable = |name: &str| {
            std::env::var(name)
                .map_err(|_| format!("kubernetes.in-cluster: {name} is not set: is this a pod?"))
        };
        let (host, port) = (variable("KUBERNETES_SERVICE_HOST")?, variable("KUBERNETES_SERVICE_PORT")?);
        servers = vec![format!("https://{host}:{port}")];
        tls.ca = format!("{SERVICE_ACCOUNT}/ca.crt");
    }
    let api = Api { table: table.clone(), servers, client: http_client::client(&tls, None)? };
    Ok(Discoverer::new(INTERVAL, api, find))
}

async fn find(api: Arc<Api>) -> Result<Vec<String>, String> {
    let resource = match api.table.resource.as_str() {
        "node" => "nodes",
        "pod" => "pods",
        "service" => "services",
        _ => "endpoints",
    };
    let path = match &*api.table.namespace {
        namespace if !namespace.is_empty() && resource != "nodes" => {
            format!("namespaces/{namespace}/{resource}")
        }
        _ => resource.to_owned(),
    };
    let token = match api.table.in_cluster {
        // It changes while the pod runs.
        true => {
            let token = files::read_text(format!("{SERVICE_ACCOUNT}/token"), files::BYTES_MAX);
            token.map_err(|error| format!("cannot read {SERVICE_ACCOUNT}/token: {error}"))?
        }
        false => api.table.token.clone(),
    };
    let mut last = "kubernetes.api-servers is empty".to_owned();
    for server in &api.servers {
        let url = format!("{}/api/v1/{path}", server.trim_end_matches('/'));
        let url = Url::parse(&url)
            .map_err(|error| format!("kubernetes.api-servers has an entry that is not a URL: {error}"))?;
        let read = |page: String| {
            let mut url = url.clone();
            url.query_pairs_mut().append_pair("limit", PAGE_SIZE);
            if !page.is_empty() {
                url.query_pairs_mut().append_pair("continue", &page);
            }
            let mut request = api.client.get(url);
            if !token.trim().is_empty() {
                request = request.bearer_auth(token.trim());
            }
            async move {
                let Page { items, metadata } = json(request).await?;
                let mut found = Vec::new();
                items.0.iter().try_for_each(|item| add_targets(&mut found, resource, item))?;
                Ok((found, metadata.page))
            }
        };
        match pages(String::new(), read).await {
            Err(error) => last = error,
            found => return found,
        }
    }
    Err(last)
}

fn add_targets(found: &mut Vec<String>, resource: &str, item: &Item) -> Result<(), String> {
    let Item { metadata, spec, status, subsets } = item;
    match resource {
        "nodes" => {
            let addresses = &status.addresses.0;
            let internal = addresses.iter().find(|address| address.kind == "InternalIP");
            let node = internal.or(addresses.first()).zip(status.daemon_endpoints.kubelet_endpoint.as_ref());
            add(found, node.map(|(node, port)| address(&node.address, port.port)))
        }
        // It has no address before it is scheduled.
        "pods" if status.pod_ip.is_empty() => Ok(()),
        "pods" => {
            let ports = spec.containers.0.iter().flat_map(|container| &container.ports.0);
            add(found, ports.map(|port| address(&status.pod_ip, port.port)))
        }
        "services" => {
            let host = format!("{}.{}.svc", metadata.name, metadata.namespace);
            add(found, spec.ports.0.iter().map(|port| address(&host, port.port)))
        }
        _ => subsets.0.iter().try_for_each(|Subset { addresses, ports }| {
            let hosts = addresses.0.iter();
            add(found, hosts.flat_map(|host| ports.0.iter().map(|port| address(&host.ip, port.port))))
        }),
    }
}
