//! A script as far as it can be understood, with all its errors.

use crate::recorder::{Recorder, Step};
use crate::syntax::{self, ERRORS_MAX, ParsedScript};
use lambda::{FunctionSet, Lambda};
use model::Name;
use pipeline::graph::GraphNode;
use pipeline::group::GroupBy;
use pipeline::node::{Build, Demand, Server};
use std::collections::BTreeMap;
use tick::ast::{Program, Span, StatementKind};
use tick::{Diagnostic, Mode, TaskType, Value, codes};

/// Codes of errors that the compiler reports without a position, or that the server finds when a task starts.
mod own_codes {
    /// The script as a whole does not describe a pipeline.
    pub const PIPELINE: &str = "P002";
    /// The task would not start.
    pub const START: &str = "P003";
}

pub struct Script<'a> {
    pub text: &'a str,
    pub program: Program,
    pub errors: Vec<Diagnostic>,
    pub steps: Vec<Step>,
    /// The grouping of each step's output. `None` if a variable without a value decides it.
    pub groups: Vec<Option<GroupBy>>,
}

/// Evaluates the program that was parsed from `text`. Statements with errors are removed from it.
pub fn evaluate(text: &str, parsed: &mut ParsedScript, task_type: TaskType) -> Recorder {
    let ParsedScript { program, errors, lost } = parsed;
    loop {
        let mut recorder = Recorder::new(task_type);
        let result = tick::evaluate(program, &mut recorder, &BTreeMap::new(), Mode::Template);
        for error in recorder.errors.drain(..) {
            add(errors, error);
        }

        let Err(error) = result else { return recorder };
        if recorder.probed.get().is_some() {
            return recorder;
        }

        let within = |span: Span| span.start <= error.span.start && error.span.end <= span.end;
        let at = program.statements.iter().position(|statement| within(statement.span));

        // Beyond the node limit, every further statement would repeat the same error.
        let is_whole = error.code == own_codes::PIPELINE;
        let is_consequence = undefined_name(text, &error).is_some_and(|name| lost.contains(name));
        if !is_consequence {
            add(errors, error);
        }

        if errors.len() >= ERRORS_MAX || is_whole {
            return recorder;
        }
        let Some(at) = at else { return recorder };
        if let StatementKind::Declaration { name, .. } | StatementKind::TypeDeclaration { name, .. } =
            program.statements.remove(at).kind
        {
            lost.insert(name.name);
        }
    }
}

/// The name that `error` reports as undefined, if it is such an error.
fn undefined_name<'t>(text: &'t str, error: &Diagnostic) -> Option<&'t str> {
    if error.code != codes::UNDEFINED {
        return None;
    }
    text.get(error.span.start as usize..error.span.end as usize)
}

fn add(errors: &mut Vec<Diagnostic>, error: Diagnostic) {
    if !errors.contains(&error) {
        errors.push(error);
    }
}

