//! Files that are renamed into place when complete, so that a partial recording is never visible.

use crate::error::{Error, Result};
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use tempfile::NamedTempFile;

const PREFIX: &str = ".recording-";
const SUFFIX: &str = ".partial";

/// A recording under a temporary name in its final directory. Dropping it removes the file.
#[derive(Debug)]
pub(crate) struct PartialFile {
    file: NamedTempFile,
    target: PathBuf,
}

impl PartialFile {
    pub(crate) fn create(target: PathBuf) -> Result<PartialFile> {
        let create = || {
            let file =
                tempfile::Builder::new().prefix(PREFIX).suffix(SUFFIX).tempfile_in(directory(&target))?;
            // The lock keeps `remove_leftovers` from deleting a file that is still being written.
            file.as_file().lock()?;
            Ok(file)
        };

        match create() {
            Ok(file) => Ok(PartialFile { file, target }),
            Err(source) => Err(Error::io("create", &target, source)),
        }
    }

    pub(crate) fn target(&self) -> &Path {
        &self.target
    }

    pub(crate) fn directory(&self) -> &Path {
        directory(&self.target)
    }

    /// Bytes written so far.
    pub(crate) fn size(&self) -> u64 {
        self.file.as_file().metadata().map_or(0, |metadata| metadata.len())
    }

    /// Gives the file its name, after its content is safely on disk. Returns its size.
    pub(crate) fn publish(self) -> Result<u64> {
        let PartialFile { file, target } = self;
        if target.exists() {
            return Err(Error::Exists { path: target });
        }

        let publish = || {
            file.as_file().sync_all()?;
            let size = file.as_file().metadata()?.len();
            file.persist(&target)?;
            File::open(directory(&target))?.sync_all()?;
            Ok(size)
        };
        publish().map_err(|source| Error::io("finish", &target, source))
    }
}

impl Write for PartialFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

fn directory(target: &Path) -> &Path {
    target.parent().filter(|directory| !directory.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Removes the partial files of processes that have ended. A file that cannot be removed only takes space.
pub(crate) fn remove_leftovers(directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let is_partial = |name: &str| name.starts_with(PREFIX) && name.ends_with(SUFFIX);
        if path.file_name().and_then(OsStr::to_str).is_some_and(is_partial)
            && File::open(&path).is_ok_and(|file| file.try_lock().is_ok())
        {
            let _ = fs::remove_file(&path);
        }
    }
    Ok(())
}
