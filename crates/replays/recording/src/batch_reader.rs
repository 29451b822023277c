//! Reads `.brpl` files.

use crate::error::{Error, Result};
use crate::objects::{Objects, invalid};
use crate::{BatchHead, BatchPoint, Kind, archive};
use jiff::Timestamp;
use model::{TagSet, Time, Value};
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use std::io::{self, BufReader, Cursor, Read};
use std::path::{Path, PathBuf};

/// Longest text of the points of a batch that has members after them.
const READ_AHEAD_BYTES_MAX: usize = 64 << 20;

/// Reads the batches of one query.
pub struct QueryReader {
    path: PathBuf,
    /// Position of the query in the task.
    query: usize,
    input: Objects<BufReader<Box<dyn Read + Send>>>,
    text_bytes: u64,
    /// Batches that were read to their end.
    batches: u64,
    /// Points that were read of the batch after them.
    points: u64,
    /// The batch whose points come next.
    current: Option<Batch>,
}

struct Batch {
    tags: TagSet,
    /// True if a number without a fraction or an exponent is an integer.
    integers: bool,
    /// Its points, if they had to be read to get at the members after them.
    read_ahead: Option<Objects<Cursor<Vec<u8>>>>,
}

#[derive(Deserialize)]
struct HeadText {
    #[serde(default)]
    name: String,
    tmax: Option<String>,
    #[serde(default)]
    byname: bool,
    tags: Option<BTreeMap<String, String>>,
    #[serde(default)]
    integers: bool,
    #[serde(default)]
    reversed: bool,
    points: Option<IgnoredAny>,
}

impl HeadText {
    /// Reads a batch up to its first point, or to its end if it has no list of points.
    fn read(input: &mut Objects<impl io::BufRead>) -> io::Result<(HeadText, Vec<u8>)> {
        let text = input.object()?.clone();
        let has_points = text.ends_with(b"[");
        let head: HeadText =
            serde_json::from_slice(&[&text[..], if has_points { b"]}" } else { b"" }].concat())?;
        if has_points != head.points.is_some() {
            return Err(invalid("a batch has a list besides its points"));
        }
        Ok((head, text))
    }
}

/// Whether the entries are in the order of the script. An entry that cannot be read fails later, with its position.
fn is_in_script_order(entries: Vec<archive::Entry>) -> bool {
    let first = |entry: archive::Entry| HeadText::read(&mut Objects::new(BufReader::new(entry.text))).ok();
    entries.into_iter().find_map(first).is_some_and(|(head, _)| head.integers && !head.reversed)
}

#[derive(Deserialize)]
struct PointText {
    fields: serde_json::Map<String, serde_json::Value>,
    tags: Option<BTreeMap<String, String>>,
    time: String,
}

impl QueryReader {
    /// Opens a batch recording. The readers are in the order of the queries in the task, and each can be used
    /// independently of the others.
    pub fn open_all(path: impl AsRef<Path>) -> Result<Vec<QueryReader>> {
        let path = path.as_ref();
        let reader = |(query, entry): (usize, archive::Entry)| QueryReader {
            path: path.to_owned(),
            query,
            input: Objects::new(BufReader::new(entry.text)),
            text_bytes: entry.text_bytes,
            batches: 0,
            points: 0,
            current: None,
        };

        let file = Kind::Batch.open(path)?;
        let mut entries = archive::open(path, &file)?;
        if entries.len() > 1 && !is_in_script_order(archive::open(path, &file)?) {
            entries.reverse();
        }
        Ok(entries.into_iter().enumerate().map(reader).collect())
    }

    /// Skips what is left of the current batch and returns the next one, or `None` at the end.
    ///
    /// A batch may have no points. Kapacitor leaves such batches out when it replays a file.
    pub fn next_batch(&mut self) -> Result<Option<BatchHead>> {
        while self.next_point()?.is_some() {}
        self.read_head().map_err(|source| self.failed(source))
    }

    /// Returns the next point of the current batch, or `None` at its end.
    pub fn next_point(&mut self) -> Result<Option<BatchPoint>> {
        self.read_point().map_err(|source| self.failed(source))
    }

