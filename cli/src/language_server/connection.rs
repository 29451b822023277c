//! Messages of the Language Server Protocol. They are read ahead, so that a request can be cancelled before its turn.

use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Error, ErrorKind, Read, Write};
use std::sync::mpsc::{Receiver, sync_channel};

use serde::Deserialize;
use serde_json::{Value, json};

/// Large enough for a message with the longest script.
const MESSAGE_BYTES_MAX: u64 = 16 << 20;

/// Bytes of the lines before a message.
const HEADER_BYTES_MAX: u64 = 4 << 10;

/// Messages that are read ahead.
const AHEAD_MAX: usize = 16;

/// Error codes of the protocol.
pub mod codes {
    pub const PARSE_ERROR: i32 = -32700;
    pub const INVALID_REQUEST: i32 = -32600;
    pub const METHOD_NOT_FOUND: i32 = -32601;
    pub const INVALID_PARAMS: i32 = -32602;
    pub const NOT_INITIALIZED: i32 = -32002;
    pub const CANCELLED: i32 = -32800;
}

/// The result of a request, or an error code with its reason.
pub type Response = Result<Value, (i32, String)>;

#[derive(Debug, Deserialize)]
pub struct Message {
    /// `None` for a notification.
    #[serde(default)]
    pub id: Option<Value>,
    /// Empty for the response to a request.
    #[serde(default)]
    pub method: String,
    #[serde(default)]
    pub params: Value,
}

pub struct Connection<'o> {
    messages: Receiver<io::Result<Vec<u8>>>,
    queue: VecDeque<Message>,
    output: &'o mut dyn Write,
}

impl<'o> Connection<'o> {
    pub fn new(input: impl Read + Send + 'static, output: &'o mut dyn Write) -> Connection<'o> {
        let (sender, messages) = sync_channel(AHEAD_MAX);
        std::thread::spawn(move || {
            let mut input = BufReader::new(input);
            while let Some(content) = read(&mut input).transpose() {
                let is_last = content.is_err();
                if sender.send(content).is_err() || is_last {
                    return;
                }
            }
        });
        Connection { messages, queue: VecDeque::new(), output }
    }

    /// Queues the messages that have arrived, without blocking. Returns true if there are any.
    pub fn read_ahead(&mut self) -> io::Result<bool> {
        while self.queue.len() < AHEAD_MAX
            && let Ok(content) = self.messages.try_recv()
        {
            self.enqueue(&content?)?;
        }
        Ok(!self.queue.is_empty())
    }

    /// Waits for the next message. Returns `None` if the client has closed the connection.
    pub fn next(&mut self) -> io::Result<Option<Message>> {
        while self.queue.is_empty() {
            let Ok(content) = self.messages.recv() else { return Ok(None) };
            self.enqueue(&content?)?;
        }
        Ok(self.queue.pop_front())
    }

    /// Queues a message. Malformed messages and cancelled requests get an error response immediately.
    fn enqueue(&mut self, content: &[u8]) -> io::Result<()> {
        // Decode lossily, because an editor may pass on the bytes of a file that is not UTF-8.
        let message: Message = match serde_json::from_str(&String::from_utf8_lossy(content)) {
            Ok(message) => message,
            Err(error) => {
                let code = if error.is_data() { codes::INVALID_REQUEST } else { codes::PARSE_ERROR };
                return self.respond(&Value::Null, Err((code, error.to_string())));
            }
        };

        if message.method != "$/cancelRequest" {
            self.queue.push_back(message);
            return Ok(());
        }

        let id = message.params.get("id").filter(|id| !id.is_null());
        let cancelled = self.queue.iter().position(|request| id.is_some() && request.id.as_ref() == id);
        match cancelled.and_then(|at| self.queue.remove(at)?.id) {
            Some(id) => self.respond(&id, Err((codes::CANCELLED, "cancelled by the client".to_owned()))),
            // The request has already been handled.
            None => Ok(()),
        }
    }

    pub fn respond(&mut self, id: &Value, response: Response) -> io::Result<()> {
        self.write(match response {
            Ok(result) => json!({"jsonrpc": "2.0", "id": id, "result": result}),
            Err((code, why)) => {
                json!({"jsonrpc": "2.0", "id": id, "error": {"code": code, "message": why}})
            }
        })
    }

    pub fn notify(&mut self, method: &str, params: Value) -> io::Result<()> {
        self.write(json!({"jsonrpc": "2.0", "method": method, "params": params}))
    }

    fn write(&mut self, message: Value) -> io::Result<()> {
        let text = message.to_string();
        write!(self.output, "Content-Length: {}\r\n\r\n{text}", text.len())?;
        self.output.flush()
    }
}

/// Reads the content of a message. Returns `None` at the end of the input.
fn read(input: &mut impl BufRead) -> io::Result<Option<Vec<u8>>> {
    let wrong = |why: String| Error::new(ErrorKind::InvalidData, why);
    let mut length = None;
    let mut line = String::new();
    let mut headers = input.by_ref().take(HEADER_BYTES_MAX);
    loop {
        line.clear();
        if headers.read_line(&mut line)? == 0 {
            return match headers.limit() {
                HEADER_BYTES_MAX => Ok(None),
                _ => Err(wrong("the message headers are not terminated".to_owned())),
            };
        }

        if line.trim_end().is_empty() {
            break;
        }

        let shown = || line.chars().take(40).collect::<String>();
        let (name, value) =
            line.split_once(':').ok_or_else(|| wrong(format!("{:?} is not a message header", shown())))?;
        if name.eq_ignore_ascii_case("content-length") {
            let number = value.trim().parse::<u64>();
            length = Some(number.map_err(|_| wrong(format!("{:?} has no number", shown())))?);
        }
    }

    let length = length.ok_or_else(|| wrong("a message has no Content-Length".to_owned()))?;
    if length > MESSAGE_BYTES_MAX {
        return Err(wrong(format!("a message has {length} bytes, {MESSAGE_BYTES_MAX} are allowed")));
    }

    let mut content = Vec::new();
    input.take(length).read_to_end(&mut content)?;
    if content.len() as u64 == length {
        Ok(Some(content))
    } else {
        Err(wrong("the input ends within a message".to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_cancelled_before_its_turn() {
        let mut output = Vec::new();
        let mut connection = Connection::new(io::empty(), &mut output);
        for content in [
            json!({"id": 1, "method": "a"}),
            json!({"id": "2", "method": "b"}),
            json!({"method": "c"}),
            json!({"method": "$/cancelRequest", "params": {"id": "2"}}),
            json!({"method": "$/cancelRequest", "params": {"id": 7}}),
            json!({"method": "$/cancelRequest"}),
        ] {
            connection.enqueue(content.to_string().as_bytes()).unwrap();
        }

        let left: Vec<String> = connection.queue.iter().map(|message| message.method.clone()).collect();
        assert_eq!(left, ["a", "c"]);

        let written = String::from_utf8(output).unwrap();
        assert_eq!(written.matches("Content-Length").count(), 1, "{written}");
        assert!(written.contains("-32800") && written.contains("\"id\":\"2\""), "{written}");
    }
}
