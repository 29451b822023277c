//! `|sideload()`: adds fields and tags from files, an HTTP source or a table, which it looks up by the points' tags.
//!
//! The node does not read the source itself. The content comes with the start of the task ([`begin`]) and
//! with each reload ([`Node::on_response`]). Both have a place in the shard's log, so that a replay finds the same
//! content.

mod classes;
mod content;
mod convert;
mod resolve;
mod source;
#[cfg(test)]
mod tests;

pub use crate::node::needs::{Sideload, SideloadSource as Source};
pub use content::{Content, Datum, of_object};

use super::default::{self, check_fields};
use crate::edge::{Flow, Message, Run};
use crate::node::needs::Need;
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node, NodeResponse};
use crate::properties;
use crate::reasons::NodeError;
use crate::reshard::Targets;
use crate::state::{AnyStates, CHUNK, States};
use crate::tag_map::TagMap;
use model::{Column, Name, Rows, TagColumn, TagSet, Value};
use resolve::{Lookup, Memory, Resolution};
use serde::{Deserialize, Serialize};
use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;
use template::Template;

pub static KIND: Kind = Kind {
    name: "sideload",
    stem: "sideload",
    go: "SideloadNode",
    wants: None,
    provides: None,
    joins: false,
    grouped: false,
    create: |args| {
        args.exactly(0)?;
        Ok(Box::new(SideloadDefinition::default()))
    },
    properties: properties!(SideloadDefinition {
        "source" => |node, args| node.source = args.set()?,
        "order" => |node, args| node.order = args.rest(0)?,
        "field" => |node, args| {
            args.exactly(2)?;
            node.fields.insert(args.get(0)?, args.values[1].clone())
        },
        "tag" => |node, args| {
            args.exactly(2)?;
            node.tags.insert(args.get(0)?, args.get(1)?)
        },
    }),
    counters: &[],
};

/// Indices of the state with the content and of the state with the cache. They are in different chunks of the
/// checkpoint, because the cache changes all the time and the content may be large.
const CONTENT: u32 = 0;
const MEMORY: u32 = CHUNK as u32;

#[derive(Debug, Default)]
pub struct SideloadDefinition {
    pub source: String,
    order: Vec<String>,
    pub fields: BTreeMap<String, tick::Value>,
    pub tags: BTreeMap<String, String>,
}

impl SideloadDefinition {
    /// Whether every point gets the node's values. A point for which an `order` template fails, because a tag is missing
    /// or too short to slice, keeps its own.
    pub fn always_overwrites(&self) -> bool {
        let no_tags = TagSet::empty();
        let accepts_any_tags = |order: &Template| {
            let slices = order.source().split(['{', '(', '|', ' ', '\t', '\n']).any(|word| word == "slice");
            !slices && order.render_value(template::Value::Map(&TagMap(&no_tags)), &mut String::new()).is_ok()
        };
        resolve::templates(&self.order).is_ok_and(|order| order.iter().all(accepts_any_tags))
    }

    /// For each `order` template, the text before its first action, and whether it has one.
    pub fn place_prefixes(&self) -> impl Iterator<Item = (&str, bool)> {
        self.order.iter().map(|order| match order.split_once("{{") {
            Some((prefix, _)) => (prefix.trim_end(), true),
            None => (order.as_str(), false),
        })
    }

    /// Whether it can look in the row for any point.
    pub fn may_read(&self, row: &str) -> bool {
        self.place_prefixes()
            .any(|(text, is_prefix)| if is_prefix { row.starts_with(text) } else { row == text })
    }

