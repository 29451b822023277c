//! What the kernel knows about the connection of a request.

use engine::{Arrival, Attempt};
use std::os::fd::{AsRawFd, BorrowedFd, OwnedFd, RawFd};
use std::time::{Duration, Instant};

/// States of a connection, from `linux/tcp_states.h`.
const TCP_ESTABLISHED: u8 = 1;
const TCP_CLOSE: u8 = 7;

/// A client that closes its side this long after its request has timed out, even if a proxy still reads the response.
const CLIENT_TIMEOUT_MILLIS_MIN: u32 = 1000;

/// Longest wait for a client that has closed its side to acknowledge or reset the response.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
const CLOSE_POLL_INTERVAL: Duration = Duration::from_millis(5);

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
            is_closed: info.tcpi_state != TCP_ESTABLISHED,
        })
    }

    /// Ends an attempt according to whether its client gets the response. Call this just before the response is sent.
    pub fn conclude(self, mut attempt: Attempt) {
        let closed = self.info().filter(|info| info.tcpi_state != TCP_ESTABLISHED);
        let Some(info) = closed else { return attempt.responded() };

        // The last acknowledgement came with the client's FIN.
        let waited_millis = info.tcpi_last_data_recv.saturating_sub(info.tcpi_last_ack_recv);
        if info.tcpi_state == TCP_CLOSE || waited_millis >= CLIENT_TIMEOUT_MILLIS_MIN {
            return drop(attempt);
        }

        // SAFETY: the socket is open while the handler runs.
        let borrowed = unsafe { BorrowedFd::borrow_raw(self.0) };
        let Ok(duplicate) = borrowed.try_clone_to_owned() else { return attempt.responded() };

        attempt.expect_retry();
        tokio::spawn(async move {
            if is_response_acknowledged(duplicate).await {
                attempt.responded();
            }
        });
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

/// Distinguishes a half-closed connection from a closed one, whose peer resets it instead of acknowledging the response.
async fn is_response_acknowledged(socket: OwnedFd) -> bool {
    let deadline = Instant::now() + CLOSE_TIMEOUT;
    let is_closing = || Socket::of(&socket).info().is_some_and(|info| info.tcpi_state != TCP_CLOSE);
    while is_closing() && Instant::now() < deadline {
        tokio::time::sleep(CLOSE_POLL_INTERVAL).await;
    }

    let mut unacknowledged: libc::c_int = 0;
    // SAFETY: the kernel writes one integer.
    let result = unsafe { libc::ioctl(socket.as_raw_fd(), libc::TIOCOUTQ, &raw mut unacknowledged) };

    // The FIN counts as one byte.
    result != 0 || unacknowledged <= 1
}
