//! `[[kubernetes]]`: lists nodes, pods, services or endpoints with the API of Kubernetes.

mod resources;
mod targets;

use super::cloud::pages;
use super::{Detail, Discoverer, Target, json};
use config::tables::Kubernetes;
use files::SettingError;
use http_client::Tls;
use reqwest::{Client, Url};
use resources::{Item, Page};
use scaler::kubernetes::{SERVICE_ACCOUNT, in_cluster_url};
use std::sync::Arc;
use std::time::Duration;
use targets::{Collector, Role};

/// Kapacitor watches for changes; polling is enough.
const INTERVAL: Duration = Duration::from_secs(30);

/// Resources on a page. Some pods take 50 KB.
const PAGE_SIZE: &str = "500";

struct Api {
    section: Kubernetes,
    servers: Vec<String>,
    client: Client,
    detail: Detail,
}

pub fn discoverer(section: &Kubernetes, detail: Detail) -> Result<Discoverer, SettingError> {
    let mut tls = Tls { ca: section.ca_path.clone(), ..Tls::default() };
    let mut servers = section.api_servers.clone();
    if section.in_cluster {
        if std::env::var_os("KUBERNETES_SERVICE_HOST").is_none() {
            return Err("kubernetes.in-cluster: KUBERNETES_SERVICE_HOST is not set: is this a pod?".into());
        }
        servers = vec![in_cluster_url(&|name| std::env::var(name).ok())];
        tls.ca = format!("{SERVICE_ACCOUNT}/ca.crt");
    }

    let api = Api { section: section.clone(), servers, client: http_client::client(&tls, None)?, detail };
    Ok(Discoverer::new(INTERVAL, api, find))
}

async fn find(api: Arc<Api>) -> Result<Vec<Target>, String> {
    let token = if api.section.in_cluster {
        // It changes while the pod runs.
        let token = files::read_text(format!("{SERVICE_ACCOUNT}/token"), files::BYTES_MAX);
        token.map_err(|error| format!("cannot read {SERVICE_ACCOUNT}/token: {error}"))?
    } else {
        api.section.token.clone()
    };

    let mut last = "kubernetes.api-servers is empty".to_owned();
    for server in &api.servers {
        match api.targets(server, token.trim()).await {
            Err(error) => last = error,
            found => return found,
        }
    }
    Err(last)
}

impl Api {
    async fn targets(&self, server: &str, token: &str) -> Result<Vec<Target>, String> {
        let role = match self.section.resource.as_str() {
            "node" => Role::Node,
            "pod" => Role::Pod,
            "service" => Role::Service,
            "endpointslice" => Role::EndpointSlice,
            _ => Role::Endpoints,
        };

        let mut collector = Collector::new(self.detail);
        if self.detail == Detail::ServiceAnnotations && matches!(role, Role::Endpoints | Role::EndpointSlice)
        {
            let services =
                self.list(server, token, Role::Service, |item| Ok(vec![collector.service(item)?])).await?;
            collector.set_services(services);
        }

        self.list(server, token, role, |item| collector.targets(role, item)).await
    }

    /// Reads all pages of a resource, and converts each of its objects.
    async fn list(
        &self,
        server: &str,
        token: &str,
        role: Role,
        convert: impl Fn(&Item) -> Result<Vec<Target>, String>,
    ) -> Result<Vec<Target>, String> {
        let (group, resource) = match role {
            Role::Node => ("api/v1", "nodes"),
            Role::Pod => ("api/v1", "pods"),
            Role::Service => ("api/v1", "services"),
            Role::Endpoints => ("api/v1", "endpoints"),
            Role::EndpointSlice => ("apis/discovery.k8s.io/v1", "endpointslices"),
        };

        let namespace = match &*self.section.namespace {
            namespace if !namespace.is_empty() && role != Role::Node => format!("namespaces/{namespace}/"),
            _ => String::new(),
        };
        let url = Url::parse(&format!("{}/{group}/{namespace}{resource}", server.trim_end_matches('/')))
            .map_err(|error| format!("kubernetes.api-servers has an entry that is not a URL: {error}"))?;
        let convert = &convert;

        let read = |page: String| {
            let mut url = url.clone();
            url.query_pairs_mut().append_pair("limit", PAGE_SIZE);
            if !page.is_empty() {
                url.query_pairs_mut().append_pair("continue", &page);
            }

            let mut request = self.client.get(url);
            if !token.is_empty() {
                request = request.bearer_auth(token);
            }

            async move {
                let Page { items, metadata } = json(request).await?;
                let mut found = Vec::new();
                for item in &items.0 {
                    super::add(&mut found, convert(item)?)?;
                }
                Ok((found, metadata.page))
            }
        };
        pages(String::new(), read).await
    }
}

#[cfg(test)]
mod tests {
    use super::super::fake;
    use super::*;

