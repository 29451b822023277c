//! `log`: appends the event to a file, one line of JSON.
//!
//! The file is opened for each event, as in Kapacitor, so that it may be rotated at any time.

use super::{HandlerKind, Method};
use crate::client::{AttemptFuture, BuildResult, Limits, ReceiverClient, Retry};
use crate::error::os_text;
use crate::options::{CheckedOptions, mode, text};
use crate::{BuildError, DeliveryError, Services};
use alert_types::Delivery;
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "log",
    config: "alert.LogHandlerConfig",
    about: "Appends the event as a line of JSON to a file.",
    method: Some(Method {
        name: "log",
        go: "LogHandler",
        open: |a| Ok(vec![("path", a.one::<String>()?.into())]),
        ..Method::PLAIN
    }),
    options: &[
        text("path", &[], "An absolute path."),
        mode("mode", &["mode"], "Permissions of a new file; 0600 by default."),
    ],
    section: "",
    test: &[],
    build,
};

const MODE: u32 = 0o600;
const WRITE_FAILED: &str = "failed to write the alert log";
const OWNER_WRITES: u32 = 0o200;

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    // A script that sets no mode gives zero.
    let mode = options.mode("mode")?.filter(|mode| *mode != 0).unwrap_or(MODE);
    if mode & OWNER_WRITES == 0 {
        return Err(BuildError::Invalid(format!(
            "invalid file mode {}, must be user writable",
            mode_text(mode)
        )));
    }

    let path = PathBuf::from(options.text("path")?);
    if !path.is_absolute() {
        return Err(BuildError::Invalid(format!(
            "log path must be absolute: {} is not absolute",
            path.display()
        )));
    }

    let own_paths = services.own_paths.as_slice().into();
    refuse_own(&path, &own_paths).map_err(BuildError::Invalid)?;
    Ok(Arc::new(Log { path, mode, own_paths, writing: Arc::default() }))
}

/// Refuses the server's own files, which a line would damage.
fn refuse_own(path: &Path, own_paths: &Arc<[PathBuf]>) -> Result<(), String> {
    match own_paths.iter().find(|own| path.starts_with(own)) {
        Some(own) => Err(format!("{} belongs to the server's own data: log to another file", own.display())),
        None => Ok(()),
    }
}

/// The path that a write would go to, with links resolved.
fn real_path(path: &Path) -> PathBuf {
    let in_directory = || Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?));
    path.canonicalize().ok().or_else(in_directory).unwrap_or_else(|| path.to_owned())
}

/// `-rw-r--r--`, as Go prints a mode.
fn mode_text(mode: u32) -> String {
    let bits = "rwxrwxrwx".chars().enumerate();
    let bits = bits.map(|(bit, letter)| if mode & (0o400 >> bit) != 0 { letter } else { '-' });
    std::iter::once('-').chain(bits).collect()
}

struct Log {
    path: PathBuf,
    mode: u32,
    own_paths: Arc<[PathBuf]>,
    /// Held by the thread that writes. A file system that hangs must hold one thread, not one
    /// for each attempt.
    writing: Arc<Mutex<()>>,
}

impl ReceiverClient for Log {
    fn limits(&self) -> Limits {
        // One at a time, so that the lines are in the order of their events.
        Limits { timeout: Duration::from_secs(10), concurrency_max: 1, attempts_max: None }
    }

    fn deliver<'a>(&'a self, delivery: &'a Delivery, _: &'a Retry) -> AttemptFuture<'a> {
        Box::pin(async move {
            let file = self.path.display();
            let Ok(guard) = self.writing.clone().try_lock_owned() else {
                let hangs = "an earlier write has not returned yet; check the file system";
                return Err(DeliveryError::retryable(WRITE_FAILED, hangs).with("file", file));
            };
            let mut line = delivery.payload();
            line.push(b'\n');

            let path = self.path.clone();
            let mode = self.mode;
            let own_paths = self.own_paths.clone();
            let written = tokio::task::spawn_blocking(move || {
                let _guard = guard;
                refuse_own(&real_path(&path), &own_paths)
                    .map_err(|why| DeliveryError::permanent(WRITE_FAILED, why))?;

                let mut options = OpenOptions::new();
                // Not blocking: opening a pipe that nobody reads would wait for ever.
                options.append(true).create(true).mode(mode).custom_flags(libc::O_NONBLOCK);

                let mut file = options.open(&path).map_err(|error| {
                    let error = format!("open {}: {}", path.display(), os_text(&error));
                    DeliveryError::retryable("failed to open file for alert logging", error)
                })?;
                append(&mut file, &line)
                    .map_err(|error| DeliveryError::retryable(WRITE_FAILED, os_text(&error)))
            });

            let result =
                written.await.unwrap_or_else(|error| Err(DeliveryError::retryable(WRITE_FAILED, error)));
            result.map_err(|error| error.with("file", file))
        })
    }
}

/// Writes the line whole or not at all, as far as the file system lets us: half a line would make
/// the next one unreadable too.
fn append(file: &mut File, line: &[u8]) -> io::Result<()> {
    let mut written = 0;
    while written < line.len() {
        match file.write(&line[written..]) {
            Ok(0) => return undo(file, written, io::ErrorKind::WriteZero.into()),
            Ok(count) => written += count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return undo(file, written, error),
        }
    }
    Ok(())
}

fn undo(file: &File, written: usize, error: io::Error) -> io::Result<()> {
    if written > 0
        && let Ok(metadata) = file.metadata()
        && metadata.is_file()
    {
        // If this fails as well there is nothing better to report than the first error.
        let _ = file.set_len(metadata.len().saturating_sub(written as u64));
    }
    Err(error)
}

#[cfg(test)]
mod tests {
    use super::mode_text;

    #[test]
    fn modes_as_go_prints_them() {
        for (mode, text) in [(0o444, "-r--r--r--"), (0o751, "-rwxr-x--x"), (0, "----------")] {
            assert_eq!(mode_text(mode), text);
        }
    }
}
