//! `|k8sAutoscale()`: sets the replicas of a deployment or another resource of Kubernetes.

use super::autoscale::{Autoscale, COUNTERS, Platform, all_properties};
use crate::edge::EdgeKind;
use crate::node::Kind;

pub static KIND: Kind = Kind {
    name: "k8sAutoscale",
    stem: "k8s_autoscale",
    go: "K8sAutoscaleNode",
    wants: None,
    provides: Some(EdgeKind::Stream),
    joins: false,
    grouped: true,
    create: |a| {
        a.exactly(0)?;
        let mut node = Autoscale {
            namespace_tag: "namespace".into(),
            kind_tag: "kind".into(),
            resource_tag: "resource".into(),
            ..Autoscale::on(Platform::Kubernetes)
        };
        node.resource.kind = "deployments".into();
        Ok(Box::new(node))
    },
    properties: all_properties! {
        "namespace" => |d, a| d.resource.namespace = a.set()?,
        "kind" => |d, a| d.resource.kind = a.set()?,
        "resourceName" => |d, a| d.resource.name = a.set()?,
        "resourceNameTag" => |d, a| d.name_tag = a.set()?,
        "namespaceTag" => |d, a| d.namespace_tag = a.set()?,
        "kindTag" => |d, a| d.kind_tag = a.set()?,
        "resourceTag" => |d, a| d.resource_tag = a.set()?,
    },
    counters: COUNTERS,
};
