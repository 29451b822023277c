//! Reads `.srpl` files.

use crate::error::{ENDS_EARLY, Error, Result};
use crate::{Kind, POINT_BYTES_MAX};
use flate2::read::MultiGzDecoder;
use line::LineScan;
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Seek};
use std::path::PathBuf;

/// Reads a stream recording point by point.
#[derive(Debug)]
pub struct StreamReader {
    path: PathBuf,
    input: BufReader<MultiGzDecoder<File>>,
    file_bytes: u64,
    points: u64,
    /// The three lines of the current point.
    text: Vec<u8>,
}

/// A point as it was recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamPoint<'a> {
    pub database: &'a str,
    pub retention_policy: &'a str,
    /// Line protocol with a time in nanoseconds. Not checked.
    pub line: &'a [u8],
}

impl StreamReader {
    pub fn open(path: impl Into<PathBuf>) -> Result<StreamReader> {
        let path = path.into();
        let file = Kind::Stream.open(&path)?;
        let file_bytes = file.metadata().map_err(|source| Error::io("open", &path, source))?.len();
        let input = BufReader::new(MultiGzDecoder::new(file));
        Ok(StreamReader { path, input, file_bytes, points: 0, text: Vec::new() })
    }

    /// Returns `None` at the end of the recording.
    pub fn next_point(&mut self) -> Result<Option<StreamPoint<'_>>> {
        self.text.clear();
        if !self.read_line()? {
            return Ok(None);
        }

        let database_end = self.text.len();
        self.need_line()?;
        let policy_end = self.text.len();

        let mut scan = LineScan::default();
        // Newlines inside a text field belong to the point.
        while scan.end(&self.text[policy_end..]).is_none() {
            self.need_line()?;
        }

        let name = |text| {
            let not_utf8 = |_| self.damaged("the name of a database or retention policy is not UTF-8");
            std::str::from_utf8(without_newline(text)).map_err(not_utf8)
        };

        let point = StreamPoint {
            database: name(&self.text[..database_end])?,
            retention_policy: name(&self.text[database_end..policy_end])?,
            line: without_newline(&self.text[policy_end..]),
        };

        self.points += 1;
        Ok(Some(point))
    }

    /// The part of the file that has been read, from 0 to 1.
    pub fn progress(&self) -> f64 {
        let mut file = self.input.get_ref().get_ref();
        file.stream_position().map_or(0.0, |position| position as f64 / self.file_bytes as f64)
    }

    fn need_line(&mut self) -> Result<()> {
        if self.read_line()? { Ok(()) } else { Err(self.damaged(ENDS_EARLY)) }
    }

    /// Appends the next line and a newline to `text`. Returns false at the end of the recording.
    fn read_line(&mut self) -> Result<bool> {
        let remaining = POINT_BYTES_MAX + 1 - self.text.len();
        let read = (&mut self.input).take(remaining as u64).read_until(b'\n', &mut self.text);
        let read = read.map_err(|source| Error::reading(&self.path, self.place(), source))?;
        if self.text.len() > POINT_BYTES_MAX {
            return Err(self.damaged("a point has more than 32 MB; see if a quote is missing"));
        }
        if read > 0 && self.text.last() != Some(&b'\n') {
            self.text.push(b'\n');
        }
        Ok(read > 0)
    }

    fn place(&self) -> String {
        format!("after {} points", self.points)
    }

    fn damaged(&self, reason: &str) -> Error {
        Error::damaged(&self.path, self.place(), reason)
    }
}

/// The text of a line, whose end may have been written on Windows.
fn without_newline(line: &[u8]) -> &[u8] {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    line.strip_suffix(b"\r").unwrap_or(line)
}
