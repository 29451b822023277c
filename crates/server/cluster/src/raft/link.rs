//! A stream of append requests to another member that stays open from one session of openraft to
//! the next. Heartbeats and probes are sessions of a single request, and opening a stream costs as
//! much.

use std::sync::Arc;

use bytes::Bytes;
use futures::StreamExt;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use crate::carrier::{Carrier, CarryError, Frames, MemberId, Topic};

/// Capacity of the send queue, in frames.
const SEND_QUEUE_MAX: usize = 16;

pub(crate) struct Link {
    pub sent: mpsc::Sender<Bytes>,
    /// Never locked. The mutex only makes the stream `Sync`.
    pub received: Mutex<Frames>,
}

/// Opens and keeps the stream to one member.
pub(crate) struct Dialer {
    carrier: Arc<dyn Carrier>,
    to: MemberId,
    topic: Topic,
    dialing: Option<PendingDial>,
    open: Option<Link>,
    next: u64,
}

/// A stream that is being opened. The attempt continues in the background, and is aborted when this is dropped.
struct PendingDial(JoinHandle<Result<Link, CarryError>>);

impl Drop for PendingDial {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Dialer {
    pub(crate) fn new(carrier: Arc<dyn Carrier>, to: MemberId, topic: Topic) -> Dialer {
        Dialer { carrier, to, topic, dialing: None, open: None, next: 0 }
    }

    /// A number for the next request, larger than all before.
    pub(crate) fn number(&mut self) -> u64 {
        self.next += 1;
        self.next
    }

    /// Returns the stream, and opens one if there is none.
    pub(crate) async fn link(&mut self) -> Result<&mut Link, CarryError> {
        if self.open.as_ref().is_some_and(|link| link.sent.is_closed()) {
            self.open = None;
        }
        if self.open.is_none() {
            self.open = Some(self.dial().await?);
        }
        self.open.as_mut().ok_or_else(|| refused("there is no stream"))
    }

    /// Returns the stream if one is open.
    pub(crate) fn current(&mut self) -> Option<&mut Link> {
        self.open.as_mut()
    }

    /// Closes the stream. The next session opens another one.
    pub(crate) fn close(&mut self) {
        self.open = None;
    }

    async fn dial(&mut self) -> Result<Link, CarryError> {
        let carrier = &self.carrier;
        let to = self.to;
        let topic = self.topic;
        let dialing = self.dialing.get_or_insert_with(|| {
            let (sent, waiting) = mpsc::channel(SEND_QUEUE_MAX);
            let frames = tokio_stream::wrappers::ReceiverStream::new(waiting).boxed();
            let stream = carrier.stream(to, topic, frames);
            PendingDial(tokio::spawn(async move {
                let received = Mutex::new(stream.await?);
                Ok(Link { sent, received })
            }))
        });
        let dialed = (&mut dialing.0).await;
        self.dialing = None;
        dialed.unwrap_or_else(|error| Err(refused(&error.to_string())))
    }
}

fn refused(why: &str) -> CarryError {
    CarryError::Refused(why.to_owned())
}
