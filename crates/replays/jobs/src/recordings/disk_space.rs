//! The disk space that recordings may take.

use limits::{Failure, transient};
use recording::RecordingDirectory;
use std::path::{Path, PathBuf};

/// Bytes that recordings leave free on their disk, which the server's own data may be on.
const FREE_MIN: u64 = 1 << 30;

/// Bytes written between two checks of the free disk space.
const CHECK_INTERVAL_BYTES: u64 = 16 << 20;

pub struct DiskQuota {
    path: PathBuf,
    /// The size limit for the new recording.
    left: u64,
    bytes_max: u64,
    /// The recording size at which the disk is checked next.
    next_check: u64,
}

impl DiskQuota {
    /// Fails if there is no space for a new recording.
    pub fn new(directory: &RecordingDirectory, path: &Path, bytes_max: u64) -> Result<DiskQuota, Failure> {
        let files = directory.list().map_err(Failure::transient)?;
        let used: u64 = files.iter().map(|file| file.bytes).sum();
        let left = if bytes_max == 0 { u64::MAX } else { bytes_max.saturating_sub(used) };
        let mut quota = DiskQuota { path: path.to_owned(), left, bytes_max, next_check: 0 };
        quota.check(0)?;
        Ok(quota)
    }

    /// Fails if a recording of this size is too large.
    pub fn check(&mut self, bytes: u64) -> Result<(), Failure> {
        if bytes >= self.left {
            return Err(transient!(
                "the recordings in {} have reached their limit of {} bytes: delete some, or raise [replay] size-max",
                self.path.display(),
                self.bytes_max
            ));
        }

        if bytes >= self.next_check {
            self.next_check = bytes + CHECK_INTERVAL_BYTES;
            let free = store::free_bytes(&self.path).map_err(Failure::transient)?;
            if free < FREE_MIN {
                return Err(transient!(
                    "the disk of {} has only {free} free bytes: free some space, or set [replay] dir to another disk",
                    self.path.display()
                ));
            }
        }
        Ok(())
    }
}
