//! A disk that is full: a member's data directory on a small file system in memory.

use crate::failure::{Failure, IoContext, Outcome};
use crate::isolation;
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::Command;

/// A small disk. It goes away with the scenario's mount namespace.
#[derive(Debug)]
pub struct Disk {
    filler: PathBuf,
}

/// Bytes of all files below a directory; files that come and go meanwhile may be missed.
pub fn bytes_below(directory: &Path) -> u64 {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    entries
        .map(|entry| match entry.metadata() {
            Ok(found) if found.is_dir() => bytes_below(&entry.path()),
            Ok(found) => found.len(),
            Err(_) => 0,
        })
        .sum()
}

impl Disk {
    /// Mounts one on a directory, which is created.
    pub fn mount(directory: &Path, megabytes: u32) -> Outcome<Disk> {
        isolation::require_inside("a full disk")?;
        std::fs::create_dir_all(directory).trying("make a directory for a small disk")?;
        let size = format!("size={megabytes}m");
        let mounted =
            Command::new("mount").args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(directory).output();
        let output = mounted.trying("run mount")?;
        if !output.status.success() {
            let why = String::from_utf8_lossy(&output.stderr).trim().to_owned();
            return Err(Failure::Skipped(format!("a full disk needs the right to mount: {why}")));
        }

        Ok(Disk { filler: directory.join("filler") })
    }

    /// Writes until nothing more fits, and returns the number of megabytes.
    pub fn fill(&self) -> Outcome<usize> {
        let mut file = std::fs::File::create(&self.filler).trying("create the file that fills the disk")?;
        let chunk = vec![0xa5; 64 << 10];
        let mut bytes = 0;
        loop {
            match file.write(&chunk) {
                Ok(written) => bytes += written,
                Err(error) if error.kind() == ErrorKind::StorageFull => return Ok(bytes >> 20),
                Err(error) => return Err(error).trying("fill the disk"),
            }
        }
    }

    pub fn free(&self) -> Outcome {
        std::fs::remove_file(&self.filler).trying("free the disk")
    }
}
