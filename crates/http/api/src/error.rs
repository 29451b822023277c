//! Why an operation has failed, and the response for each cause.

use crate::reply::Reply;
use auth::AuthError;
use engine::TaskError;
use http::StatusCode;
use serde_json::json;

#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    #[error("{0}")]
    Invalid(String),
    /// The body is not JSON, or a member has the wrong type. Kapacitor responds with only the first two words.
    #[error("invalid JSON: {0}")]
    InvalidJson(String),
    #[error("{0}")]
    NotFound(String),
    #[error("config override service is not enabled")]
    OverridesDisabled,
    /// The request needs a local client or authentication. The text names the remedies.
    #[error("{0}")]
    NotLocal(String),
    #[error(transparent)]
    Auth(#[from] AuthError),
    #[error(transparent)]
    Engine(#[from] TaskError),
    /// Kapacitor names the action in the errors of handlers.
    #[error("failed to {action} handler: {cause}")]
    Handler { action: &'static str, cause: TaskError },
}

impl ApiError {
    pub fn invalid(why: impl ToString) -> ApiError {
        ApiError::Invalid(why.to_string())
    }

    /// The text without `invalid JSON`, for a file that need not be JSON or a route with its own prefix.
    pub(crate) fn without_prefix(self) -> String {
        match self {
            ApiError::InvalidJson(cause) => cause,
            other => other.to_string(),
        }
    }

    /// The text to show with a refused form. The error is the response if no other input would help.
    pub fn into_notice(self) -> Result<String, Reply> {
        let is_forbidden = matches!(self, ApiError::Auth(_) | ApiError::OverridesDisabled);
        if is_forbidden { Err(self.into()) } else { Ok(self.to_string()) }
    }
}

impl From<ApiError> for Reply {
    fn from(error: ApiError) -> Reply {
        let text = error.to_string();
        let status = match error {
            ApiError::Auth(error) => return error.into(),
            ApiError::Invalid(_) | ApiError::InvalidJson(_) => StatusCode::BAD_REQUEST,
            ApiError::NotFound(_) => StatusCode::NOT_FOUND,
            ApiError::OverridesDisabled | ApiError::NotLocal(_) => StatusCode::FORBIDDEN,
            ApiError::Engine(cause) | ApiError::Handler { cause, .. } => status_of(&cause),
        };
        let reply = Reply::error(status, &text);
        if status == StatusCode::SERVICE_UNAVAILABLE { reply.retry_after(1) } else { reply }
    }
}

fn status_of(error: &TaskError) -> StatusCode {
    match error {
        TaskError::Invalid(_) | TaskError::Script { .. } | TaskError::NoDbrp => StatusCode::BAD_REQUEST,
        TaskError::NoTask | TaskError::NoTemplate | TaskError::NoRecording => StatusCode::NOT_FOUND,
        TaskError::Start(_) => StatusCode::INTERNAL_SERVER_ERROR,
        TaskError::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
        TaskError::TooLarge { .. } => StatusCode::PAYLOAD_TOO_LARGE,
    }
}

impl From<TaskError> for Reply {
    fn from(error: TaskError) -> Reply {
        ApiError::Engine(error).into()
    }
}

impl From<AuthError> for Reply {
    fn from(error: AuthError) -> Reply {
        let (status, retry_after) = match error {
            AuthError::Unauthenticated(_) => (StatusCode::UNAUTHORIZED, None),
            AuthError::Forbidden(_) => (StatusCode::FORBIDDEN, None),
            AuthError::Unavailable(_) => (StatusCode::SERVICE_UNAVAILABLE, Some(1)),
            AuthError::Throttled { retry_after_seconds } => {
                (StatusCode::TOO_MANY_REQUESTS, Some(retry_after_seconds))
            }
        };

        // Kapacitor writes these errors on one line.
        let text = error.to_string();
        Reply { status, retry_after, ..Reply::compact(&json!({"error": text, "message": text})) }
    }
}
