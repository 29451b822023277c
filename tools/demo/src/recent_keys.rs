//! The idempotency keys that were received recently, to detect repeats.

use std::collections::{HashSet, VecDeque};

/// Keys that are remembered; the oldest are forgotten.
const KEYS_MAX: usize = 10_000;

#[derive(Default)]
pub struct RecentKeys {
    keys: HashSet<String>,
    order: VecDeque<String>,
}

impl RecentKeys {
    /// Remembers a key. Returns false when it was known.
    pub fn is_new(&mut self, key: &str) -> bool {
        if !self.keys.insert(key.to_owned()) {
            return false;
        }

        self.order.push_back(key.to_owned());
        if self.order.len() > KEYS_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.keys.remove(&oldest);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_new_once_and_the_oldest_is_forgotten() {
        let mut recent = RecentKeys::default();
        assert!(recent.is_new("first") && !recent.is_new("first"));
        assert!((0..KEYS_MAX).all(|number| recent.is_new(&number.to_string())));
        assert_eq!((recent.keys.len(), recent.order.len()), (KEYS_MAX, KEYS_MAX));
        assert!(recent.is_new("first"));
    }
}
