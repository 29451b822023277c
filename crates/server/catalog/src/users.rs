//! Users of the API, and the key that signs the tokens of subscriptions.

pub(crate) mod sessions;

use crate::maxima::USERS_MAX;
use crate::users::sessions::EndedSessions;
use crate::{Outcome, Rejection};
use alert_types::{Table, TrackedValue};
use model::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    pub name: Name,
    /// Made by bcrypt from the password.
    pub hash: String,
    /// May do everything, whatever the permissions are.
    pub admin: bool,
    pub permissions: BTreeSet<Permission>,
}

impl User {
    /// Whether the user may acknowledge, resolve and silence alerts.
    pub fn is_on_call(&self) -> bool {
        self.admin
            || self.permissions.contains(&Permission::Api)
            || self.permissions.contains(&Permission::OnCall)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Permission {
    /// Everything but the configuration, points and users.
    Api,
    ConfigApi,
    WritePoints,
    /// The requests of [`Permission::Api`] that change nothing.
    ReadApi,
    /// The requests of [`Permission::ReadApi`], and acknowledging, resolving and silencing alerts.
    OnCall,
    /// Posting alerts, as Prometheus does.
    WriteAlerts,
}

/// Changes of a user. `None` leaves a value as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserPatch {
    pub hash: Option<String>,
    pub admin: Option<bool>,
    pub permissions: Option<BTreeSet<Permission>>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Accounts {
    pub users: Table<Name, Arc<User>>,
    pub subscription_key: TrackedValue<Option<Vec<u8>>>,
    pub ended_sessions: TrackedValue<EndedSessions>,
}

impl Accounts {
    pub(crate) fn create_user(&mut self, user: &User) -> Result<Outcome, Rejection> {
        if self.users.contains_key(&user.name) {
            return Err(Rejection::UserExists);
        }
        if self.users.len() >= USERS_MAX {
            return Err(Rejection::TooManyUsers);
        }
        self.users.insert(user.name.clone(), Arc::new(user.clone()));
        Ok(Outcome::Done)
    }

    pub(crate) fn update_user(&mut self, name: &Name, patch: &UserPatch) -> Result<Outcome, Rejection> {
        let user = Arc::make_mut(self.users.get_mut(name).ok_or(Rejection::NoUser)?);
        let UserPatch { hash, admin, permissions } = patch.clone();

        if let Some(hash) = hash {
            user.hash = hash;
        }
        if let Some(admin) = admin {
            user.admin = admin;
        }
        if let Some(permissions) = permissions {
            user.permissions = permissions;
        }
        Ok(Outcome::Done)
    }

    pub(crate) fn delete_user(&mut self, name: &Name) -> Outcome {
        self.users.remove(name);
        Outcome::Done
    }

    /// Members may propose keys at the same time; the first one counts.
    pub(crate) fn set_subscription_key(&mut self, key: &[u8]) -> Outcome {
        if self.subscription_key.is_none() {
            *self.subscription_key.edit() = Some(key.to_vec());
        }
        Outcome::Done
    }
}
