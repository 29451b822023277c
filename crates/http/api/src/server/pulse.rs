//! Finds connections that make no progress, so that they can be cut. It compares counters, because timers for
//! each read and each request would cost more than the request.

use crate::clients::header_memory::HeaderMemory;
use crate::settings::Timeouts;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::task::{Context, Poll};
use std::time::Instant;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf, Take};

/// Counters of one connection.
#[derive(Debug, Default)]
pub struct Pulse {
    read: AtomicU64,
    written: AtomicU64,
    /// Writes that wait for the client to read: 0 or 1.
    stuck: AtomicU64,
    /// Requests that have begun.
    begun: AtomicU64,
    /// Requests that have ended.
    ended: AtomicU64,
    /// `read` when the last request ended.
    read_at_end: AtomicU64,
    /// There was no memory for the headers of a request.
    refused: AtomicBool,
}

impl Pulse {
    /// Counts a request as running until the guard is dropped.
    pub fn request(self: &Arc<Pulse>) -> RequestGuard {
        self.begun.fetch_add(1, Relaxed);
        RequestGuard(self.clone())
    }

    pub fn is_refused(&self) -> bool {
        self.refused.load(Relaxed)
    }
}

pub struct RequestGuard(Arc<Pulse>);

impl Drop for RequestGuard {
    fn drop(&mut self) {
        self.0.read_at_end.store(self.0.read.load(Relaxed), Relaxed);
        self.0.ended.fetch_add(1, Relaxed);
    }
}

/// What a connection is waiting for. A change of the number means progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The server is producing the response.
    Serving,
    /// The client must read more of the response. Has the number of bytes written.
    Unread(u64),
    /// The client must send the rest of the request headers. Has the number of finished requests.
    Headers(u64),
    /// The client may send another request. Has the number of finished requests.
    Idle(u64),
}

/// Watches a connection through its counters.
pub struct Watch {
    timeouts: Timeouts,
    phase: Phase,
    since: Instant,
}

impl Watch {
    pub fn new(timeouts: Timeouts, now: Instant) -> Watch {
        Watch { timeouts, phase: Phase::Headers(0), since: now }
    }

    /// Compares the counters with the last check. Returns the reason if the connection must be closed.
    pub fn check(&mut self, pulse: &Pulse, now: Instant) -> Option<&'static str> {
        let phase = phase(pulse);
        if phase != self.phase {
            self.phase = phase;
            self.since = now;
            return None;
        }

        let (limit, why) = match phase {
            Phase::Serving => return None,
            Phase::Unread(_) => (self.timeouts.unread_response, "the client is not reading the response"),
            Phase::Headers(_) => (self.timeouts.request_headers, "the client does not finish its request"),
            Phase::Idle(_) => (self.timeouts.idle, "idle"),
        };
        (now.duration_since(self.since) >= limit).then_some(why)
    }

    /// True if the client has read nothing of its response since the previous check.
    pub fn is_unread(&self, now: Instant) -> bool {
        matches!(self.phase, Phase::Unread(_)) && now > self.since
    }
}

fn phase(pulse: &Pulse) -> Phase {
    let ended = pulse.ended.load(Relaxed);
    if pulse.stuck.load(Relaxed) > 0 {
        Phase::Unread(pulse.written.load(Relaxed))
    } else if pulse.begun.load(Relaxed) > ended {
        Phase::Serving
    } else if ended == 0 || pulse.read.load(Relaxed) > pulse.read_at_end.load(Relaxed) {
        Phase::Headers(ended)
    } else {
        Phase::Idle(ended)
    }
}

/// A stream that counts its traffic, and reads no more of the request headers than there is memory for. It frees that
/// memory before the client can see a refusal or the end of the connection, so that a retry finds it available.
pub struct MeteredStream<S> {
    stream: Take<S>,
    pulse: Arc<Pulse>,
    header_memory: HeaderMemory,
}

impl<S: AsyncRead> MeteredStream<S> {
    pub fn new(stream: S, pulse: Arc<Pulse>, header_memory: HeaderMemory) -> MeteredStream<S> {
        MeteredStream { stream: stream.take(0), pulse, header_memory }
    }
}

impl<S> Drop for MeteredStream<S> {
    fn drop(&mut self) {
        self.header_memory.release();
    }
}

