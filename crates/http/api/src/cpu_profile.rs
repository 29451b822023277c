//! CPU profiles of this process, in the format of `go tool pprof`.

#[cfg(not(feature = "profiler"))]
mod disabled;
#[cfg(feature = "profiler")]
mod sampler;

#[cfg(not(feature = "profiler"))]
pub use disabled::CpuProfile;
#[cfg(feature = "profiler")]
pub use sampler::CpuProfile;

#[derive(Debug, thiserror::Error)]
pub enum CpuProfileError {
    #[error("another profile is being recorded, over HTTP or by -cpuprofile: wait until it is done")]
    Busy,
    #[error("there is not enough memory to resolve function names: profile a server that has more")]
    Memory,
    #[error("cannot record a profile: {0}")]
    Failed(String),
}
