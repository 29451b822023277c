//! Turns Kubernetes objects into targets, with the `__meta_kubernetes_` labels that Prometheus gives them.

use super::resources::{Item, Metadata, Port, Reference};
use crate::discovery::{Detail, Target, add, address};
use crate::relabel::Labels;
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Memory for the labels of all targets, and what a label takes besides its strings.
const LABELS_BYTES_MAX: usize = 128 << 20;
const LABEL_BYTES: usize = 80;

/// Set on Endpoints that list only the first 1,000 addresses of their service.
const OVER_CAPACITY: &str = "endpoints.kubernetes.io/over-capacity";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Node,
    Pod,
    Service,
    Endpoints,
    EndpointSlice,
}

/// Collects the targets of one refresh.
pub struct Collector {
    detail: Detail,
    /// The labels of services, by host name.
    services: BTreeMap<String, Labels>,
    label_bytes: AtomicUsize,
}

/// The labels of a target, as far as the scraper needs them.
#[derive(Clone)]
struct Meta {
    detail: Detail,
    labels: Labels,
}

impl Meta {
    fn with(mut self, needs: Detail, name: &str, value: &str) -> Meta {
        if self.detail >= needs && !value.is_empty() {
            let name = name.replace(|char: char| !char.is_ascii_alphanumeric(), "_");
            self.labels.insert(format!("__meta_kubernetes_{name}"), value.to_owned());
        }
        self
    }

    fn name(self, kind: &str, name: &str) -> Meta {
        self.with(Detail::Names, &format!("{kind}_name"), name)
    }

    fn label(self, name: &str, value: &str) -> Meta {
        self.with(Detail::Labels, name, value)
    }

    /// Adds the labels or annotations of an object.
    fn map(self, prefix: &str, map: Option<&RawValue>) -> Meta {
        let map = if self.detail >= Detail::Labels { map } else { None };
        parse(map).iter().fold(self, |meta, (name, value)| {
            meta.label(&format!("{prefix}_{name}"), value).label(&format!("{prefix}present_{name}"), "true")
        })
    }

    fn object(self, kind: &str, metadata: &Metadata) -> Meta {
        self.with(Detail::Names, "namespace", &metadata.namespace)
            .name(kind, &metadata.name)
            .map(&format!("{kind}_label"), metadata.labels.as_deref())
            .map(&format!("{kind}_annotation"), metadata.annotations.as_deref())
    }

    fn port(&self, prefix: &str, port: &Port) -> Meta {
        self.clone()
            .label(&format!("{prefix}_port_name"), &port.name)
            .label(&format!("{prefix}_port_number"), &port.port.to_string())
            .label(&format!("{prefix}_port_protocol"), "TCP")
    }

    /// Adds the object behind an endpoint.
    fn backend(&self, prefix: &str, reference: Option<&Reference>) -> Meta {
        let Some(Reference { kind, name }) = reference else { return self.clone() };
        self.clone()
            .label(&format!("{prefix}_address_target_kind"), kind)
            .label(&format!("{prefix}_address_target_name"), name)
            .name("pod", if kind == "Pod" { name } else { "" })
    }
}

fn parse(map: Option<&RawValue>) -> Labels {
    map.and_then(|map| serde_json::from_str(map.get()).ok()).unwrap_or_default()
}

/// The ports that can be scraped.
fn tcp(ports: &[Port]) -> impl Iterator<Item = &Port> {
    ports.iter().filter(|port| port.port != 0 && matches!(&*port.protocol, "" | "TCP"))
}

fn service_host(name: &str, namespace: &str) -> String {
    format!("{name}.{namespace}.svc")
}

/// Takes the address and the labels of a target.
type Sink<'s> = &'s mut dyn FnMut(String, Meta) -> Result<(), String>;

impl Collector {
    pub fn new(detail: Detail) -> Collector {
        Collector { detail, services: BTreeMap::new(), label_bytes: AtomicUsize::new(0) }
    }

    /// A service's host name and labels, for [`Self::set_services`].
    pub fn service(&self, Item { metadata, .. }: &Item) -> Result<Target, String> {
        self.target(
            service_host(&metadata.name, &metadata.namespace),
            self.meta().object("service", metadata),
        )
    }

    /// Gives endpoints the labels of their services.
    pub fn set_services(&mut self, services: Vec<Target>) {
        self.services = services.into_iter().map(|service| (service.address, service.labels)).collect();
    }

    pub fn targets(&self, role: Role, item: &Item) -> Result<Vec<Target>, String> {
        let mut found = Vec::new();
        let sink: Sink<'_> = &mut |address, meta| add(&mut found, [self.target(address, meta)?]);
        match role {
            Role::Node => self.of_node(item, sink),
            Role::Pod => self.of_pod(item, sink),
            Role::Service => self.of_service(item, sink),
            Role::Endpoints => self.of_endpoints(item, sink),
            Role::EndpointSlice => self.of_slice(item, sink),
        }?;
        Ok(found)
    }

    fn meta(&self) -> Meta {
        Meta { detail: self.detail, labels: Labels::new() }
    }

