//! Feeds the body of a write to its target, in steps that do not stall other requests.

use super::{Refusal, Target};
use crate::body;
use axum::body::Body;
use bytes::Bytes;
use flate2::write::MultiGzDecoder;
use limits::budget::{Reservation, write_bytes};
use limits::cpu::CpuSlice;
use std::io::{self, Write};
use std::time::Duration;

/// Bytes that are parsed in one step.
const STEP_BYTES: usize = 64 << 10;

pub struct Reader<'r, 'e> {
    pub text: Text<'r, 'e>,
    pub cpu: CpuSlice<'r>,
    /// Longest pause of the client.
    pub timeout: Duration,
}

impl Reader<'_, '_> {
    pub async fn plain(mut self, body: &mut Body) -> Result<(), Refusal> {
        while let Some(chunk) = next(&mut self.cpu, body, self.timeout).await? {
            for step in chunk.chunks(STEP_BYTES) {
                self.text.feed(step)?;
                self.cpu.yield_if_due().await;
            }
        }
        self.text.finish()
    }

    /// Reads gzip, of any number of members.
    pub async fn gzip(mut self, body: &mut Body) -> Result<(), Refusal> {
        let max = self.text.max;
        let mut decoder = MultiGzDecoder::new(self.text);
        let mut compressed = 0;
        while let Some(chunk) = next(&mut self.cpu, body, self.timeout).await? {
            compressed += chunk.len() as u64;
            check(compressed, max)?;
            let mut rest = &chunk[..];
            while !rest.is_empty() {
                // The decoder returns as soon as its buffer of 32 KiB is full.
                let consumed =
                    decoder.write(rest).map_err(|error| refusal(&mut decoder, go_message(&error)))?;
                rest = &rest[consumed..];
                self.cpu.yield_if_due().await;
            }
        }

        let incomplete = if compressed == 0 { "EOF" } else { "unexpected EOF, or gzip: invalid checksum" };
        decoder.try_finish().map_err(|_| refusal(&mut decoder, incomplete))?;
        decoder.get_mut().finish()
    }
}

async fn next(cpu: &mut CpuSlice<'_>, body: &mut Body, timeout: Duration) -> Result<Option<Bytes>, Refusal> {
    cpu.idle(body::next(body, timeout)).await.map_err(Refusal::Unreadable)
}

fn check(bytes: u64, max: u64) -> Result<(), Refusal> {
    if max > 0 && bytes > max { Err(Refusal::TooLong(max)) } else { Ok(()) }
}

/// Decodes the uncompressed body and passes it on, until the write is refused.
pub struct Text<'r, 'e> {
    target: &'r mut Target<'e>,
    decoder: files::Decoder,
    /// Memory of the body.
    memory: &'r mut Reservation,
    /// Memory of the points beyond their text.
    points: &'r mut Reservation,
    /// Longest body in bytes, before and after decompression; 0 for no limit.
    max: u64,
    received: u64,
    refusal: Option<Refusal>,
}

impl<'r, 'e> Text<'r, 'e> {
    pub fn new(
        target: &'r mut Target<'e>,
        memory: &'r mut Reservation,
        points: &'r mut Reservation,
        max: u64,
    ) -> Self {
        Text { target, decoder: files::Decoder::default(), memory, points, max, received: 0, refusal: None }
    }

    fn feed(&mut self, chunk: &[u8]) -> Result<(), Refusal> {
        self.received += chunk.len() as u64;
        let text = self.decoder.feed(chunk);
        self.parse(&text)
    }

    fn finish(&mut self) -> Result<(), Refusal> {
        let rest = self.decoder.finish();
        self.parse(&rest)
    }

    fn parse(&mut self, text: &[u8]) -> Result<(), Refusal> {
        if text.is_empty() {
            return Ok(());
        }

        let Text { memory, points, .. } = self;
        let overhead = write_bytes(text) - text.len();
        if !memory.grow(text.len()) {
            return Err(Refusal::NoMemory(
                memory.exhausted_error(points.bytes() as usize + text.len() + overhead),
            ));
        }
        if !points.grow(overhead) {
            return Err(Refusal::NoMemory(memory.exhausted_error(points.bytes() as usize + overhead)));
        }

        check(self.received, self.max)?;
        self.target.feed(text);
        Ok(())
    }
}

impl Write for Text<'_, '_> {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        if let Err(refusal) = self.feed(text) {
            // The gzip decoder passes on only an `io::Error`, so keep the reason for the response.
            self.refusal = Some(refusal);
            return Err(io::Error::other("refused"));
        }
        Ok(text.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The reason why decompression failed: the refusal of the write, or else `gzip_error`.
fn refusal(decoder: &mut MultiGzDecoder<Text<'_, '_>>, gzip_error: &'static str) -> Refusal {
    decoder.get_mut().refusal.take().unwrap_or(Refusal::Gzip(gzip_error))
}

/// Go's message for an error of `flate2`, which names the cause only in its text.
fn go_message(error: &io::Error) -> &'static str {
    let text = error.to_string();
    let known = [("header", "gzip: invalid header"), ("checksum", "gzip: invalid checksum")];
    let found = known.into_iter().find(|(part, _)| text.contains(part));
    found.map_or("flate: corrupt input", |(_, words)| words)
}
