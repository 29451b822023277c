//! Data directories for engines that outlive the body of their test.

use std::cell::RefCell;
use std::path::PathBuf;
use tempfile::TempDir;

thread_local! {
    static DIRS: RefCell<Vec<TempDir>> = const { RefCell::new(Vec::new()) };
}

/// Creates a directory that is deleted when the test's thread ends, which is after its runtime has shut down.
///
/// Spawned tasks hold an engine until then, and an engine whose directory is gone retries its writes forever.
pub fn data_dir() -> PathBuf {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().to_owned();
    DIRS.with_borrow_mut(|dirs| dirs.push(dir));
    path
}
