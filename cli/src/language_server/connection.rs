//! Messages of the Language Server Protocol. They are read ahead, so that a request can be cancelled before its turn.

use std::collections::VecDeque;
use std::io::{self, BufReader, Read, Write};
use std::sync::mpsc::{Receiver, sync_channel};

use lsp_server::{ErrorCode, Message, Notification, RequestId};
use serde_json::{Value, json};

/// Messages that are read ahead.
const AHEAD_MAX: usize = 16;

/// The result of a request, or an error code with its reason.
pub type Response = Result<Value, (ErrorCode, String)>;

pub struct Connection<'o> {
    messages: Receiver<io::Result<Message>>,
    queue: VecDeque<Message>,
    output: &'o mut dyn Write,
}

impl<'o> Connection<'o> {
    pub fn new(input: impl Read + Send + 'static, output: &'o mut dyn Write) -> Connection<'o> {
        let (sender, messages) = sync_channel(AHEAD_MAX);
        std::thread::spawn(move || {
            let mut input = BufReader::new(input);
            while let Some(message) = Message::read(&mut input).transpose() {
                let is_last = message.is_err();
                if sender.send(message).is_err() || is_last {
                    return;
                }
            }
        });
        Connection { messages, queue: VecDeque::new(), output }
    }

    /// Queues the messages that have arrived, without blocking. Returns true if there are any.
    pub fn read_ahead(&mut self) -> io::Result<bool> {
        while self.queue.len() < AHEAD_MAX
            && let Ok(message) = self.messages.try_recv()
        {
            self.enqueue(message?)?;
        }
        Ok(!self.queue.is_empty())
    }

    /// Waits for the next message. Returns `None` if the client has closed the connection.
    pub fn next(&mut self) -> io::Result<Option<Message>> {
        while self.queue.is_empty() {
            let Ok(message) = self.messages.recv() else { return Ok(None) };
            self.enqueue(message?)?;
        }
        Ok(self.queue.pop_front())
    }

    fn enqueue(&mut self, message: Message) -> io::Result<()> {
        match message {
            Message::Notification(notification) if notification.method == "$/cancelRequest" => {
                self.cancel(&notification.params["id"])
            }
            message => {
                self.queue.push_back(message);
                Ok(())
            }
        }
    }

    /// Gives a queued request an error response. Any other request has already been handled.
    fn cancel(&mut self, id: &Value) -> io::Result<()> {
        let is_it =
            |message: &Message| matches!(message, Message::Request(request) if json!(request.id) == *id);
        let position = self.queue.iter().position(is_it);
        let Some(Message::Request(request)) = position.and_then(|at| self.queue.remove(at)) else {
            return Ok(());
        };
        self.respond(request.id, Err((ErrorCode::RequestCanceled, "cancelled by the client".to_owned())))
    }

    pub fn respond(&mut self, id: RequestId, response: Response) -> io::Result<()> {
        let response = match response {
            Ok(result) => lsp_server::Response::new_ok(id, result),
            Err((code, why)) => lsp_server::Response::new_err(id, code as i32, why),
        };
        Message::from(response).write(&mut self.output)
    }

    pub fn notify(&mut self, method: &str, params: Value) -> io::Result<()> {
        Message::from(Notification::new(method.to_owned(), params)).write(&mut self.output)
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
            connection.enqueue(serde_json::from_value(content).unwrap()).unwrap();
        }
        assert_eq!(json!(connection.queue), json!([{"id": 1, "method": "a"}, {"method": "c"}]));

        let written = String::from_utf8(output).unwrap();
        assert_eq!(written.matches("Content-Length").count(), 1, "{written}");
        assert!(written.contains("-32800") && written.contains("\"id\":\"2\""), "{written}");
    }
}
