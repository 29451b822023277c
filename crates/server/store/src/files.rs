//! Small files written so that a power cut leaves either the old or the new content. Files and directories
//! are for their owner only: the data holds points, scripts and the passwords in them.

use std::ffi::CString;
use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io::{ErrorKind, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

use crate::error::{Error, Result};

pub(crate) const FILE_MODE: u32 = 0o600;

const DIR_MODE: u32 = 0o700;

/// Makes the names inside a directory (creations, renames, removals) survive a power cut.
pub(crate) fn sync_dir(dir: &Path) -> Result<()> {
    File::open(dir)
        .and_then(|handle| handle.sync_all())
        .map_err(|source| Error::io("flush the directory", dir, 0, source))
}

/// Replaces `path` by `content` atomically: a temporary file beside it is written, flushed and renamed.
pub(crate) fn replace(path: &Path, content: &[u8]) -> Result<()> {
    let temporary = path.with_extension("tmp");
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(FILE_MODE);

    let written = options.open(&temporary).and_then(|mut file| {
        file.write_all(content)?;
        file.sync_all()
    });

    if let Err(source) = written {
        // The leftover is harmless, and the write's own error is the one worth reporting.
        let _ = fs::remove_file(&temporary);
        return Err(Error::io("write", path, content.len() as u64, source));
    }

    fs::rename(&temporary, path).map_err(|source| Error::io("rename", path, 0, source))?;
    match path.parent() {
        Some(dir) => sync_dir(dir),
        None => Ok(()),
    }
}

/// Returns `None` when there is no such file.
pub(crate) fn read_text(path: &Path) -> Result<Option<String>> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(source) => Err(Error::io("read", path, 0, source)),
    }
}

/// Creates a directory that only its owner may enter, and its parents with the usual permissions. A directory that
/// exists stays as it is.
pub(crate) fn create_dir(path: &Path) -> Result<()> {
    let above = path.parent().map_or(Ok(()), fs::create_dir_all);
    let created = above.and_then(|()| match DirBuilder::new().mode(DIR_MODE).create(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists && path.is_dir() => Ok(()),
        result => result,
    });
    created.map_err(|source| Error::io("create the directory", path, 0, source))
}

/// Like [`create_dir`], for a directory that holds only our own files: one that exists is closed to other users,
/// too. That also covers RocksDB's files, whose permissions cannot be chosen.
pub(crate) fn create_own_dir(path: &Path) -> Result<()> {
    create_dir(path)?;
    let failed = |source| Error::io("read the permissions of", path, 0, source);
    let is_open = fs::metadata(path).map_err(failed)?.permissions().mode() & 0o077 != 0;
    if is_open && let Err(error) = fs::set_permissions(path, Permissions::from_mode(DIR_MODE)) {
        // The directory belongs to another user, or the file system has no permissions. The data is usable.
        tracing::warn!(path = %path.display(), %error, "other users of this machine may read the data: run chmod 700 on the directory");
    }
    Ok(())
}

/// Bytes that an ordinary process may still write to the file system of `path`.
#[allow(clippy::useless_conversion, reason = "the fields are narrower on other systems")]
pub fn free_bytes(path: &Path) -> Result<u64> {
    let failed = |source| Error::io("measure the free space of", path, 0, source);
    let name =
        CString::new(path.as_os_str().as_bytes()).map_err(|error| failed(std::io::Error::other(error)))?;

    let mut stats = std::mem::MaybeUninit::<libc::statvfs>::uninit();
    // SAFETY: `name` ends in a zero byte and `stats` is valid for the call to write.
    if unsafe { libc::statvfs(name.as_ptr(), stats.as_mut_ptr()) } != 0 {
        return Err(failed(std::io::Error::last_os_error()));
    }

    // SAFETY: the call succeeded, so all of `stats` is written.
    let stats = unsafe { stats.assume_init() };
    Ok(u64::from(stats.f_bavail).saturating_mul(u64::from(stats.f_frsize)))
}
