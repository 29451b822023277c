//! Query responses: series that are decoded as they arrive.

use crate::Error;
use bytes::{Buf, Bytes};
use http_client::root_cause;
use model::{Column, Data, TagSet, Value};
use reqwest::{Response, Url};
use std::collections::VecDeque;

/// Rows of one series. A long series comes in several parts, one after the other.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Series {
    /// Name of the measurement.
    pub name: String,
    pub tags: TagSet,
    /// One time for each row.
    pub times: Vec<i64>,
    /// Name and values of each column but the time. Null is a missing value, and a row may have no other.
    pub fields: Vec<(String, Column)>,
    /// The next part belongs to the same series.
    pub partial: bool,
}

/// Approximate memory of a column, excluding its values.
const COLUMN_BYTES: usize = 200;

/// Maximum memory of a part of a series that has more than one row.
const PART_BYTES_MAX: usize = 4 << 20;

impl Series {
    /// Its approximate memory.
    pub fn bytes(&self) -> usize {
        let columns =
            self.fields.iter().map(|(name, column)| COLUMN_BYTES + name.len() + value_bytes(column));
        size_of_val(&*self.times) + columns.sum::<usize>()
    }

    /// Keeps the first half of the rows, and returns the other.
    fn split(&mut self) -> Series {
        let middle = self.times.len() / 2;
        let end = self.times.len();
        let fields = self.fields.iter_mut().map(|(name, column)| {
            let rest = column.slice(middle, end);
            column.truncate(middle);
            (name.clone(), rest)
        });

        Series {
            name: self.name.clone(),
            tags: self.tags.clone(),
            fields: fields.collect(),
            times: self.times.split_off(middle),
            partial: std::mem::replace(&mut self.partial, true),
        }
    }
}

fn value_bytes(column: &Column) -> usize {
    match &column.data {
        Data::Float(values) => size_of_val(&**values),
        Data::Int(values) => size_of_val(&**values),
        Data::Bool(values) => size_of_val(&**values),
        Data::Str(strings) => {
            let (text, ends) = strings.parts();
            text.len() + size_of_val(ends)
        }
        Data::Mixed(values) | Data::Sparse(values) => {
            let text = |value: &Value| if let Value::Str(text) = value { text.len() } else { 0 };
            size_of_val(&**values) + values.iter().map(text).sum::<usize>()
        }
    }
}

/// Decodes the bytes of a response into series.
pub(crate) trait Decode: Send {
    /// Consumes the next bytes, which may be split anywhere: all of them, or those up to the end of a series. It stops
    /// before a step that needs much more memory than its input, and reports that need in [`Decode::bytes`].
    fn feed(&mut self, bytes: &mut &[u8], series: &mut VecDeque<Series>) -> Result<(), Error>;
    /// Called once, after the last bytes.
    fn finish(&mut self, series: &mut VecDeque<Series>) -> Result<(), Error>;
    /// Memory in use, and what the next call needs beside its bytes.
    fn bytes(&self) -> usize;
    /// Stops building series, if that saves memory.
    fn drop_rows(&mut self) {}
}

/// Checks whether a response may use the given total of bytes. The error gives the reason if not.
pub type MemoryAllowance = Box<dyn FnMut(usize) -> Result<(), String> + Send>;

/// The series of a response. A truncated response always ends with an error.
pub struct QueryResponse {
    response: Response,
    decoder: Box<dyn Decode>,
    allowance: MemoryAllowance,
    /// Bytes that are received but not yet decoded.
    arrived: Bytes,
    ready: VecDeque<Series>,
    /// Memory of the series since [`QueryResponse::release`].
    series_bytes: usize,
    ended: bool,
}

impl QueryResponse {
    pub(crate) fn new(response: Response, decoder: impl Decode + 'static) -> QueryResponse {
        QueryResponse {
            response,
            decoder: Box::new(decoder),
            allowance: Box::new(|_| Ok(())),
            arrived: Bytes::new(),
            ready: VecDeque::new(),
            series_bytes: 0,
            ended: false,
        }
    }

    /// Makes the response fail when it exceeds `allowance`. Its series count until [`QueryResponse::release`].
    pub fn with_allowance(self, allowance: MemoryAllowance) -> QueryResponse {
        QueryResponse { allowance, ..self }
    }

    /// Must be called when the series so far are no longer in memory.
    pub fn release(&mut self) {
        self.series_bytes = 0;
    }

    /// Reads the rest of the response to find errors, and discards its rows.
    pub async fn finish(mut self) -> Result<(), Error> {
        self.decoder.drop_rows();
        while self.next().await?.is_some() {
            self.release();
        }
        Ok(())
    }

    /// The next series, or part of one; `None` after the last. Not to be called again after an error.
    pub async fn next(&mut self) -> Result<Option<Series>, Error> {
        loop {
            if let Some(mut series) = self.ready.pop_front() {
                while series.bytes() > PART_BYTES_MAX && series.times.len() > 1 {
                    self.ready.push_front(series.split());
                }
                return Ok(Some(series));
            }

            if self.ended {
                return Ok(None);
            }

            if !self.arrived.is_empty() {
                let mut left = &self.arrived[..];
                self.decoder.feed(&mut left, &mut self.ready)?;
                let read = self.arrived.len() - left.len();
                self.arrived.advance(read);
            } else {
                let chunk = self.response.chunk().await;
                match chunk.map_err(|error| broken(self.response.url(), &error))? {
                    Some(bytes) => self.arrived = bytes,
                    None => {
                        self.ended = true;
                        self.decoder.finish(&mut self.ready)?;
                    }
                }
            }

            self.series_bytes += self.ready.iter().map(Series::bytes).sum::<usize>();
            (self.allowance)(self.decoder.bytes() + self.series_bytes).map_err(Error::OutOfMemory)?;
        }
    }
}

fn broken(url: &Url, error: &reqwest::Error) -> Error {
    if error.is_timeout() {
        Error::TimedOut { url: url.origin().ascii_serialization() }
    } else {
        Error::InvalidResponse(format!("it was interrupted: {}", root_cause(error)))
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Feeds `text` in pieces that end at `cuts`. Returns a line for each part of a series and each of its rows.
    pub fn decode(mut decoder: impl Decode, text: &[u8], cuts: &[usize]) -> Result<String, Error> {
        let mut series = VecDeque::new();
        let mut cuts: Vec<usize> = cuts.iter().map(|cut| cut % (text.len() + 1)).collect();
        cuts.extend([0, text.len()]);
        cuts.sort_unstable();

        for &[start, end] in cuts.array_windows() {
            let mut left = &text[start..end];
            while !left.is_empty() {
                decoder.feed(&mut left, &mut series)?;
            }
        }

        decoder.finish(&mut series)?;
        Ok(series.iter().map(show).collect::<Vec<_>>().join("\n"))
    }

    fn show(series: &Series) -> String {
        let mut text =
            format!("{} {:?}{}", series.name, series.tags, if series.partial { " partial" } else { "" });
        for (row, time) in series.times.iter().enumerate() {
            text += &format!("\n{time}");
            for (name, column) in &series.fields {
                text += &column.get(row).map_or_else(String::new, |value| format!(" {name}={value:?}"));
            }
        }
        text
    }
}
