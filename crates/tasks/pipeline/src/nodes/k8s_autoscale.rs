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
    create: |args| {
        args.exactly(0)?;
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
        "namespace" => |node, args| node.resource.namespace = args.set()?,
        "kind" => |node, args| node.resource.kind = args.set()?,
        "resourceName" => |node, args| node.resource.name = args.set()?,
        "resourceNameTag" => |node, args| node.name_tag = args.set()?,
        "namespaceTag" => |node, args| node.namespace_tag = args.set()?,
        "kindTag" => |node, args| node.kind_tag = args.set()?,
        "resourceTag" => |node, args| node.resource_tag = args.set()?,
    },
    counters: COUNTERS,
};
