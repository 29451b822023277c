//! The common part of `|k8sAutoscale()`, `|swarmAutoscale()` and `|ec2Autoscale()`: gives a resource as many replicas as
//! a lambda asks for, and emits a point for each change.
//!
//! How many replicas there are, and each change, is a call whose response comes through the shard's log. So cooldowns
//! survive a change of leader. Points that come meanwhile wait, because Kapacitor evaluates one after the other.

mod decision;
mod kinds;
pub(crate) mod operator;

use crate::args::Duration;
use crate::edge::EdgeKind;
use crate::group::GroupBy;
use crate::node::{AnyNode, Build, Definition, TimeOrder};
use crate::rowwise::compile_lambda;
use decision::Limits;
use model::Name;
use operator::Operator;
use std::sync::Arc;
use tick::ast::Expr;

pub use crate::node::{Platform, Resource};
pub(crate) use operator::Memory;

pub const COUNTERS: &[&str] = &["cooldown_drops", "decrease_events", "increase_events"];

impl Platform {
    /// The word for what it scales, with which the names of properties begin.
    fn noun(self) -> &'static str {
        match self {
            Platform::Kubernetes => "resource",
            Platform::Swarm => "service",
            Platform::Ec2 => "group",
        }
    }
}

#[derive(Clone, Debug)]
pub struct Autoscale {
    /// With an empty name if a tag has it.
    pub resource: Resource,
    pub name_tag: String,
    /// Names of the tags that hold the namespace, kind and name of the resource in the points that are emitted.
    pub namespace_tag: String,
    pub kind_tag: String,
    pub resource_tag: String,
    pub current_field: String,
    pub max: i64,
    pub min: i64,
    pub replicas: Option<Arc<Expr>>,
    pub increase_cooldown: Duration,
    pub decrease_cooldown: Duration,
}

/// Lists the properties of one of the nodes, and those that all have.
macro_rules! all_properties {
    ($($name:literal => |$node:ident, $args:ident| $body:expr,)*) => {
        $crate::properties!($crate::nodes::autoscale::Autoscale {
            $($name => |$node, $args| $body,)*
            "cluster" => |node, args| node.resource.cluster = args.set()?,
            "currentField" => |node, args| node.current_field = args.set()?,
            "max" => |node, args| node.max = args.set()?,
            "min" => |node, args| node.min = args.set()?,
            "replicas" => |node, args| node.replicas = Some(args.set()?),
            "increaseCooldown" => |node, args| node.increase_cooldown = args.set()?,
            "decreaseCooldown" => |node, args| node.decrease_cooldown = args.set()?,
        })
    };
}
pub(super) use all_properties;

impl Autoscale {
    /// The node without any properties set.
    pub fn on(platform: Platform) -> Autoscale {
        let nothing = String::new;
        Autoscale {
            resource: Resource {
                platform,
                cluster: nothing(),
                namespace: nothing(),
                kind: nothing(),
                name: nothing(),
            },
            name_tag: nothing(),
            namespace_tag: nothing(),
            kind_tag: nothing(),
            resource_tag: nothing(),
            current_field: nothing(),
            max: 0,
            min: 1,
            replicas: None,
            increase_cooldown: Duration(0),
            decrease_cooldown: Duration(0),
        }
    }

    pub(crate) fn resource_named(&self, name: &str) -> Resource {
        Resource { name: name.to_owned(), ..self.resource.clone() }
    }

    pub(crate) fn scales(&self, resource: &Resource) -> bool {
        let name = if self.name_tag.is_empty() { &self.resource.name } else { &resource.name };
        self.resource_named(name) == *resource
    }

    /// The tags of the points that are emitted, with their values.
    fn own_tags<'a>(&'a self, name: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        let name_tag = match (self.resource.platform, &*self.resource_tag) {
            (Platform::Swarm | Platform::Ec2, "") => &*self.name_tag,
            (_, tag) => tag,
        };
        let namespace = &*self.resource.namespace;
        let kind = &*self.resource.kind;
        let tags = [(&*self.namespace_tag, namespace), (&*self.kind_tag, kind), (name_tag, name)];
        tags.into_iter().filter(|(tag, _)| !tag.is_empty())
    }
}

impl Definition for Autoscale {
    fn validate(&self, _parents: usize) -> Result<(), String> {
        let noun = self.resource.platform.noun();
        if self.resource.name.is_empty() == self.name_tag.is_empty() {
            return Err(format!("set either {noun}Name or {noun}NameTag: the name, or the tag that has it"));
        }
        if self.resource.platform == Platform::Kubernetes {
            kinds::plural(&self.resource.kind)?;
        }
        if self.min < 1 {
            return Err(format!("min must be at least 1, it is {}", self.min));
        }

        match self.replicas {
            Some(_) => Ok(()),
            None => Err("replicas must be set: a lambda for the number of replicas".to_owned()),
        }
    }

    fn time_order(&self) -> TimeOrder {
        TimeOrder::Required
    }

    fn is_stateful(&self) -> bool {
        true
    }

    /// All groups may be about one resource.
    fn spans_groups(&self, _edge: EdgeKind) -> bool {
        self.name_tag.is_empty()
    }

    fn meets_by(&self) -> Option<GroupBy> {
        let tags = vec![Name::from(self.name_tag.as_str())];
        (!self.name_tag.is_empty()).then(|| GroupBy { tags, ..GroupBy::default() })
    }

    fn changes_tags(&self) -> Vec<String> {
        self.own_tags("").map(|(tag, _)| tag.to_owned()).collect()
    }

    /// Responses are addressed to the node by name.
    fn is_known_by_name(&self) -> bool {
        true
    }

    fn shapes_state(&self, property: &str) -> bool {
        !matches!(property, "max" | "min" | "increaseCooldown" | "decreaseCooldown")
    }

    fn build(&self, cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        let replicas = self.replicas.as_ref().ok_or("replicas must be set")?;
        let replicas = compile_lambda(replicas, "Failed to compile replicas expression")?;
        let limits = Limits {
            min: self.min,
            max: self.max,
            increase_cooldown: self.increase_cooldown.0,
            decrease_cooldown: self.decrease_cooldown.0,
        };

        let mut node = self.clone();
        let resource = &mut node.resource;
        if resource.platform == Platform::Kubernetes {
            resource.kind = kinds::plural(&resource.kind)?;
            if resource.namespace.is_empty() {
                let configured = cx.server.namespaces.get(&resource.cluster);
                resource.namespace = configured.cloned().unwrap_or_else(|| "default".to_owned());
            }
        }

        Ok(Box::new(Operator { node, limits, replicas }))
    }
}

/// Encodes the response to a call: the number of replicas, or why it is not known.
pub fn encode_response(outcome: &Result<i64, String>) -> Vec<u8> {
    postcard::to_vec(outcome).expect("plain values always encode")
}
