//! `[[kubernetes]]`: lists nodes, pods, services or endpoints with the API of Kubernetes.

mod labels;
mod resources;
mod targets;

use super::cloud::pages;
use super::{Discoverer, Target, Wanted, json};
use config::tables::Kubernetes;
use files::SettingError;
use http_client::Tls;
use reqwest::{Client, StatusCode, Url};
use resources::{Item, Page, Role};
use scaler::kubernetes::{SERVICE_ACCOUNT, in_cluster_url};
use std::sync::Arc;
use std::time::Duration;
use targets::Collector;

/// Kapacitor watches for changes; polling is enough.
const INTERVAL: Duration = Duration::from_secs(30);

/// Resources on a page. Some pods take 50 KB.
const PAGE_SIZE: &str = "500";

struct Api {
    section: Kubernetes,
    servers: Vec<String>,
    client: Client,
    role: Role,
    wanted: Wanted,
}

pub fn discoverer(section: &Kubernetes, wanted: Wanted) -> Result<Discoverer, SettingError> {
    let mut tls = Tls { ca: section.ca_path.clone(), ..Tls::default() };
    let mut servers = section.api_servers.clone();
    if section.in_cluster {
        if std::env::var_os("KUBERNETES_SERVICE_HOST").is_none() {
            return Err("kubernetes.in-cluster: KUBERNETES_SERVICE_HOST is not set: is this a pod?".into());
        }
        servers = vec![in_cluster_url(&|name| std::env::var(name).ok())];
        tls.ca = format!("{SERVICE_ACCOUNT}/ca.crt");
    }

    let role = match section.resource.as_str() {
        "node" => Role::Node,
        "pod" => Role::Pod,
        "service" => Role::Service,
        "endpointslice" => Role::EndpointSlice,
        _ => Role::Endpoints,
    };

    let api =
        Api { section: section.clone(), servers, client: http_client::client(&tls, None)?, role, wanted };
    Ok(Discoverer::new(INTERVAL, api, find).supplying(labels::supplied(role)))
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
        let mut collector = Collector::new(&self.wanted);
        let has_endpoints = matches!(self.role, Role::Endpoints | Role::EndpointSlice);

        if has_endpoints && self.wanted.rules.mention("__meta_kubernetes_service_annotation") {
            let convert = |item: &Item| collector.related(Role::Service, item);
            let services = self.list(server, token, Role::Service, convert).await?;
            collector.relate(services);
        }

        if has_endpoints && self.needs_pods() {
            match self.list(server, token, Role::Pod, |item| collector.related(Role::Pod, item)).await {
                Ok(pods) => collector.relate(pods),
                // The endpoints can be scraped without this permission.
                Err(error) if error.contains(StatusCode::FORBIDDEN.to_string().as_str()) => {
                    tracing::warn!(error, "endpoints lack the labels of their pods");
                }
                Err(error) => return Err(error),
            }
        }

        self.list(server, token, self.role, |item| collector.targets(self.role, item)).await
    }

    /// True if the rules read more of a pod than its name.
    fn needs_pods(&self) -> bool {
        let rules = &self.wanted.rules;
        let is_read = |label: String| rules.mention(label.trim_end_matches('_')) || rules.read(&label);
        let mut names = labels::OF_POD.iter().chain(&["container_port_"]);
        names.any(|name| is_read(format!("__meta_kubernetes_pod_{name}")))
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
        "subsets": [{"addresses": [{"ip": "10.0.0.1", "targetRef": {"kind": "Pod", "name": "p", "namespace": "shop"}}],
            "notReadyAddresses": [{"ip": "10.0.0.2"}],
            "ports": [{"name": "metrics", "port": 8080}, {"port": 53, "protocol": "UDP"}]}]}]}"#;

    const SLICES: &str = r#"{"items": [
        {"metadata": {"name": "s-x1", "namespace": "shop", "labels": {"kubernetes.io/service-name": "s"}},
         "endpoints": [{"addresses": ["10.0.0.1"], "conditions": {}, "targetRef": {"kind": "Pod", "name": "p", "namespace": "shop"}},
            {"addresses": ["10.0.0.2"], "conditions": {"ready": false}}],
         "ports": [{"name": "metrics", "port": 8080}, {"name": "all"}]},
        {"metadata": {"name": "empty"}, "endpoints": null, "ports": null}]}"#;

    const SERVICES: &str = r#"{"items": [{"metadata": {"name": "s", "namespace": "shop",
        "annotations": {"prometheus.io/scrape": "true"}}, "spec": {"ports": [{"port": 80}, {"port": 53, "protocol": "UDP"}]}}]}"#;

    const WITH_ANNOTATIONS: &str = "[{action: labelmap, regex: '__meta_kubernetes_service_annotation_(.+)'},
        {action: labelmap, regex: '__meta_(.+)'}]";

    /// Each target with the values of some of its labels.
    async fn found(resource: &str, wanted: Wanted, labels: &str) -> Vec<String> {
        let responses = [
            ("api/v1/pods", PODS),
            ("api/v1/endpoints", ENDPOINTS),
            ("api/v1/services", SERVICES),
            ("apis/discovery.k8s.io/v1/endpointslices", SLICES),
        ];
        let url = fake::serve(responses.map(|(path, body)| (format!("GET /{path}?"), 200, body.to_owned())));
        let section =
            Kubernetes { api_servers: vec![url], resource: resource.into(), ..Kubernetes::default() };
        let discoverer = discoverer(&section, wanted).expect("a discoverer");
        fake::discover(&discoverer, "kubernetes").await;
        let targets = (discoverer.find)().await.expect("targets");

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
            found("pod", Wanted::default(), "pod_name").await,
            ["[fd00::1]:8080 -", "[fd00::1]:15090 -"]
        );

        let names = found(
            "pod",
            Wanted { kubernetes_tags: true, ..Wanted::default() },
            "namespace pod_name pod_ready",
        )
        .await;
        assert_eq!(names, ["[fd00::1]:8080 shop p -", "[fd00::1]:15090 shop p -"]);

        let labels = "pod_container_name pod_container_port_name pod_ready pod_node_name \
            pod_label_app_kubernetes_io_name pod_annotation_prometheus_io_scrape";
        assert_eq!(
            found("pod", Wanted::all(), labels).await,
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
                found(resource, Wanted::by(WITH_ANNOTATIONS), &format!("{common} {own}")).await,
                ["10.0.0.1:8080 s p true metrics true", "10.0.0.2:8080 s - true metrics false"]
            );
        }

        let labels = "service_label_team service_annotation_prometheus_io_scrape";
        assert_eq!(
            found("endpoints", Wanted::all(), labels).await,
            ["10.0.0.1:8080 a -", "10.0.0.2:8080 a -"]
        );
        assert_eq!(found("service", Wanted::all(), labels).await, ["s.shop.svc:80 - true"]);
    }

    #[tokio::test]
    async fn endpoints_have_the_labels_of_their_pods_that_rules_read() {
        let rules = "[{source_labels: [__meta_kubernetes_pod_node_name, __meta_kubernetes_pod_container_name], target_label: a},
            {action: labelmap, regex: '__meta_kubernetes_pod_label_(.+)'}]";
        let labels = "pod_node_name pod_container_name pod_label_app_kubernetes_io_name pod_phase";
        for resource in ["endpoints", "endpointslice"] {
            let found = found(resource, Wanted::by(rules), labels).await;
            assert_eq!(found, ["10.0.0.1:8080 n c web -", "10.0.0.2:8080 - - - -"]);
        }
    }

    #[tokio::test]
    async fn endpoints_are_found_without_the_permission_to_list_pods() {
        for (status, expected) in [(403, Some(2)), (500, None)] {
            let url = fake::serve([
                ("GET /api/v1/pods?".to_owned(), status, String::new()),
                ("GET /api/v1/endpoints?".to_owned(), 200, ENDPOINTS.to_owned()),
            ]);
            let section = Kubernetes { api_servers: vec![url], ..Kubernetes::default() };
            let found = (discoverer(&section, Wanted::all()).expect("a discoverer").find)().await;
            assert_eq!(found.ok().map(|targets| targets.len()), expected);
        }
    }
}
