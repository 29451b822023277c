//! Derives from a task's graph which tags and fields hold text from its script or its sideload sources. All others may come
//! from written points.

use model::{Event, Value};
use pipeline::Task;
use pipeline::edge::EdgeKind;
use pipeline::graph::GraphNode;
use pipeline::nodes::{alert::Alert, default::Defaults, eval::Eval, influxql, sideload};
use std::any::Any;
use std::collections::BTreeSet;
use tick::ast::{Expr, ExprKind};

/// Nodes that move no string to another name.
const PRESERVING: [&str; 21] = [
    "barrier",
    "changeDetect",
    "copyTags",
    "delete",
    "derivative",
    "from",
    "groupBy",
    "httpOut",
    "httpPost",
    "increase",
    "log",
    "markDuplicates",
    "sample",
    "shift",
    "stateCount",
    "stateDuration",
    "stats",
    "trickle",
    "union",
    "where",
    "window",
];

/// Nodes that keep tags, but rename or replace fields.
const RENAMING_FIELDS: [&str; 6] =
    ["combine", "flatten", "histogramQuantile", "join", "linearRegression", "sumSeries"];

/// The trusted text on one edge of the graph.
#[derive(Clone, Debug, Default)]
pub(crate) struct TrustedText {
    /// Tags and fields that were sideloaded on every path to the edge.
    tags: BTreeSet<String>,
    fields: BTreeSet<String>,
    /// Names of tags or fields, each with a string that the script assigns to it.
    constants: BTreeSet<(String, String)>,
}

impl TrustedText {
    /// For the input of the node with this index.
    pub fn input_of(task: &Task, index: usize) -> TrustedText {
        let mut outputs = Vec::with_capacity(index);
        for at in 0..index {
            let mut trusted = TrustedText::from_parents(&task.graph.nodes[at], &outputs);
            trusted.pass_through(task, at);
            outputs.push(trusted);
        }
        TrustedText::from_parents(&task.graph.nodes[index], &outputs)
    }

    /// The event's trusted tag and field values.
    pub fn values<'e>(&self, event: &'e Event) -> Vec<&'e str> {
        let is_constant =
            |name: &str, text: &str| self.constants.iter().any(|(to, value)| to == name && value == text);
        let tags =
            event.tags.iter().filter(|(name, text)| self.tags.contains(*name) || is_constant(name, text));
        let fields = event.fields.iter().filter_map(|(name, value)| match value {
            Value::Str(text) if self.fields.contains(&**name) || is_constant(name, text) => Some(&**text),
            _ => None,
        });
        tags.map(|(_, text)| text).chain(fields).collect()
    }

    fn from_parents(node: &GraphNode, outputs: &[TrustedText]) -> TrustedText {
        let merge = |left: TrustedText, right: TrustedText| TrustedText {
            tags: &left.tags & &right.tags,
            fields: &left.fields & &right.fields,
            constants: &left.constants | &right.constants,
        };
        node.parents.iter().map(|&parent| outputs[parent].clone()).reduce(merge).unwrap_or_default()
    }

    fn pass_through(&mut self, task: &Task, at: usize) {
        let node = &task.graph.nodes[at];
        let definition: &dyn Any = &*node.definition;
        if let Some(sideload) = definition.downcast_ref::<sideload::SideloadDefinition>() {
            if sideload.always_overwrites() {
                self.fields.extend(sideload.fields.keys().cloned());
                self.tags
                    .extend(sideload.tags.keys().filter(|tag| !may_be_batch_tag(task, at, tag)).cloned());
            }
        } else if let Some(defaults) = definition.downcast_ref::<Defaults>() {
            self.add_defaults(defaults);
        } else if let Some(eval) = definition.downcast_ref::<Eval>() {
            for (name, expr) in eval.results() {
                self.forget(name);
                self.add_constants(name, expr);
            }
        } else if let Some(alert) = definition.downcast_ref::<Alert>() {
            for field in alert.text_fields() {
                self.forget(field);
            }
            for tag in node.definition.changes_tags().iter() {
                self.forget(tag);
            }
        } else if let Some(function) = definition.downcast_ref::<influxql::InfluxQl>() {
            if let Some(field) = function.renames_to() {
                self.forget(field);
            }
        } else if RENAMING_FIELDS.contains(&node.kind.name) {
            self.fields.clear();
        } else if !PRESERVING.contains(&node.kind.name) {
            *self = TrustedText::default();
        }
    }

    fn forget(&mut self, name: &str) {
        self.tags.remove(name);
        self.fields.remove(name);
    }

    fn add_defaults(&mut self, defaults: &Defaults) {
        self.constants.extend(defaults.tags.clone());
        for (name, value) in &defaults.fields {
            if let tick::Value::String(text) = value {
                self.constants.insert((name.clone(), text.to_string()));
            }
        }
    }

    /// Adds the string literals that may be the result of an expression.
    fn add_constants(&mut self, name: &str, expr: &Expr) {
        match &expr.kind {
            ExprKind::String { value, .. } => {
                self.constants.insert((name.to_owned(), value.clone()));
            }
            ExprKind::Lambda(body) => self.add_constants(name, body),
            ExprKind::Call(call) if call.name.name == "if" => {
                for branch in call.args.iter().skip(1) {
                    self.add_constants(name, branch);
                }
            }
            _ => {}
        }
    }
}

/// `sideload` sets the tags of a batch's points, while the batch itself keeps those of its group.
fn may_be_batch_tag(task: &Task, at: usize, tag: &str) -> bool {
    if task.graph.nodes[at].provides != EdgeKind::Batch {
        return false;
    }
    // A Flux query decides its own grouping.
    let has_flux = task.graph.nodes.iter().any(|node| node.kind.name == "queryFlux");
    let grouping = task.operators[at].as_ref().map(|operator| &operator.by_in);
    has_flux || grouping.is_none_or(|by| by.all || by.tags.iter().any(|name| &**name == tag))
}
