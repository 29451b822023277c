//! Collects the small writes to a connection until the thread has no other work, so that the messages of all shards to one
//! member share a system call and a packet.
//!
//! HTTP/2 flushes after every large frame, so a flush only schedules the write. It is made when the connection next reads,
//! which HTTP/2 does whenever it is woken.

use futures::task::AtomicWaker;
use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::task::{Context, Poll, Wake, Waker, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Beyond this, copying costs more than a system call.
const BYTES_MAX: usize = 32 << 10;

pub struct CorkedStream<T> {
    pub inner: T,
    unsent: Vec<u8>,
    /// Set from a flush until its bytes are sent.
    scheduled: Option<Arc<Turn>>,
}

/// Becomes due when the other tasks of the thread have run.
#[derive(Default)]
struct Turn {
    is_due: AtomicBool,
    connection: AtomicWaker,
}

impl Wake for Turn {
    fn wake(self: Arc<Turn>) {
        self.is_due.store(true, SeqCst);
        self.connection.wake();
    }
}

impl<T: AsyncWrite + Unpin> CorkedStream<T> {
    pub fn new(inner: T) -> CorkedStream<T> {
        CorkedStream { inner, unsent: Vec::new(), scheduled: None }
    }

    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.unsent.is_empty() {
            match ready!(Pin::new(&mut self.inner).poll_write(cx, &self.unsent))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                sent => drop(self.unsent.drain(..sent)),
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl<T: AsyncRead + AsyncWrite + Unpin> AsyncRead for CorkedStream<T> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.scheduled.as_ref().is_some_and(|turn| turn.is_due.load(SeqCst))
            && this.poll_send(cx)?.is_ready()
            && Pin::new(&mut this.inner).poll_flush(cx)?.is_ready()
        {
            this.scheduled = None;
        }
        Pin::new(&mut this.inner).poll_read(cx, buf)
    }
}

impl<T: AsyncWrite + Unpin> AsyncWrite for CorkedStream<T> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(buf)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let bytes = bufs.iter().map(|buf| buf.len()).sum();
        if this.unsent.len() + bytes > BYTES_MAX {
            ready!(this.poll_send(cx))?;
        }
        if bytes > BYTES_MAX {
            return Pin::new(&mut this.inner).poll_write_vectored(cx, bufs);
        }

        for buf in bufs.iter() {
            this.unsent.extend_from_slice(buf);
        }
        Poll::Ready(Ok(bytes))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.unsent.is_empty() {
            return Pin::new(&mut this.inner).poll_flush(cx);
        }

        if this.scheduled.is_none() {
            let turn = this.scheduled.insert(Arc::default());
            turn.connection.register(cx.waker());
            // Tokio wakes a task that has yielded only after it has run the others and polled for input.
            let _ = pin!(tokio::task::yield_now()).poll(&mut Context::from_waker(&Waker::from(turn.clone())));
        }
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        ready!(this.poll_send(cx))?;
        Pin::new(&mut this.inner).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    #[tokio::test]
    async fn small_writes_wait_for_the_next_turn_and_all_arrive_in_order_through_a_narrow_pipe() {
        let (near, mut far) = duplex(100);
        let mut corked = CorkedStream::new(near);
        let large = vec![7; BYTES_MAX + 1];
        for small in [b"ab", b"cd"] {
            corked.write_all(small).await.unwrap();
            corked.flush().await.unwrap();
        }

        assert!(far.read_u8().now_or_never().is_none());
        let expected = [b"abcd", &large[..], &large[..1000]].concat();
        let mut received = vec![0; expected.len()];
        let send = async {
            for bytes in [&large[..], &large[..1000]] {
                corked.write_all(bytes).await.unwrap();
                corked.flush().await.unwrap();
            }
            corked.read_u8().await
        };

        tokio::select! {
            _ = send => panic!("nothing is sent back"),
            read = far.read_exact(&mut received) => drop(read.unwrap()),
        }
        assert_eq!(received, expected);
    }
}
