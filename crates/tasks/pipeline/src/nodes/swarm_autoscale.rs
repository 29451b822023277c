//! `|swarmAutoscale()`: sets the replicas of a service of Docker Swarm.

use super::autoscale::{Autoscale, COUNTERS, Platform, all_properties};
use crate::edge::EdgeKind;
use crate::node::Kind;

pub static KIND: Kind = Kind {
    name: "swarmAutoscale",
    stem: "swarm_autoscale",
    go: "SwarmAutoscaleNode",
    wants: None,
    provides: Some(EdgeKind::Stream),
    joins: false,
    grouped: true,
    create: |args| {
        args.exactly(0)?;
        Ok(Box::new(Autoscale::on(Platform::Swarm)))
    },
    properties: all_properties! {
        "serviceName" => |node, args| node.resource.name = args.set()?,
        "serviceNameTag" => |node, args| node.name_tag = args.set()?,
        "outputServiceNameTag" => |node, args| node.resource_tag = args.set()?,
    },
    counters: COUNTERS,
};
