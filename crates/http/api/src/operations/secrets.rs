//! Refuses new definitions that would take a secret of the configuration to another host. Stored definitions keep their
//! secrets, also when they are edited, and the load directory never gets here.

use super::Actor;
use super::host_access::Script;
use crate::error::ApiError;
use alert_types::HandlerSpec;
use engine::TaskError;
use engine::definition::compile_script;
use pipeline::nodes::alert::Alert;
use pipeline::nodes::udf::data::Functions;

impl Actor {
    /// `stored` is the handler that `spec` replaces.
    pub(super) fn admit_handler_secrets(
        &self,
        spec: &HandlerSpec,
        stored: Option<HandlerSpec>,
    ) -> Result<(), ApiError> {
        self.engine().check_borrowed_secrets(spec, stored.as_slice()).map_err(ApiError::Invalid)
    }

    /// A template sends nothing, so it is checked only with the variables of its tasks.
    pub(super) async fn admit_script_secrets(
        &self,
        script: Script<'_>,
        stored: Option<Script<'_>>,
    ) -> Result<(), ApiError> {
        let engine = self.engine();
        // The engine refuses an empty script in words of its own.
        if script.vars.is_none() || script.text.is_empty() || !engine.lends_secrets() {
            return Ok(());
        }

        let _permit = engine.begin_change().await?;
        let functions = engine.functions_for(script.text).await;
        let admit = || -> Result<(), ApiError> {
            let stored = stored.and_then(|stored| handlers(stored, &functions).ok()).unwrap_or_default();
            for spec in handlers(script, &functions)? {
                engine.check_borrowed_secrets(&spec, &stored).map_err(ApiError::Invalid)?;
            }
            Ok(())
        };
        engine.compile(admit).await
    }
}

/// The handlers that the script of a task attaches to its alerts.
fn handlers(script: Script<'_>, functions: &Functions) -> Result<Vec<HandlerSpec>, TaskError> {
    let Some(vars) = script.vars else { return Ok(Vec::new()) };
    let (_, compiled) = compile_script(script.text, vars, functions)?;
    let alerts = compiled.graph.nodes.iter().filter_map(|node| node.downcast::<Alert>());
    let inline = alerts.flat_map(Alert::inline_handlers);
    Ok(inline.map(|handler| HandlerSpec::new(handler.kind, handler.kind, handler.options)).collect())
}
