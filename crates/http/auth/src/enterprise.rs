//! The users of InfluxDB Enterprise, as its meta nodes report them. They replace this server's own users.

use crate::error::AuthError;
use crate::passwords::{PASSWORD_BYTES_MAX, Passwords};
use catalog::{Permission, User};
use influx::{MetaNode, MetaUser};
use model::Name;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

#[derive(Debug)]
pub struct Enterprise {
    node: MetaNode,
    /// How long a user is cached.
    expiration: Duration,
    cached: Mutex<BTreeMap<Name, CachedUser>>,
}

#[derive(Clone, Debug)]
struct CachedUser {
    /// As the meta node reports the user: without a hash if an external directory checks the password.
    user: Arc<User>,
    /// The user with the hash of a password that the external directory has accepted.
    checked: Option<Arc<User>>,
    /// Databases that the user may write to. The empty name stands for all.
    databases: Arc<BTreeSet<String>>,
    until: Instant,
}

impl Enterprise {
    pub fn new(node: MetaNode, expiration: Duration) -> Enterprise {
        Enterprise { node, expiration, cached: Mutex::default() }
    }

    pub(crate) async fn user(&self, name: &str) -> Result<Option<Arc<User>>, AuthError> {
        Ok(self.find(name).await?.map(|cached| cached.user))
    }

    async fn find(&self, name: &str) -> Result<Option<CachedUser>, AuthError> {
        let cached = self.cached.lock().get(name).filter(|cached| Instant::now() < cached.until).cloned();
        if cached.is_some() {
            return Ok(cached);
        }
        let found = self.node.user(name).await.map_err(|why| failed(&why))?;
        Ok(found.map(|user| self.remember(user, None)))
    }

    /// The user with the hash of their last accepted password, if an external directory checks it.
    pub(crate) fn checked(&self, name: &str) -> Option<Arc<User>> {
        self.cached.lock().get(name).filter(|cached| Instant::now() < cached.until)?.checked.clone()
    }

    fn remember(&self, user: MetaUser, hash: Option<String>) -> CachedUser {
        let now = Instant::now();
        let databases = Arc::new(writable_databases(&user));
        let user = Arc::new(converted(user));
        let checked = hash.map(|hash| Arc::new(User { hash, ..User::clone(&user) }));
        let new = CachedUser { user, checked, databases, until: now + self.expiration };

        let mut cached = self.cached.lock();
        cached.retain(|_, cached| now < cached.until);
        cached.insert(new.user.name.clone(), new.clone());
        new
    }

    /// Refetches a user whose password did not match the cached hash: it may have changed, or an external directory
    /// checks it. `None` if there is no new hash to compare with.
    pub(crate) async fn renewed(
        &self,
        name: &str,
        password: &str,
        passwords: &Passwords,
    ) -> Result<Option<Arc<User>>, AuthError> {
        let before = self.cached.lock().get(name).cloned();
        let Some(user) = self.node.user(name).await.map_err(|why| failed(&why))? else { return Ok(None) };
        if user.hash.is_empty() {
            if password.len() > PASSWORD_BYTES_MAX
                || !self.node.is_password(name, password).await.map_err(|why| failed(&why))?
            {
                return Ok(None);
            }
            let hash = passwords.hash(password).await;
            return Ok(self.remember(user, Some(hash)).checked);
        }

        if before.is_some_and(|before| before.user.hash == user.hash) {
            return Ok(None);
        }
        Ok(Some(self.remember(user, None).user))
    }

    /// Refuses points for a database that the user may not write to.
    pub async fn check_database(&self, user: &User, database: &str) -> Result<(), AuthError> {
        let cached = self.find(&user.name).await?;
        if cached.is_some_and(|CachedUser { databases, .. }| {
            databases.contains("") || databases.contains(database)
        }) {
            return Ok(());
        }

        let name = tick::quote(&user.name);
        let database = tick::quote(database);
        Err(AuthError::Unauthenticated(format!(
            "{name} user is not authorized to write to database {database}"
        )))
    }
}

fn failed(why: &str) -> AuthError {
    tracing::error!(why, "users of InfluxDB Enterprise cannot log in");
    AuthError::unavailable(why)
}

fn writable_databases(user: &MetaUser) -> BTreeSet<String> {
    let databases = user.permissions.iter();
    let writable =
        databases.filter(|(_, permissions)| permissions.iter().any(|permission| permission == "WriteData"));
    writable.map(|(database, _)| database.clone()).collect()
}

/// Other permissions are about InfluxDB itself.
fn converted(user: MetaUser) -> User {
    let permissions =
        user.permissions.values().flatten().filter_map(|permission| match permission.as_str() {
            "KapacitorAPI" => Some(Permission::Api),
            "KapacitorConfigAPI" => Some(Permission::ConfigApi),
            "WriteData" => Some(Permission::WritePoints),
            _ => None,
        });
    let permissions: BTreeSet<Permission> = permissions.collect();

    // Enterprise has no administrator flag, and a user with both permissions can obtain whatever an administrator has.
    let admin =
        [Permission::Api, Permission::ConfigApi].iter().all(|permission| permissions.contains(permission));
    User { name: user.name.as_str().into(), hash: user.hash, admin, permissions }
}
