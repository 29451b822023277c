//! The `__meta_kubernetes_` labels of Kubernetes objects, with the names that Prometheus gives them.

use super::resources::{Container, Item, Metadata, Port, Reference, Role};
use crate::discovery::metadata::{Meta, Supplied};
use crate::relabel::Labels;
use serde_json::value::RawValue;

pub const PREFIX: &str = "kubernetes_";

/// What every object has, after the name of its kind.
const OF_OBJECT: [&str; 5] = ["name", "label_", "labelpresent_", "annotation_", "annotationpresent_"];

/// What every port has, after the name of its owner.
const OF_PORT: [&str; 3] = ["port_name", "port_number", "port_protocol"];

/// What an endpoint has, after the name of its kind.
const OF_ENDPOINT: [&str; 2] = ["address_target_kind", "address_target_name"];

/// The labels of a pod that its name does not tell, after `pod_`.
pub const OF_POD: [&str; 12] = [
    "container_image",
    "container_name",
    "controller_kind",
    "controller_name",
    "host_ip",
    "ip",
    "node_name",
    "phase",
    "ready",
    "uid",
    "label_",
    "annotation_",
];

/// The labels that the targets of a role can have.
pub fn supplied(role: Role) -> Supplied {
    let pod: [(&str, &[&str]); 3] = [("pod", &OF_OBJECT), ("pod", &OF_POD), ("pod_container", &OF_PORT)];
    let own: &[(&str, &[&str])] = match role {
        Role::Node => &[("node", &OF_OBJECT), ("node", &["address_"])],
        Role::Pod => &[],
        Role::Service => &[("service", &OF_OBJECT), ("service", &OF_PORT)],
        Role::Endpoints => &[
            ("service", &OF_OBJECT),
            ("endpoints", &OF_OBJECT),
            ("endpoint", &OF_PORT),
            ("endpoint", &OF_ENDPOINT),
            ("endpoint", &["hostname", "node_name", "ready"]),
        ],
        Role::EndpointSlice => &[
            ("service", &OF_OBJECT),
            ("endpointslice", &OF_OBJECT),
            ("endpointslice", &OF_PORT),
            ("endpointslice", &OF_ENDPOINT),
            ("endpointslice_endpoint", &["hostname", "node_name", "conditions_ready"]),
        ],
    };
    let pod = if matches!(role, Role::Node | Role::Service) { &[][..] } else { &pod[..] };

    let mut names = Vec::from_iter((role != Role::Node).then(|| "namespace".to_owned()));
    for (kind, suffixes) in own.iter().chain(pod) {
        names.extend(suffixes.iter().map(|suffix| format!("{kind}_{suffix}")));
    }
    Supplied::new(PREFIX, &names.iter().map(String::as_str).collect::<Vec<_>>())
}

pub fn parse(map: Option<&RawValue>) -> Labels {
    map.and_then(|map| serde_json::from_str(map.get()).ok()).unwrap_or_default()
}

impl Meta<'_> {
    /// Adds the labels or annotations of an object.
    pub(super) fn entries(self, prefix: &str, map: Option<&RawValue>) -> Self {
        if !self.is_relabelled() {
            return self;
        }
        let map = parse(map);
        let present = |meta: Self, name| meta.label(&format!("{prefix}present_{name}"), "true");
        map.keys().fold(self.map(prefix, &map), present)
    }

    pub(super) fn object(self, kind: &str, metadata: &Metadata) -> Self {
        self.label("namespace", &metadata.namespace)
            .label(&format!("{kind}_name"), &metadata.name)
            .entries(&format!("{kind}_label"), metadata.labels.as_deref())
            .entries(&format!("{kind}_annotation"), metadata.annotations.as_deref())
    }

    pub(super) fn pod(self, Item { metadata, spec, status, .. }: &Item) -> Self {
        let ready = status.conditions.0.iter().find(|condition| condition.kind == "Ready");
        let controller = metadata.owners.0.iter().find(|owner| owner.controller);
        self.object("pod", metadata)
            .label("pod_controller_kind", controller.map_or("", |owner| &owner.kind))
            .label("pod_controller_name", controller.map_or("", |owner| &owner.name))
            .label("pod_host_ip", &status.host_ip)
            .label("pod_ip", &status.pod_ip)
            .label("pod_node_name", &spec.node_name)
            .label("pod_phase", &status.phase)
            .label("pod_ready", &ready.map_or("unknown", |ready| ready.status.as_str()).to_lowercase())
            .label("pod_uid", &metadata.uid)
    }

    pub(super) fn container(self, container: &Container) -> Self {
        self.label("pod_container_name", &container.name).label("pod_container_image", &container.image)
    }

    pub(super) fn port(self, prefix: &str, port: &Port) -> Self {
        self.label(&format!("{prefix}_port_name"), &port.name)
            .label(&format!("{prefix}_port_number"), &port.port.to_string())
            .label(&format!("{prefix}_port_protocol"), "TCP")
    }

    /// Adds the object behind an endpoint.
    pub(super) fn backend(self, prefix: &str, reference: Option<&Reference>) -> Self {
        let Some(Reference { kind, name, .. }) = reference else { return self };
        self.label(&format!("{prefix}_address_target_kind"), kind)
            .label(&format!("{prefix}_address_target_name"), name)
            .label("pod_name", if kind == "Pod" { name } else { "" })
    }
}
