//! A node that watches another one. Scripts cannot name it: it is added to the graph before the task is built.

use crate::Fact;
use crate::world::{Observation, Outbox, TaskOutput};
use model::{Name, Rows, Time, Value};
use parking_lot::Mutex;
use pipeline::args::ArgumentError;
use pipeline::edge::Message;
use pipeline::graph::{Graph, GraphNode};
use pipeline::node::{AnyNode, Build, Cx, Definition, Kind, Node};
use pipeline::state::States;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

static KIND: Kind = Kind {
    name: "probe",
    stem: "probe",
    go: "ProbeNode",
    wants: None,
    provides: None,
    joins: false,
    grouped: false,
    create: |_| Err(ArgumentError::Here("no script can watch a node".to_owned())),
    properties: &[],
    counters: &[],
};

/// Limits on the distinct field and tag names, and on the distinct strings of each, that are remembered.
const NAMES_MAX: usize = 1000;
const STRINGS_MAX: usize = 5;

/// A summary of the output of a node.
#[derive(Debug, Default)]
pub struct OutputSummary {
    pub points: u64,
    /// The first and the last time.
    pub times: Option<(Time, Time)>,
    /// By the name of the field or tag.
    pub ranges: BTreeMap<Name, Range>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Range {
    /// The lowest and the highest number, each with its time.
    pub numbers: Option<[(f64, Time); 2]>,
    /// Some of the numbers are not integers.
    pub has_floats: bool,
    /// A sample of the strings.
    pub strings: BTreeSet<String>,
}

impl Range {
    fn add(&mut self, value: &Value, time: Time) {
        let number = match value {
            Value::Float(number) => *number,
            Value::Int(number) | Value::Duration(number) | Value::Time(number) => *number as f64,
            Value::Str(text) => return self.add_string(format!("'{text}'")),
            Value::Bool(truth) => return self.add_string(truth.to_string().to_uppercase()),
            Value::Null => return,
        };

        self.has_floats |= !matches!(value, Value::Int(_));
        let [low, high] = self.numbers.get_or_insert([(number, time); 2]);
        if number < low.0 {
            *low = (number, time);
        }
        if number > high.0 {
            *high = (number, time);
        }
    }

    fn add_string(&mut self, text: String) {
        if self.strings.len() < STRINGS_MAX {
            self.strings.insert(text);
        }
    }
}

pub struct Probe {
    pub node: Name,
    /// Receives each point that the node emits.
    pub outbox: Option<Outbox>,
    pub summary: Option<Arc<Mutex<OutputSummary>>>,
}

/// Adds a node that reads the output of `node` and emits nothing.
pub fn attach(graph: &mut Graph, node: usize, definition: Box<dyn Definition>) {
    let at = graph.nodes.len();
    graph.nodes[node].children.push(at);
    graph.nodes.push(GraphNode {
        kind: &KIND,
        number: graph.nodes[at - 1].number + 1,
        definition,
        calls: String::new(),
        parents: vec![node],
        children: Vec::new(),
        taps: Vec::new(),
        provides: graph.nodes[node].provides,
        quiet: true,
        span: Default::default(),
    });
}

impl Probe {
    fn rows(&self, cx: &Cx<'_>, rows: &Rows) {
        for row in 0..rows.len() {
            let time = rows.times[row];
            let tags = rows.tags.get(row, cx.series);
            if let Some(outbox) = &self.outbox {
                let fact = Fact::point(rows.name(row), tags, rows.values(row), time);
                outbox.lock().push(Observation {
                    time,
                    node: self.node.clone(),
                    what: TaskOutput::Result(fact),
                });
            }

            if let Some(summary) = &self.summary {
                let mut summary = summary.lock();
                summary.points += 1;
                let (first, last) = summary.times.unwrap_or((time, time));
                summary.times = Some((first.min(time), last.max(time)));

                for (name, value) in rows.values(row) {
                    summary.add(name, &value, time);
                }
                for (name, value) in tags {
                    summary.add(&name.into(), &Value::str(value), time);
                }
            }
        }
    }
}

impl OutputSummary {
    fn add(&mut self, name: &Name, value: &Value, time: Time) {
        if self.ranges.len() < NAMES_MAX || self.ranges.contains_key(name) {
            self.ranges.entry(name.clone()).or_default().add(value, time);
        }
    }
}

impl Definition for Probe {
    fn is_stateful(&self) -> bool {
        false
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        let Probe { node, outbox, summary } = self;
        Ok(Box::new(Probe { node: node.clone(), outbox: outbox.clone(), summary: summary.clone() }))
    }
}

impl Node for Probe {
    type State = ();

    fn feed(&self, cx: &mut Cx<'_>, _states: &mut States<()>, inputs: &mut [Message]) -> Message {
        match &inputs[0] {
            Message::None => {}
            Message::Stream(run) => self.rows(cx, &run.rows),
            Message::Batches(batches) => {
                for batch in batches.iter() {
                    self.rows(cx, &batch.rows);
                }
            }
        }
        Message::None
    }
}
