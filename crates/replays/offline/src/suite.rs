//! Rule tests: files that give a script input and specify its expected behavior.

mod align;
mod cause;
mod coverage;
mod file;
mod junit;
mod test;
mod update;
mod yaml;

pub use align::Row;
pub use cause::busiest;
pub use coverage::Coverage;
pub use file::{Case, Suite};
pub use junit::junit;
pub use test::{List, Outcome};

use std::path::{Path, PathBuf};

/// An error in a test file. None of its tests is run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{path}{}: {why}", place(*row, *column))]
pub struct TestFileError {
    pub path: String,
    /// Counted from 1. 0 if the whole file is meant.
    pub row: usize,
    pub column: usize,
    pub why: String,
}

fn place(row: usize, column: usize) -> String {
    match (row, column) {
        (0, _) => String::new(),
        (row, 0) => format!(":{row}"),
        (row, column) => format!(":{row}:{column}"),
    }
}

/// The endings of test files. `cpu_test.yaml` tests `cpu.tick`.
const ENDINGS: [&str; 2] = ["_test.yaml", "_test.yml"];

/// Finds the test files in directories, recursively and sorted by name. A path to a file is accepted whatever its name.
pub fn find(paths: &[PathBuf]) -> Result<Vec<PathBuf>, String> {
    let mut found = Vec::new();
    for path in paths {
        if path.is_dir() {
            found.extend(
                files::find(path, is_test).map_err(|error| format!("cannot read the directory {error}"))?,
            )
        } else {
            found.push(path.clone())
        }
    }
    Ok(found)
}

fn is_test(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
    ENDINGS.iter().any(|ending| name.ends_with(ending))
}
