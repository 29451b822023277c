//! Errors of handler definitions and of deliveries.

use routing::secrets::HIDDEN;
use std::time::Duration;

/// The message of the log line. The line names the kind, too.
pub(crate) const FAILED: &str = "failed to send event";

/// A handler definition that cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BuildError {
    #[error("unsupported action kind {kind:?}{}", hint(.nearest))]
    UnknownKind {
        kind: String,
        /// The kind that was probably meant.
        nearest: Option<String>,
    },
    #[error("handler '{0}' is disabled")]
    Disabled(String),
    /// Options that the kind does not have, or whose values have the wrong types. The text is
    /// Kapacitor's: clients compare it.
    #[error("failed to decode options into *{config}: {} error(s) decoding:\n\n{}", problems.len(), list(problems))]
    Decode {
        /// Kapacitor's name for the options.
        config: &'static str,
        /// Sorted.
        problems: Vec<String>,
    },
    /// The value has the right type, but it cannot be read.
    #[error("option {option:?} of handler kind {kind} must be {expected}")]
    OptionType { kind: &'static str, option: &'static str, expected: &'static str },
    #[error("handler kind {kind} needs the option {option:?}")]
    Missing { kind: &'static str, option: &'static str },
    #[error(
        "option {0:?} is {HIDDEN:?}, which stands for a secret in responses: provide the actual secret. To keep a stored one, export the handler again and keep its host"
    )]
    Hidden(&'static str),
    /// Options that are well formed but make no sense. The text is the whole message.
    #[error("{0}")]
    Invalid(String),
}

fn list(problems: &[String]) -> String {
    let lines: Vec<String> = problems.iter().map(|problem| format!("* {problem}")).collect();
    lines.join("\n")
}

fn hint(nearest: &Option<String>) -> String {
    nearest.as_ref().map_or_default(|name| format!("; did you mean {name:?}?"))
}

/// What the deliverer can do about a failure, apart from retrying.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum FailureCause {
    Other,
    /// The receiver refused what the notification contains, and may accept a minimal one.
    Content,
    /// The receiver gets too many requests.
    RateLimit,
    /// No response came, so the notification may have arrived.
    NoResponse,
}

/// A delivery that did not arrive.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{what}: {error}{}", suffix(.context))]
pub struct DeliveryError {
    /// Whether a later attempt of the delivery may succeed.
    pub retryable: bool,
    /// The receiver asked not to be tried again before this time has passed.
    pub retry_after: Option<Duration>,
    pub cause: FailureCause,
    /// The attempt has failed to log in or to get an access token, before it sent the notification.
    pub is_login_failure: bool,
    /// The recipients that have the notification, if only others failed.
    pub reached: Box<[String]>,
    /// The message of the log line, in Kapacitor's words.
    pub what: &'static str,
    pub error: String,
    /// One more field of the log line: `file`, `output`, `address` or `code`.
    pub context: Option<(&'static str, String)>,
}

impl DeliveryError {
    /// A transient failure.
    pub fn retryable(what: &'static str, error: impl ToString) -> DeliveryError {
        DeliveryError {
            retryable: true,
            retry_after: None,
            cause: FailureCause::Other,
            is_login_failure: false,
            reached: Box::default(),
            what,
            error: error.to_string(),
            context: None,
        }
    }

    /// A failure that a retry would repeat.
    pub fn permanent(what: &'static str, error: impl ToString) -> DeliveryError {
        DeliveryError { retryable: false, ..DeliveryError::retryable(what, error) }
    }

    pub(crate) fn at_login(self) -> DeliveryError {
        DeliveryError { is_login_failure: true, ..self }
    }

    pub fn caused_by(self, cause: FailureCause) -> DeliveryError {
        DeliveryError { cause, ..self }
    }

    /// Adds a field to the log line.
    pub fn with(mut self, name: &'static str, value: impl ToString) -> DeliveryError {
        self.context = Some((name, value.to_string()));
        self
    }
}

fn suffix(context: &Option<(&'static str, String)>) -> String {
    match context {
        Some((name, value)) if !value.is_empty() => format!(" ({name}: {value})"),
        _ => String::new(),
    }
}

/// Formats an OS error as Go does, for tools that watch the log: `connection refused`, in lower case and without a
/// number.
pub(crate) fn os_text(error: &std::io::Error) -> String {
    let text = error.to_string();
    let Some(number) = error.raw_os_error() else {
        return text;
    };

    let text = text.strip_suffix(&format!(" (os error {number})")).unwrap_or(&text);
    let mut chars = text.chars();
    match chars.next() {
        Some(first) => first.to_lowercase().chain(chars).collect(),
        None => String::new(),
    }
}
