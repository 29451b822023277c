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
    create: |a| {
        a.exactly(0)?;
        Ok(Box::new(Autoscale::on(Platform::Swarm)))
    },
    properties: all_properties! {
        "serviceName" => |d, a| d.resource.name = a.set()?,
        "serviceNameTag" => |d, a| d.name_tag = a.set()?,
        "outputServiceNameTag" => |d, a| d.resource_tag = a.set()?,
    },
    counters: COUNTERS,
};
