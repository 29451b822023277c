//! The error of settings that may name files.

use std::fmt::Display;
use std::io;

/// Why a setting cannot be used. Displays as its message alone.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub enum SettingError {
    /// A file does not exist, or this user may not read it. It may be mounted later, as after an image build, or be
    /// readable only by the server's user.
    Unavailable(String),
    /// Any other error in the setting, or in its file.
    Invalid(String),
}

impl SettingError {
    /// Replaces the message and keeps the kind.
    pub fn map_message(self, replace: impl FnOnce(String) -> String) -> SettingError {
        match self {
            SettingError::Unavailable(message) => SettingError::Unavailable(replace(message)),
            SettingError::Invalid(message) => SettingError::Invalid(replace(message)),
        }
    }

    /// Prefixes the message with `context` and a colon.
    pub fn context(self, context: impl Display) -> SettingError {
        self.map_message(|message| format!("{context}: {message}"))
    }
}

impl From<io::Error> for SettingError {
    fn from(error: io::Error) -> SettingError {
        // `ErrorKind::PermissionDenied` would include `EPERM`, which is not about the file's owner or mode.
        match error.raw_os_error() {
            Some(libc::ENOENT | libc::EACCES) => SettingError::Unavailable(error.to_string()),
            _ => SettingError::Invalid(error.to_string()),
        }
    }
}

impl From<String> for SettingError {
    fn from(message: String) -> SettingError {
        SettingError::Invalid(message)
    }
}

impl From<&str> for SettingError {
    fn from(message: &str) -> SettingError {
        SettingError::Invalid(message.to_owned())
    }
}

/// For callers that only report the message.
impl From<SettingError> for String {
    fn from(error: SettingError) -> String {
        error.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_missing_and_forbidden_files_are_unavailable() {
        for (cause, is_unavailable) in [
            (io::Error::from_raw_os_error(libc::ENOENT), true),
            (io::Error::from_raw_os_error(libc::EACCES), true),
            (io::Error::from_raw_os_error(libc::EPERM), false),
            (io::Error::from_raw_os_error(libc::ENOTDIR), false),
            (io::Error::other("permission denied"), false),
        ] {
            let message = format!("ssl-ca: {cause}");
            let error = SettingError::from(cause).context("ssl-ca");
            assert_eq!(matches!(error, SettingError::Unavailable(_)), is_unavailable, "{message}");
            assert_eq!(error.to_string(), message);
        }
    }
}
