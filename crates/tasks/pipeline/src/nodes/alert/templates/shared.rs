//! Alert nodes with the same templates share one parsed copy, which is much of a node's memory. The rules of all Prometheus
//! groups have the same ones, as do most tasks of one template.

use super::Templates;
use crate::node::Server;
use crate::nodes::alert::Alert;
use std::collections::BTreeMap;
use std::hash::Hash;
use std::ops::Deref;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use xxhash_rust::xxh3::Xxh3;

/// By the digest of their sources.
type InUse = BTreeMap<u128, Weak<SharedTemplates>>;

static IN_USE: Mutex<InUse> = Mutex::new(BTreeMap::new());

pub(crate) struct SharedTemplates {
    digest: u128,
    templates: Templates,
}

impl SharedTemplates {
    pub fn of(alert: &Alert, server: &Server) -> Result<Arc<SharedTemplates>, String> {
        let digest = digest(alert, server);
        if let Some(shared) = in_use().get(&digest).and_then(Weak::upgrade) {
            return Ok(shared);
        }

        let mut templates = Templates::parse(&alert.id, &alert.message, &alert.details, server)?;
        alert.annotations.iter().try_for_each(|(name, source)| templates.add_annotation(name, source))?;

        let shared = Arc::new(SharedTemplates { digest, templates });
        in_use().insert(digest, Arc::downgrade(&shared));
        Ok(shared)
    }
}

impl Deref for SharedTemplates {
    type Target = Templates;

    fn deref(&self) -> &Templates {
        &self.templates
    }
}

impl Drop for SharedTemplates {
    fn drop(&mut self) {
        let mut in_use = in_use();
        // Another thread may have parsed the same sources again.
        if in_use.get(&self.digest).is_some_and(|listed| listed.strong_count() == 0) {
            in_use.remove(&self.digest);
        }
    }
}

fn in_use() -> MutexGuard<'static, InUse> {
    IN_USE.lock().unwrap_or_else(PoisonError::into_inner)
}

fn digest(alert: &Alert, server: &Server) -> u128 {
    let mut hasher = Xxh3::new();
    (&alert.id, &alert.message, &alert.details, &alert.annotations).hash(&mut hasher);
    (&server.hostname, &server.cluster_id, &server.server_id).hash(&mut hasher);
    hasher.digest128()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_equal_templates_are_shared_and_only_while_they_are_used() {
        let alert = |message: &str| Alert { message: message.to_owned(), ..Alert::default() };
        let of = |message, hostname: &str| {
            let server = Server { hostname: hostname.to_owned(), ..Server::default() };
            SharedTemplates::of(&alert(message), &server).unwrap()
        };

        let first = of("shared", "a");
        assert!(Arc::ptr_eq(&first, &of("shared", "a")));
        assert!(!Arc::ptr_eq(&first, &of("shared", "b")) && !Arc::ptr_eq(&first, &of("other", "a")));

        let digest = first.digest;
        drop(first);
        assert!(!in_use().contains_key(&digest));
    }
}
