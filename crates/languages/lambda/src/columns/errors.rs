//! Rows without a result, and the reasons.

use crate::error::EvalError;

/// Bounds the errors that are kept for each run; the rest are only counted.
const KEPT: usize = 8;

/// The failed rows of a run and the first few errors. A bad stream fails on every row, and nobody
/// reads all of the errors.
#[derive(Clone, Debug, Default)]
pub struct Errors {
    failed: Vec<bool>,
    count: usize,
    kept: Vec<(u32, EvalError)>,
}

impl Errors {
    pub fn new() -> Errors {
        Errors::default()
    }

    /// Prepares for the next run.
    pub fn clear(&mut self) {
        self.failed.clear();
        self.count = 0;
        self.kept.clear();
    }

    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    pub fn count(&self) -> usize {
        self.count
    }

    pub fn failed(&self, row: usize) -> bool {
        self.failed.get(row).copied().unwrap_or(false)
    }

    /// The first few failed rows with their errors. Never empty if a row failed.
    pub fn kept(&self) -> &[(u32, EvalError)] {
        &self.kept
    }

    /// Marks a row as failed. `error` is only called if the error is kept.
    pub fn record(&mut self, row: usize, error: impl FnOnce() -> EvalError) {
        if self.failed.len() <= row {
            self.failed.resize(row + 1, false);
        }
        if std::mem::replace(&mut self.failed[row], true) {
            return;
        }

        self.count += 1;
        if self.kept.len() < KEPT {
            self.kept.push((row as u32, error()));
        }
    }
}
