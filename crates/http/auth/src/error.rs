//! Why a client is refused.

use std::fmt::Display;

#[derive(Debug, thiserror::Error)]
pub enum AuthError {
    /// The credentials are missing or wrong.
    #[error("{0}")]
    Unauthenticated(String),
    /// The user lacks a permission.
    #[error("{0}")]
    Forbidden(String),
    /// The users cannot be looked up now.
    #[error("{0}")]
    Unavailable(String),
    #[error("too many concurrent failed logins: check the password, and try again later")]
    Throttled { retry_after_seconds: u32 },
}

impl AuthError {
    pub fn unauthenticated(why: impl Display) -> AuthError {
        AuthError::Unauthenticated(why.to_string())
    }

    pub(crate) fn unavailable(why: impl Display) -> AuthError {
        AuthError::Unavailable(why.to_string())
    }
}
