//! Scripts: read, given their variables, and compiled as a server does.

use crate::agents::{self, FunctionConfigs};
use crate::probe::{OutputSummary, Probe, attach};
use crate::world::Outbox;
use catalog::{Var, VarKind};
use model::Name;
use parking_lot::Mutex;
use pipeline::compile::{CompiledScript, compile_with};
use pipeline::graph::Graph;
use pipeline::nodes::alert::Alert;
use pipeline::nodes::deadman;
use pipeline::nodes::http_post::{Endpoint, HttpPost};
use pipeline::nodes::sideload;
use pipeline::{Server, Task};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tick::ast::Program;
use tick::{Diagnostic, Mode, TaskType, Value};

/// Database and retention policy of a task if neither its script nor its caller names them.
const DBRP: (&str, &str) = ("telegraf", "autogen");

/// Nodes whose output is a side effect rather than points.
const SIDE_EFFECT_NODES: [&str; 9] = [
    "alert",
    "influxDBOut",
    "kapacitorLoopback",
    "log",
    "httpPost",
    "noop",
    "k8sAutoscale",
    "swarmAutoscale",
    "ec2Autoscale",
];

/// Advice for a script with user-defined functions that the run does not know.
const NO_FUNCTIONS: &str = "specify a kapacitor.conf that has a section [udf.functions.NAME] for it: with \
                            -config, or in a test file with config:";

#[derive(Clone, Debug, Default)]
pub struct Script {
    /// Its file, for messages.
    pub path: String,
    /// The ID of the task, if it is not the name of that file.
    pub task: Option<String>,
    /// The directory with the files of the tables that it reads.
    pub tables: Option<PathBuf>,
    pub text: String,
    /// Values for its variables: as in the API, or plain ones, whose types the script knows.
    pub vars: BTreeMap<String, Json>,
    /// Databases and retention policies, if the script does not name them.
    pub dbrps: Vec<(String, String)>,
    /// The user-defined functions that it may use.
    pub functions: Arc<FunctionConfigs>,
}

/// A script that cannot run.
#[derive(Debug, thiserror::Error)]
#[error("{path}: {message}")]
pub struct ScriptError {
    pub path: String,
    /// The script.
    pub text: String,
    /// With the place, if there is one.
    pub message: String,
    /// `None` if nothing in the text is wrong by itself.
    pub diagnostic: Option<Box<Diagnostic>>,
}

/// The nodes whose output is reported to the listener.
#[derive(Clone, Debug, Default)]
pub struct WatchList {
    /// Names with their number, or without if there is only one of the kind.
    pub nodes: Vec<String>,
    /// The last node of each chain, unless its side effects are already reported.
    pub leaves: bool,
    /// Remembers what reaches conditions and other nodes that may hold points back, to explain them.
    pub conditions: bool,
}

/// A task that is ready to run once.
pub struct PreparedTask {
    pub task: Arc<Task>,
    pub(crate) functions: Arc<FunctionConfigs>,
    pub(crate) tables: Option<PathBuf>,
    pub(crate) outbox: Outbox,
    /// Output of the nodes, by their index.
    pub(crate) summaries: BTreeMap<usize, Arc<Mutex<OutputSummary>>>,
}

impl Script {
    /// Reads a script, or [a task's file](Script::of_task). `FILE.md#NAME` is the block `tick NAME` of a Markdown file,
    /// so that documents can be tested. The last block of that name is used, since a reader would have saved it last.
    pub fn read(path: &str, read: impl Fn(&str) -> io::Result<String>) -> Result<Script, String> {
        let (file, block) = match path.rsplit_once(".md#") {
            Some((file, block)) => (format!("{file}.md"), Some(block)),
            None => (path.to_owned(), None),
        };
        let text = read(&file).map_err(|error| format!("cannot read {file}: {error}"))?;
        if matches!(files::extension(path).as_str(), "yaml" | "yml" | "json") {
            return Script::of_task(path, &text, read);
        }

        let text = match block {
            None => text,
            Some(name) => {
                let fence = format!("```tick {name}\n");
                let found = text.rsplit_once(&fence).and_then(|(_, rest)| rest.split_once("\n```"));
                found.ok_or_else(|| format!("{file} has no block {:?}", fence.trim_end()))?.0.to_owned()
                    + "\n"
            }
        };

        Ok(Script {
            path: path.to_owned(),
            text,
            tables: crate::task_file::tables_beside(path),
            ..Script::default()
        })
    }

    /// Reads the values of variables by the types that they have here, and returns warnings. `spelling` is the
    /// corresponding part of [`files::Document::spelling`].
    pub fn read_vars(&self, vars: &mut BTreeMap<String, Json>, spelling: &Json) -> Vec<String> {
        // An invalid script is reported when it is prepared.
        let Ok(program) = tick::parse(&self.text) else { return Vec::new() };
        let warnings = tick::declared_vars(&program).into_iter().filter_map(|declared| {
            let name = &declared.name.name;
            let kind = declared.value_type.map(|kind| kind.declared_name());
            config::task_file::read_var(name, vars.get_mut(name)?, kind, &spelling[name])
        });
        warnings.collect()
    }

