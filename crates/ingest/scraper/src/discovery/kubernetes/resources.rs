//! The parts of Kubernetes' resources that discovery reads.

use crate::discovery::List;
use serde::Deserialize;
use serde_json::value::RawValue;

#[derive(Deserialize)]
pub struct Page {
    #[serde(default)]
    pub items: List<Item>,
    #[serde(default)]
    pub metadata: Next,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Next {
    /// Empty on the last page.
    #[serde(rename = "continue")]
    pub page: String,
}

/// An object of any resource.
#[derive(Deserialize)]
pub struct Item {
    pub metadata: Metadata,
    #[serde(default)]
    pub spec: Spec,
    #[serde(default)]
    pub status: Status,
    /// Of Endpoints.
    #[serde(default)]
    pub subsets: List<Subset>,
    /// Of an EndpointSlice, like `ports`.
    #[serde(default)]
    pub endpoints: List<SliceEndpoint>,
    #[serde(default)]
    pub ports: List<Port>,
}

#[derive(Deserialize)]
pub struct Metadata {
    pub name: String,
    #[serde(default)]
    pub namespace: String,
    #[serde(default)]
    pub uid: String,
    #[serde(default, rename = "ownerReferences")]
    pub owners: List<Owner>,
    /// Parsed only when they are needed, like the annotations.
    pub labels: Option<Box<RawValue>>,
    pub annotations: Option<Box<RawValue>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Owner {
    pub kind: String,
    pub name: String,
    pub controller: bool,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Spec {
    pub containers: List<Container>,
    pub init_containers: List<Container>,
    pub node_name: String,
    pub ports: List<Port>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Container {
    pub name: String,
    pub image: String,
    pub ports: List<Port>,
    /// `Always` makes an init container a sidecar.
    pub restart_policy: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Port {
    pub name: String,
    /// 0 if it is missing.
    #[serde(alias = "containerPort", alias = "Port")]
    pub port: u16,
    pub protocol: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Status {
    #[serde(rename = "podIP")]
    pub pod_ip: String,
    #[serde(rename = "hostIP")]
    pub host_ip: String,
    pub phase: String,
    pub conditions: List<Condition>,
    pub addresses: List<NodeAddress>,
    pub daemon_endpoints: DaemonEndpoints,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Condition {
    #[serde(rename = "type")]
    pub kind: String,
    pub status: String,
}

#[derive(Deserialize)]
pub struct NodeAddress {
    #[serde(rename = "type")]
    pub kind: String,
    pub address: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DaemonEndpoints {
    pub kubelet_endpoint: Option<Port>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Subset {
    pub addresses: List<Address>,
    pub not_ready_addresses: List<Address>,
    pub ports: List<Port>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Address {
    pub ip: String,
    pub hostname: Option<String>,
    pub node_name: Option<String>,
    pub target_ref: Option<Reference>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SliceEndpoint {
    /// Interchangeable; the first is used.
    pub addresses: List<String>,
    pub conditions: SliceConditions,
    pub hostname: Option<String>,
    pub node_name: Option<String>,
    pub target_ref: Option<Reference>,
}

#[derive(Default, Deserialize)]
pub struct SliceConditions {
    /// Unknown counts as ready.
    pub ready: Option<bool>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Reference {
    pub kind: String,
    pub name: String,
    pub namespace: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Node,
    Pod,
    Service,
    Endpoints,
    EndpointSlice,
}
