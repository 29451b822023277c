//! User-defined functions. A run starts its own agents, as a server does.

use config::{Config, Environment, Search};
use pipeline::node::{Call, NodeResponse};
use pipeline::nodes::udf::data::Functions;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;
use tokio::runtime::{Builder, Runtime};
use udf::{Function, ReplayAgents};

/// By the name that scripts use.
pub type FunctionConfigs = BTreeMap<String, Function>;

/// Reads the functions of a `kapacitor.conf`.
pub fn functions(path: &Path) -> Result<FunctionConfigs, String> {
    // A server's directories do not matter here, so the file need not name them.
    let environment = Environment::default();
    let home = Some(Path::new("/"));
    let search = Search { paths_at_home: true, ..Search::new(Some(path), &environment, home) };
    let loaded = Config::load(&search).map_err(|error| format!("cannot use the configuration: {error}"))?;
    Ok(loaded.config.udf.functions)
}

fn runtime() -> Result<Runtime, String> {
    Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| format!("cannot start an agent: {error}"))
}

/// Fetches the descriptions of the agents that a script uses.
pub(crate) fn describe(configured: &FunctionConfigs, script: &str) -> Functions {
    let used = configured.iter().filter(|(name, _)| script.contains(&format!("@{name}")));
    let info =
        |function: &Function| runtime()?.block_on(udf::info(function)).map_err(|error| error.to_string());
    used.map(|(name, function)| (name.clone(), info(function))).collect()
}

/// The agents of a run. They are killed when this is dropped.
#[derive(Default)]
pub struct Agents {
    configured: Arc<FunctionConfigs>,
    sessions: ReplayAgents,
    /// `None` if the script has no functions.
    runtime: Option<Runtime>,
}

impl Agents {
    pub fn new(configured: Arc<FunctionConfigs>) -> Result<Agents, String> {
        let runtime = if configured.is_empty() { None } else { Some(runtime()?) };
        Ok(Agents { configured, runtime, ..Agents::default() })
    }

    pub fn call(&mut self, call: Call) {
        self.sessions.call(call, |name| Some((self.configured.get(name)?.clone(), Arc::default())));
    }

    /// Waits for the agents' responses, but not beyond `deadline`.
    pub fn responses(&mut self, input_max: usize, deadline: Option<Instant>) -> Vec<NodeResponse> {
        let responses = self.sessions.responses(input_max);
        wait(self.runtime.as_ref(), responses, deadline).unwrap_or_default()
    }

    pub fn end(&mut self, node: &str, deadline: Option<Instant>) -> Option<NodeResponse> {
        wait(self.runtime.as_ref(), self.sessions.end(node), deadline).flatten()
    }
}

fn wait<T>(runtime: Option<&Runtime>, what: impl Future<Output = T>, deadline: Option<Instant>) -> Option<T> {
    runtime?.block_on(async {
        match deadline {
            Some(deadline) => tokio::time::timeout_at(deadline.into(), what).await.ok(),
            None => Some(what.await),
        }
    })
}
