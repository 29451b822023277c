//! Writes `.srpl` files.

use crate::error::{Error, Result};
use crate::partial::PartialFile;
use crate::{BUFFER_BYTES, POINT_BYTES_MAX, Summary};
use flate2::Compression;
use flate2::write::GzEncoder;
use line::LineScan;
use std::io::{BufWriter, IntoInnerError, Write};
use std::path::PathBuf;

/// Writes a stream recording. [`Self::finish`] gives the file its name. Without that call it is removed.
#[derive(Debug)]
pub struct StreamWriter {
    output: BufWriter<GzEncoder<PartialFile>>,
    points: u64,
    /// The text of one point.
    text: Vec<u8>,
}

impl StreamWriter {
    pub fn create(path: impl Into<PathBuf>) -> Result<StreamWriter> {
        let encoder = GzEncoder::new(PartialFile::create(path.into())?, Compression::fast());
        let output = BufWriter::with_capacity(BUFFER_BYTES, encoder);
        Ok(StreamWriter { output, points: 0, text: Vec::new() })
    }

    /// Adds a point. `line` is one line of line protocol without the newline at its end, and has a time in
    /// nanoseconds. After an I/O error the recording is incomplete, and the caller should drop it.
    pub fn write(&mut self, database: &str, retention_policy: &str, line: &[u8]) -> Result<()> {
        self.text.clear();
        for name in [database, retention_policy] {
            if name.contains(['\n', '\r']) {
                return Err(Error::BadPoint {
                    reason: "the name of its database or policy has a line break",
                });
            }
            self.text.extend_from_slice(name.as_bytes());
            self.text.push(b'\n');
        }

        let start = self.text.len();
        self.text.extend_from_slice(line);
        self.text.push(b'\n');
        if LineScan::default().end(&self.text[start..]) != Some(line.len()) {
            return Err(Error::BadPoint { reason: "it is not exactly one line of line protocol" });
        }
        if self.text.len() > POINT_BYTES_MAX {
            return Err(Error::BadPoint { reason: "it has more than 32 MB; write shorter fields" });
        }

        self.output
            .write_all(&self.text)
            .map_err(|source| Error::io("write", self.file().target(), source))?;
        self.points += 1;
        Ok(())
    }

    pub fn points(&self) -> u64 {
        self.points
    }

    /// Size of the file so far. It lags behind, because points are compressed many at a time.
    pub fn bytes(&self) -> u64 {
        self.file().size()
    }

    pub fn finish(self) -> Result<Summary> {
        let path = self.file().target().to_owned();
        let encoder = self.output.into_inner().map_err(IntoInnerError::into_error);
        let file = encoder.and_then(GzEncoder::finish).map_err(|source| Error::io("write", &path, source))?;
        Ok(Summary { bytes: file.publish()?, points: self.points })
    }

    fn file(&self) -> &PartialFile {
        self.output.get_ref().get_ref()
    }
}
