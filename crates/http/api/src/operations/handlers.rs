//! Changes of topic handlers.

use super::Actor;
use crate::error::ApiError;
use crate::handler_request::{HandlerRequest, check_names};
use alert_types::{CATCH_UP, Role};
use alerting::record::Origin;
use engine::Engine;
use http::Method;
use model::Name;

impl Actor {
    /// Returns warnings about the definition.
    pub async fn create_handler(
        &self,
        topic: &str,
        handler: &HandlerRequest,
    ) -> Result<Vec<String>, ApiError> {
        self.authorize(&Method::POST, &format!("/alerts/topics/{topic}/handlers"))?;
        check_names(topic, &handler.spec).map_err(ApiError::Invalid)?;
        self.admit_handler(&handler.spec)?;
        self.admit_handler_secrets(&handler.spec, None)?;
        let defined = self.engine().define_handler(topic, handler.spec.clone()).await;
        defined.map_err(|cause| ApiError::Handler { action: "create", cause })?;
        Ok(handler.log_warnings(self.engine(), topic))
    }

    /// Returns warnings about the definition.
    pub async fn replace_handler(
        &self,
        topic: &str,
        id: &str,
        handler: &HandlerRequest,
    ) -> Result<Vec<String>, ApiError> {
        self.authorize(&Method::PUT, &format!("/alerts/topics/{topic}/handlers/{id}"))?;
        check_names(topic, &handler.spec).map_err(ApiError::Invalid)?;
        self.admit_handler_change(topic, id, &handler.spec)?;
        let replaced = self.engine().replace_handler(topic, id, handler.spec.clone()).await;
        replaced.map_err(|cause| ApiError::Handler { action: "update", cause })?;
        Ok(handler.log_warnings(self.engine(), topic))
    }

    pub async fn delete_handler(&self, topic: &str, id: &str) -> Result<(), ApiError> {
        self.authorize(&Method::DELETE, &format!("/alerts/topics/{topic}/handlers/{id}"))?;
        self.engine()
            .delete_handler(topic, id)
            .await
            .map_err(|cause| ApiError::Handler { action: "delete", cause })
    }
}

/// Describes how many firing alerts a new handler matches, and whether it receives them.
pub fn firing_notice(engine: &Engine, topic: &str, id: &str) -> Option<String> {
    let catalog = engine.catalog_in_turn();
    let topic = Name::from(topic);
    let handler = catalog.alerting().handler(&topic, id);

    // The others cannot catch up.
    let handler = handler.filter(|handler| matches!(handler.role, Role::Deliver | Role::Route))?;
    let catches_up =
        matches!(handler.role, Role::Route) || matches!(alert_types::catches_up(&handler.spec), Ok(true));

    // Another server has sent the imported ones, so the handler misses nothing.
    let matching = catalog.alerting().matching(&topic, handler);
    let alerts = match matching.filter(|(_, alert)| catches_up || alert.origin != Origin::Imported).count() {
        0 => return None,
        1 => "1 alert that is already firing".to_owned(),
        count => format!("{count} alerts that are already firing"),
    };

    if catches_up {
        return Some(format!("it gets {alerts}"));
    }
    Some(format!("it matches {alerts}, but gets only later events unless the option {CATCH_UP} is true"))
}
