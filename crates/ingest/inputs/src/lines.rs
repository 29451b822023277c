//! Writes points as line protocol.

use crate::Error;
use crate::error::shown;
use std::borrow::Cow;
use std::io::Write;

/// Bytes that are collected before the sink gets them.
const CHUNK_BYTES: usize = 64 << 10;

/// Longest measurement with its tags. The server refuses a whole write that has a longer one.
pub const KEY_BYTES_MAX: usize = 65_535;

/// Most tags of a series. Further ones would not fit into its key.
const TAGS_MAX: usize = KEY_BYTES_MAX / ",a=b".len();

/// Memory that a point takes until it is written, beside its names and fields.
const POINT_BYTES: usize = 48;

/// Memory that a field takes, and a tag at least.
const VALUE_BYTES: usize = 16;

/// Charged for a rejected point. It uses no memory, but formatting its reason takes time, so their number must be
/// bounded.
const REJECTED_BYTES: usize = 1 << 10;

/// The value of a field.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Value {
    Float(f64),
    Int(i64),
}

/// Tags in the order in which they came. Those without a value are left out later; of several with one name the last counts.
#[derive(Clone, Debug, Default)]
pub struct Tags<'a> {
    tags: Vec<(Cow<'a, str>, Cow<'a, str>)>,
    /// Length of all names and values.
    bytes: usize,
}

impl<'a> Tags<'a> {
    /// Fails with [`Error::Rejected`] when there are too many, or too long ones, for a series.
    pub fn push(&mut self, key: Cow<'a, str>, value: Cow<'a, str>) -> Result<(), Error> {
        self.grow(1, key.len() + value.len())?;
        self.tags.push((key, value));
        Ok(())
    }

    /// Adds all tags of another list, or fails before it adds one.
    pub fn append(&mut self, others: &'a Tags<'_>) -> Result<(), Error> {
        self.grow(others.tags.len(), others.bytes)?;
        self.tags.extend(others.tags.iter().map(|(key, value)| ((&**key).into(), (&**value).into())));
        Ok(())
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.tags.iter().map(|(key, value)| (&**key, &**value))
    }

    fn grow(&mut self, tags: usize, bytes: usize) -> Result<(), Error> {
        self.bytes += bytes;
        if self.bytes > KEY_BYTES_MAX {
            return Err(Error::Rejected(format!("a series has tags of more than {KEY_BYTES_MAX} bytes")));
        }
        if self.tags.len() + tags > TAGS_MAX {
            return Err(Error::Rejected(format!("a series has more than {TAGS_MAX} tags")));
        }
        Ok(())
    }
}

/// Measurement and tags of a point.
#[derive(Clone, Debug, Default)]
pub struct Series<'a> {
    pub measurement: Cow<'a, str>,
    pub(crate) tags: Tags<'a>,
}

impl<'a> Series<'a> {
    pub fn new(measurement: impl Into<Cow<'a, str>>) -> Series<'a> {
        Series { measurement: measurement.into(), tags: Tags::default() }
    }

    /// Adds a tag, as [`Tags::push`] does.
    pub fn tag(&mut self, key: impl Into<Cow<'a, str>>, value: impl Into<Cow<'a, str>>) -> Result<(), Error> {
        self.tags
            .push(key.into(), value.into())
            .map_err(|error| Error::Rejected(format!("{}: {error}", shown(&self.measurement))))
    }

    /// Approximate memory of a point until it is written.
    fn point_bytes(&self, fields: usize) -> usize {
        let key = self.measurement.len() + self.tags.bytes.max(self.tags.tags.len() * VALUE_BYTES);
        key + POINT_BYTES + fields * VALUE_BYTES
    }
}

/// Statistics of a conversion to line protocol.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConversionStats {
    pub points: u64,
    /// Approximate memory of the points until they are written.
    pub bytes: usize,
    /// Values that did not become part of a point, including rejected ones.
    pub dropped: u64,
    /// Those of the dropped values that are infinite.
    pub infinite: u64,
    /// Rejected points, which should be reported to the sender.
    pub rejected: u64,
    /// Why the first of them was rejected.
    pub rejection: String,
    /// Points that get the time of their arrival.
    pub without_time: u64,
}

/// Receives line protocol.
type Sink<'s> = &'s mut dyn FnMut(&[u8]);

/// Gets the measurement of a point, its series as line protocol, and its time. Returns false to skip the point.
type Filter<'s> = &'s mut dyn FnMut(&str, &[u8], Option<i64>) -> bool;

/// Passes points on as line protocol, in chunks that end with a line.
pub struct Lines<'s> {
    /// Without it the points are only measured.
    sink: Option<Sink<'s>>,
    filter: Option<Filter<'s>>,
    text: Vec<u8>,
    bytes_max: usize,
    written: ConversionStats,
}

impl<'s> Lines<'s> {
    /// A few bytes of input can stand for many points with long names. So the memory that they take is bounded.
    pub fn new(bytes_max: usize, sink: Sink<'s>) -> Lines<'s> {
        Lines { sink: Some(sink), ..Lines::measure(bytes_max) }
    }

    /// Measures the points in [`ConversionStats::bytes`] without writing them.
    pub fn measure(bytes_max: usize) -> Lines<'s> {
        Lines { sink: None, filter: None, text: Vec::new(), bytes_max, written: ConversionStats::default() }
    }

