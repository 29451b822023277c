//! The changes that both a route and a console form can make. Each checks the permission of its route, and
//! whether the client may use the server's programs and files.

mod handlers;
mod host_access;
mod on_call;
mod secrets;
mod tasks;

pub use handlers::firing_notice;
pub use on_call::{ACKNOWLEDGE, SILENCES};
pub(crate) use tasks::detached;

use crate::error::ApiError;
use crate::host_access::Locality;
use crate::state::Server;
use auth::AuthError;
use catalog::User;
use catalog::tables::Table;
use engine::Engine;
use engine::status::problems::services;
use http::Method;
use limits::budget::Reservation;
use std::sync::Arc;

/// A user, or anybody if authentication is disabled, on one server.
#[derive(Clone)]
pub struct Actor {
    pub server: Arc<Server>,
    pub user: Option<Arc<User>>,
    locality: Locality,
    /// The memory of the request, held until a change that outlives its client has ended.
    _memory: Arc<Reservation>,
}

impl Actor {
    pub(crate) fn new(
        server: Arc<Server>,
        user: Option<Arc<User>>,
        locality: Locality,
        memory: Reservation,
    ) -> Actor {
        Actor { server, user, locality, _memory: Arc::new(memory) }
    }

    fn engine(&self) -> &Engine {
        &self.server.engine
    }

    /// `path` is below [`api_types::BASE`].
    pub fn authorize(&self, method: &Method, path: &str) -> Result<(), AuthError> {
        self.server.auth.authorize(self.user.as_deref(), method, path)
    }

    /// Creates the table if need be.
    pub async fn merge_table(&self, name: &str, rows: &Table) -> Result<(), ApiError> {
        self.authorize(&Method::PATCH, &format!("/tables/{name}"))?;
        Ok(self.engine().change_table(name, rows, false).await?)
    }

    pub async fn delete_table(&self, name: &str) -> Result<(), ApiError> {
        self.authorize(&Method::DELETE, &format!("/tables/{name}"))?;
        Ok(self.engine().delete_table(name).await?)
    }

    /// Refuses to replace a tree.
    pub async fn create_routes(&self, mut document: serde_json::Value) -> Result<(), ApiError> {
        self.authorize(&Method::PUT, "/alerts/routes")?;
        if self.engine().catalog().routes().is_some() {
            return Err(ApiError::invalid("a routing tree exists already"));
        }
        self.admit_routes(&mut document)?;
        self.engine().set_routes(document, false).await?;
        Ok(())
    }

    /// Returns warnings about the services that no longer work.
    pub async fn change_config(
        &self,
        section: &str,
        element: Option<&str>,
        change: config::Change,
    ) -> Result<Vec<String>, ApiError> {
        let below = element.map_or_default(|element| format!("/{element}"));
        self.authorize(&Method::POST, &format!("/config/{section}{below}"))?;
        let engine = self.engine();
        let current = engine.overridden_config().ok_or(ApiError::OverridesDisabled)?;
        self.admit_config_change(&current, section, element, &change)?;
        let unusable = engine.override_config(section, element, change).await?;
        let problems = unusable.iter().map(|service| services::unusable("this server", service).what);
        let posts = if section == "httppost" { engine.posts_to_nowhere() } else { Vec::new() };
        Ok(problems.chain(posts).collect())
    }
}
