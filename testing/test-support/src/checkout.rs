//! Locates the repository and its packages, for tests that read source files.

use std::fs;
use std::path::{Path, PathBuf};

/// The checkout, found from the working directory, which Cargo sets to the package under test. A compiled-in path would
/// be stale in a target directory that several checkouts share.
pub fn root() -> PathBuf {
    let start = std::env::current_dir().expect("the working directory exists");
    let found = start.ancestors().find(|dir| dir.join("testing/test-support/golden").is_dir());
    found
        .unwrap_or_else(|| panic!("run the tests inside the checkout, not in {}", start.display()))
        .to_owned()
}

/// The directories of all packages.
pub fn package_directories() -> Vec<PathBuf> {
    let root = root();
    let mut parents = entries(&root.join("crates"));
    parents.extend([root.join("testing"), root.join("tools"), root]);

    let candidates = parents.iter().flat_map(|parent| entries(parent));
    candidates.filter(|directory| directory.join("Cargo.toml").is_file()).collect()
}

/// The directory of a package, by its name without `farad-`.
pub fn package_directory(name: &str) -> PathBuf {
    let found = package_directories().into_iter().find(|directory| directory.ends_with(name));
    found.unwrap_or_else(|| panic!("there is no package {name}"))
}

/// The paths in a directory. Empty if it is not one.
pub fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten();
    entries.map(|entry| entry.expect("a readable directory").path()).collect()
}
