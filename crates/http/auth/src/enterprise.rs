//! The users of InfluxDB Enterprise, which its meta nodes know. They take the place of this server's own users.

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
    /// Time for which a user is not asked for again.
    expiration: Duration,
    known: Mutex<BTreeMap<Name, Known>>,
}

#[derive(Clone, Debug)]
struct Known {
    /// As the meta node has him: without a hash if another directory checks his password.
    user: Arc<User>,
    /// With the hash of a password that the other directory has found right.
    checked: Option<Arc<User>>,
    /// Databases that the user may write to. The empty name stands for all.
    databases: Arc<BTreeSet<String>>,
    until: Instant,
}

impl Enterprise {
    pub fn new(node: MetaNode, expiration: Duration) -> Enterprise {
        Enterprise { node, expiration, known: Mutex::default() }
    }

    pub(crate) async fn user(&self, name: &str) -> Result<Option<Arc<User>>, AuthError> {
        Ok(self.find(name).await?.map(|known| known.user))
    }

    async fn find(&self, name: &str) -> Result<Option<Known>, AuthError> {
        let known = self.known.lock().get(name).filter(|known| Instant::now() < known.until).cloned();
        if known.is_some() {
            return Ok(known);
        }
        let found = self.node.user(name).await.map_err(|why| failed(&why))?;
        Ok(found.map(|user| self.remember(user, None)))
    }

    /// The user with the hash of his last right password, if another directory checks it.
    pub(crate) fn checked(&self, name: &str) -> Option<Arc<User>> {
        self.known.lock().get(name).filter(|known| Instant::now() < known.until)?.checked.clone()
    }

    fn remember(&self, user: MetaUser, hash: Option<String>) -> Known {
        let now = Instant::now();
        let databases = Arc::new(written(&user));
        let user = Arc::new(converted(user));
        let checked = hash.map(|hash| Arc::new(User { hash, ..User::clone(&user) }));
        let new = Known { user, checked, databases, until: now + self.expiration };
        let mut known = self.known.lock();
        known.retain(|_, known| now < known.until);
        known.insert(new.user.name.clone(), new.clone());
        new
    }

    /// The user after a password was wrong for the one that is known: the password may have changed, or another directory
    /// checks it. `None` if it stays wrong.
    pub(crate) async fn renewed(
        &self,
        name: &str,
        password: &str,
        passwords: &Passwords,
    ) -> Result<Option<Arc<User>>, AuthError> {
        let before = self.known.lock().get(name).cloned();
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

        let is_new = before.is_none_or(|before| before.user.hash != user.hash);
        Ok(is_new.then(|| self.remember(user, None).user))
    }

    /// Refuses points for a database that the user may not write to.
    pub async fn check_database(&self, user: &User, database: &str) -> Result<(), AuthError> {
        let known = self.find(&user.name).await?;
        if known.is_some_and(|Known { databases, .. }| databases.contains("") || databases.contains(database))
        {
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

fn written(user: &MetaUser) -> BTreeSet<String> {
    let databases = user.permissions.iter();
    let written = databases.filter(|(_, permissions)| permissions.iter().any(|one| one == "WriteData"));
    written.map(|(database, _)| database.clone()).collect()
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

    // There are no administrators among them, and whoever has both can get whatever one has.
    let admin = [Permission::Api, Permission::ConfigApi].iter().all(|one| permissions.contains(one));
    User { name: user.name.as_str().into(), hash: user.hash, admin, permissions }
}
