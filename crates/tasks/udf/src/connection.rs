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

/// Time of a keepalive request that a node waits for. Agents answer requests in order, and send the time back.
pub const MARK: i64 = -1;

/// Bytes that are read or written at once.
const BUFFER_BYTES: usize = 64 << 10;
/// Bytes of data that an agent may send before it has answered the first requests.
const EARLY_BYTES_MAX: usize = 1 << 20;

type Reader = Box<dyn AsyncRead + Send + Unpin>;
type Writer = Box<dyn AsyncWrite + Send + Unpin>;

/// An encoded request, and the room that it takes in the queue.
pub type Queued = (Vec<u8>, OwnedSemaphorePermit);

/// Everything happens in [`Connection::receive`]: there is no task that could be left behind.
pub struct Connection {
    reader: Reader,
    /// `None` when the agent takes no more input.
    writer: Option<Writer>,
    /// `None` if the agent listens on a socket.
    process: Option<Process>,
    incoming: BytesMut,
    outgoing: BytesMut,
    queue: mpsc::UnboundedReceiver<Queued>,
    /// The queue is over, so the agent is expected to end.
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
        queue: mpsc::UnboundedReceiver<Queued>,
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

    /// Sends a request and waits for the answer. Data that comes before the answer will be received again.
    pub async fn ask(&mut self, request: request::Message) -> Result<Option<Message>, Error> {
        self.push(request);
        let mut early = BytesMut::new();
        let answer = timeout(self.timeout, async {
            while early.len() <= EARLY_BYTES_MAX {
                match self.receive().await? {
                    Some(data @ (Message::Begin(_) | Message::Point(_) | Message::End(_))) => {
                        let data = Response { message: Some(data) };
                        early.extend_from_slice(&data.encode_length_delimited_to_vec());
                    }
                    answer => return Ok(answer),
                }
            }

            Err(Error::Protocol("it sends a lot of data, but no response to the initial requests".into()))
        });

        let answer = match answer.await {
            Ok(answer) => answer?,
            Err(_) => self.give_up().await?,
        };
        early.unsplit(self.incoming.split());
        self.incoming = early;
        Ok(answer)
    }

    /// Takes no more input from the queue than is already there.
    pub fn close(&mut self) {
        self.queue.close();
    }

    /// Waits for the next message but regular keepalives, and meanwhile sends what is queued. Returns `None` when the agent
    /// has ended because the queue was over. No message is lost if the future is dropped.
    pub async fn receive(&mut self) -> Result<Option<Message>, Error> {
        // A deadline that passed while nobody was waiting here says nothing about the agent.
        if !self.is_deaf() {
            self.deadline.take_if(|deadline| *deadline <= Instant::now());
        }

        loop {
            if let Some(message) = frame::take(&mut self.incoming)? {
                if !self.is_deaf() {
                    self.deadline = None;
                }
                match message {
                    Message::Keepalive(answer) if answer.time != MARK => continue,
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
            let has_room = !self.is_ending && self.outgoing.len() < BUFFER_BYTES;
            tokio::select! {
                read = self.reader.read_buf(&mut self.incoming) => if !matches!(read, Ok(1..)) {
                    return self.end().await;
                },
                written = write(&mut self.writer, &mut self.outgoing), if !self.outgoing.is_empty() => {
                    if !matches!(written, Ok(1..)) {
                        self.lose_input();
                    }
                }
                queued = self.queue.recv(), if is_open && has_room => match queued {
                    Some((request, _room)) => self.outgoing.extend_from_slice(&request),
                    None => self.is_ending = true,
                },
                _ = self.keepalive.tick(), if is_open => self.push_keepalive(),
                () = sleep_until(self.deadline.unwrap_or_else(Instant::now)), if self.deadline.is_some() => {
                    return self.give_up().await;
                }
            }
        }
    }

    /// The agent closed its input by itself. It may still send the reason.
    fn is_deaf(&self) -> bool {
        self.writer.is_none() && !self.is_ending
    }

    /// Gives the agent new time to end.
    fn close_input(&mut self) {
        if self.writer.take().is_some() {
            self.deadline = None;
        }
    }

    fn lose_input(&mut self) {
        self.close_input();
        self.is_ending = false;
        self.outgoing.clear();
        // Whoever waits for room in the queue learns that there is none.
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

    /// Tells why the agent has sent nothing for too long.
    async fn give_up(&mut self) -> Result<Option<Message>, Error> {
        // What a process started may hold its output open.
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