    fn error(&self, diagnostic: Diagnostic) -> ScriptError {
        let message = diagnostic.one_line(&self.text);
        ScriptError { diagnostic: Some(Box::new(diagnostic)), ..self.refused(message) }
    }

    fn refused(&self, message: String) -> ScriptError {
        ScriptError { path: self.path.clone(), text: self.text.clone(), message, diagnostic: None }
    }

    /// The name of the task.
    fn id(&self) -> Name {
        let name = self.path.rsplit_once('#').map_or(self.path.as_str(), |(_, block)| block);
        let stem = self.task.as_deref().or_else(|| Path::new(name).file_stem()?.to_str());
        stem.filter(|stem| alert_types::check_task_id(stem).is_ok()).unwrap_or("task").into()
    }

    /// The databases and retention policies that the task reads.
    pub fn places(&self) -> Vec<(String, String)> {
        let named = tick::parse(&self.text).map_or_default(|program| tick::dbrps(&program));
        if !self.dbrps.is_empty() {
            return self.dbrps.clone();
        }
        if named.is_empty() { vec![(DBRP.0.to_owned(), DBRP.1.to_owned())] } else { named }
    }

    /// Compiles the script and attaches probes to the watched nodes.
    pub fn prepare(&self, watched: &WatchList) -> Result<PreparedTask, ScriptError> {
        let program = tick::parse(&self.text).map_err(|diagnostic| self.error(diagnostic))?;
        let task_type = tick::task_type(&program).map_err(|diagnostic| self.error(diagnostic))?;
        let mut graph = self.compile(&program, task_type)?.graph;
        let server = server(&graph);

        let outbox = Outbox::default();
        let mut summaries = BTreeMap::<usize, Arc<Mutex<OutputSummary>>>::new();
        let reported = self.reported(&graph, watched)?;
        let summarized = if watched.conditions { around_conditions(&graph) } else { BTreeSet::new() };
        if watched.conditions {
            for alert in graph.nodes.iter().filter_map(|node| node.downcast::<Alert>()) {
                alert.record_gaps();
            }
        }

        let names = graph.names();
        for node in reported.union(&summarized).copied().collect::<Vec<_>>() {
            let probe = Probe {
                node: names[node].as_str().into(),
                outbox: reported.contains(&node).then(|| outbox.clone()),
                summary: summarized.contains(&node).then(|| summaries.entry(node).or_default().clone()),
            };
            attach(&mut graph, node, Box::new(probe));
        }

        let dbrps = self.places().iter().map(|(db, rp)| (db.as_str().into(), rp.as_str().into())).collect();
        let task = Task::build(self.id(), dbrps, graph, &server, 1).map_err(|why| self.refused(why))?;
        Ok(PreparedTask {
            task: Arc::new(task),
            functions: self.functions.clone(),
            tables: self.tables.clone(),
            outbox,
            summaries,
        })
    }

    fn compile(&self, program: &Program, task_type: TaskType) -> Result<CompiledScript, ScriptError> {
        let vars = values(program, &self.vars).map_err(|why| self.refused(why))?;
        let settings = deadman::Settings::default();
        let handlers = handler::inline_kinds();
        let functions = agents::describe(&self.functions, &self.text);
        let compiled = compile_with(program, task_type, &vars, Mode::Task, &settings, &handlers, &functions);

        compiled.map_err(|mut diagnostic| {
            if diagnostic.kind == tick::Kind::NoFunctions {
                diagnostic.help = Some(NO_FUNCTIONS.to_owned());
            }
            self.error(diagnostic)
        })
    }

    fn reported(&self, graph: &Graph, watched: &WatchList) -> Result<BTreeSet<usize>, ScriptError> {
        let is_leaf = |node: &usize| {
            let node = &graph.nodes[*node];
            node.children.is_empty() && !SIDE_EFFECT_NODES.contains(&node.kind.name)
        };
        let leaves = (1..graph.nodes.len()).filter(|node| watched.leaves && is_leaf(node));
        let named = watched.nodes.iter().map(|name| find(graph, name).map_err(|why| self.refused(why)));
        leaves.map(Ok).chain(named).collect()
    }
}

/// Finds a node by its name.
pub(crate) fn find(graph: &Graph, name: &str) -> Result<usize, String> {
    let stem = name.replace('_', "").to_lowercase();
    let is_kind = |node: &usize| graph.nodes[*node].stem().replace('_', "").to_lowercase() == stem;
    let nodes = 1..graph.nodes.len();
    let found = nodes.clone().find(|node| graph.name(*node) == name).or_else(|| {
        let mut of_kind = nodes.clone().filter(is_kind);
        let first = of_kind.next()?;
        of_kind.next().is_none().then_some(first)
    });
    let names = || nodes.map(|node| graph.name(node)).collect::<Vec<_>>().join(", ");
    let node = found.ok_or_else(|| format!("no single node is called {name:?}; there are {}", names()))?;

    match graph.nodes[node].kind.name {
        "influxDBOut" | "kapacitorLoopback" => Err(format!("{name} has no results: look at what is written")),
        _ => Ok(node),
    }
}

