//! The exchange of messages with a running agent.

use crate::error::shortened;
use crate::process::Process;
use crate::{Error, Function, Init, frame, socket};
use bytes::BytesMut;
use prost::Message as _;
use proto::udf::response::Message;
use proto::udf::{KeepaliveRequest, Request, Response, request};
use std::future::pending;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at, sleep_until, timeout};

/// The time in a keepalive request that a node waits for. Agents respond to requests in order, and echo the time.
pub const MARK: i64 = -1;

/// Bytes per read or write.
const BUFFER_BYTES: usize = 64 << 10;
/// Bytes of data that an agent may send before it has responded to the initial requests.
const EARLY_BYTES_MAX: usize = 1 << 20;

type Reader = Box<dyn AsyncRead + Send + Unpin>;
type Writer = Box<dyn AsyncWrite + Send + Unpin>;

/// An encoded request, and its share of the queue's capacity.
pub type QueuedRequest = (Vec<u8>, OwnedSemaphorePermit);

/// Everything happens in [`Connection::receive`]: there is no task that could be left behind.
pub struct Connection {
    reader: Reader,
    /// `None` when the agent accepts no more input.
    writer: Option<Writer>,
    /// `None` if the agent listens on a socket.
    process: Option<Process>,
    incoming: BytesMut,
    outgoing: BytesMut,
    queue: mpsc::UnboundedReceiver<QueuedRequest>,
    /// The queue is closed and drained, so the agent is expected to exit.
    is_ending: bool,
    timeout: Duration,
    keepalive: Interval,
    /// The agent must have sent something by then.
    deadline: Option<Instant>,
}

impl Connection {
    pub async fn open(
        function: &Function,
        init: Option<&Init>,
        queue: mpsc::UnboundedReceiver<QueuedRequest>,
    ) -> Result<Connection, Error> {
        let (reader, writer, process): (Reader, Writer, _) = if function.socket.is_empty() {
            let (process, stdout, stdin) = Process::start(function, init)?;
            (Box::new(stdout), Box::new(stdin), Some(process))
        } else {
            let (reader, writer) = socket::connect(function).await?.into_split();
            (Box::new(reader), Box::new(writer), None)
        };

        let period = (function.timeout / 2).max(Duration::from_millis(1));
        let mut keepalive = interval_at(Instant::now() + period, period);
        keepalive.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Ok(Connection {
            reader,
            writer: Some(writer),
            process,
            incoming: BytesMut::with_capacity(BUFFER_BYTES),
            outgoing: BytesMut::new(),
            queue,
            is_ending: false,
            timeout: function.timeout,
            keepalive,
            deadline: None,
        })
    }

    /// Sends a request and waits for the response. Data that arrives earlier is put back for [`Self::receive`].
    pub async fn exchange(&mut self, request: request::Message) -> Result<Option<Message>, Error> {
        self.push(request);
        let mut early = BytesMut::new();
        let response = timeout(self.timeout, async {
            while early.len() <= EARLY_BYTES_MAX {
                match self.receive().await? {
                    Some(data @ (Message::Begin(_) | Message::Point(_) | Message::End(_))) => {
                        let data = Response { message: Some(data) };
                        early.extend_from_slice(&data.encode_length_delimited_to_vec());
                    }
                    response => return Ok(response),
                }
            }

            Err(Error::Protocol("it sends a lot of data, but no response to the initial requests".into()))
        });

        let response = match response.await {
            Ok(response) => response?,
            Err(_) => self.handle_timeout().await?,
        };
        early.unsplit(self.incoming.split());
        self.incoming = early;
        Ok(response)
    }

    /// Closes the queue. Input that is already queued is still sent.
    pub fn close(&mut self) {
        self.queue.close();
    }

    /// Waits for the next message other than a regular keepalive, and meanwhile sends the queued input. Returns `None`
    /// when the agent has exited because the queue was closed. No message is lost if the future is dropped.
    pub async fn receive(&mut self) -> Result<Option<Message>, Error> {
        // The agent is not to blame for a deadline that passed while its output was not being read.
        if !self.has_lost_input() {
            self.deadline.take_if(|deadline| *deadline <= Instant::now());
        }

        loop {
            if let Some(message) = frame::take(&mut self.incoming)? {
                if !self.has_lost_input() {
                    self.deadline = None;
                }
                match message {
                    Message::Keepalive(response) if response.time != MARK => continue,
                    Message::Error(error) => return Err(Error::Reported(shortened(error.error))),
                    message => return Ok(Some(message)),
                }
            }

            if self.is_ending && self.outgoing.is_empty() {
                self.close_input();
            }
            if self.writer.is_none() {
                self.deadline.get_or_insert_with(|| Instant::now() + 2 * self.timeout);
            }

            let is_open = self.writer.is_some();
            let has_capacity = !self.is_ending && self.outgoing.len() < BUFFER_BYTES;
            tokio::select! {
                read = self.reader.read_buf(&mut self.incoming) => if !matches!(read, Ok(1..)) {
                    return self.end().await;
                },
                written = write(&mut self.writer, &mut self.outgoing), if !self.outgoing.is_empty() => {
                    if !matches!(written, Ok(1..)) {
                        self.lose_input();
                    }
                }
                queued = self.queue.recv(), if is_open && has_capacity => match queued {
                    Some((request, _permit)) => self.outgoing.extend_from_slice(&request),
                    None => self.is_ending = true,
                },
                _ = self.keepalive.tick(), if is_open => self.push_keepalive(),
                () = sleep_until(self.deadline.unwrap_or_else(Instant::now)), if self.deadline.is_some() => {
                    return self.handle_timeout().await;
                }
            }
        }
    }

    /// The agent closed its input by itself. It may still send the reason.
    fn has_lost_input(&self) -> bool {
        self.writer.is_none() && !self.is_ending
    }

    /// Also resets the deadline, so that the agent has time to exit.
    fn close_input(&mut self) {
        if self.writer.take().is_some() {
            self.deadline = None;
        }
    }

    fn lose_input(&mut self) {
        self.close_input();
        self.is_ending = false;
        self.outgoing.clear();
        // Dropping the queue releases its permits, so that blocked senders wake up and fail.
        self.queue = mpsc::unbounded_channel().1;
    }

    fn push(&mut self, request: request::Message) {
        self.outgoing.extend_from_slice(&Request { message: Some(request) }.encode_length_delimited_to_vec());
    }

    fn push_keepalive(&mut self) {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        self.push(request::Message::Keepalive(KeepaliveRequest { time: now.as_nanos() as i64 }));
        self.deadline.get_or_insert_with(|| Instant::now() + self.timeout);
    }

    /// Determines why the agent has sent nothing for too long.
    async fn handle_timeout(&mut self) -> Result<Option<Message>, Error> {
        // A child of the process may hold its output open after it has exited.
        if self.process.as_mut().is_some_and(Process::has_ended) {
            return self.end().await;
        }
        let was_closed = self.is_ending && self.writer.is_none();
        Err(if was_closed { Error::Killed(2 * self.timeout) } else { Error::Silent(self.timeout) })
    }

    async fn end(&mut self) -> Result<Option<Message>, Error> {
        let (success, how) = match &mut self.process {
            Some(process) => process.end(self.timeout).await,
            None => (true, "it closed the connection".to_owned()),
        };
        if success && self.is_ending { Ok(None) } else { Err(Error::Ended(how)) }
    }
}

async fn write(writer: &mut Option<Writer>, bytes: &mut BytesMut) -> std::io::Result<usize> {
    match writer {
        Some(writer) => writer.write_buf(bytes).await,
        None => pending().await,
    }
}