impl<S> MeteredStream<S> {
    fn wrote(&self, result: &Poll<io::Result<usize>>) {
        match result {
            Poll::Ready(Ok(bytes)) => {
                self.pulse.written.fetch_add(*bytes as u64, Relaxed);
                self.pulse.stuck.store(0, Relaxed);
            }
            Poll::Ready(Err(_)) => {}
            Poll::Pending => self.pulse.stuck.store(1, Relaxed),
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for MeteredStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let MeteredStream { stream, pulse, header_memory } = &mut *self;
        if pulse.is_refused() {
            // The rest of the request is discarded, which needs no memory.
            return Pin::new(stream.get_mut()).poll_read(cx, buf);
        }

        let before = buf.filled().len();
        let wanted = buf.remaining();
        let allowed = header_memory.allowance(wanted);
        if allowed == 0 && wanted > 0 {
            pulse.refused.store(true, Relaxed);
            header_memory.release();
            return Poll::Ready(Err(io::ErrorKind::OutOfMemory.into()));
        }

        stream.set_limit(allowed as u64);
        let result = Pin::new(stream).poll_read(cx, buf);
        let read = buf.filled().len() - before;
        header_memory.add(read);
        pulse.read.fetch_add(read as u64, Relaxed);
        result
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for MeteredStream<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let result = Pin::new(self.stream.get_mut()).poll_write(cx, buf);
        self.wrote(&result);
        result
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let result = Pin::new(self.stream.get_mut()).poll_write_vectored(cx, bufs);
        self.wrote(&result);
        result
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.get_ref().is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(self.stream.get_mut()).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.header_memory.release();
        Pin::new(self.stream.get_mut()).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use limits::budget::MemoryBudget;
    use std::time::Duration;
    use tokio::io::AsyncWriteExt;

    fn after(start: Instant, seconds: u64) -> Instant {
        start + Duration::from_secs(seconds)
    }

    const HEADERS_TIMEOUT: Duration = Duration::from_secs(30);
    const IDLE: u64 = 360;
    const UNREAD: u64 = 60;

    #[tokio::test]
    async fn memory_is_free_before_the_client_sees_the_end() {
        const BUDGET: usize = 32 << 10;

        for ending in ["refusal", "shutdown", "drop"] {
            let budget = MemoryBudget::new(BUDGET as u64);
            let is_free = || budget.reserve().grow(BUDGET);

            // The connection's service holds a clone, which outlives the stream.
            let header_memory = HeaderMemory::new(&budget, &MemoryBudget::new(1 << 20));
            let request = io::Cursor::new(vec![0_u8; 2 * BUDGET]);
            let mut stream = MeteredStream::new(request, Arc::default(), header_memory.clone());
            stream.read_exact(&mut vec![0; BUDGET]).await.expect("within the budget");
            assert!(!is_free());

            match ending {
                "refusal" => {
                    stream.read_to_end(&mut Vec::new()).await.expect_err("beyond the budget");
                    stream.read_to_end(&mut Vec::new()).await.expect("the rest is discarded");
                }
                "shutdown" => stream.shutdown().await.expect("shut down"),
                _ => drop(stream),
            }

            assert!(is_free(), "after a {ending}");
        }
    }

    #[test]
    fn trickling_headers_time_out() {
        let pulse = Arc::new(Pulse::default());
        let start = Instant::now();
        let mut watch = Watch::new(Timeouts::default(), start);
        for part in 0..10 {
            pulse.read.fetch_add(1, Relaxed);
            assert_eq!(watch.check(&pulse, start + HEADERS_TIMEOUT * part / 10), None);
        }
        assert!(watch.check(&pulse, start + HEADERS_TIMEOUT).is_some());
    }

    #[test]
    fn a_request_may_take_its_time() {
        let pulse = Arc::new(Pulse::default());
        let start = Instant::now();
        let mut watch = Watch::new(Timeouts::default(), start);
        let request = pulse.request();
        assert_eq!(watch.check(&pulse, after(start, 1)), None);
        assert_eq!(watch.check(&pulse, after(start, 10_000)), None);

        drop(request);
        assert_eq!(watch.check(&pulse, after(start, 10_001)), None);
        assert_eq!(watch.check(&pulse, after(start, 10_000 + IDLE)), None);
        assert_eq!(watch.check(&pulse, after(start, 10_001 + IDLE)), Some("idle"));
    }

    #[test]
    fn requests_one_after_the_other_are_not_idle() {
        let pulse = Arc::new(Pulse::default());
        let start = Instant::now();
        let mut watch = Watch::new(Timeouts::default(), start);
        for second in 0..1000 {
            drop(pulse.request());
            assert_eq!(watch.check(&pulse, after(start, second)), None);
        }
    }

    #[test]
    fn an_unread_response_times_out() {
        let pulse = Arc::new(Pulse::default());
        let start = Instant::now();
        let mut watch = Watch::new(Timeouts::default(), start);
        let _running = pulse.request();
        pulse.stuck.store(1, Relaxed);
        assert_eq!(watch.check(&pulse, after(start, 1)), None);
        assert!(!watch.is_unread(after(start, 1)));
        assert_eq!(watch.check(&pulse, after(start, 2)), None);
        assert!(watch.is_unread(after(start, 2)));

        pulse.written.fetch_add(1, Relaxed);
        assert_eq!(watch.check(&pulse, after(start, 50)), None);
        assert!(!watch.is_unread(after(start, 50)));
        assert_eq!(watch.check(&pulse, after(start, 49 + UNREAD)), None);
        assert!(watch.check(&pulse, after(start, 50 + UNREAD)).is_some());
    }
}
