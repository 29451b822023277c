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
    create: |args| {
        args.exactly(0)?;
        Ok(Box::new(Autoscale::on(Platform::Ec2)))
    },
    properties: all_properties! {
        "groupName" => |node, args| node.resource.name = args.set()?,
        "groupNameTag" => |node, args| node.name_tag = args.set()?,
        "outputGroupNameTag" => |node, args| node.resource_tag = args.set()?,
    },
    counters: COUNTERS,
};
