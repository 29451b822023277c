//! What the kernel knows about the connection of a request.

use engine::{Arrival, Attempt, CLIENT_TIMEOUT_MIN};
use std::os::fd::{AsRawFd, RawFd};
use std::time::{Duration, Instant};

/// States of a connection, from `linux/tcp_states.h`.
const TCP_ESTABLISHED: u8 = 1;
const TCP_CLOSE_WAIT: u8 = 8;

/// A body up to this size fits into the socket's buffer, so it arrives even while nothing reads it.
const BUFFERED_BYTES_MAX: u64 = 32 << 10;

/// The TCP socket of a request. It is valid only while the request's handler runs, which the connection owns.
#[derive(Clone, Copy)]
pub struct Socket(RawFd);

impl Socket {
    pub fn of(stream: &impl AsRawFd) -> Socket {
        Socket(stream.as_raw_fd())
    }

    /// Call this before the body is read. Returns `None` for a client that has closed its side without waiting for the
    /// response: it will not retry.
    pub fn arrival(self, body_bytes: Option<u64>) -> Option<Arrival> {
        let read = Instant::now();
        let info = self.info()?;
        let ago = |millis: u32| read.checked_sub(Duration::from_millis(millis.into()));
        let received = ago(info.tcpi_last_data_recv)?;

        // A FIN carries the last acknowledgement. The kernel does not record the time of a reset.
        let is_closed = info.tcpi_state != TCP_ESTABLISHED;
        let closed = if info.tcpi_state == TCP_CLOSE_WAIT { ago(info.tcpi_last_ack_recv)? } else { read };
        if is_closed && closed < received + CLIENT_TIMEOUT_MIN {
            return None;
        }

        let is_buffered = body_bytes.is_some_and(|bytes| bytes <= BUFFERED_BYTES_MAX);
        let earliest = if is_buffered { received } else { ago(info.tcpi_last_data_sent)? };
        Some(Arrival { read, received, earliest, is_closed })
    }

    /// Ends an attempt according to whether its client gets the response. Call this just before the response is sent.
    pub fn conclude(self, attempt: Attempt) {
        if self.info().is_none_or(|info| info.tcpi_state == TCP_ESTABLISHED) {
            attempt.responded();
        }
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
