//! Compiles a script to its graph. The evaluator asks the [`Host`] here about nodes and properties.

use crate::args::{Args, ArgumentError, same_name, upper_first};
use crate::canonical::write_call;
use crate::constant;
use crate::graph::{Graph, GraphNode};
use crate::node::handlers::InlineKind;
use crate::node::{Definition, Kind};
use crate::nodes;
use crate::nodes::alert::{Alert, AlertRule};
use crate::nodes::deadman::{self, Deadman};
use crate::nodes::noop::Noop;
use crate::nodes::rule_group::{self, RuleGroup};
use crate::nodes::udf::Udf;
use crate::nodes::udf::data::Functions;
use prometheus_rules::Rules;
use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use tick::ast::{Ident, Link, Program, Span};
use tick::{Arg, Diagnostic, Host, Mode, ObjectId, TaskType, Value, VarInfo};

/// Codes of the diagnostics made here; `tick::codes` has the language's own.
mod codes {
    /// The arguments of a call are invalid.
    pub const ARGUMENTS: &str = "P001";
    /// The script as a whole does not describe a pipeline.
    pub const PIPELINE: &str = "P002";
}

/// Nodes of one task. An alert takes 10 KB, and the time to place the nodes grows faster than their number.
const NODES_MAX: usize = 5000;

pub struct CompiledScript {
    pub graph: Graph,
    pub vars: BTreeMap<String, VarInfo>,
    /// Databases and retention policies from `dbrp` statements.
    pub dbrps: Vec<(String, String)>,
}

/// Evaluates a script and checks its pipeline. `deadman` calls use the default configuration, alerts have no handlers,
/// and there are no user-defined functions.
pub fn compile(
    program: &Program,
    task_type: TaskType,
    supplied: &BTreeMap<String, Value>,
    mode: Mode,
) -> Result<CompiledScript, Diagnostic> {
    compile_with(program, task_type, supplied, mode, &deadman::Settings::default(), &[], &Functions::new())
}

/// Like [`compile`], with a configuration for `deadman` calls, with the kinds of handlers that alerts can have, and with
/// user-defined functions. A global deadman is added to the source.
pub fn compile_with(
    program: &Program,
    task_type: TaskType,
    supplied: &BTreeMap<String, Value>,
    mode: Mode,
    deadman: &deadman::Settings,
    handlers: &[InlineKind],
    functions: &Functions,
) -> Result<CompiledScript, Diagnostic> {
    let mut builder = Builder::new(task_type, deadman, handlers, functions);
    let evaluated = tick::evaluate(program, &mut builder, supplied, mode)?;
    let whole = |why: String| Diagnostic::plain(codes::PIPELINE, Span::default(), why);

    // A rule group sends nothing while all is well.
    let is_rule_group = builder.nodes.iter().any(|node| node.downcast::<RuleGroup>().is_some());
    if let Some(switch) = deadman.switch().filter(|_| !is_rule_group)
        && let Some(source) = builder.root(source_kind(task_type).name)
    {
        builder.deadman(source.0 as usize, &switch).map_err(|refused| match refused {
            ArgumentError::Here(why) | ArgumentError::TooMany(why) | ArgumentError::Script(why) => whole(why),
        })?;
    }

    if builder.nodes.len() <= 1 {
        return Err(whole("task does nothing".into()));
    }

    (0..builder.nodes.len()).try_for_each(|at| builder.validate(at)).map_err(whole)?;
    let nodes = builder.nodes;
    Ok(CompiledScript { graph: Graph { nodes }, vars: evaluated.vars, dbrps: evaluated.dbrps })
}

/// The graph under construction, to which an evaluation adds nodes. The [`ObjectId`] of a node is its index.
pub struct Builder<'a> {
    nodes: Vec<GraphNode>,
    /// Indexes of the nodes with an argument that a template leaves to its tasks.
    with_placeholders: BTreeSet<usize>,
    task_type: TaskType,
    deadman: &'a deadman::Settings,
    handlers: &'a [InlineKind],
    functions: &'a Functions,
}

/// Nodes without output. In Kapacitor's errors, their edge type is `noedge`.
const SINKS: [&str; 2] = ["kapacitorLoopback", "influxDBOut"];

fn is_sink(node: &GraphNode) -> bool {
    SINKS.contains(&node.kind.name)
}

/// The chain methods that a node has. Every node has `stats` and `deadman`.
fn followers(parent: &GraphNode) -> impl Iterator<Item = &'static Kind> {
    let source = parent.parents.is_empty();
    let sink = is_sink(parent);
    let is = |kind: &'static Kind| std::ptr::eq(parent.kind, kind);
    let is_stream_source = is(&nodes::stream::KIND) || is(&nodes::from::KIND);
    let is_batch_source = is(&nodes::batch::KIND);

    nodes::all().filter(move |kind| match kind.name {
        "stats" | "deadman" => true,
        "from" => is_stream_source,
        "query" | "queryFlux" | "ruleGroup" => is_batch_source,
        _ => !source && !sink,
    })
}

