//! Turns Kubernetes objects into targets.

use super::labels::{PREFIX, parse};
use super::resources::{Container, Item, Metadata, Port, Reference, Role};
use crate::discovery::metadata::Meta;
use crate::discovery::{Target, Wanted, add, address};
use crate::relabel::Labels;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Memory for the labels of all targets, and what a label takes besides its strings.
const LABELS_BYTES_MAX: usize = 128 << 20;
const LABEL_BYTES: usize = 80;

/// Set on Endpoints that list only the first 1,000 addresses of their service.
const OVER_CAPACITY: &str = "endpoints.kubernetes.io/over-capacity";

/// Collects the targets of one refresh.
pub struct Collector<'w> {
    wanted: &'w Wanted,
    /// The labels of the services and pods that endpoints refer to, by [`key`].
    related: BTreeMap<String, Labels>,
    label_bytes: AtomicUsize,
}

/// The ports that can be scraped.
fn tcp(ports: &[Port]) -> impl Iterator<Item = &Port> {
    ports.iter().filter(|port| port.port != 0 && matches!(&*port.protocol, "" | "TCP"))
}

/// The containers that run as long as the pod.
fn containers(Item { spec, .. }: &Item) -> impl Iterator<Item = &Container> {
    let sidecars = spec.init_containers.0.iter().filter(|container| container.restart_policy == "Always");
    spec.containers.0.iter().chain(sidecars)
}

/// Identifies a service, a pod, or one port of a pod.
fn key(role: Role, namespace: &str, name: &str, port: Option<u16>) -> String {
    format!("{role:?}/{namespace}/{name}/{port:?}")
}

/// Takes the address and the labels of a target.
type Sink<'s> = &'s mut dyn FnMut(String, Meta<'_>) -> Result<(), String>;

impl<'w> Collector<'w> {
    pub fn new(wanted: &'w Wanted) -> Collector<'w> {
        Collector { wanted, related: BTreeMap::new(), label_bytes: AtomicUsize::new(0) }
    }

    /// The labels that a service or a pod gives to endpoints, for [`Self::relate`].
    pub fn related(&self, role: Role, item: &Item) -> Result<Vec<Target>, String> {
        let key = |port| key(role, &item.metadata.namespace, &item.metadata.name, port);
        if role == Role::Service {
            return Ok(vec![self.target(key(None), self.meta().object("service", &item.metadata))?]);
        }

        let mut found = vec![self.target(key(None), self.meta().pod(item))?];
        for container in containers(item) {
            for port in tcp(&container.ports.0) {
                let meta = self.meta().container(container).port("pod_container", port);
                found.push(self.target(key(Some(port.port)), meta)?);
            }
        }
        found.retain(|related| !related.labels.is_empty());
        Ok(found)
    }

    pub fn relate(&mut self, related: Vec<Target>) {
        self.related.extend(related.into_iter().map(|object| (object.address, object.labels)));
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

    fn meta(&self) -> Meta<'w> {
        Meta::new(self.wanted, PREFIX)
    }

    fn target(&self, address: String, meta: Meta<'_>) -> Result<Target, String> {
        let target = meta.at(address);
        let bytes: usize =
            target.labels.iter().map(|(name, value)| LABEL_BYTES + name.len() + value.len()).sum();
        if self.label_bytes.fetch_add(bytes, Relaxed) + bytes > LABELS_BYTES_MAX {
            let limit = LABELS_BYTES_MAX >> 20;
            return Err(format!(
                "the labels of the targets take more than {limit} MB: set kubernetes.namespace"
            ));
        }
        Ok(target)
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

    fn of_pod(&self, item: &Item, sink: Sink<'_>) -> Result<(), String> {
        // A pod has no address before it is scheduled, and keeps it after it has finished.
        let ip = &item.status.pod_ip;
        if ip.is_empty() || matches!(&*item.status.phase, "Succeeded" | "Failed") {
            return Ok(());
        }

        let pod = self.meta().pod(item);
        for container in containers(item) {
            let meta = pod.clone().container(container);
            for port in tcp(&container.ports.0) {
                sink(address(ip, port.port), meta.clone().port("pod_container", port))?;
            }

            // Rules may supply the port, typically from an annotation.
            if container.ports.0.is_empty() && meta.is_relabelled() {
                sink(if ip.contains(':') { format!("[{ip}]") } else { ip.clone() }, meta)?;
            }
        }
        Ok(())
    }

    fn of_service(&self, Item { metadata, spec, .. }: &Item, sink: Sink<'_>) -> Result<(), String> {
        let host = format!("{}.{}.svc", metadata.name, metadata.namespace);
        let meta = self.meta().object("service", metadata);
        for port in tcp(&spec.ports.0) {
            sink(address(&host, port.port), meta.clone().port("service", port))?;
        }
        Ok(())
    }

    /// The labels that endpoints get from their service. Kubernetes copies the service's own labels to them.
    fn behind_service(&self, name: &str, metadata: &Metadata) -> Meta<'w> {
        self.meta()
            .including(self.related.get(&key(Role::Service, &metadata.namespace, name, None)))
            .label("service_name", name)
            .entries("service_label", metadata.labels.as_deref())
    }

    /// Adds the labels of an endpoint's pod, and of the container that has the port.
    fn with_pod(&self, meta: Meta<'w>, reference: Option<&Reference>, port: &Port) -> Meta<'w> {
        let Some(pod) = reference.filter(|reference| reference.kind == "Pod") else { return meta };
        let labels = |port| self.related.get(&key(Role::Pod, &pod.namespace, &pod.name, port));
        meta.including(labels(None)).including(labels(Some(port.port)))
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
                    let backend = host.target_ref.as_ref();
                    let meta = meta
                        .clone()
                        .backend("endpoint", backend)
                        .label("endpoint_hostname", host.hostname.as_deref().unwrap_or_default())
                        .label("endpoint_node_name", host.node_name.as_deref().unwrap_or_default())
                        .label("endpoint_ready", ready);
                    for port in tcp(&subset.ports.0) {
                        let meta = self.with_pod(meta.clone().port("endpoint", port), backend, port);
                        sink(address(&host.ip, port.port), meta)?;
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
            let backend = endpoint.target_ref.as_ref();
            let meta = meta
                .clone()
                .backend("endpointslice", backend)
                .label("endpointslice_endpoint_hostname", endpoint.hostname.as_deref().unwrap_or_default())
                .label("endpointslice_endpoint_node_name", endpoint.node_name.as_deref().unwrap_or_default())
                .label("endpointslice_endpoint_conditions_ready", &ready);
            for port in tcp(&ports.0) {
                let meta = self.with_pod(meta.clone().port("endpointslice", port), backend, port);
                sink(address(host, port.port), meta)?;
            }
        }
        Ok(())
    }
}
