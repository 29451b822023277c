//! Errors of topics, handlers and match expressions.

/// The messages of the name checks are Kapacitor's own: clients compare them.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DefinitionError {
    /// A topic's name holds something else than letters, digits and `- : . _`.
    #[error("handler topic must contain only letters, numbers, '-', '.' and '_'. {}", tick::quote(.0))]
    TopicName(String),
    #[error("handler ID must contain only letters, numbers, '-', '.' and '_'. {}", tick::quote(.0))]
    HandlerId(String),
    #[error("task ID must contain only letters, numbers, '-', '.' and '_'. {}", tick::quote(.0))]
    TaskId(String),
    /// A name that a URL cannot hold: it would stand for another path.
    #[error("\"{0}\" cannot be part of a URL: choose another name")]
    NoPath(String),
    #[error("the name has {len} bytes: choose one of {max} at most")]
    LongName { len: usize, max: usize },
    #[error("handler Kind must not be empty")]
    NoKind,
    #[error("invalid match expression: {0}")]
    Match(String),
    /// Options that a `publish` or an `aggregate` cannot have. The text is the whole message.
    #[error("{0}")]
    Options(String),
    /// A silence or a matcher that cannot be. The text is the whole message.
    #[error("{0}")]
    Silence(String),
}
