//! `|ec2Autoscale()`: sets the desired capacity of an Auto Scaling Group of EC2.

use super::autoscale::{Autoscale, COUNTERS, Platform, all_properties};
use crate::edge::EdgeKind;
use crate::node::Kind;

pub static KIND: Kind = Kind {
    name: "ec2Autoscale",
    stem: "ec2_autoscale",
    go: "EC2AutoscaleNode",
    wants: None,
    provides: Some(EdgeKind::Stream),
    joins: false,
    grouped: true,
    create: |a| {
        a.exactly(0)?;
        Ok(Box::new(Autoscale::on(Platform::Ec2)))
    },
    properties: all_properties! {
        "groupName" => |d, a| d.resource.name = a.set()?,
        "groupNameTag" => |d, a| d.name_tag = a.set()?,
        "outputGroupNameTag" => |d, a| d.resource_tag = a.set()?,
    },
    counters: COUNTERS,
};
