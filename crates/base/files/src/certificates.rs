//! Certificates: read from PEM files, and again when the files change.

use crate::{SettingError, read_pem};
use arc_swap::ArcSwap;
use parking_lot::Mutex;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use std::fmt::{self, Debug, Display, Formatter};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

/// Shortest time between two checks for changed files, unless the reloader is eager, and between two warnings.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// A value that is loaded from files, such as a TLS configuration, and reloaded when they change.
pub struct Reloader<T, E> {
    /// The name of the component in log messages.
    user: &'static str,
    check_interval: Duration,
    files: Vec<PathBuf>,
    load: Box<dyn Fn() -> Result<T, E> + Send + Sync>,
    current: ArcSwap<T>,
    last_check: Mutex<LastCheck>,
    last_warning: Mutex<Option<Instant>>,
}

/// The stamps of the files that were loaded last, and the time of the last check for changes.
struct LastCheck {
    stamps: Vec<Option<Stamp>>,
    checked: Instant,
}

/// Modification time and length of a file.
pub type Stamp = (SystemTime, u64);

impl<T, E: Display> Reloader<T, E> {
    /// Loads for the first time. `user` names the user of the files in the log, such as "the peer port".
    pub fn new(
        user: &'static str,
        files: Vec<PathBuf>,
        load: impl Fn() -> Result<T, E> + Send + Sync + 'static,
    ) -> Result<Self, E> {
        // Taken before the files are read, so that a change in between is noticed later.
        let last_check = Mutex::new(LastCheck { stamps: stamps(&files), checked: Instant::now() });
        let current = ArcSwap::from_pointee(load()?);
        Ok(Reloader {
            user,
            check_interval: CHECK_INTERVAL,
            files,
            load: Box::new(load),
            current,
            last_check,
            last_warning: Mutex::default(),
        })
    }

    /// Checks the files for every connection. That suits a client, whose connections no stranger can multiply.
    #[must_use]
    pub fn eager(self) -> Self {
        Reloader { check_interval: Duration::ZERO, ..self }
    }

    /// Reloads the files immediately. If they are unusable, the old content stays.
    pub fn reload(&self) -> Result<(), E> {
        let stamps = stamps(&self.files);
        self.current.store(Arc::new((self.load)()?));
        *self.last_check.lock() = LastCheck { stamps, checked: Instant::now() };
        Ok(())
    }

    /// Returns the content for the next connection. Loads changed files first, but looks at them at most every ten
    /// seconds, unless it is [eager](Self::eager).
    pub fn current(&self) -> Arc<T> {
        if self.changed() {
            match self.reload() {
                Ok(()) => tracing::info!("the certificates of {} changed: loaded the new ones", self.user),
                Err(error) => self.warn(&error),
            }
        }
        self.current.load_full()
    }

    fn warn(&self, error: &E) {
        let mut last_warning = self.last_warning.lock();
        if last_warning.is_none_or(|time| time.elapsed() >= CHECK_INTERVAL) {
            *last_warning = Some(Instant::now());
            tracing::warn!(%error, "keeping the old certificates of {}", self.user);
        }
    }

    fn changed(&self) -> bool {
        let mut last_check = self.last_check.lock();
        if last_check.checked.elapsed() < self.check_interval {
            return false;
        }
        last_check.checked = Instant::now();
        stamps(&self.files) != last_check.stamps
    }
}

impl<T, E> Debug for Reloader<T, E> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reloading").field("files", &self.files).finish_non_exhaustive()
    }
}

/// What tells whether files have changed. `None` for one that is missing.
pub fn stamps(files: &[PathBuf]) -> Vec<Option<Stamp>> {
    let stamp = |path: &PathBuf| {
        let file = std::fs::metadata(path).ok()?;
        Some((file.modified().ok()?, file.len()))
    };
    files.iter().map(stamp).collect()
}

/// The certificates in a PEM file, at least one. Other content, such as a key, is skipped.
pub fn chain(path: &Path) -> Result<Vec<CertificateDer<'static>>, SettingError> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&read_pem(path)?).collect();
    let all = all.map_err(|error| error.to_string())?;
    if all.is_empty() { Err("it holds no certificate".into()) } else { Ok(all) }
}

/// The private key in a PEM file, which may have certificates as well.
pub fn key(path: &Path) -> Result<PrivateKeyDer<'static>, SettingError> {
    PrivateKeyDer::from_pem_slice(&read_pem(path)?).map_err(|error| error.to_string().into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_files_are_noticed() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("cert");
        let write = |text: &str| std::fs::write(&path, text).unwrap();
        write("one");

        let read = path.clone();
        let load = move || match std::fs::read_to_string(&read) {
            Ok(text) if text.starts_with("half") => Err("half a certificate".to_owned()),
            read => read.map_err(|error| error.to_string()),
        };
        let reloading = Reloader::new("a port", vec![path.clone()], load).unwrap();

        let after_a_while = || {
            let before =
                Instant::now().checked_sub(CHECK_INTERVAL).expect("the machine runs longer than that");
            reloading.last_check.lock().checked = before;
            reloading.current()
        };

        let first = reloading.current();
        assert!(Arc::ptr_eq(&first, &after_a_while()), "nothing has changed");

        write("second");
        assert!(Arc::ptr_eq(&first, &reloading.current()), "not checked all the time");
        assert_eq!(*after_a_while(), "second");

        write("half");
        assert_eq!(*after_a_while(), "second", "the old one stays");
        assert!(reloading.reload().is_err());

        write("third one");
        reloading.reload().unwrap();
        assert_eq!(*reloading.current(), "third one");
    }
}
