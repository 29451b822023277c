//! Finds connections that make no progress, so that they can be cut. It compares counters, because timers for
//! each read and each request would cost more than the request.

use crate::clients::heads::HeadMemory;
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
    /// There was no memory for the head of a request.
    refused: AtomicBool,
}

impl Pulse {
    /// Counts a request as running until the guard is dropped.
    pub fn request(self: &Arc<Pulse>) -> InRequest {
        self.begun.fetch_add(1, Relaxed);
        InRequest(self.clone())
    }

    pub fn is_refused(&self) -> bool {
        self.refused.load(Relaxed)
    }
}

pub struct InRequest(Arc<Pulse>);

impl Drop for InRequest {
    fn drop(&mut self) {
        self.0.read_at_end.store(self.0.read.load(Relaxed), Relaxed);
        self.0.ended.fetch_add(1, Relaxed);
    }
}

/// The next event on a connection. A number that changes means progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Waits {
    /// The server finishes the answer.
    Served,
    /// The client reads more of the answer, of which so many bytes are written.
    Unread(u64),
    /// The client sends the rest of a request's head, after so many requests.
    Head(u64),
    /// The client sends another request, after so many.
    Idle(u64),
}

/// Watches a connection through its counters.
pub struct Watch {
    timeouts: Timeouts,
    waits: Waits,
    since: Instant,
}

impl Watch {
    pub fn new(timeouts: Timeouts, now: Instant) -> Watch {
        Watch { timeouts, waits: Waits::Head(0), since: now }
    }

    /// Compares the counters with the last look. Returns the reason when the connection must be cut.
    pub fn look(&mut self, pulse: &Pulse, now: Instant) -> Option<&'static str> {
        let waits = waits(pulse);
        if waits != self.waits {
            (self.waits, self.since) = (waits, now);
            return None;
        }

        let (limit, why) = match waits {
            Waits::Served => return None,
            Waits::Unread(_) => (self.timeouts.unread_response, "the client is not reading the response"),
            Waits::Head(_) => (self.timeouts.request_headers, "the client does not finish its request"),
            Waits::Idle(_) => (self.timeouts.idle, "idle"),
        };
        (now.duration_since(self.since) >= limit).then_some(why)
    }

    /// True if the client has read nothing of its answer since the look before this one.
    pub fn is_unread(&self, now: Instant) -> bool {
        matches!(self.waits, Waits::Unread(_)) && now > self.since
    }
}

fn waits(pulse: &Pulse) -> Waits {
    let ended = pulse.ended.load(Relaxed);
    if pulse.stuck.load(Relaxed) > 0 {
        Waits::Unread(pulse.written.load(Relaxed))
    } else if pulse.begun.load(Relaxed) > ended {
        Waits::Served
    } else if ended == 0 || pulse.read.load(Relaxed) > pulse.read_at_end.load(Relaxed) {
        Waits::Head(ended)
    } else {
        Waits::Idle(ended)
    }
}

/// A stream that counts its traffic, and reads no more of the heads of requests than there is memory for. It frees that
/// memory before the client can see a refusal or the end of the connection, so that a retry finds it available.
pub struct Watched<S> {
    stream: Take<S>,
    pulse: Arc<Pulse>,
    heads: HeadMemory,
}

impl<S: AsyncRead> Watched<S> {
    pub fn new(stream: S, pulse: Arc<Pulse>, heads: HeadMemory) -> Watched<S> {
        Watched { stream: stream.take(0), pulse, heads }
    }
}

impl<S> Drop for Watched<S> {
    fn drop(&mut self) {
        self.heads.release();
    }
}

impl<S> Watched<S> {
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

impl<S: AsyncRead + Unpin> AsyncRead for Watched<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Watched { stream, pulse, heads } = &mut *self;
        if pulse.is_refused() {
            // The rest of the request is discarded, which needs no memory.
            return Pin::new(stream.get_mut()).poll_read(cx, buf);
        }

        let before = buf.filled().len();
        let wanted = buf.remaining();
        let room = heads.room(wanted);
        if room == 0 && wanted > 0 {
            pulse.refused.store(true, Relaxed);
            heads.release();
            return Poll::Ready(Err(io::ErrorKind::OutOfMemory.into()));
        }

        stream.set_limit(room as u64);
        let result = Pin::new(stream).poll_read(cx, buf);
        let read = buf.filled().len() - before;
        heads.add(read);
        pulse.read.fetch_add(read as u64, Relaxed);
        result
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Watched<S> {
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
        self.heads.release();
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

    const HEAD_MAX: Duration = Duration::from_secs(30);
    const IDLE: u64 = 180;
    const UNREAD: u64 = 60;

    #[tokio::test]
    async fn memory_is_free_before_the_client_sees_the_end() {
        const BUDGET: usize = 32 << 10;

        for ending in ["refusal", "shutdown", "drop"] {
            let budget = MemoryBudget::new(BUDGET as u64);
            let is_free = || budget.reserve().grow(BUDGET);

            // The connection's service holds a clone, which outlives the stream.
            let heads = HeadMemory::new(&budget, &MemoryBudget::new(1 << 20));
            let request = io::Cursor::new(vec![0_u8; 2 * BUDGET]);
            let mut stream = Watched::new(request, Arc::default(), heads.clone());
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
    fn a_head_that_trickles_is_cut() {
        let pulse = Arc::new(Pulse::default());
        let start = Instant::now();
        let mut watch = Watch::new(Timeouts::default(), start);
        for part in 0..10 {
            pulse.read.fetch_add(1, Relaxed);
            assert_eq!(watch.look(&pulse, start + HEAD_MAX * part / 10), None);
        }
        assert!(watch.look(&pulse, start + HEAD_MAX).is_some());
    }

    #[test]
    fn a_request_may_take_its_time() {
        let pulse = Arc::new(Pulse::default());
        let start = Instant::now();
        let mut watch = Watch::new(Timeouts::default(), start);
        let request = pulse.request();
        assert_eq!(watch.look(&pulse, after(start, 1)), None);
        assert_eq!(watch.look(&pulse, after(start, 10_000)), None);

        drop(request);
        assert_eq!(watch.look(&pulse, after(start, 10_001)), None);
        assert_eq!(watch.look(&pulse, after(start, 10_000 + IDLE)), None);
        assert_eq!(watch.look(&pulse, after(start, 10_001 + IDLE)), Some("idle"));
    }

    #[test]
    fn requests_one_after_the_other_are_not_idle() {
        let pulse = Arc::new(Pulse::default());
        let start = Instant::now();
        let mut watch = Watch::new(Timeouts::default(), start);
        for second in 0..1000 {
            drop(pulse.request());
            assert_eq!(watch.look(&pulse, after(start, second)), None);
        }
    }

    #[test]
    fn an_answer_that_is_not_read_is_cut() {
        let pulse = Arc::new(Pulse::default());
        let start = Instant::now();
        let mut watch = Watch::new(Timeouts::default(), start);
        let _running = pulse.request();
        pulse.stuck.store(1, Relaxed);
        assert_eq!(watch.look(&pulse, after(start, 1)), None);
        assert!(!watch.is_unread(after(start, 1)));
        assert_eq!(watch.look(&pulse, after(start, 2)), None);
        assert!(watch.is_unread(after(start, 2)));

        pulse.written.fetch_add(1, Relaxed);
        assert_eq!(watch.look(&pulse, after(start, 50)), None);
        assert!(!watch.is_unread(after(start, 50)));
        assert_eq!(watch.look(&pulse, after(start, 49 + UNREAD)), None);
        assert!(watch.look(&pulse, after(start, 50 + UNREAD)).is_some());
    }
}
