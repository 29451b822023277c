//! The `FORMAT` file of a data directory, which names the version of everything in it. Builds refuse a version that
//! they do not support (`docs/internals/formats.md`).

use std::path::{Path, PathBuf};

use crate::error::{Error, Result};
use crate::files;
pub use crate::versions::{INITIAL, NEWEST, OLDEST};

pub(crate) const FILE: &str = "FORMAT";

const PREFIX: &str = "farad ";

/// The `FORMAT` file of one data directory. Only the holder of the directory's lock may raise it.
#[derive(Clone, Debug)]
pub struct Format {
    path: PathBuf,
}

impl Format {
    pub(crate) fn of(data_dir: &Path) -> Format {
        Format { path: data_dir.join(FILE) }
    }

    /// Returns `None` if there is no file.
    ///
    /// # Errors
    /// [`Error::UnknownFormat`] for a version that this build does not support and for a damaged file; [`Error::Io`].
    pub fn read(&self) -> Result<Option<u32>> {
        let Some(text) = files::read_text(&self.path)? else { return Ok(None) };
        let version = text.trim().strip_prefix(PREFIX).and_then(|number| number.parse().ok());
        match version {
            Some(OLDEST..=NEWEST) => Ok(version),
            found => Err(Error::UnknownFormat { path: self.path.clone(), found }),
        }
    }

    /// Durably records `version`, unless the file names that or a later one. Call this before writing data that
    /// needs the version.
    ///
    /// # Errors
    /// As [`Format::read`], and [`Error::DiskFull`].
    pub fn raise(&self, version: u32) -> Result<()> {
        if self.read()? >= Some(version) {
            return Ok(());
        }
        files::replace(&self.path, format!("{PREFIX}{version}\n").as_bytes())
    }
}