fn source_kind(task_type: TaskType) -> &'static Kind {
    match task_type {
        TaskType::Stream => &nodes::stream::KIND,
        TaskType::Batch => &nodes::batch::KIND,
    }
}

fn create(kind: &'static Kind, values: &[Value]) -> Result<Box<dyn Definition>, ArgumentError> {
    (kind.create)(&Args { values, name: kind.name, receiver: kind.go })
}

impl<'a> Builder<'a> {
    pub fn new(
        task_type: TaskType,
        deadman: &'a deadman::Settings,
        handlers: &'a [InlineKind],
        functions: &'a Functions,
    ) -> Builder<'a> {
        Builder {
            nodes: Vec::new(),
            with_placeholders: BTreeSet::new(),
            task_type,
            deadman,
            handlers,
            functions,
        }
    }

    /// The nodes that the script has made so far.
    pub fn nodes(&self) -> &[GraphNode] {
        &self.nodes
    }

    /// Checks the definition of a node. One that depends on a template's variables is checked with each task instead.
    pub fn validate(&self, at: usize) -> Result<(), String> {
        let node = &self.nodes[at];
        if self.with_placeholders.contains(&at) {
            Ok(())
        } else {
            node.definition.validate(node.parents.len())
        }
    }

    fn node(&self, object: ObjectId) -> &GraphNode {
        &self.nodes[object.0 as usize]
    }

    /// The names of a node's properties at this place of the script, without `quiet`.
    fn properties(&self, node: &GraphNode) -> impl Iterator<Item = String> {
        let properties = node.kind.properties.iter().map(|property| property.name.to_owned());
        properties.chain(node.definition.own_properties(self.handlers))
    }

    fn link(&mut self, receiver: ObjectId, member: &Ident, args: &[Arg]) -> Result<Value, ArgumentError> {
        let parent = self.node(receiver);
        let kind = followers(parent).find(|k| same_name(&member.name, k.name)).expect("has_member found it");
        let receiver_type = self.describe(receiver);
        let values: Vec<Value> = args.iter().map(|arg| arg.value.clone()).collect();
        let call = Args { values: &values, name: &member.name, receiver: &receiver_type };
        if let Some(wanted) = kind.wants
            && wanted != parent.provides
        {
            let method = upper_first(kind.name);
            let got = parent.provides.name();
            return Err(call.refuse(format!("cannot {method} {got} edge")));
        }

        let mut parents = vec![receiver.0 as usize];
        let definition = if kind.joins {
            for value in &values {
                let Value::Object(other) = value else {
                    let why =
                        format!("reflect: cannot use {} as type pipeline.Node in Call", value.go_type());
                    return Err(call.refuse(why));
                };

                if other.0 == 0 {
                    let method = upper_first(kind.name);
                    return Err(call.refuse(format!("cannot {method} the stream itself: give it a |from()")));
                }
                parents.push(other.0 as usize);
            }

            (kind.create)(&Args { values: &[], ..call })?
        } else {
            (kind.create)(&call)?
        };

        let any: &dyn Any = &*definition;
        if let Some(RuleGroup(rules)) = any.downcast_ref() {
            // Its argument is not among its calls, so that it keeps its state through any edit.
            let rules = rules.clone();
            let source = self.add(kind, definition, parents);
            self.rule_alerts(source, &rules)?;
            return Ok(Value::Object(ObjectId(source as u32)));
        }

        let at = {
            match any.downcast_ref::<Deadman>() {
                Some(switch) => self.deadman(parents[0], switch)?,
                None if std::ptr::eq(kind, &nodes::stats::KIND) => self.tap(parents[0], definition),
                None => self.add(kind, definition, parents),
            }
        };
        write_call(&mut self.nodes[at].calls, kind.name, &values);
        Ok(Value::Object(ObjectId(at as u32)))
    }

    /// Adds a user-defined function.
    fn function(&mut self, receiver: ObjectId, member: &Ident, args: &[Arg]) -> Result<Value, ArgumentError> {
        let parent = self.node(receiver);
        let receiver_type = self.describe(receiver);
        let values: Vec<Value> = args.iter().map(|arg| arg.value.clone()).collect();
        let call = Args { values: &values, name: &member.name, receiver: &receiver_type };
        if parent.parents.is_empty() || is_sink(parent) {
            return Err(
                call.refuse("a user-defined function takes the output of a node, such as that of |from()")
            );
        }

        let function = Udf::new(self.functions, &call, parent.provides)?;
        let provides = function.provides();
        let at = self.add(&nodes::udf::KIND, Box::new(function), vec![receiver.0 as usize]);
        self.nodes[at].provides = provides;
        write_call(&mut self.nodes[at].calls, &format!("@{}", member.name), &values);
        Ok(Value::Object(ObjectId(at as u32)))
    }

    /// Adds a node below its parents.
    fn add(&mut self, kind: &'static Kind, definition: Box<dyn Definition>, parents: Vec<usize>) -> usize {
        let at = self.nodes.len();
        for &parent in &parents {
            self.nodes[parent].children.push(at);
        }
        self.push(kind, definition, parents)
    }

    fn push(&mut self, kind: &'static Kind, definition: Box<dyn Definition>, parents: Vec<usize>) -> usize {
        let last = self.nodes.last().map_or(0, |node| node.number);
        let provides = kind.provides.unwrap_or(self.nodes[parents[0]].provides);
        self.nodes.push(GraphNode {
            kind,
            number: last + parents.len() as u32,
            definition,
            calls: String::new(),
            parents,
            children: Vec::new(),
            taps: Vec::new(),
            provides,
            quiet: false,
            span: Span::default(),
        });
        self.nodes.len() - 1
    }

    /// Adds a `stats` node to a node. A node without children gets a `noop` child, to have
    /// somewhere to send to.
    fn tap(&mut self, tapped: usize, definition: Box<dyn Definition>) -> usize {
        let at = self.push(&nodes::stats::KIND, definition, vec![tapped]);
        self.nodes[tapped].taps.push(at);
        if self.nodes[tapped].children.is_empty() {
            let number = self.nodes[at].number + 1;
            let sink = &self.nodes[tapped];
            let refused = is_sink(sink).then(|| {
                let stem = sink.stem();
                let sink_number = sink.number;
                format!(
                    "cannot add child no edge expected: {stem}{sink_number}:noedge -> noop{number}:noedge"
                )
            });
            self.add(&nodes::noop::KIND, Box::new(Noop { refused }), vec![tapped]);
        }
        at
    }

    /// Adds the nodes that a `deadman` call stands for. Returns the last one, which the rest of the
    /// chain refers to.
    fn deadman(&mut self, tapped: usize, switch: &Deadman) -> Result<usize, ArgumentError> {
        let interval = switch.stats();
        let stats = self.tap(tapped, create(&nodes::stats::KIND, &interval)?);
        write_call(&mut self.nodes[stats].calls, nodes::stats::KIND.name, &interval);
        self.set_all(stats, [("align", Vec::new())])?;

        let derivative = create(&nodes::derivative::KIND, &[Value::String("emitted".into())])?;
        let derivative = self.add(&nodes::derivative::KIND, derivative, vec![stats]);
        self.set_all(derivative, switch.derivative())?;

        let alert = self.add(&nodes::alert::KIND, create(&nodes::alert::KIND, &[])?, vec![derivative]);
        let name = format!("{}{}", self.nodes[tapped].stem(), self.nodes[tapped].number);
        self.set_all(alert, switch.alert(&name, self.deadman))?;
        Ok(alert)
    }

    /// Adds a `where` and an alert for each alerting rule of a group. The filter has the rule's key, so a reload finds the
    /// alert's state wherever the rule has moved.
    fn rule_alerts(&mut self, source: usize, rules: &Rules) -> Result<(), ArgumentError> {
        for (key, rule) in rules.iter().filter(|(_, rule)| rule.is_alerting()) {
            if self.nodes.len() >= NODES_MAX {
                return Err(format!(
                    "a group can have {} alerting rules at most: split it",
                    NODES_MAX / 2 - 1
                )
                .into());
            }

            let condition = rule_group::filter(key);
            let definition = nodes::r#where::Where { filter: condition.clone(), ignores_tags: true };
            let filter = self.add(&nodes::r#where::KIND, Box::new(definition), vec![source]);
            write_call(&mut self.nodes[filter].calls, nodes::r#where::KIND.name, &[Value::Lambda(condition)]);

            let alert = Alert::of_rule(AlertRule { key, name: rule.alert.as_str().into() });
            let alert = self.add(&nodes::alert::KIND, Box::new(alert), vec![filter]);
            self.set_all(alert, rule_group::alert(&rules.task, key, rule))?;
        }
        Ok(())
    }

    fn set(&mut self, receiver: ObjectId, member: &Ident, args: &[Arg]) -> Result<Value, ArgumentError> {
        let receiver_type = self.describe(receiver);
        let values: Vec<Value> = args.iter().map(|arg| arg.value.clone()).collect();
        let call = Args { values: &values, name: &member.name, receiver: &receiver_type };

        let node = &mut self.nodes[receiver.0 as usize];
        if same_name(&member.name, "quiet") {
            node.quiet = call.flag()?;
        } else if !node.definition.set_own(self.handlers, &call)? {
            self.set_property(receiver.0 as usize, &call)?;
        } else if std::ptr::eq(node.kind, &nodes::udf::KIND) {
            write_call(&mut node.calls, call.name, call.values);
        }

        Ok(Value::Object(receiver))
    }

    /// Sets properties by name, as calls in a script would.
    fn set_all(
        &mut self,
        at: usize,
        settings: impl IntoIterator<Item = deadman::Setting>,
    ) -> Result<(), ArgumentError> {
        let receiver = self.nodes[at].kind.go;
        for (name, values) in settings {
            self.set_property(at, &Args { values: &values, name, receiver })?;
        }
        Ok(())
    }

    fn set_property(&mut self, at: usize, call: &Args<'_>) -> Result<(), ArgumentError> {
        let node = &mut self.nodes[at];
        let mut properties = node.kind.properties.iter();
        let property = properties.find(|p| same_name(call.name, p.name)).expect("has_member found it");
        (property.set)(&mut *node.definition, call)?;
        if node.definition.shapes_state(property.name) {
            write_call(&mut node.calls, property.name, call.values);
        }
        Ok(())
    }
}

impl Host for Builder<'_> {
    fn root(&mut self, name: &str) -> Option<ObjectId> {
        let kind = source_kind(self.task_type);
        if name != kind.name {
            return None;
        }

        if self.nodes.is_empty() {
            self.nodes.push(GraphNode {
                kind,
                number: 0,
                definition: create(kind, &[]).ok()?,
                calls: String::new(),
                parents: Vec::new(),
                children: Vec::new(),
                taps: Vec::new(),
                provides: kind.provides?,
                quiet: false,
                span: Span::default(),
            });
        }
        Some(ObjectId(0))
    }

    fn call(
        &mut self,
        receiver: ObjectId,
        link: Link,
        member: &Ident,
        args: &[Arg],
        call_span: Span,
    ) -> Result<Value, Diagnostic> {
        if self.nodes.len() >= NODES_MAX && link != Link::Property {
            let why = format!("a task can have {NODES_MAX} nodes at most: split it into several tasks");
            return Err(Diagnostic::eval(codes::PIPELINE, call_span, why));
        }

        let done = match link {
            Link::Property => self.set(receiver, member, args),
            Link::Chain => self.link(receiver, member, args),
            Link::Dynamic => self.function(receiver, member, args),
        };

        if let (Ok(Value::Object(node)), Link::Chain | Link::Dynamic) = (&done, link) {
            self.nodes[node.0 as usize].span = call_span;
        }

        if let Ok(Value::Object(node)) = &done
            && args.iter().any(|arg| arg.is_placeholder)
        {
            self.with_placeholders.insert(node.0 as usize);
        }

        done.map_err(|refused| match refused {
            ArgumentError::Here(why) | ArgumentError::TooMany(why) => {
                Diagnostic::eval(codes::ARGUMENTS, call_span, why)
            }
            ArgumentError::Script(why) => Diagnostic::plain(codes::ARGUMENTS, call_span, why),
        })
    }

    fn property(&mut self, receiver: ObjectId, name: &Ident) -> Result<Option<Value>, Diagnostic> {
        // Reading a property yields its node, so that the chain can continue.
        let known = self.has_member(receiver, Link::Property, &name.name);
        Ok(known.then_some(Value::Object(receiver)))
    }

    fn describe(&self, object: ObjectId) -> String {
        let node = self.node(object);
        format!("*pipeline.{}", node.definition.go().unwrap_or(node.kind.go))
    }

    fn has_member(&self, object: ObjectId, link: Link, name: &str) -> bool {
        let node = self.node(object);
        match link {
            Link::Property => {
                same_name(name, "quiet") || self.properties(node).any(|known| same_name(name, &known))
            }
            Link::Chain => followers(node).any(|kind| same_name(name, kind.name)),
            Link::Dynamic => self.functions.contains_key(name),
        }
    }

    fn members(&self, object: ObjectId, link: Link) -> Vec<String> {
        let node = self.node(object);
        match link {
            Link::Property => self.properties(node).collect(),
            Link::Chain => followers(node).map(|kind| kind.name.to_string()).collect(),
            Link::Dynamic => self.functions.keys().cloned().collect(),
        }
    }

    fn constant_function(&mut self, name: &str, args: &[Value]) -> Option<Result<Value, String>> {
        constant::call(name, args)
    }
}
