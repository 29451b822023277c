//! How much of the past the input of a node reflects. For that long after a task's start, it differs from what a task that
//! has always run would compute.

use model::Name;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lookback {
    /// Nanoseconds from a group's first message until the time windows above are full.
    pub span: i64,
    /// The number of messages of a group that come from count windows that are not full.
    pub messages: i64,
    /// The fields that record how long a state has lasted. They are negative outside of it.
    pub counters: Vec<Name>,
}

impl Lookback {
    /// The longer of two.
    pub(crate) fn merged(mut self, other: &Lookback) -> Lookback {
        self.span = self.span.max(other.span);
        self.messages = self.messages.max(other.messages);
        self.counters.extend(other.counters.iter().cloned());
        self.counters.sort_unstable();
        self.counters.dedup();
        self
    }

    /// Whether a field is a counter, also under the prefix of a join.
    pub(crate) fn is_counter(&self, field: &str) -> bool {
        let mut prefixes = self.counters.iter().filter_map(|counter| field.strip_suffix(&**counter));
        prefixes.any(|prefix| prefix.is_empty() || prefix.ends_with('.'))
    }
}
