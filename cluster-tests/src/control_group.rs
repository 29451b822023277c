//! Limits memory with a control group of the kernel, as containers do.

use crate::failure::{Failure, Outcome};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

/// Directories in which the kernel shows control groups, with the name of a group's limit: version 1, version 2.
const KERNEL: [(&str, &str); 2] =
    [("/sys/fs/cgroup/memory", "memory.limit_in_bytes"), ("/sys/fs/cgroup", "memory.max")];

/// A control group with this process and all that it starts. Dropping it lets this process out.
#[derive(Debug)]
pub struct ControlGroup {
    directory: PathBuf,
}

impl ControlGroup {
    /// Puts this process into a group that may take so much memory. `name` must be new.
    pub fn enter(name: &OsStr, megabytes: u64) -> Outcome<ControlGroup> {
        let mut why = String::new();
        for (parent, limit) in KERNEL {
            let directory = Path::new(parent).join(name);
            match limited(&directory, limit, megabytes) {
                Ok(()) => return Ok(ControlGroup { directory }),
                Err(error) => why = error.to_string(),
            }
        }

        Err(Failure::Skipped(format!(
            "little memory needs a control group, which cannot be made here: {why}"
        )))
    }
}

fn limited(directory: &Path, limit: &str, megabytes: u64) -> std::io::Result<()> {
    std::fs::create_dir(directory)?;
    let entered = std::fs::write(directory.join(limit), (megabytes << 20).to_string())
        .and_then(|()| std::fs::write(directory.join("cgroup.procs"), "0"));
    if entered.is_err() {
        std::fs::remove_dir(directory)?;
    }
    entered
}

impl Drop for ControlGroup {
    fn drop(&mut self) {
        // The processes in it have ended. A group that stays is empty and takes nothing.
        let _ = std::fs::write(self.directory.with_file_name("cgroup.procs"), "0")
            .and_then(|()| std::fs::remove_dir(&self.directory));
    }
}
