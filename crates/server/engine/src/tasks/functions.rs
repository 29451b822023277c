//! The user-defined functions that scripts use.

use crate::engine::Engine;
use crate::error::TaskError;
use member::host::queries::GetFunctions;
use pipeline::nodes::udf::Udf;
use pipeline::nodes::udf::data::Functions;
use pipeline::task::Task;
use std::any::Any;

impl Engine {
    /// The user-defined functions that scripts can use here.
    pub fn functions(&self) -> Functions {
        self.host.effects.agents.known()
    }

    /// Like [`Self::functions`], but first queries the agents that the script needs and that have not responded yet.
    pub async fn functions_for(&self, script: &str) -> Functions {
        self.host.effects.agents.known_for(script).await
    }

    /// Rejects a task if an agent rejects its options, or if another member lacks a function: any member may have to run the
    /// task.
    pub(super) async fn check_functions(&self, task: &Task) -> Result<(), TaskError> {
        let mut used = Vec::new();
        for (node, name) in task.graph.nodes.iter().zip(&task.names) {
            let definition: &dyn Any = &*node.definition;
            let Some(udf) = definition.downcast_ref::<Udf>() else { continue };
            let checked = self.host.effects.agents.check(udf.function(), &udf.init(&task.id, name)).await;
            checked.map_err(|why| TaskError::Start(format!("node {name}: {why}")))?;
            used.push(udf.function());
        }

        if used.is_empty() {
            return Ok(());
        }

        for (id, functions) in self.membership.call_all(&GetFunctions).await.received {
            if let Some(missing) = used.iter().find(|used| !functions.iter().any(|known| known == *used)) {
                let member = self.catalog().member(id).map_or_default(|member| member.name.to_string());
                return Err(TaskError::Start(format!(
                    "member {member} has no user-defined function {missing:?}: every member needs the \
                     section [udf.functions.{missing}], because it may have to run the task"
                )));
            }
        }
        Ok(())
    }
}
