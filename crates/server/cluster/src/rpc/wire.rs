//! A connection with TLS or without, and a guard that lives as long as the connection.

use super::cork::CorkedStream;
use futures::FutureExt;
use futures::future::BoxFuture;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::TlsStream;

pub enum Pipe {
    Plain(TcpStream),
    Tls(Box<TlsStream<TcpStream>>),
}

/// A connection, past its handshake.
pub struct Wire<G> {
    pub pipe: CorkedStream<Pipe>,
    /// Dropped with the connection.
    pub guard: G,
    /// Ends the connection when it resolves; `None` afterwards.
    cut: Option<BoxFuture<'static, ()>>,
}

impl<G> Wire<G> {
    pub fn new(pipe: Pipe, guard: G, cut: BoxFuture<'static, ()>) -> Wire<G> {
        Wire { pipe: CorkedStream::new(pipe), guard, cut: Some(cut) }
    }

    /// Returns true if the connection must end now. Wakes the task when that changes.
    fn is_cut(&mut self, cx: &mut Context<'_>) -> bool {
        self.cut.take_if(|cut| cut.poll_unpin(cx).is_ready());
        self.cut.is_none()
    }
}

macro_rules! on_pipe {
    ($pipe:expr, $stream:ident => $do:expr) => {
        match $pipe {
            Pipe::Plain(stream) => {
                let $stream = Pin::new(stream);
                $do
            }
            Pipe::Tls(stream) => {
                let $stream = Pin::new(stream.as_mut());
                $do
            }
        }
    };
}

impl AsyncRead for Pipe {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        on_pipe!(self.get_mut(), stream => stream.poll_read(cx, buf))
    }
}

impl AsyncWrite for Pipe {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        on_pipe!(self.get_mut(), stream => stream.poll_write(cx, buf))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        on_pipe!(self.get_mut(), stream => stream.poll_write_vectored(cx, bufs))
    }

    fn is_write_vectored(&self) -> bool {
        match self {
            Pipe::Plain(stream) => stream.is_write_vectored(),
            Pipe::Tls(stream) => stream.is_write_vectored(),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        on_pipe!(self.get_mut(), stream => stream.poll_flush(cx))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        on_pipe!(self.get_mut(), stream => stream.poll_shutdown(cx))
    }
}

impl<G: Unpin> AsyncRead for Wire<G> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let wire = self.get_mut();
        // An HTTP/2 connection always waits for something to read, so it notices this immediately.
        if wire.is_cut(cx) {
            return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
        }
        Pin::new(&mut wire.pipe).poll_read(cx, buf)
    }
}

impl<G: Unpin> AsyncWrite for Wire<G> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().pipe).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().pipe).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.pipe.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().pipe).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().pipe).poll_shutdown(cx)
    }
}
