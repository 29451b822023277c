//! Maps the groups of single sign-on users to permissions. These users are not stored in the catalog.

use super::permissions;
use catalog::{Permission, User};
use std::collections::{BTreeMap, BTreeSet};

/// The group that every single sign-on user is in.
const EVERYONE: &str = "*";

const NAME_BYTES_MAX: usize = 256;

/// `[auth.groups]`.
#[derive(Clone, Debug, Default)]
pub struct Groups(BTreeMap<String, Grant>);

#[derive(Clone, Debug, Default)]
struct Grant {
    admin: bool,
    permissions: BTreeSet<Permission>,
}

impl Grant {
    /// Returns whether `other` added anything.
    fn add(&mut self, other: &Grant) -> bool {
        let before = (self.admin, self.permissions.len());
        self.admin |= other.admin;
        self.permissions.extend(&other.permissions);
        before != (self.admin, self.permissions.len())
    }
}

impl Groups {
    pub fn new(configured: &BTreeMap<String, Vec<String>>) -> Result<Groups, String> {
        let mut groups = BTreeMap::new();
        for (group, names) in configured {
            let (admin, names): (Vec<&str>, _) =
                names.iter().map(String::as_str).partition(|name| *name == "admin");
            let permissions = permissions::parse(names)
                .map_err(|error| format!("auth.groups: {group:?}: {error}; a group can also be \"admin\""))?;
            groups.insert(group.clone(), Grant { admin: !admin.is_empty(), permissions });
        }
        Ok(Groups(groups))
    }

    pub(crate) fn has_admin(&self) -> bool {
        self.0.values().any(|grant| grant.admin)
    }

    /// A user with the permissions of all these groups.
    pub(crate) fn user(&self, name: &str, groups: &[String]) -> User {
        let mut sum = Grant::default();
        for grant in groups.iter().map(String::as_str).chain([EVERYONE]).filter_map(|group| self.0.get(group))
        {
            sum.add(grant);
        }
        User { name: name.into(), hash: String::new(), admin: sum.admin, permissions: sum.permissions }
    }

    /// Keeps the groups that add a permission. A user may be in more groups than fit in a cookie.
    pub(crate) fn relevant(&self, mut groups: Vec<String>) -> Vec<String> {
        let mut sum = Grant::default();
        groups.retain(|group| self.0.get(group).is_some_and(|grant| sum.add(grant)));
        groups
    }
}

/// Whether a name from a proxy or provider is fit for cookies, logs and the authors of silences.
pub fn is_valid_name(name: &str) -> bool {
    !name.is_empty() && name.len() <= NAME_BYTES_MAX && !name.contains(char::is_control)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn groups(pairs: &[(&str, &str)]) -> Result<Groups, String> {
        Groups::new(&pairs.iter().map(|(group, name)| (group.to_string(), vec![name.to_string()])).collect())
    }

    #[test]
    fn a_user_has_the_permissions_of_all_their_groups() {
        let pairs = [("*", "read_api"), ("sre", "on_call"), ("ops", "on_call"), ("root", "admin")];
        let mapping = groups(&pairs).expect("valid groups");
        let member_of = ["sales", "sre", "ops"].map(str::to_owned);
        let user = mapping.user("ann", &member_of);
        assert_eq!((user.admin, user.permissions), (false, [Permission::ReadApi, Permission::OnCall].into()));
        assert_eq!(mapping.relevant(member_of.to_vec()), ["sre"]);
        assert!(mapping.user("ann", &["root".to_owned()]).admin);
        let error = groups(&[("sre", "oncall")]).expect_err("a misspelled permission");
        assert!(error.starts_with("auth.groups: \"sre\": unknown permission \"oncall\""), "{error}");
    }
}
