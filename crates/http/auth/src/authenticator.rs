//! Finds the user that credentials stand for, and checks what a user may do.

use crate::error::AuthError;
use crate::passwords::Passwords;
use crate::settings::AuthSettings;
use crate::{permissions, token};
use api_types::BASE;
use catalog::User;
use engine::clock::wall;
use engine::{Engine, TaskError};
use http::Method;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// The administrator that `[auth] admin-password` creates.
const FIRST_ADMIN: &str = "admin";

const RETRY_DELAY: Duration = Duration::from_secs(1);

pub struct Authenticator {
    pub(crate) engine: Arc<Engine>,
    pub(crate) settings: AuthSettings,
    pub passwords: Passwords,
}

impl Authenticator {
    pub fn new(engine: Arc<Engine>, settings: AuthSettings) -> Authenticator {
        let passwords = Passwords::new(settings.bcrypt_cost, settings.cache_expiration);
        Authenticator { engine, settings, passwords }
    }

    /// Whether the user may make this request to the API. `path` is below [`BASE`]. Without authentication, everybody may.
    pub fn authorize(&self, user: Option<&User>, method: &Method, path: &str) -> Result<(), AuthError> {
        match user {
            Some(user) => {
                permissions::check(user, method, &format!("{BASE}{path}")).map_err(AuthError::Forbidden)
            }
            None if self.settings.required => Err(AuthError::Forbidden("log in first".to_owned())),
            None => Ok(()),
        }
    }

    pub async fn login(&self, name: &str, password: &str, client: IpAddr) -> Result<Arc<User>, AuthError> {
        if name.is_empty() {
            return Err(AuthError::unauthenticated("username required"));
        }

        let mut user = self.user(name).await?;
        let enterprise = self.settings.enterprise.as_deref();
        let verify = async |user: Option<&User>| self.passwords.verify(user, name, password, client).await;
        let checked = enterprise.and_then(|enterprise| enterprise.checked(name));
        let mut verified = verify(checked.as_deref().or(user.as_deref())).await;
        if let (Some(enterprise), Some(_), Ok(false)) = (enterprise, &user, &verified)
            && let Some(renewed) = enterprise.renewed(name, password, &self.passwords).await?
        {
            verified = verify(Some(&renewed)).await;
            user = self.user(name).await?;
        }

        let is_right =
            verified.map_err(|busy| AuthError::Throttled { retry_after_seconds: busy.retry_after })?;
        match user {
            Some(user) if is_right => Ok(user),
            _ => Err(AuthError::unauthenticated("authorization failed")),
        }
    }

    /// The user of a JSON web token.
    pub async fn bearer(&self, token: &str) -> Result<Arc<User>, AuthError> {
        let name = token::user_of(token, &self.settings.shared_secret, wall() / 1_000_000_000);
        let user = self.user(&name.map_err(AuthError::Unauthenticated)?).await?;
        user.ok_or_else(|| AuthError::unauthenticated("no user exists"))
    }

    /// The same on all members. Fails on a member that does not know the users of its cluster yet.
    pub async fn user(&self, name: &str) -> Result<Option<Arc<User>>, AuthError> {
        self.engine.know_users().await.map_err(AuthError::unavailable)?;
        if let Some(enterprise) = &self.settings.enterprise {
            return enterprise.user(name).await;
        }

        let find = || self.engine.catalog().user(name).cloned();
        if let Some(user) = find() {
            return Ok(Some(user));
        }

        self.engine.ready().await.map_err(AuthError::unavailable)?;
        Ok(find())
    }

    /// Creates what logins need. It cannot be created later, when quorum is lost.
    pub async fn prepare_logins(&self) {
        self.create_first_admin().await;
        while self.engine.ready().await.is_err() || self.engine.make_subscription_key().await.is_err() {
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Does nothing if an administrator exists.
    async fn create_first_admin(&self) {
        let settings = &self.settings;
        if settings.enterprise.is_some()
            || (settings.admin_password.is_empty() && settings.groups.has_admin())
        {
            return;
        }

        loop {
            if self.engine.ready().await.is_ok() {
                if self.engine.catalog().users().any(|user| user.admin) {
                    return;
                }
                if settings.admin_password.is_empty() {
                    return tracing::warn!("no administrator exists: set [auth] admin-password and restart");
                }

                let hash = self.passwords.hash(&settings.admin_password).await;
                let user = User { name: FIRST_ADMIN.into(), hash, admin: true, permissions: [].into() };
                match self.engine.create_user(user).await {
                    Ok(()) => return tracing::info!(user = FIRST_ADMIN, "created the first administrator"),
                    Err(TaskError::Invalid(error)) => {
                        // Usually another member was faster.
                        return tracing::info!(
                            user = FIRST_ADMIN,
                            error,
                            "did not create the first administrator"
                        );
                    }
                    Err(error) => tracing::warn!(%error, "cannot create the first administrator; retrying"),
                }
            }

            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}