    pub fn filtered(self, filter: Filter<'s>) -> Lines<'s> {
        Lines { filter: Some(filter), ..self }
    }

    /// Writes a point, or leaves it out as [`Self::try_point`] does and counts it.
    pub fn point(
        &mut self,
        series: &mut Series<'_>,
        fields: &[(&str, Value)],
        time: Option<i64>,
    ) -> Result<(), Error> {
        if matches!(fields, [(_, Value::Float(value))] if value.is_infinite()) {
            self.written.infinite += 1;
        }
        let written = self.try_point(series, fields, time);
        self.or_reject(written)
    }

    /// Writes a point. Fields that are not finite are left out, and a point without fields is rejected: line protocol has
    /// no text for them. Without a time the point gets the time of its arrival.
    pub(crate) fn try_point(
        &mut self,
        series: &mut Series<'_>,
        fields: &[(&str, Value)],
        time: Option<i64>,
    ) -> Result<(), Error> {
        self.count(series.point_bytes(fields.len()))?;
        let finite = |value: &Value| !matches!(value, Value::Float(float) if !float.is_finite());
        let fields = fields.iter().map(|(field, value)| (field.trim_matches(['\\', '\t', '\0']), value));
        let mut fields = fields.filter(|(field, value)| !field.is_empty() && finite(value)).peekable();

        // The line protocol parser would skip leading white space and byte order marks, and treat `#` as a comment.
        let measurement = name(&series.measurement).trim_start_matches(['\t', '\0', '#', '\u{feff}']);
        if measurement.is_empty() {
            return Err(Error::Rejected("a point has no name".to_owned()));
        }

        if fields.peek().is_none() {
            let name = shown(measurement);
            return Err(Error::Rejected(format!("{name} has no value that is a finite number")));
        }

        if measurement.len() > KEY_BYTES_MAX {
            return Err(too_long(measurement));
        }

        let Some(sink) = &mut self.sink else { return Ok(()) };
        let start = self.text.len();
        escape(&mut self.text, measurement, b", ");
        series.tags.tags.sort_by(|(a, _), (b, _)| name(a).cmp(name(b)));

        let mut tags = series.tags.tags.iter().map(|(key, value)| (name(key), name(value))).peekable();
        while let Some((key, value)) = tags.next() {
            let is_last = tags.peek().is_none_or(|(next, _)| *next != key);
            if is_last && !key.is_empty() && !value.is_empty() {
                self.text.push(b',');
                escape(&mut self.text, key, b",= ");
                self.text.push(b'=');
                escape(&mut self.text, value, b",= ");
            }
        }

        if self.text.len() - start > KEY_BYTES_MAX {
            self.text.truncate(start);
            return Err(too_long(measurement));
        }

        if self.filter.as_mut().is_some_and(|filter| !filter(measurement, &self.text[start..], time)) {
            self.text.truncate(start);
            return Ok(());
        }

        let mut separator = b' ';
        for (field, value) in fields {
            self.text.push(separator);
            separator = b',';

            // Backslashes are removed from field names, because they would escape the next character.
            for part in field.split('\\') {
                escape(&mut self.text, part, b",= ");
            }

            // Writing to a vector cannot fail.
            let _ = match value {
                Value::Float(value) => write!(self.text, "={value}"),
                Value::Int(value) => write!(self.text, "={value}i"),
            };
        }

        match time {
            Some(time) => drop(write!(self.text, " {time}")),
            None => self.written.without_time += 1,
        }

        self.text.push(b'\n');
        self.written.points += 1;
        if self.text.len() >= CHUNK_BYTES {
            sink(&self.text);
            self.text.clear();
        }
        Ok(())
    }

    fn count(&mut self, bytes: usize) -> Result<(), Error> {
        self.written.bytes += bytes;
        if self.written.bytes > self.bytes_max { Err(Error::TooLarge(self.bytes_max)) } else { Ok(()) }
    }

    /// Counts values that do not become part of a point.
    pub fn drop_values(&mut self, count: u64) {
        self.written.dropped += count;
    }

    pub(crate) fn drop_infinite(&mut self) {
        self.written.dropped += 1;
        self.written.infinite += 1;
    }

    /// Writes a [marker](model::ended), which does not count as a point.
    pub(crate) fn marker(&mut self, series: &mut Series<'_>, value: i64, time: i64) -> Result<(), Error> {
        let points = self.written.points;
        let written = self.try_point(series, &[(model::ended::FIELD, Value::Int(value))], Some(time));
        self.written.points = points;
        written
    }

    /// Passes on the result of one point, but leaves the point out if it was rejected.
    pub(crate) fn or_reject(&mut self, point: Result<(), Error>) -> Result<(), Error> {
        match point {
            Err(Error::Rejected(why)) => {
                if self.written.rejected == 0 {
                    self.written.rejection = why;
                }
                self.written.rejected += 1;
                self.written.dropped += 1;
                self.count(REJECTED_BYTES)
            }
            point => point,
        }
    }

    /// Flushes the remaining lines.
    pub fn finish(self) -> ConversionStats {
        if let Some(sink) = self.sink
            && !self.text.is_empty()
        {
            sink(&self.text);
        }
        self.written
    }
}

fn too_long(measurement: &str) -> Error {
    let name = shown(measurement);
    Error::Rejected(format!("the tags of {name} have more than {KEY_BYTES_MAX} bytes"))
}

/// The part of a name or a tag's value that line protocol can express: a trailing backslash would escape the separator
/// after it.
fn name(text: &str) -> &str {
    text.trim_end_matches('\\')
}

/// Writes a name or a tag's value. Line breaks become `\n`, as Telegraf writes them.
fn escape(out: &mut Vec<u8>, text: &str, special: &[u8]) {
    if !text.bytes().any(|byte| matches!(byte, b'\n' | b',' | b'=' | b' ')) {
        return out.extend_from_slice(text.as_bytes());
    }

    for byte in text.bytes() {
        match byte {
            b'\n' => out.extend_from_slice(b"\\n"),
            byte => {
                if special.contains(&byte) {
                    out.push(b'\\');
                }
                out.push(byte);
            }
        }
    }
}
