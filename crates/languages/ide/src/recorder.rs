//! Evaluates a script as the compiler does, and records its calls with their positions.

use pipeline::args::upper_first;
use pipeline::compile::Builder;
use pipeline::nodes::alert::handlers::InlineKind;
use pipeline::nodes::deadman::{self, Settings};
use pipeline::nodes::udf::data::Functions;
use std::cell::Cell;
use std::sync::LazyLock;
use tick::ast::{Ident, Link, Span};
use tick::{Arg, Diagnostic, Host, ObjectId, TaskType, Value};

static HANDLERS: LazyLock<Vec<InlineKind>> = LazyLock::new(handler::inline_kinds);
static DEADMAN: LazyLock<Settings> = LazyLock::new(Settings::default);
static FUNCTIONS: Functions = Functions::new();

/// The result of a user-defined function. Its methods are known only to its agent, which runs on the server.
const UNKNOWN: ObjectId = ObjectId(u32::MAX);

/// A placeholder method. Calling it stores its receiver in [`Recorder::probed`].
pub const PROBE: &str = "theMemberAtTheCursor";

/// A call of a node or of a property.
pub struct Call {
    pub name: Ident,
    pub args: Vec<Arg>,
}

impl Call {
    /// The first letter may be in upper case.
    pub fn is(&self, name: &str) -> bool {
        self.name.name == name || upper_first(&self.name.name) == upper_first(name)
    }

    pub fn strings(&self) -> impl Iterator<Item = &str> {
        self.args.iter().filter_map(|arg| match &arg.value {
            Value::String(text) => Some(text.as_str()),
            _ => None,
        })
    }

    pub fn duration(&self) -> Option<i64> {
        self.args.iter().find_map(|arg| match arg.value {
            // Also the placeholder of a template's variable.
            Value::Duration(0) => None,
            Value::Duration(ns) => Some(ns),
            _ => None,
        })
    }
}

/// A node as the script writes it. `deadman` is one, although the graph has three for it.
pub struct Step {
    /// The chain method as the list of nodes has it.
    pub kind: &'static str,
    pub call: Call,
    pub properties: Vec<Call>,
    /// Indexes of the steps that it reads from.
    pub parents: Vec<usize>,
    /// Other nodes read from it.
    pub is_read: bool,
    /// Index in the graph, which grows from step to step.
    pub node: usize,
}

impl Step {
    /// The last call of a property, which is the one that counts.
    pub fn property(&self, name: &str) -> Option<&Call> {
        self.properties.iter().rev().find(|call| call.is(name))
    }

    pub fn duration(&self, property: &str) -> Option<i64> {
        self.property(property)?.duration()
    }

    pub fn text(&self, property: &str) -> Option<&str> {
        self.property(property)?.strings().next().filter(|text| !text.is_empty())
    }

    /// Every call of the step, beginning with that of the node itself.
    pub fn calls(&self) -> impl Iterator<Item = &Call> {
        std::iter::once(&self.call).chain(&self.properties)
    }
}

pub struct Recorder {
    pub builder: Builder<'static>,
    /// The first one is the source. Parents come before children.
    pub steps: Vec<Step>,
    /// Errors in properties. Evaluation continues after them.
    pub errors: Vec<Diagnostic>,
    /// The object on which [`PROBE`] was called.
    pub probed: Cell<Option<ObjectId>>,
    /// A member does not exist. The evaluation ends with that, and looks for members with similar calls.
    has_refused: Cell<bool>,
    /// The script uses functions of which nothing is known.
    pub has_unknown: bool,
}

impl Recorder {
    pub fn new(task_type: TaskType) -> Recorder {
        Recorder {
            builder: Builder::new(task_type, &DEADMAN, &HANDLERS, &FUNCTIONS),
            steps: Vec::new(),
            errors: Vec::new(),
            probed: Cell::new(None),
            has_refused: Cell::new(false),
            has_unknown: false,
        }
    }

    /// Index of the step that an object stands for.
    fn step(&self, object: ObjectId) -> Option<usize> {
        self.steps.binary_search_by_key(&(object.0 as usize), |step| step.node).ok()
    }

    fn record(&mut self, receiver: ObjectId, link: Link, member: &Ident, args: &[Arg], made: ObjectId) {
        let Some(at) = self.step(receiver) else { return };
        let call = Call { name: member.clone(), args: args.to_vec() };
        if link == Link::Property {
            return self.steps[at].properties.push(call);
        }

        let others = args.iter().filter_map(|arg| match arg.value {
            Value::Object(other) => self.step(other),
            _ => None,
        });
        let parents: Vec<usize> = std::iter::once(at).chain(others).collect();
        for &parent in &parents {
            self.steps[parent].is_read = true;
        }

        let node = made.0 as usize;
        let is_deadman = call.is(deadman::KIND.name);
        let kind = if is_deadman { deadman::KIND.name } else { self.builder.nodes()[node].kind.name };
        self.steps.push(Step { kind, call, properties: Vec::new(), parents, is_read: false, node });
    }
}

impl Host for Recorder {
    fn root(&mut self, name: &str) -> Option<ObjectId> {
        let root = self.builder.root(name)?;
        let name = Ident { name: name.to_owned(), span: Span::default() };
        self.steps.push(Step {
            kind: self.builder.nodes()[0].kind.name,
            call: Call { name, args: Vec::new() },
            properties: Vec::new(),
            parents: Vec::new(),
            is_read: false,
            node: 0,
        });
        Some(root)
    }

    fn call(
        &mut self,
        receiver: ObjectId,
        link: Link,
        member: &Ident,
        args: &[Arg],
        call_span: Span,
    ) -> Result<Value, Diagnostic> {
        let is_unknown = |arg: &Arg| arg.value == Value::Object(UNKNOWN);
        if receiver == UNKNOWN || link == Link::Dynamic || args.iter().any(is_unknown) {
            self.has_unknown = true;
            if let Some(at) = self.step(receiver) {
                self.steps[at].is_read = true;
            }
            return Ok(Value::Object(UNKNOWN));
        }

        match self.builder.call(receiver, link, member, args, call_span) {
            Ok(Value::Object(made)) => {
                self.record(receiver, link, member, args, made);
                Ok(Value::Object(made))
            }
            Err(error) if link == Link::Property => {
                self.errors.push(error);
                Ok(Value::Object(receiver))
            }
            other => other,
        }
    }

    fn property(&mut self, receiver: ObjectId, name: &Ident) -> Result<Option<Value>, Diagnostic> {
        if receiver == UNKNOWN {
            Ok(Some(Value::Object(UNKNOWN)))
        } else {
            self.builder.property(receiver, name)
        }
    }

    fn describe(&self, object: ObjectId) -> String {
        if object == UNKNOWN { "a user-defined function".to_owned() } else { self.builder.describe(object) }
    }

    fn has_member(&self, object: ObjectId, link: Link, name: &str) -> bool {
        if name == PROBE {
            self.probed.set(Some(object));
            return false;
        }

        if object == UNKNOWN {
            return true;
        }

        // Any name can be that of a user-defined function.
        let has = match link {
            Link::Dynamic => !self.has_refused.get(),
            _ => self.builder.has_member(object, link, name),
        };
        self.has_refused.set(self.has_refused.get() || !has);
        has
    }

    fn members(&self, object: ObjectId, link: Link) -> Vec<String> {
        if object == UNKNOWN { Vec::new() } else { self.builder.members(object, link) }
    }

    fn constant_function(&mut self, name: &str, args: &[Value]) -> Option<Result<Value, String>> {
        self.builder.constant_function(name, args)
    }
}