    /// The part of the query's batches that has been read, from 0 to 1.
    pub fn progress(&self) -> f64 {
        self.input.bytes_read() as f64 / self.text_bytes.max(1) as f64
    }

    fn failed(&self, source: io::Error) -> Error {
        let QueryReader { query, batches, points, .. } = self;
        let place = format!("in query {query}, after {batches} batches and {points} points");
        Error::reading(&self.path, place, source)
    }

    fn read_head(&mut self) -> io::Result<Option<BatchHead>> {
        if self.input.peek()?.is_none() {
            return Ok(None);
        }

        let (mut head, mut text) = HeadText::read(&mut self.input)?;
        let mut read_ahead = None;

        // Kapacitor and Farad write the points last, and always a time. Without one, a tool may have sorted the members.
        if head.points.is_some() && head.tmax.is_none() {
            read_ahead = Some(Objects::new(Cursor::new(self.read_points_ahead()?)));
            text.push(b']');
            text.extend_from_slice(self.input.rest_of_object()?);
            head = serde_json::from_slice(&text)?;
        }

        let tags = TagSet::new(head.tags.unwrap_or_default());
        self.current = head.points.map(|_| Batch { tags: tags.clone(), integers: head.integers, read_ahead });
        let time = head.tmax.as_deref().map_or(Ok(None), time)?;
        Ok(Some(BatchHead { name: head.name.into(), tags, by_name: head.byname, time }))
    }

    /// Returns the text of the current batch's points, and consumes the bracket after them.
    fn read_points_ahead(&mut self) -> io::Result<Vec<u8>> {
        let mut text = Vec::new();
        while self.input.peek()? != Some(b']') {
            text.extend_from_slice(self.input.object()?);
            if text.len() > READ_AHEAD_BYTES_MAX {
                return Err(invalid("a batch of more than 64 MB must have tmax before its points"));
            }
        }
        self.input.expect(b']')?;
        Ok(text)
    }

    fn read_point(&mut self) -> io::Result<Option<BatchPoint>> {
        let Some(batch) = &mut self.current else { return Ok(None) };
        let text = if let Some(points) = &mut batch.read_ahead {
            if points.peek()?.is_some() { Some(points.object()?) } else { None }
        } else if self.input.peek()? == Some(b']') {
            self.input.expect(b']')?;
            // Members after the points would reach the caller too late.
            self.input.expect(b'}')?;
            None
        } else {
            Some(self.input.object()?)
        };

        let Some(text) = text else {
            self.current = None;
            self.batches += 1;
            self.points = 0;
            return Ok(None);
        };
        let point: PointText = serde_json::from_slice(text)?;
        let tags = point.tags.filter(|tags| !tags.is_empty()).map_or_else(|| batch.tags.clone(), TagSet::new);

        let field = |(name, value): (String, _)| Ok((name.into(), field_value(value, batch.integers)?));
        let fields = point.fields.into_iter().map(field).collect::<io::Result<_>>()?;
        let time =
            time(&point.time)?.ok_or_else(|| invalid("a point has a time before 1677 or after 2262"))?;
        self.points += 1;
        Ok(Some(BatchPoint { time, tags, fields }))
    }
}

/// Returns `None` for a time that is out of range, such as Go's zero time, which stands for none.
fn time(text: &str) -> io::Result<Option<Time>> {
    let timestamp: Timestamp = text.parse().map_err(|error: jiff::Error| invalid(error))?;
    Ok(timestamp.as_nanosecond().try_into().ok())
}

fn field_value(value: serde_json::Value, integers: bool) -> io::Result<Value> {
    Ok(match value {
        serde_json::Value::Null => Value::Null,
        serde_json::Value::Bool(truth) => Value::Bool(truth),
        serde_json::Value::String(text) => Value::Str(text.into()),
        serde_json::Value::Number(number) => match number.as_i64() {
            Some(integer) if integers => Value::Int(integer),
            _ => Value::Float(number.as_f64().ok_or_else(|| invalid("a number is out of range"))?),
        },
        _ => return Err(invalid("a field holds a list or an object")),
    })
}