    const PODS: &str = r#"{"items": [
        {"metadata": {"name": "p", "namespace": "shop", "labels": {"app.kubernetes.io/name": "web"},
            "annotations": {"prometheus.io/scrape": "true"}},
         "status": {"podIP": "fd00::1", "phase": "Running", "conditions": [{"type": "Ready", "status": "False"}]},
         "spec": {"nodeName": "n",
            "containers": [{"name": "c", "ports": [{"name": "metrics", "containerPort": 8080, "protocol": "TCP"},
                {"containerPort": 53, "protocol": "UDP"}]}, {"name": "portless"}],
            "initContainers": [{"name": "setup", "ports": [{"containerPort": 1}]},
                {"name": "sidecar", "restartPolicy": "Always", "ports": [{"containerPort": 15090}]}]}},
        {"metadata": {"name": "done"}, "status": {"podIP": "10.0.0.9", "phase": "Succeeded"},
         "spec": {"containers": [{"ports": [{"containerPort": 2}]}]}}]}"#;

    const ENDPOINTS: &str = r#"{"items": [{"metadata": {"name": "s", "namespace": "shop", "labels": {"team": "a"}},
        "subsets": [{"addresses": [{"ip": "10.0.0.1", "targetRef": {"kind": "Pod", "name": "p"}}],
            "notReadyAddresses": [{"ip": "10.0.0.2"}],
            "ports": [{"name": "metrics", "port": 80}, {"port": 53, "protocol": "UDP"}]}]}]}"#;

    const SLICES: &str = r#"{"items": [
        {"metadata": {"name": "s-x1", "namespace": "shop", "labels": {"kubernetes.io/service-name": "s"}},
         "endpoints": [{"addresses": ["10.0.0.1"], "conditions": {}, "targetRef": {"kind": "Pod", "name": "p"}},
            {"addresses": ["10.0.0.2"], "conditions": {"ready": false}}],
         "ports": [{"name": "metrics", "port": 80}, {"name": "all"}]},
        {"metadata": {"name": "empty"}, "endpoints": null, "ports": null}]}"#;

    const SERVICES: &str = r#"{"items": [{"metadata": {"name": "s", "namespace": "shop",
        "annotations": {"prometheus.io/scrape": "true"}}, "spec": {"ports": [{"port": 80}, {"port": 53, "protocol": "UDP"}]}}]}"#;

    /// Each target with the values of some of its labels.
    async fn found(resource: &str, detail: Detail, labels: &str) -> Vec<String> {
        let responses = [
            ("api/v1/pods", PODS),
            ("api/v1/endpoints", ENDPOINTS),
            ("api/v1/services", SERVICES),
            ("apis/discovery.k8s.io/v1/endpointslices", SLICES),
        ];
        let url = fake::serve(responses.map(|(path, body)| (format!("GET /{path}?"), 200, body.to_owned())));
        let section =
            Kubernetes { api_servers: vec![url], resource: resource.into(), ..Kubernetes::default() };
        let targets = (discoverer(&section, detail).expect("a discoverer").find)().await.expect("targets");

        let show = |target: &Target| {
            let get =
                |name| target.labels.get(&format!("__meta_kubernetes_{name}")).map_or("-", String::as_str);
            [&*target.address].into_iter().chain(labels.split(' ').map(get)).collect::<Vec<_>>().join(" ")
        };
        targets.iter().map(show).collect()
    }

    #[tokio::test]
    async fn pods_have_the_tcp_ports_of_running_containers() {
        assert_eq!(
            found("pod", Detail::Addresses, "pod_name").await,
            ["[fd00::1]:8080 -", "[fd00::1]:15090 -"]
        );

        let names = found("pod", Detail::Names, "namespace pod_name pod_ready").await;
        assert_eq!(names, ["[fd00::1]:8080 shop p -", "[fd00::1]:15090 shop p -"]);

        let labels = "pod_container_name pod_container_port_name pod_ready pod_node_name \
            pod_label_app_kubernetes_io_name pod_annotation_prometheus_io_scrape";
        assert_eq!(
            found("pod", Detail::Labels, labels).await,
            [
                "[fd00::1]:8080 c metrics false n web true",
                "[fd00::1] portless - false n web true",
                "[fd00::1]:15090 sidecar - false n web true"
            ]
        );
    }

    #[tokio::test]
    async fn endpoints_include_those_that_are_not_ready() {
        let common = "service_name pod_name service_annotation_prometheus_io_scrape";
        for (resource, own) in [
            ("endpoints", "endpoint_port_name endpoint_ready"),
            ("endpointslice", "endpointslice_port_name endpointslice_endpoint_conditions_ready"),
        ] {
            assert_eq!(
                found(resource, Detail::ServiceAnnotations, &format!("{common} {own}")).await,
                ["10.0.0.1:80 s p true metrics true", "10.0.0.2:80 s - true metrics false"]
            );
        }

        let labels = "service_label_team service_annotation_prometheus_io_scrape";
        assert_eq!(found("endpoints", Detail::Labels, labels).await, ["10.0.0.1:80 a -", "10.0.0.2:80 a -"]);
        assert_eq!(found("service", Detail::Labels, labels).await, ["s.shop.svc:80 - true"]);
    }
}
