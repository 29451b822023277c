//! Recordings that `make.py` made.

use std::path::{Path, PathBuf};

pub fn bytes(name: &str) -> Vec<u8> {
    let path = format!("{}/tests/files/{name}.hex", env!("CARGO_MANIFEST_DIR"));
    let digits: String = std::fs::read_to_string(path).unwrap().split_whitespace().collect();
    (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap()).collect()
}

/// Writes the recording `name` to the directory.
#[allow(dead_code, reason = "not every test program needs it")]
pub fn write(name: &str, directory: &Path) -> PathBuf {
    let path = directory.join(name);
    std::fs::write(&path, bytes(name)).unwrap();
    path
}
