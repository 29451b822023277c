//! The context of a running command, and the ways in which it can fail.

use std::io::{self, Write};

use serde_json::Value;

use crate::client::{Cause, Client, ClientError};
use crate::printable;
use crate::surroundings::Surroundings;

pub struct Session<'a> {
    pub client: Client,
    pub out: &'a mut dyn Write,
    pub err: &'a mut dyn Write,
    pub surroundings: &'a Surroundings,
    /// `-json` was given.
    pub json: bool,
}

impl Session<'_> {
    /// The user who logs in, or else that of the operating system.
    pub fn author(&self) -> String {
        self.client.user().unwrap_or_else(|| self.surroundings.user.clone())
    }

    pub fn print(&mut self, value: &Value) -> Result<(), Failure> {
        Ok(self.out.write_all(printable::json(value).as_bytes())?)
    }
}

#[derive(Debug)]
pub enum Failure {
    /// The arguments are wrong: the text, then the command's usage. Exit code 2.
    Arguments(String),
    /// `-h` was given: the command's usage. Exit code 0.
    Help,
    /// A text, then the list of all commands. Exit code 1.
    Commands(Option<String>),
    /// What was compared differs, or what was checked has errors. Exit code 1.
    Differs,
    /// The command could not do its work. Exit code 3.
    Failed(String),
    /// The same, with the command's usage before the text.
    FailedWithUsage(String),
    /// The same, with an excerpt of a script after the text.
    FailedInScript(String, Vec<u8>),
    /// An input file is invalid: the message, and an excerpt of the file. Exit code 2.
    InvalidFile(String, Vec<u8>),
    /// The server lacks a route that the command needs. Exit code 3.
    UnknownRoute(String),
    /// Nobody reads the output any more.
    Closed,
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Refused { cause: Cause::UnknownRoute, message, .. } => {
                Failure::UnknownRoute(message)
            }
            other => Failure::Failed(other.to_string()),
        }
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::BrokenPipe => Failure::Closed,
            _ => Failure::Failed(format!("cannot write the output: {error}")),
        }
    }
}

impl From<gofmt::flags::Refusal> for Failure {
    fn from(refusal: gofmt::flags::Refusal) -> Self {
        match refusal {
            gofmt::flags::Refusal::Help => Failure::Help,
            gofmt::flags::Refusal::Wrong(text) => Failure::Arguments(text),
        }
    }
}
