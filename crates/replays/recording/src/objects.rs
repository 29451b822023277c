//! Cuts objects out of JSON text, so that a batch with many points is never in memory as a whole.

use crate::POINT_BYTES_MAX;
use std::io::{self, BufRead, ErrorKind};

#[derive(Debug)]
pub(crate) struct Objects<R> {
    input: R,
    text: Vec<u8>,
    bytes_read: u64,
}

impl<R: BufRead> Objects<R> {
    pub(crate) fn new(input: R) -> Objects<R> {
        Objects { input, text: Vec::new(), bytes_read: 0 }
    }

    pub(crate) fn bytes_read(&self) -> u64 {
        self.bytes_read
    }

    /// Skips white space and commas. Returns the next byte without consuming it, or `None` at the end.
    pub(crate) fn peek(&mut self) -> io::Result<Option<u8>> {
        loop {
            let chunk = self.input.fill_buf()?;
            if chunk.is_empty() {
                return Ok(None);
            }

            let next = chunk.iter().position(|byte| !b" \t\r\n,".contains(byte));
            let byte = next.map(|at| chunk[at]);
            let skipped = next.unwrap_or(chunk.len());
            self.consume(skipped);

            if byte.is_some() {
                return Ok(byte);
            }
        }
    }

    /// Consumes the next byte, which must be `expected`.
    pub(crate) fn expect(&mut self, expected: u8) -> io::Result<()> {
        match self.peek()? {
            Some(byte) if byte == expected => {
                self.consume(1);
                Ok(())
            }
            Some(byte) => Err(invalid(format!("expected {:?}, found {:?}", expected as char, byte as char))),
            None => Err(ErrorKind::UnexpectedEof.into()),
        }
    }

    /// Reads an object to its end, or up to and with the opening bracket of its first member that is a list.
    pub(crate) fn object(&mut self) -> io::Result<&mut Vec<u8>> {
        self.expect(b'{')?;
        self.text.clear();
        self.text.push(b'{');
        self.scan()
    }

    /// Reads what follows the list at which [`Self::object`] has stopped, in the same way.
    pub(crate) fn rest_of_object(&mut self) -> io::Result<&mut Vec<u8>> {
        self.text.clear();
        self.scan()
    }

    fn scan(&mut self) -> io::Result<&mut Vec<u8>> {
        let mut scan = Scan { depth: 1, quoted: false, escaped: false };
        loop {
            let chunk = self.input.fill_buf()?;
            if chunk.is_empty() {
                return Err(ErrorKind::UnexpectedEof.into());
            }

            let last = chunk.iter().position(|&byte| scan.ends_with(byte));
            let taken = last.map_or(chunk.len(), |at| at + 1);
            if self.text.len() + taken > POINT_BYTES_MAX {
                return Err(invalid("a point has more than 32 MB"));
            }

            self.text.extend_from_slice(&chunk[..taken]);
            self.consume(taken);
            if last.is_some() {
                return Ok(&mut self.text);
            }
        }
    }

    fn consume(&mut self, len: usize) {
        self.input.consume(len);
        self.bytes_read += len as u64;
    }
}

struct Scan {
    /// Number of open brackets.
    depth: usize,
    quoted: bool,
    escaped: bool,
}

impl Scan {
    fn ends_with(&mut self, byte: u8) -> bool {
        match byte {
            _ if self.escaped => self.escaped = false,
            b'\\' => self.escaped = self.quoted,
            b'"' => self.quoted = !self.quoted,
            _ if self.quoted => {}
            b'[' if self.depth == 1 => return true,
            b'{' | b'[' => self.depth += 1,
            b'}' | b']' => self.depth -= 1,
            _ => {}
        }
        self.depth == 0
    }
}

pub(crate) fn invalid(reason: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, reason)
}