    /// Returns a function for the places in which it looks for a point with some tags, in a table with these rows. They
    /// are empty if they cannot be determined.
    pub fn places<'r>(&self, rows: impl Iterator<Item = &'r str>) -> impl Fn(&TagSet) -> Vec<String> {
        let order = resolve::templates(&self.order).unwrap_or_default();
        let classes = resolve::classes(&order, rows);
        move |tags| resolve::places(&order, &classes, tags).unwrap_or_default()
    }

    pub fn default_number(&self, key: &str) -> Option<f64> {
        match *self.fields.get(key)? {
            tick::Value::Float(number) => Some(number),
            tick::Value::Int(number) => Some(number as f64),
            _ => None,
        }
    }

    /// The keys whose defaults are numbers.
    pub fn numeric_keys(&self) -> impl Iterator<Item = &str> {
        let is_number =
            |default: &tick::Value| matches!(default, tick::Value::Float(_) | tick::Value::Int(_));
        self.fields.iter().filter(move |(_, default)| is_number(default)).map(|(key, _)| key.as_str())
    }

    /// The keys whose values are read by their YAML type instead of as written. A default of `'true'` or `'false'` shows
    /// that the script expects `True` and `yes` as `'true'`.
    fn typed_keys(&self) -> Vec<String> {
        let is_boolean = |default: &str| matches!(default, "true" | "false");
        let fields = self.fields.iter().filter(|(_, default)| match default {
            tick::Value::String(text) => is_boolean(text),
            _ => true,
        });
        let tags = self.tags.iter().filter(|(_, default)| is_boolean(default));
        fields.map(|(key, _)| content::clean(key)).chain(tags.map(|(key, _)| content::clean(key))).collect()
    }
}

/// Converts a default value of the script to a field value. Unlike `|default()`, this takes durations too.
fn field_value(value: &tick::Value) -> Option<Value> {
    match value {
        tick::Value::Duration(v) => Some(Value::Duration(*v)),
        other => default::field_value(other),
    }
}

impl Definition for SideloadDefinition {
    fn validate(&self, _parents: usize) -> Result<(), String> {
        check_fields(&self.fields, field_value)
    }

    fn is_stateful(&self) -> bool {
        false
    }

    fn changes_tags(&self) -> Vec<String> {
        self.tags.keys().cloned().collect()
    }

    fn need(&self, cx: &Build<'_>, _index: usize) -> Result<Option<Need>, String> {
        let source = Source::of(&self.source, cx.server)?;
        let mut keys: Vec<String> =
            self.fields.keys().chain(self.tags.keys()).map(|key| content::clean(key)).collect();
        keys.sort();
        keys.dedup();
        let typed = self.typed_keys();
        let string_keys = keys.iter().filter(|key| !typed.contains(key)).cloned().collect();
        Ok(Some(Need::Sideload(Sideload { node: cx.name.into(), source, keys, string_keys })))
    }

