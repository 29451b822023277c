//! Records CPU profiles with `pprof`.

use super::CpuProfileError;
use crate::reply::gzip;
use bytes::Bytes;
use pprof::protos::Message;
use pprof::{ProfilerGuard, ProfilerGuardBuilder};

/// Samples per second of CPU time. It is not 100, to avoid sampling in lockstep with periodic work.
const FREQUENCY: i32 = 99;

/// Resolving function names needs memory of about this many times the size of the executable.
const NAMES_FACTOR: u64 = 4;

/// Libraries in which a thread may hold a lock that walking its stack needs.
const LOCKING: [&str; 4] = ["libc", "libgcc", "pthread", "vdso"];

impl From<pprof::Error> for CpuProfileError {
    fn from(error: pprof::Error) -> Self {
        match error {
            pprof::Error::Running => CpuProfileError::Busy,
            error => CpuProfileError::Failed(error.to_string()),
        }
    }
}

/// Samples the stacks of all threads while it exists. Its samples take memory until then.
pub struct CpuProfile(ProfilerGuard<'static>);

impl CpuProfile {
    pub fn start() -> Result<CpuProfile, CpuProfileError> {
        let program = std::fs::metadata("/proc/self/exe").map_or(0, |program| program.len());
        if limits::process::memory_bytes().is_some_and(|all| program * NAMES_FACTOR > all) {
            return Err(CpuProfileError::Memory);
        }
        let profiler = ProfilerGuardBuilder::default().frequency(FREQUENCY).blocklist(&LOCKING);
        Ok(CpuProfile(profiler.build()?))
    }

    /// The compressed profile.
    pub fn finish(self) -> Result<Bytes, CpuProfileError> {
        let profile = self.0.report().build()?.pprof()?;
        let profile = profile.write_to_bytes();
        let profile = profile.map_err(|error| CpuProfileError::Failed(error.to_string()))?;
        Ok(gzip::compress(&profile).unwrap_or_default())
    }
}