/// Nodes that may hold points back, and the nodes that they get points from.
fn around_conditions(graph: &Graph) -> BTreeSet<usize> {
    let nodes = graph.nodes.iter().enumerate();
    let conditions =
        nodes.filter(|(_, node)| matches!(node.kind.name, "alert" | "where" | "eval" | "join" | "window"));
    conditions
        .flat_map(|(at, node)| node.parents.iter().copied().chain((node.kind.name == "where").then_some(at)))
        .filter(|node| *node > 0)
        .collect()
}

/// A server whose configuration has all endpoints that the nodes name.
fn server(graph: &Graph) -> Server {
    let posts = graph.nodes.iter().filter_map(|node| {
        let definition: &dyn std::any::Any = &*node.definition;
        definition.downcast_ref::<HttpPost>()
    });

    let sources = graph.nodes.iter().filter_map(|node| {
        let definition: &dyn std::any::Any = &*node.definition;
        let source = &definition.downcast_ref::<sideload::SideloadDefinition>()?.source;
        // A source that is not a URL names an endpoint.
        let endpoint = Endpoint { url: "http://endpoint/".to_owned(), ..Endpoint::default() };
        (!source.contains(':')).then(|| (source.clone(), endpoint))
    });

    let endpoint =
        |name: &String| (name.clone(), Endpoint { url: format!("endpoint {name}"), ..Endpoint::default() });
    Server {
        hostname: "localhost".to_owned(),
        task_master: "main".to_owned(),
        endpoints: posts.flat_map(|post| post.endpoints.iter().map(endpoint)).chain(sources).collect(),
        ..Server::default()
    }
}

/// The values of variables for the compiler.
fn values(program: &Program, given: &BTreeMap<String, Json>) -> Result<BTreeMap<String, Value>, String> {
    let declared = tick::declared_vars(program);
    let typed = given.iter().map(|(name, value)| {
        let Some(var) = declared.iter().find(|var| var.name.name == *name) else {
            let names: Vec<&str> = declared.iter().map(|var| var.name.name.as_str()).collect();
            let names = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
            return Err(format!("the script has no variable {name}; it has {names}"));
        };
        let kind = var.value_type.and_then(|kind| VarKind::parse(kind.declared_name()));
        let var = of_json(kind, value).ok_or_else(|| {
            format!("the type of variable {name} is not clear: write {name}: {{type: float, value: 90}}")
        })?;
        Ok((name.clone(), var))
    });
    catalog::vars::values(&typed.collect::<Result<_, _>>()?)
}

fn of_json(declared: Option<VarKind>, json: &Json) -> Option<Var> {
    let (kind, value) = match json.get("type").and_then(Json::as_str) {
        Some(kind) => (VarKind::parse(kind)?, json.get("value").cloned().unwrap_or_default()),
        None => (declared?, json.clone()),
    };

    let item = |item: &Json| match item.as_str() {
        Some("*") => json!({"type": "star", "value": ""}),
        Some(text) => json!({"type": "string", "value": text}),
        None => item.clone(),
    };

    let value = match (kind, value) {
        (VarKind::List, Json::Array(items)) => items.iter().map(item).collect(),
        (_, value) => value,
    };
    Some(Var { kind, value, description: String::new() })
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "var limit = 90.0\nvar by = ['host']\nvar rule lambda\n
        stream|from().measurement('cpu').groupBy(by)|where(rule)|alert().crit(lambda: \"usage\" > limit)";

    fn prepare(vars: Json) -> Result<PreparedTask, String> {
        let vars = serde_json::from_value(vars).expect("an object");
        let script = Script { path: "a/cpu.tick".into(), text: TEXT.into(), vars, ..Script::default() };
        script.prepare(&WatchList::default()).map_err(|error| error.to_string())
    }

    #[test]
    fn the_script_knows_the_types_of_plain_values() {
        let rule = "\"usage\" > 0";
        let plain = prepare(json!({"limit": 80, "by": ["*"], "rule": rule})).expect("it compiles");
        assert_eq!(*plain.task.id, *"cpu");

        let typed = json!({"rule": {"type": "lambda", "value": rule}, "limit": {"type": "int", "value": 80}});
        assert!(prepare(typed).is_err_and(|why| why.contains("limit")));

        for (vars, part) in [
            (json!({}), "rule"),
            (json!({"rule": rule, "limits": 1}), "no variable limits; it has limit, by, rule"),
            (json!({"rule": rule, "limit": "x"}), "limit"),
        ] {
            let Err(why) = prepare(vars.clone()) else { panic!("{vars} is accepted") };
            assert!(why.starts_with("a/cpu.tick: ") && why.contains(part), "{why}");
        }
    }

    #[test]
    fn nodes_are_found_by_kind_if_there_is_one() {
        let plain = prepare(json!({"rule": "TRUE"})).expect("it compiles");
        for (name, found) in [("from1", Some(1)), ("from", Some(1)), ("where", Some(2)), ("mean", None)] {
            assert_eq!(find(&plain.task.graph, name).ok(), found, "{name}");
        }
    }
}
