//! `@name()`: a user-defined function. An agent, which is a program of the user, takes the points and gives points.
//!
//! The agent is a separate process. The node sends it input as calls, and keeps each until the agent acknowledges it. A
//! response has the agent's output since the last one, together with a snapshot of its state: both enter the log
//! together. So a restarted agent resumes where the output ends, on any member.

mod convert;
pub mod data;
pub mod response;
mod runner;

use crate::args::{Args, ArgumentError, same_name};
use crate::edge::EdgeKind;
use crate::node::{AnyNode, Build, Definition, Kind, TimeOrder};
use crate::nodes::alert::handlers::InlineKind;
use data::{Functions, Info, Init};
use model::Kind as ValueKind;
use model::Value;
use runner::Runner;

/// Not in the list, because the configuration names the functions.
pub static KIND: Kind = Kind {
    name: "udf",
    stem: "udf",
    go: "UDFNode",
    wants: None,
    provides: None,
    joins: false,
    grouped: true,
    create: |args| Err(args.refuse("a user-defined function is called by its own name")),
    properties: &[],
    counters: &[],
};

#[derive(Clone, Debug)]
pub struct Udf {
    function: String,
    info: Info,
    /// In the order of the script.
    options: Vec<(String, Vec<Value>)>,
}

impl Udf {
    /// Reads `@name()` behind an edge of some type.
    pub fn new(functions: &Functions, call: &Args<'_>, edge: EdgeKind) -> Result<Udf, ArgumentError> {
        let name = call.name;
        let info = match functions.get(name) {
            Some(Ok(info)) => info.clone(),
            Some(Err(why)) => {
                return Err(call.refuse(format!("its agent cannot be asked for its options: {why}")));
            }
            None => return Err(call.refuse("there is no such user-defined function")),
        };

        if !call.is_empty() {
            return Err(call.refuse(format!(
                "a user-defined function has no arguments: set its options after it, as in @{name}().option('value')"
            )));
        }

        if info.wants != edge {
            let wants = info.wants.name();
            let got = edge.name();
            return Err(call.refuse(format!("it takes a {wants} edge, and this is a {got} edge")));
        }
        Ok(Udf { function: name.to_owned(), info, options: Vec::new() })
    }

    pub fn function(&self) -> &str {
        &self.function
    }

    /// The configuration with which its agent is started.
    pub fn init(&self, task: &str, node: &str) -> Init {
        Init { task: task.to_owned(), node: node.to_owned(), options: self.options.clone() }
    }

    pub fn provides(&self) -> EdgeKind {
        self.info.provides
    }
}

impl Definition for Udf {
    fn stem(&self) -> Option<&str> {
        Some(&self.function)
    }

    fn own_properties(&self, _kinds: &[InlineKind]) -> Vec<String> {
        self.info.options.keys().cloned().collect()
    }

    fn set_own(&mut self, _kinds: &[InlineKind], args: &Args<'_>) -> Result<bool, ArgumentError> {
        let Some((name, types)) = self.info.options.iter().find(|(name, _)| same_name(args.name, name))
        else {
            return Ok(false);
        };
        let values: Option<Vec<Value>> = args.values.iter().map(value).collect();
        let has_expected_types =
            values.as_ref().is_some_and(|values| values.iter().map(Value::kind).eq(types.iter().copied()));

        let Some(values) = values.filter(|_| has_expected_types) else {
            let wanted: Vec<&str> = types.iter().map(|kind| written(*kind)).collect();
            let got: Vec<&str> = args.values.iter().map(tick::Value::go_type).collect();
            let list =
                |types: Vec<&str>| if types.is_empty() { "nothing".to_owned() } else { types.join(", ") };
            return Err(args.refuse(format!("the option takes {}, and got {}", list(wanted), list(got))));
        };
        self.options.push((name.clone(), values));
        Ok(true)
    }

    fn time_order(&self) -> TimeOrder {
        TimeOrder::Deferred
    }

    fn is_stateful(&self) -> bool {
        true
    }

    /// There is one agent.
    fn spans_groups(&self, _edge: EdgeKind) -> bool {
        true
    }

    /// Responses are addressed to the node by name.
    fn is_known_by_name(&self) -> bool {
        true
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        let Udf { function, info, options } = self.clone();
        Ok(Box::new(Runner { function, wants: info.wants, provides: info.provides, options }))
    }
}

/// `None` for values that agents do not know.
fn value(value: &tick::Value) -> Option<Value> {
    Some(match value {
        tick::Value::Bool(value) => Value::Bool(*value),
        tick::Value::Int(value) => Value::Int(*value),
        tick::Value::Float(value) => Value::Float(*value),
        tick::Value::Duration(value) => Value::Duration(*value),
        tick::Value::String(value) => Value::str(value),
        _ => return None,
    })
}

/// The Go name of a type, as in the other errors about arguments.
fn written(kind: ValueKind) -> &'static str {
    match kind {
        ValueKind::Bool => "bool",
        ValueKind::Int => "int64",
        ValueKind::Float => "float64",
        ValueKind::Duration => "time.Duration",
        _ => "string",
    }
}
