//! The directory that belongs to one member: lock, format version, identity files and subdirectories.
//!
//! Other files may share the directory and are not touched: a mounted working directory, a log file. A directory
//! that Kapacitor has used is taken over with its `cluster.id` and `server.id`, so that a user changes
//! nothing but the binary.

use std::ffi::OsStr;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{ErrorKind, Read, Seek, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use crate::error::{Error, Result};
use crate::files;
use crate::format::{self, Format};

const LOCK: &str = "LOCK";

/// A marker file that exists while a restore is in progress.
const UNRESTORED: &str = "unfinished-restore";

/// A marker file that exists once the InfluxDB of the built-in configuration has responded.
const INFLUXDB_SEEN: &str = "influxdb-seen";

/// The server's own files. A directory that Kapacitor has used already has the last two.
const FILES: &[&str] = &[LOCK, format::FILE, UNRESTORED, INFLUXDB_SEEN, "cluster.id", "server.id"];

/// The server's own directories. Without a [`Format`] they must be missing or empty.
const DIRECTORIES: &[&str] = &["log", "state", "snapshots", "set-aside", ISOLATION, REPLACED];

/// The data of an isolated member, or of a migration in progress.
const ISOLATION: &str = "alone";

/// Keeps the log and state that were replaced last.
const REPLACED: &str = "replaced";

/// A marker file in [`ISOLATION`]: the log and state there replace the main ones at the next open.
const REPLACES: &str = "replaces";

/// An open, exclusively locked data directory. Dropping it releases the lock.
#[derive(Debug)]
pub struct DataDir {
    path: PathBuf,
    // Held for its lock: the kernel releases it when the file is closed, also when we are killed.
    lock: File,
}

impl Drop for DataDir {
    fn drop(&mut self) {
        // Closing is not enough while a forked child that has not called exec yet shares the descriptor.
        let _ = self.lock.unlock();
    }
}

impl DataDir {
    /// Opens `path`, creating it when missing, and takes its lock.
    ///
    /// # Errors
    /// [`Error::Locked`] when another process uses it, [`Error::NotOurs`] when something else
    /// has a name that this server needs, [`Error::UnknownFormat`], [`Error::Unrestored`] after a restore that
    /// was interrupted, [`Error::Io`] and [`Error::DiskFull`] from the operating system.
    pub fn open(path: impl AsRef<Path>) -> Result<DataDir> {
        let dir = DataDir::open_to_restore(path)?;
        let marker = dir.path.join(UNRESTORED);
        if marker.exists() { Err(Error::Unrestored { path: dir.path.clone(), marker }) } else { Ok(dir) }
    }

    /// Like [`DataDir::open`], but accepts an interrupted restore. Use it for [`DataDir::begin_restore`].
    pub fn open_to_restore(path: impl AsRef<Path>) -> Result<DataDir> {
        let path = path.as_ref();
        files::create_dir(path)?;
        let format = Format::of(path);

        // Checked before LOCK is written, so that a refused directory is left exactly as it was.
        if format.read()?.is_none() {
            refuse_taken_names(path)?;
        }

        let lock = take_lock(path)?;
        match format.read()? {
            None => format.raise(format::INITIAL)?,
            // An interrupted migration has not committed its staged data, so that must not be swapped in.
            Some(format::OLDEST) => {}
            Some(_) => replace(path)?,
        }

        Ok(DataDir { path: path.to_owned(), lock })
    }

    pub fn format(&self) -> Format {
        Format::of(&self.path)
    }

    /// Returns an empty directory in which a migration stages the converted `log` and `state`.
    ///
    /// # Errors
    /// [`Error::Io`] and [`Error::DiskFull`].
    pub fn begin_migration(&self) -> Result<PathBuf> {
        let staging = self.isolation_dir();
        remove_dir(&staging)?;
        files::create_dir(&staging)?;
        Ok(staging)
    }

    /// Puts the staged `log` and `state` in place, and returns the directory that keeps the originals. Both must be
    /// flushed and closed. Raising the format is the commit point: after it, [`DataDir::open`] completes the swap.
    ///
    /// # Errors
    /// [`Error::Io`] and [`Error::DiskFull`].
    pub fn commit_migration(&self, version: u32) -> Result<PathBuf> {
        self.replace_at_next_open()?;
        self.format().raise(version)?;
        replace(&self.path)?;
        Ok(self.path.join(REPLACED))
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Makes [`DataDir::open`] fail until the restore has ended. Returns false and does nothing when the data
    /// directory is in use. Removes the remains of an earlier restore.
    ///
    /// # Errors
    /// [`Error::Io`] and [`Error::DiskFull`].
    pub fn begin_restore(&self) -> Result<bool> {
        let marker = self.path.join(UNRESTORED);
        for dir in [self.state_dir(), self.log_dir()] {
            if marker.exists() {
                remove_dir(&dir)?;
            } else if fs::read_dir(dir).is_ok_and(|mut files| files.next().is_some()) {
                return Ok(false);
            }
        }

        files::replace(&marker, b"")?;
        Ok(true)
    }

    /// # Errors
    /// [`Error::Io`].
    pub fn end_restore(&self) -> Result<()> {
        // Log and state are in their places before the marker is gone.
        files::sync_dir(&self.path)?;
        let marker = self.path.join(UNRESTORED);
        fs::remove_file(&marker).map_err(|source| Error::io("remove", &marker, 0, source))?;
        files::sync_dir(&self.path)
    }

    /// Whether the InfluxDB of the built-in configuration has ever responded to this server.
    pub fn has_seen_influxdb(&self) -> bool {
        self.path.join(INFLUXDB_SEEN).exists()
    }

    /// # Errors
    /// [`Error::Io`] and [`Error::DiskFull`].
    pub fn note_influxdb_seen(&self) -> Result<()> {
        files::replace(&self.path.join(INFLUXDB_SEEN), b"")
    }

    /// The files and directories that belong to the server alone. The data directory may contain others.
    pub fn own_paths(&self) -> Vec<PathBuf> {
        let path = self.path.canonicalize().unwrap_or_else(|_| self.path.clone());
        FILES.iter().chain(DIRECTORIES).map(|name| path.join(name)).collect()
    }

    pub fn log_dir(&self) -> PathBuf {
        self.path.join("log")
    }

    pub fn state_dir(&self) -> PathBuf {
        self.path.join("state")
    }

    /// The nested data directory that an isolated member uses while it continues without quorum.
    pub fn isolation_dir(&self) -> PathBuf {
        self.path.join(ISOLATION)
    }

    /// Makes the next [`DataDir::open`] take log and state from [`DataDir::isolation_dir`]. The old ones stay in a
    /// directory beside them.
    ///
    /// # Errors
    /// [`Error::Io`] and [`Error::DiskFull`].
    pub fn replace_at_next_open(&self) -> Result<()> {
        remove_dir(&self.path.join(REPLACED))?;
        files::replace(&self.isolation_dir().join(REPLACES), b"")
    }

    /// Holds the bytes of skipped log entries, which must not be processed.
    pub fn set_aside_dir(&self) -> PathBuf {
        self.path.join("set-aside")
    }

    /// The trimmed text of the small file `name` (such as `cluster.id`); when the file is missing or
    /// blank, `default` is written durably and returned.
    ///
    /// # Errors
    /// [`Error::Io`] and [`Error::DiskFull`]; also when `name` is not a plain file name.
    pub fn read_or_create(&self, name: &str, default: &str) -> Result<String> {
        let path = self.path.join(name);
        if Path::new(name).file_name() != Some(OsStr::new(name)) {
            let source = std::io::Error::new(ErrorKind::InvalidInput, "not a file name");
            return Err(Error::io("open", &path, 0, source));
        }

        match files::read_text(&path)? {
            Some(text) if !text.trim().is_empty() => Ok(text.trim().to_owned()),
            _ => {
                files::replace(&path, default.as_bytes())?;
                Ok(default.to_owned())
            }
        }
    }
}

/// Removes a directory, which may be missing.
pub(crate) fn remove_dir(path: &Path) -> Result<()> {
    match fs::remove_dir_all(path) {
        Err(source) if source.kind() != ErrorKind::NotFound => Err(Error::io("remove", path, 0, source)),
        _ => Ok(()),
    }
}

/// Replaces log and state as [`DataDir::replace_at_next_open`] has ordered. It may have been interrupted before.
fn replace(path: &Path) -> Result<()> {
    let staged = path.join(ISOLATION);
    let replaced = path.join(REPLACED);
    if !staged.join(REPLACES).exists() {
        return Ok(());
    }

    files::create_dir(&replaced)?;
    let rename = |from: PathBuf, to: PathBuf| match fs::rename(&from, to) {
        Err(source) if source.kind() != ErrorKind::NotFound => Err(Error::io("move", &from, 0, source)),
        _ => Ok(()),
    };

    if staged.join("log").exists()
        && let Ok(entries) = fs::read_dir(path.join("log"))
    {
        for text_log in entries.flatten().filter(is_text_log) {
            rename(text_log.path(), staged.join("log").join(text_log.file_name()))?;
        }
    }

    for name in ["log", "state"] {
        if staged.join(name).exists() {
            rename(path.join(name), replaced.join(name))?;
            rename(staged.join(name), path.join(name))?;
        }
    }

    files::sync_dir(&replaced)?;
    files::sync_dir(path)?;
    fs::remove_dir_all(&staged).map_err(|source| Error::io("remove", &staged, 0, source))
}

/// Refuses a directory without a [`Format`] in which one of our directories exists and is not empty: it belongs to
/// something else, because `FORMAT` is written before anything is put into them.
fn refuse_taken_names(path: &Path) -> Result<()> {
    for name in DIRECTORIES {
        let directory = path.join(name);
        let is_free = match fs::read_dir(&directory) {
            Ok(mut entries) => {
                entries.all(|entry| *name == "log" && entry.is_ok_and(|entry| is_text_log(&entry)))
            }
            Err(error) if error.kind() == ErrorKind::NotFound => true,
            Err(error) if error.kind() == ErrorKind::NotADirectory => false,
            Err(source) => return Err(Error::io("list", &directory, 0, source)),
        };

        if !is_free {
            return Err(Error::NotOurs { path: path.to_owned(), entry: (*name).to_owned() });
        }
    }
    Ok(())
}

/// A configuration may put the server's own log file there, and its rotated copies. They are left alone.
fn is_text_log(entry: &fs::DirEntry) -> bool {
    entry.file_name().to_string_lossy().contains(".log")
}

fn take_lock(dir: &Path) -> Result<File> {
    let path = dir.join(LOCK);
    let mut file = OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .mode(files::FILE_MODE)
        .open(&path)
        .map_err(|source| Error::io("open", &path, 0, source))?;

    match file.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => {
            let mut text = String::new();
            // The process id is a courtesy; without it the error still says what is wrong.
            let _ = file.read_to_string(&mut text);
            return Err(Error::Locked { path: dir.to_owned(), pid: text.trim().parse().ok() });
        }
        Err(TryLockError::Error(source)) => return Err(Error::io("lock", &path, 0, source)),
    }

    let written =
        file.set_len(0).and_then(|()| file.rewind()).and_then(|()| writeln!(file, "{}", std::process::id()));
    written.map_err(|source| Error::io("write", &path, 16, source))?;
    Ok(file)
}