    fn target(&self, address: String, Meta { labels, .. }: Meta) -> Result<Target, String> {
        let bytes: usize = labels.iter().map(|(name, value)| LABEL_BYTES + name.len() + value.len()).sum();
        if self.label_bytes.fetch_add(bytes, Relaxed) + bytes > LABELS_BYTES_MAX {
            let limit = LABELS_BYTES_MAX >> 20;
            return Err(format!(
                "the labels of the targets take more than {limit} MB: set kubernetes.namespace"
            ));
        }
        Ok(Target { address, labels })
    }

    fn of_node(&self, Item { metadata, status, .. }: &Item, sink: Sink<'_>) -> Result<(), String> {
        let addresses = &status.addresses.0;
        let node = addresses.iter().find(|address| address.kind == "InternalIP").or(addresses.first());
        let Some((node, kubelet)) = node.zip(status.daemon_endpoints.kubelet_endpoint.as_ref()) else {
            return Ok(());
        };

        // The first address of each type counts.
        let meta = addresses.iter().rev().fold(self.meta().object("node", metadata), |meta, address| {
            meta.label(&format!("node_address_{}", address.kind), &address.address)
        });
        sink(address(&node.address, kubelet.port), meta)
    }

    fn of_pod(&self, Item { metadata, spec, status, .. }: &Item, sink: Sink<'_>) -> Result<(), String> {
        // A pod has no address before it is scheduled, and keeps it after it has finished.
        let ip = &status.pod_ip;
        if ip.is_empty() || matches!(&*status.phase, "Succeeded" | "Failed") {
            return Ok(());
        }

        let ready = status.conditions.0.iter().find(|condition| condition.kind == "Ready");
        let pod = self
            .meta()
            .object("pod", metadata)
            .label("pod_ip", ip)
            .label("pod_node_name", &spec.node_name)
            .label("pod_phase", &status.phase)
            .label("pod_ready", &ready.map_or("unknown", |ready| ready.status.as_str()).to_lowercase());

        let sidecars = spec.init_containers.0.iter().filter(|container| container.restart_policy == "Always");
        for container in spec.containers.0.iter().chain(sidecars) {
            let meta = pod.clone().label("pod_container_name", &container.name);
            for port in tcp(&container.ports.0) {
                sink(address(ip, port.port), meta.port("pod_container", port))?;
            }

            // Rules may supply the port, typically from an annotation.
            if container.ports.0.is_empty() && self.detail >= Detail::Labels {
                sink(if ip.contains(':') { format!("[{ip}]") } else { ip.clone() }, meta)?;
            }
        }
        Ok(())
    }

    fn of_service(&self, Item { metadata, spec, .. }: &Item, sink: Sink<'_>) -> Result<(), String> {
        let host = service_host(&metadata.name, &metadata.namespace);
        let meta = self.meta().object("service", metadata);
        for port in tcp(&spec.ports.0) {
            sink(address(&host, port.port), meta.port("service", port))?;
        }
        Ok(())
    }

    /// The labels that endpoints get from their service. Kubernetes copies the service's own labels to them.
    fn behind_service(&self, name: &str, metadata: &Metadata) -> Meta {
        let labels = self.services.get(&service_host(name, &metadata.namespace)).cloned().unwrap_or_default();
        Meta { detail: self.detail, labels }
            .name("service", name)
            .map("service_label", metadata.labels.as_deref())
    }

    fn of_endpoints(&self, Item { metadata, subsets, .. }: &Item, sink: Sink<'_>) -> Result<(), String> {
        if parse(metadata.annotations.as_deref()).contains_key(OVER_CAPACITY) {
            let service = &metadata.name;
            let namespace = &metadata.namespace;
            tracing::warn!(
                service,
                namespace,
                "only 1000 endpoints are scraped: set resource to endpointslice"
            );
        }

        let meta = self.behind_service(&metadata.name, metadata).object("endpoints", metadata);
        for subset in &subsets.0 {
            for (hosts, ready) in [(&subset.addresses, "true"), (&subset.not_ready_addresses, "false")] {
                for host in &hosts.0 {
                    let meta =
                        meta.backend("endpoint", host.target_ref.as_ref()).label("endpoint_ready", ready);
                    for port in tcp(&subset.ports.0) {
                        sink(address(&host.ip, port.port), meta.port("endpoint", port))?;
                    }
                }
            }
        }
        Ok(())
    }

    fn of_slice(&self, Item { metadata, endpoints, ports, .. }: &Item, sink: Sink<'_>) -> Result<(), String> {
        let service =
            parse(metadata.labels.as_deref()).remove("kubernetes.io/service-name").unwrap_or_default();
        let meta = self.behind_service(&service, metadata).object("endpointslice", metadata);
        for endpoint in &endpoints.0 {
            let Some(host) = endpoint.addresses.0.first() else { continue };
            let ready = endpoint.conditions.ready.unwrap_or(true).to_string();
            let meta = meta
                .backend("endpointslice", endpoint.target_ref.as_ref())
                .label("endpointslice_endpoint_conditions_ready", &ready);
            for port in tcp(&ports.0) {
                sink(address(host, port.port), meta.port("endpointslice", port))?;
            }
        }
        Ok(())
    }
}
