//! The error of an operation, classified by whether a retry can succeed.

use std::fmt::Display;

/// Displays as its message alone.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub enum Failure {
    /// The same request may succeed later: there is no leader, a peer is unreachable, the disk is full. A request that timed
    /// out may still have taken effect, so retry it automatically only if it is idempotent.
    Transient(String),
    /// The same request fails again: it is rejected, cannot be decoded, or names something that does not exist.
    Permanent(String),
}

/// Formats a [`Failure::Transient`].
#[macro_export]
macro_rules! transient {
    ($($message:tt)*) => { $crate::Failure::Transient(format!($($message)*)) };
}

/// Formats a [`Failure::Permanent`].
#[macro_export]
macro_rules! permanent {
    ($($message:tt)*) => { $crate::Failure::Permanent(format!($($message)*)) };
}

impl Failure {
    pub fn new(is_transient: bool, why: impl Display) -> Failure {
        if is_transient { Failure::transient(why) } else { Failure::permanent(why) }
    }

    pub fn transient(why: impl Display) -> Failure {
        Failure::Transient(why.to_string())
    }

    pub fn permanent(why: impl Display) -> Failure {
        Failure::Permanent(why.to_string())
    }

    pub fn is_transient(&self) -> bool {
        matches!(self, Failure::Transient(_))
    }

    /// Prefixes the message with `context` and a colon.
    pub fn context(self, context: impl Display) -> Failure {
        Failure::new(self.is_transient(), format_args!("{context}: {self}"))
    }
}

/// For formats and interfaces that carry only the message.
impl From<Failure> for String {
    fn from(failure: Failure) -> String {
        failure.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::Failure;

    #[test]
    fn context_keeps_the_class_and_prefixes_the_message() {
        let shard = 3;
        let failure = transient!("shard {shard} has no leader").context("cannot write");
        assert!(failure.is_transient());
        assert_eq!(String::from(failure), "cannot write: shard 3 has no leader");
        assert_eq!(permanent!("it is empty").context("a.srpl"), Failure::permanent("a.srpl: it is empty"));
    }
}
