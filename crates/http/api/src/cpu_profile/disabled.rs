//! A build without the feature `profiler` refuses to start a profile.

use super::CpuProfileError;
use bytes::Bytes;

pub enum CpuProfile {}

impl CpuProfile {
    pub fn start() -> Result<CpuProfile, CpuProfileError> {
        Err(CpuProfileError::Failed("this demo build has no profiler; use a release build".to_owned()))
    }

    pub fn finish(self) -> Result<Bytes, CpuProfileError> {
        match self {}
    }
}
