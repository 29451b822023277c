//! What the kernel knows about the connection of a request.

use engine::Arrival;
use std::os::fd::{AsRawFd, RawFd};
use std::time::{Duration, Instant};

/// The TCP socket of a request. It is valid only while the request's handler runs, which the connection owns.
#[derive(Clone, Copy)]
pub struct Socket(RawFd);

impl Socket {
    pub fn of(stream: &impl AsRawFd) -> Socket {
        Socket(stream.as_raw_fd())
    }

    /// Call this before the body is read.
    pub fn arrival(self) -> Option<Arrival> {
        let read = Instant::now();
        let info = self.info()?;
        let ago = |millis: u32| read.checked_sub(Duration::from_millis(millis.into()));
        Some(Arrival {
            read,
            received: ago(info.tcpi_last_data_recv)?,
            earliest: ago(info.tcpi_last_data_sent)?,
        })
    }

    fn info(self) -> Option<libc::tcp_info> {
        // SAFETY: the struct has only integers.
        let mut info: libc::tcp_info = unsafe { std::mem::zeroed() };
        let mut length = size_of_val(&info) as libc::socklen_t;

        // SAFETY: the kernel writes at most `length` bytes.
        let result = unsafe {
            libc::getsockopt(
                self.0,
                libc::IPPROTO_TCP,
                libc::TCP_INFO,
                (&raw mut info).cast(),
                &raw mut length,
            )
        };
        (result == 0).then_some(info)
    }
}
