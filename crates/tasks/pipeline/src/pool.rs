//! Lets tasks share one copy of the immutable parts that they have in common. Tasks of one template then need less memory,
//! and those parts stay in the processor's cache while thousands of the tasks run in turn.

use std::collections::BTreeMap;
use std::hash::Hash;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use xxhash_rust::xxh3::Xxh3;

pub(crate) struct Pool<T> {
    entries: Mutex<Entries<T>>,
}

struct Entries<T> {
    /// By the digest of their sources.
    values: BTreeMap<u128, Weak<T>>,
    /// The number of values that the last sweep has left.
    swept: usize,
}

impl<T> Pool<T> {
    pub const fn new() -> Pool<T> {
        Pool { entries: Mutex::new(Entries { values: BTreeMap::new(), swept: 0 }) }
    }

    /// The value that is in use for `source`, or else a new one. `source` must have everything that `build` reads.
    pub fn share<E>(&self, source: impl Hash, build: impl FnOnce() -> Result<T, E>) -> Result<Arc<T>, E> {
        let mut hasher = Xxh3::new();
        source.hash(&mut hasher);
        let digest = hasher.digest128();

        if let Some(value) = self.lock().values.get(&digest).and_then(Weak::upgrade) {
            return Ok(value);
        }

        let value = Arc::new(build()?);
        self.lock().insert(digest, &value);
        Ok(value)
    }

    fn lock(&self) -> MutexGuard<'_, Entries<T>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T> Entries<T> {
    /// Removes the entries of dropped values whenever the number of entries has doubled.
    fn insert(&mut self, digest: u128, value: &Arc<T>) {
        self.values.insert(digest, Arc::downgrade(value));

        if self.values.len() > 2 * self.swept {
            self.values.retain(|_, value| value.strong_count() > 0);
            self.swept = self.values.len();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn share(pool: &Pool<u32>, number: u32) -> Arc<u32> {
        pool.share(number, || Ok::<_, ()>(number)).unwrap()
    }

    #[test]
    fn only_equal_sources_share_a_value_and_only_while_it_is_used() {
        let pool = Pool::new();
        let first = share(&pool, 1);
        assert!(Arc::ptr_eq(&first, &share(&pool, 1)));
        assert_eq!(*share(&pool, 2), 2);

        drop(first);
        assert_eq!(pool.share(1u32, || Err("built again")), Err("built again"));
    }

    #[test]
    fn dropped_values_leave_the_pool() {
        let pool = Pool::new();
        let kept = share(&pool, 0);
        for number in 1..1000 {
            share(&pool, number);
        }

        assert!(pool.lock().values.len() <= 4);
        assert!(Arc::ptr_eq(&kept, &share(&pool, 0)));
    }
}
