//! Writes `.brpl` files.

use crate::archive::{self, Spool};
use crate::error::{Error, Result};
use crate::partial::PartialFile;
use crate::{BatchHead, BatchPoint, Summary};
use alert_types::json;
use model::Value;
use std::path::PathBuf;

/// Go's zero time, which Kapacitor writes for a batch without an end.
const NO_TIME: &str = "0001-01-01T00:00:00Z";

/// Writes a batch recording. [`Self::finish`] gives the file its name. Without that call it is removed.
#[derive(Debug)]
pub struct BatchWriter {
    file: PartialFile,
    queries: Vec<QueryWriter>,
}

impl BatchWriter {
    /// `queries` is the number of queries of the task.
    pub fn create(path: impl Into<PathBuf>, queries: usize) -> Result<BatchWriter> {
        let file = PartialFile::create(path.into())?;
        let queries = (0..queries).map(|_| QueryWriter::create(&file)).collect::<Result<_>>()?;
        Ok(BatchWriter { file, queries })
    }

    /// The queries in the order of the task. Each can be written independently of the others.
    pub fn queries(&mut self) -> &mut [QueryWriter] {
        &mut self.queries
    }

    pub fn finish(mut self) -> Result<Summary> {
        let points = self.queries.iter().map(|query| query.points).sum();
        let packed = archive::pack(&mut self.file, self.queries.into_iter().rev().map(|query| query.output));
        packed.map_err(|source| Error::io("write", self.file.target(), source))?;
        Ok(Summary { bytes: self.file.publish()?, points })
    }
}

/// Writes the batches of one query.
#[derive(Debug)]
pub struct QueryWriter {
    output: Spool,
    target: PathBuf,
    points: u64,
    text: Vec<u8>,
}

impl QueryWriter {
    fn create(file: &PartialFile) -> Result<QueryWriter> {
        let target = file.target().to_owned();
        match Spool::create(file.directory()) {
            Ok(output) => Ok(QueryWriter { output, target, points: 0, text: Vec::new() }),
            Err(source) => Err(Error::io("create", &target, source)),
        }
    }

    /// Adds a batch. NaN and the infinities become null, because JSON does not have them. After an error the
    /// recording is incomplete, and the caller should drop it.
    pub fn write(&mut self, head: &BatchHead, points: impl IntoIterator<Item = BatchPoint>) -> Result<()> {
        put_head(&mut self.text, head);
        for (i, point) in points.into_iter().enumerate() {
            if i > 0 {
                self.text.push(b',');
            }
            put_point(&mut self.text, &point);
            self.flush()?;
            self.points += 1;
        }

        self.text.extend_from_slice(b"]}\n");
        self.flush()
    }

    fn flush(&mut self) -> Result<()> {
        self.output.write(&self.text).map_err(|source| Error::io("write", &self.target, source))?;
        self.text.clear();
        Ok(())
    }

    pub fn points(&self) -> u64 {
        self.points
    }

    /// Compressed size so far. It lags behind, because points are buffered before compression.
    pub fn bytes(&self) -> u64 {
        self.output.bytes()
    }
}

/// Appends a batch up to its first point. Kapacitor writes the member `group`, too, but can do without it.
fn put_head(out: &mut Vec<u8>, head: &BatchHead) {
    out.extend_from_slice(b"{\"name\":");
    json::string(out, &head.name);
    out.extend_from_slice(b",\"tmax\":");
    match head.time {
        Some(time) => json::time(out, time),
        None => json::string(out, NO_TIME),
    }

    if head.by_name {
        out.extend_from_slice(b",\"byname\":true");
    }

    out.extend_from_slice(b",\"tags\":");
    put_object(out, &head.tags, json::string);
    out.extend_from_slice(b",\"integers\":true,\"reversed\":true,\"points\":[");
}

fn put_point(out: &mut Vec<u8>, point: &BatchPoint) {
    out.extend_from_slice(b"{\"fields\":");
    put_object(out, point.fields.iter().map(|(name, value)| (&**name, value)), put_value);
    out.extend_from_slice(b",\"tags\":");
    put_object(out, &point.tags, json::string);
    out.extend_from_slice(b",\"time\":");
    json::time(out, point.time);
    out.push(b'}');
}

fn put_object<'a, T>(
    out: &mut Vec<u8>,
    members: impl IntoIterator<Item = (&'a str, T)>,
    put: impl Fn(&mut Vec<u8>, T),
) {
    out.push(b'{');
    for (i, (name, value)) in members.into_iter().enumerate() {
        if i > 0 {
            out.push(b',');
        }
        json::string(out, name);
        out.push(b':');
        put(out, value);
    }
    out.push(b'}');
}

/// Appends a value. A float always gets a fraction or an exponent, which distinguishes it from an integer.
fn put_value(out: &mut Vec<u8>, value: &Value) {
    let start = out.len();
    json::value(out, value);
    let is_whole = out[start..].iter().all(|byte| matches!(byte, b'0'..=b'9' | b'-'));
    if is_whole && matches!(value, Value::Float(_)) {
        out.extend_from_slice(b".0");
    }
}
