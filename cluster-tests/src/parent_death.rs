//! Makes the kernel end child processes when this process ends, however it ends.

use std::io::{Error, Result};
use std::os::unix::process::CommandExt;
use std::process::Command;

/// The kernel kills the process of the command when the thread that started it ends.
pub fn kill_with_parent(command: &mut Command) {
    // SAFETY: prctl is a plain system call, allowed between fork and exec; it touches no memory.
    unsafe { command.pre_exec(set_death_signal) };
}

fn set_death_signal() -> Result<()> {
    // SAFETY: a plain system call without pointers.
    match unsafe { libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL) } {
        0 => Ok(()),
        _ => Err(Error::last_os_error()),
    }
}
