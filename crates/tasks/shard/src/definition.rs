//! A task as the logs and the checkpoints of the shards hold it. It can be built again when the catalog has another
//! version.

mod version_5;

use model::Name;
use pipeline::Server;
use pipeline::compile::{CompiledScript, compile_with};
use pipeline::nodes::deadman;
use pipeline::nodes::udf::data::Functions;
use pipeline::partition::Placement;
use pipeline::task::Task;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use stored::Encoding;
use tick::{Mode, TaskType};

/// Why a task cannot be built.
#[derive(Debug, thiserror::Error)]
pub enum DefinitionError {
    /// A variable has an invalid value.
    #[error("{0}")]
    Var(String),
    /// The script reads from neither `stream` nor `batch`, or from both.
    #[error("{0}")]
    Type(String),
    #[error("invalid TICKscript: {line}")]
    Script {
        /// Kapacitor's one-line form.
        line: String,
        diagnostic: Box<tick::Diagnostic>,
    },
    /// The script is valid, but the task does not start.
    #[error("{0}")]
    Start(String),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Definition {
    pub id: Name,
    /// Databases and retention policies.
    pub dbrps: Vec<(Name, Name)>,
    pub script: String,
    pub vars: BTreeMap<String, catalog::Var>,
    /// The configuration of `deadman` where the task was started. Wherever its entries are read, they must build
    /// the same nodes.
    pub deadman: deadman::Settings,
    /// The time zone of the server where it was started. Empty means that of the member that runs it.
    pub time_zone: String,
    /// Its memory limit per shard, in bytes, from the server where it was started. Otherwise a smaller member that takes
    /// over would stop it. `None` means the limit of the member that runs it.
    pub memory_max: Option<u64>,
    /// The user-defined functions that the script may use, as their agents reported them where it was started. Other
    /// members may run the task while their own agents are unavailable.
    pub functions: Functions,
    /// The tag that its placement prefers.
    pub locality: Option<Name>,
    /// Set if alert IDs make the placement narrower than the groups do.
    pub placement: Option<Placement>,
    /// Its deadmen watch the groups of a run that has just stopped.
    #[serde(default)]
    pub keeps_watched: bool,
}

/// One run of a task. The same task started again is another run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Run {
    /// Index of the start in the catalog's log.
    pub revision: u64,
    /// The revision that its state goes back to: the same, unless it continues earlier runs.
    pub since: u64,
    /// An encoded [`Definition`].
    pub definition: Vec<u8>,
}

impl Run {
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("plain values always encode")
    }

    pub fn decode(bytes: &[u8]) -> Result<Run, String> {
        postcard::from_bytes(bytes).map_err(|error| error.to_string())
    }

    /// Decodes only the first field.
    pub fn decode_revision(bytes: &[u8]) -> Option<u64> {
        postcard::take_from_bytes(bytes).ok().map(|(revision, _)| revision)
    }
}

/// Parses and compiles a script.
pub fn compile_script(
    script: &str,
    vars: &BTreeMap<String, catalog::Var>,
    functions: &Functions,
) -> Result<(TaskType, CompiledScript), DefinitionError> {
    compile(script, vars, Mode::Task, &deadman::Settings::default(), functions)
}

/// Parses and compiles the script of a template. Its variables need no values.
pub fn compile_template(
    script: &str,
    functions: &Functions,
) -> Result<(TaskType, CompiledScript), DefinitionError> {
    compile(script, &BTreeMap::new(), Mode::Template, &deadman::Settings::default(), functions)
}

fn compile(
    script: &str,
    vars: &BTreeMap<String, catalog::Var>,
    mode: Mode,
    deadman: &deadman::Settings,
    functions: &Functions,
) -> Result<(TaskType, CompiledScript), DefinitionError> {
    tick::re2::sharing(|| {
        let refused = |diagnostic| refused(script, diagnostic);
        let program = tick::parse(script).map_err(refused)?;
        let task_type =
            tick::task_type(&program).map_err(|diagnostic| DefinitionError::Type(diagnostic.message))?;
        let supplied = catalog::vars::values(vars).map_err(DefinitionError::Var)?;
        let handlers = handler::inline_kinds();
        let compiled = compile_with(&program, task_type, &supplied, mode, deadman, &handlers, functions);
        Ok((task_type, compiled.map_err(refused)?))
    })
}

fn refused(script: &str, diagnostic: tick::Diagnostic) -> DefinitionError {
    DefinitionError::Script { line: diagnostic.one_line(script), diagnostic: Box::new(diagnostic) }
}

impl Definition {
    /// `encoding` is the [catalog's](catalog::Catalog::encoding).
    pub fn encode(&self, encoding: Encoding) -> Vec<u8> {
        let released = if encoding == Encoding::Version5 { version_5::write(self) } else { None };
        released.unwrap_or_else(|| stored::encode(self))
    }

    pub fn decode(bytes: &[u8]) -> Result<Definition, String> {
        let definition = match Encoding::of(bytes) {
            Encoding::Version5 => version_5::read(bytes),
            Encoding::Current => stored::decode(bytes),
        };
        definition.map_err(|error| error.to_string())
    }

    /// Builds the task for the given number of shards.
    pub fn build(&self, server: &Server, shards: u32) -> Result<Arc<Task>, DefinitionError> {
        let task = tick::re2::sharing(|| {
            let (_, compiled) =
                compile(&self.script, &self.vars, Mode::Task, &self.deadman, &self.functions)?;
            Task::build(self.id.clone(), self.dbrps.clone(), compiled.graph, server, shards as usize)
                .map_err(DefinitionError::Start)
        });
        let mut task = task?;
        task.zone = crate::zone::named(&self.time_zone);
        task.memory_max = self.memory_max;
        task.set_locality(self.locality.clone());

        if let Some(placement) = &self.placement {
            task.placement = placement.clone();
        }
        Ok(Arc::new(task))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_definition_that_was_read_back_builds_the_same_nodes() {
        let definition = Definition {
            id: "T".into(),
            dbrps: vec![("db".into(), "rp".into())],
            script: "stream|from()|log()".to_owned(),
            vars: BTreeMap::new(),
            deadman: deadman::Settings { global: true, threshold: 2.5, ..deadman::Settings::default() },
            time_zone: "Asia/Kolkata".to_owned(),
            memory_max: Some(7),
            functions: Functions::new(),
            locality: Some("host".into()),
            placement: Some(Placement::Whole("T".into())),
            keeps_watched: true,
        };
        for bytes in [Encoding::Version5, Encoding::Current].map(|encoding| definition.encode(encoding)) {
            assert_eq!(Definition::decode(&bytes).as_ref(), Ok(&definition));
            assert!(Definition::decode(&bytes[..10]).is_err());
        }

        let task = Definition::decode(&definition.encode(Encoding::Current))
            .and_then(|read| read.build(&Server::default(), 1).map_err(|error| error.to_string()));
        let task = task.expect("it builds");
        let names: Vec<&str> = task.names.iter().map(|name| &**name).collect();
        assert_eq!(names, ["stream0", "from1", "log2", "stats3", "derivative4", "alert5"]);
    }
}
