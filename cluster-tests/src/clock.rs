//! Shifts the wall clock of one member: a small library, compiled here and loaded with `LD_PRELOAD`, adds an
//! offset from a file to the time.

use crate::failure::{Failure, IoContext, Outcome};
use std::path::{Path, PathBuf};
use std::process::Command;

const SOURCE: &str = include_str!("clock/offset.c");

#[derive(Clone, Debug)]
pub struct Clock {
    library: PathBuf,
    file: PathBuf,
}

impl Clock {
    /// Compiles the library into `directory`. Skips the scenario where there is no C compiler.
    pub fn build(directory: &Path) -> Outcome<Clock> {
        let source = directory.join("offset.c");
        let library = directory.join("offset.so");
        let file = directory.join("offset.bytes");
        std::fs::write(&source, SOURCE).trying("write the clock's source")?;

        let compiled =
            Command::new("cc").args(["-shared", "-fPIC", "-O1", "-o"]).arg(&library).arg(&source).output();
        let output = compiled.map_err(|error| {
            Failure::Skipped(format!("a jump of the clock needs a C compiler: cc: {error}"))
        })?;

        if !output.status.success() {
            return Err(Failure::broken(format!("cc: {}", String::from_utf8_lossy(&output.stderr).trim())));
        }

        let clock = Clock { library, file };
        clock.shift(0)?;
        Ok(clock)
    }

    /// Environment variables that give a process this clock.
    pub fn environment(&self) -> [(&'static str, &Path); 2] {
        [("LD_PRELOAD", &self.library), ("FARAD_CLOCK_FILE", &self.file)]
    }

    /// Sets the offset.
    pub fn shift(&self, seconds: i64) -> Outcome {
        // Written in place, because the process has the file mapped.
        let mut options = std::fs::OpenOptions::new();
        let mut file =
            options.create(true).write(true).truncate(false).open(&self.file).trying("open the clock")?;
        let nanoseconds = seconds.saturating_mul(1_000_000_000).to_ne_bytes();
        std::io::Write::write_all(&mut file, &nanoseconds).trying("shift the clock")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::{SystemTime, UNIX_EPOCH};

    fn seconds_of_a_process_with(clock: &Clock) -> i64 {
        let output = Command::new("date").arg("+%s").envs(clock.environment()).output().expect("date runs");
        String::from_utf8_lossy(&output.stdout).trim().parse().expect("seconds")
    }

    #[test]
    fn a_process_sees_the_shift_and_we_do_not() {
        let directory = tempfile::tempdir().expect("a directory");
        let clock = match Clock::build(directory.path()) {
            Err(Failure::Skipped(why)) => return test_support::skip(&why),
            other => other.expect("a clock"),
        };
        let now =
            || SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs().cast_signed();

        for shift in [0, 3600, -86_400, 0] {
            clock.shift(shift).expect("shifted");
            let off = seconds_of_a_process_with(&clock) - now();
            assert!((shift - 2..=shift + 2).contains(&off), "{off} instead of {shift}");
        }
    }
}