impl<'a> Script<'a> {
    pub fn read(text: &'a str) -> Script<'a> {
        let mut parsed = syntax::parse(text);
        let task_type = match tick::task_type(&parsed.program) {
            Ok(task_type) => task_type,
            Err(error) => {
                // The statement with `stream` may be the one that cannot be parsed.
                if parsed.errors.is_empty() {
                    parsed.errors.push(error);
                }
                let ParsedScript { program, errors, .. } = parsed;
                return Script { text, program, errors, steps: Vec::new(), groups: Vec::new() };
            }
        };
        let recorder = evaluate(text, &mut parsed, task_type);

        let ParsedScript { program, mut errors, .. } = parsed;
        let steps = &recorder.steps;
        let nodes = recorder.builder.nodes();
        if nodes.len() <= 1 && !recorder.has_unknown && errors.is_empty() {
            let why = "task does nothing";
            errors.push(
                Diagnostic::plain(own_codes::PIPELINE, Span::default(), why).with_help("add a node: |from()"),
            );
        }

        let invalid = (0..nodes.len()).filter_map(|at| {
            let why = recorder.builder.validate(at).err()?;
            Some(Diagnostic::plain(own_codes::PIPELINE, place(steps, at), why))
        });
        let values = steps.iter().flat_map(Step::calls).flat_map(|call| &call.args).map(|arg| &arg.value);
        let wrong = values.filter_map(|value| match value {
            Value::Lambda(expr) => Lambda::compile(expr, FunctionSet::Task).err(),
            _ => None,
        });

        for error in invalid.chain(wrong).take(ERRORS_MAX) {
            add(&mut errors, error);
        }

        let by = groupings(nodes);
        if errors.is_empty() && !has_open_variables(&program) {
            errors.extend(unbuildable(&program, steps, nodes, &by));
        }

        let groups = groups(steps, &by);
        Script { text, program, errors, steps: recorder.steps, groups }
    }
}

/// The script declares variables that have no value yet.
fn has_open_variables(program: &Program) -> bool {
    program.statements.iter().any(|statement| matches!(statement.kind, StatementKind::TypeDeclaration { .. }))
}

/// The name in the call that made a node.
fn place(steps: &[Step], node: usize) -> Span {
    // A deadman makes several nodes and stands for the last of them.
    let step = steps.partition_point(|step| step.node < node);
    steps.get(step).map_or_else(Span::default, |step| step.call.name.span)
}

/// The grouping of each node's output.
fn groupings(nodes: &[GraphNode]) -> Vec<GroupBy> {
    let mut by: Vec<GroupBy> = Vec::with_capacity(nodes.len());
    for node in nodes {
        let parents: Vec<GroupBy> = node.parents.iter().map(|&parent| by[parent].clone()).collect();
        by.push(node.definition.group_by(&parents));
    }
    by
}

/// The grouping of each step's output, where the script alone decides it.
fn groups(steps: &[Step], by: &[GroupBy]) -> Vec<Option<GroupBy>> {
    let mut groups: Vec<Option<GroupBy>> = Vec::with_capacity(steps.len());
    for step in steps {
        let is_open = is_open(step) || step.parents.iter().any(|&parent| groups[parent].is_none());
        groups.push((!is_open).then(|| by[step.node].clone()));
    }
    groups
}

/// True if an argument of a node is the placeholder of a template's variable.
pub fn is_open(step: &Step) -> bool {
    let is_placeholder = |value: &Value| match value {
        Value::String(text) => text.is_empty(),
        Value::Lambda(expr) => matches!(&expr.kind, tick::ast::ExprKind::Reference(name) if name.is_empty()),
        _ => false,
    };
    let groups = |call: &&crate::recorder::Call| call.is("groupBy") && call.args.is_empty();
    // An alert's templates do not change points.
    !matches!(step.kind, "alert" | "deadman")
        && step.calls().any(|call| groups(&call) || call.args.iter().any(|arg| is_placeholder(&arg.value)))
}

/// The nodes with which the task would not start. Nodes that need the configuration are left out.
fn unbuildable(program: &Program, steps: &[Step], nodes: &[GraphNode], by: &[GroupBy]) -> Vec<Diagnostic> {
    let dbrps: Vec<(Name, Name)> =
        tick::dbrps(program).iter().map(|(db, rp)| (db.as_str().into(), rp.as_str().into())).collect();
    let has_endpoint = steps.iter().any(|step| {
        // In a sideload, a source that is not a URL is the name of an endpoint.
        step.property("endpoint").is_some() || step.text("source").is_some_and(|source| !source.contains(':'))
    });

    // A missing schedule is reported before the databases are looked at.
    let lacks_schedule = |node: &GraphNode| {
        let step = steps.iter().find(|step| step.call.name.span == node.span);
        step.is_some_and(|step| step.duration("every").is_none() && step.text("cron").is_none())
    };

    let needs_more = |node: &GraphNode| match node.kind.name {
        "httpPost" | "sideload" => has_endpoint,
        "query" => dbrps.is_empty() && !lacks_schedule(node),
        _ => false,
    };

    let task = Name::from("task");
    let server = Server::default();
    let build = |(at, node): (usize, &GraphNode)| {
        let edges: Vec<&str> = node.parents.iter().map(|&parent| nodes[parent].provides.name()).collect();
        if edges.iter().any(|edge| *edge != edges[0]) {
            let why = format!("cannot combine these edges: {}", edges.join(", "));
            let help = "convert the batches to points with |trickle() or a function such as |mean()";
            return Some(Diagnostic::plain(own_codes::START, place(steps, at), why).with_help(help));
        }

        let parents: Vec<GroupBy> = node.parents.iter().map(|&parent| by[parent].clone()).collect();
        let cx = Build {
            task: &task,
            name: node.stem(),
            edge: nodes[*node.parents.first()?].provides,
            parents: &parents,
            cadences: &[],
            lookback: &pipeline::lookback::Lookback::default(),
            below_source: node.parents == [0],
            below_stats: false,
            demand: &Demand::All,
            server: &server,
            dbrps: &dbrps,
        };
        let why = node.definition.build(&cx).err()?;
        Some(Diagnostic::plain(own_codes::START, place(steps, at), why))
    };

    nodes
        .iter()
        .enumerate()
        .filter(|(_, node)| !needs_more(node))
        .filter_map(build)
        .take(ERRORS_MAX)
        .collect()
}
