//! Passwords and tokens, which may be in files that another program rotates.

use crate::{SettingError, read_text};
use parking_lot::Mutex;
use std::fmt::{self, Debug, Formatter};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Far above the longest token or private key.
const SECRET_BYTES_MAX: u64 = 1 << 20;

/// A fixed string, or the current content of a file. `Debug` does not show it.
#[derive(Clone, Default)]
pub struct Secret {
    file: Option<PathBuf>,
    /// The fixed string, or the last usable content of the file.
    value: Arc<Mutex<String>>,
}

impl Secret {
    /// Fails if the file is unusable now, so that a wrong path is noticed early.
    pub fn from_file(path: impl Into<PathBuf>) -> Result<Secret, SettingError> {
        let path = path.into();
        Ok(Secret { value: Arc::new(read_secret(&path)?.into()), file: Some(path) })
    }

    /// Rereads the file. While it is missing or empty, as it can be during a rotation, the last content stays.
    pub fn current(&self) -> String {
        let mut value = self.value.lock();
        if let Some(Ok(content)) = self.file.as_deref().map(read_secret) {
            *value = content;
        }
        value.clone()
    }
}

impl From<String> for Secret {
    fn from(value: String) -> Secret {
        Secret { file: None, value: Arc::new(value.into()) }
    }
}

impl Debug for Secret {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secret").field("file", &self.file).finish_non_exhaustive()
    }
}

/// The content of a secret's file, without the white space around it. An empty file is an error.
pub fn read_secret(path: &Path) -> Result<String, SettingError> {
    let secret = match read_text(path, SECRET_BYTES_MAX) {
        Ok(text) if text.trim().is_empty() => Err(SettingError::Unavailable("it is empty".to_owned())),
        Ok(text) => Ok(text.trim().to_owned()),
        Err(error) => Err(SettingError::from(error)),
    };
    secret.map_err(|error| error.context(format!("cannot read {}", path.display())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn a_secret_has_the_last_usable_content_of_its_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("token");
        assert_matches!(Secret::from_file(&path), Err(SettingError::Unavailable(_)));

        std::fs::write(&path, "old\n").unwrap();
        let secret = Secret::from_file(&path).unwrap();
        assert_eq!(secret.current(), "old");
        assert!(!format!("{secret:?}").contains("\"old"));

        for (content, expected) in [("new", "new"), ("\n", "new"), ("newer", "newer")] {
            std::fs::write(&path, content).unwrap();
            assert_eq!(secret.current(), expected);
        }
        std::fs::remove_file(&path).unwrap();
        assert_eq!(secret.current(), "newer");
    }
}