    fn build(&self, cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        let source = Source::of(&self.source, cx.server)?;
        let field = |(name, value): (&String, &tick::Value)| {
            let name: Name = name.as_str().into();
            Some(Lookup { key: content::clean(&name), name, default: field_value(value)? })
        };
        let tag = |(name, value): (&String, &String)| {
            let name: Name = name.as_str().into();
            Lookup { key: content::clean(&name), name, default: Value::str(value) }
        };

        Ok(Box::new(Operator(resolve::Rules {
            order: resolve::templates(&self.order)?,
            is_table: matches!(source, Source::Table(_)),
            fields: self.fields.iter().filter_map(field).collect(),
            tags: self.tags.iter().map(tag).collect(),
        })))
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct SourceState {
    /// Content of the source when it was last read.
    content: Option<Arc<Content>>,
    #[serde(skip)]
    memory: Memory,
}

/// Gives a node the content of its source. Returns false if these are not the states of a sideload node.
pub(crate) fn begin(states: &mut dyn AnyStates, content: Arc<Content>) -> bool {
    let states: &mut dyn Any = states;
    let Some(states) = states.downcast_mut::<States<SourceState>>() else { return false };
    replace(states, content);
    true
}

fn replace(states: &mut States<SourceState>, content: Arc<Content>) {
    states.get(CONTENT).content = Some(content);
    states.get(MEMORY).memory = Memory::default();
}

struct Operator(resolve::Rules);

impl Node for Operator {
    type State = SourceState;

    const BY_GROUP: bool = false;

    fn reshard(&self, states: &mut States<SourceState>, to: &mut Targets<'_, SourceState>) {
        if let Some(content) = states.get(CONTENT).content.take() {
            to.each(|states| replace(states, content.clone()));
        }
    }

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<SourceState>, inputs: &mut [Message]) -> Message {
        let content = states.peek(CONTENT).and_then(|kept| kept.content.clone()).unwrap_or_default();
        match std::mem::take(&mut inputs[0]) {
            Message::None => Message::None,
            Message::Stream(mut run) => {
                self.load(cx, states, &content, &mut run.rows);
                if !self.0.tags.is_empty() {
                    self.regroup(cx, &mut run);
                }
                Message::Stream(run)
            }
            Message::Batches(mut batches) => {
                for batch in &mut batches {
                    self.load(cx, states, &content, &mut batch.rows);
                }
                Message::Batches(batches)
            }
        }
    }

    fn on_response(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<SourceState>,
        response: &NodeResponse,
    ) -> Vec<Flow> {
        match Content::decode(&response.bytes) {
            Ok(content) => replace(states, Arc::new(content)),
            Err(error) => cx.error(1, NodeError::new("failed to reload the source", error)),
        }
        Vec::new()
    }
}

impl Operator {
    fn load(&self, cx: &mut Cx<'_>, states: &mut States<SourceState>, content: &Content, rows: &mut Rows) {
        if rows.is_empty() {
            return;
        }

        let memory = &mut states.get(MEMORY).memory;
        let resolved = memory.resolve(&self.0, content, rows, cx.series);
        for (at, wanted) in self.0.fields.iter().enumerate() {
            let column = column(cx, &resolved, at, rows.column(&wanted.name));
            rows.set_field(wanted.name.clone(), Arc::new(column));
        }

        if !self.0.tags.is_empty() {
            let tags = resolved.iter().map(|resolved| resolved.tags.clone()).collect();
            rows.tags = TagColumn::Sets(Arc::new(tags));
        }
        report_errors(cx, &resolved);
    }

    /// Moves points to other groups if their group-by tags have changed.
    fn regroup(&self, cx: &mut Cx<'_>, run: &mut Run) {
        let by = &cx.spaces[cx.space_in].by;
        let grouped = |wanted: &Lookup| by.all || by.tags.contains(&wanted.name);
        if cx.space_in == cx.space_out && !self.0.tags.iter().any(grouped) {
            return;
        }

        let groups: Vec<u32> = (0..run.rows.len())
            .map(|row| cx.regroup_changed(run.groups[row], run.rows.tags.get(row, cx.series)))
            .collect();
        run.groups_end = groups.iter().max().map_or(0, |max| max + 1);
        run.groups = Arc::new(groups);
    }
}

/// Returns the column of one field. A point whose places could not be determined keeps its own value.
fn column(cx: &Cx<'_>, resolved: &[Arc<Resolution>], at: usize, own: Option<&Arc<Column>>) -> Column {
    let mut column = Column::default();
    for (row, resolved) in resolved.iter().enumerate() {
        match resolved.fields.get(at) {
            Some(Value::Float(value)) => column.push_float(*value),
            Some(Value::Int(value)) => column.push_int(*value),
            Some(value) => {
                cx.expect_bytes(0);
                column.push(value.clone());
            }
            None => column.push_option(own.and_then(|own| own.get(row))),
        }
    }
    column
}

/// Reports the errors, once for each point and value, as in Kapacitor.
fn report_errors(cx: &mut Cx<'_>, resolved: &[Arc<Resolution>]) {
    // Neighbouring points mostly share their result.
    for same in resolved.chunk_by(Arc::ptr_eq) {
        let Some(((why, pairs), others)) = same[0].problems.split_first() else { continue };
        cx.error_with(same.len() as u64, why.clone(), || pairs.clone());
        // A point counts only once towards the node's health.
        for (why, pairs) in others {
            cx.error_of((cx.stats, cx.name), same.len() as u64, why.clone(), || pairs.clone());
        }
    }
}
