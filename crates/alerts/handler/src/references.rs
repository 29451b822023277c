//! Secrets that a file refers to instead of containing them. Only the CLI and the load directory resolve them: a request to the
//! API must not disclose the server's files or environment.

use routing::secrets::HIDDEN;
use std::path::{Path, PathBuf};

#[derive(Clone, Copy)]
pub enum Secrets<'a> {
    /// Relative paths start at the directory of this file, which has the references.
    ReadFor(&'a Path),
    /// Each is `(hidden)`, for checking or showing a file.
    Hidden,
}

impl Secrets<'_> {
    /// Where the file of a reference is. `None` if no files are read.
    pub(crate) fn locate(self, path: &str) -> Option<PathBuf> {
        let Secrets::ReadFor(referrer) = self else { return None };
        Some(referrer.parent().unwrap_or(Path::new("")).join(path))
    }

    pub(crate) fn file(self, path: &str) -> Result<String, String> {
        let Some(file) = self.locate(path) else { return Ok(HIDDEN.to_owned()) };
        let text = files::read_text(&file, files::BYTES_MAX);
        Ok(text.map_err(|error| format!("cannot read {}: {error}", file.display()))?.trim().to_owned())
    }

    pub(crate) fn environment(self, name: &str) -> Result<String, String> {
        let Secrets::ReadFor(_) = self else { return Ok(HIDDEN.to_owned()) };
        let value = std::env::var(name).unwrap_or_default().trim().to_owned();
        if value.is_empty() { Err(format!("the environment variable {name} is not set")) } else { Ok(value) }
    }
}
