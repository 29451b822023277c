//! Splits streamed CSV into records.

use csv_core::ReadRecordResult;

/// Memory limit of one record. An unclosed quote turns everything after it into one record.
const RECORD_BYTES_MAX: usize = 16 << 20;

/// Memory that a value takes beside its text: it may become a column of a table.
const VALUE_BYTES: usize = 256;

/// Minimum growth of the buffer for the text of a record.
const MORE_BYTES_MIN: usize = 1024;

pub(crate) struct Records {
    reader: csv_core::Reader,
    /// The concatenated values of the current record, followed by spare capacity.
    text: Vec<u8>,
    text_len: usize,
    /// The end of each value in `text`, followed by spare capacity.
    ends: Vec<usize>,
    ends_len: usize,
}

impl Records {
    pub fn new() -> Records {
        let reader = csv_core::Reader::new();
        Records { reader, text: vec![0; MORE_BYTES_MIN], text_len: 0, ends: vec![0; 32], ends_len: 0 }
    }

    /// Memory of the current record, and of the longest one before.
    pub fn bytes(&self) -> usize {
        self.text.len() + self.ends.len() * VALUE_BYTES
    }

    /// Takes bytes until a record is complete. `None` if it needs more. No bytes at all mean the end of the
    /// text, which completes the last record.
    pub fn next(&mut self, bytes: &mut &[u8]) -> Result<Option<Vec<&str>>, String> {
        loop {
            let text = &mut self.text[self.text_len..];
            let ends = &mut self.ends[self.ends_len..];
            let (result, read, written, ended) = self.reader.read_record(bytes, text, ends);
            *bytes = &bytes[read..];
            self.text_len += written;
            self.ends_len += ended;

            match result {
                ReadRecordResult::Record => break,
                ReadRecordResult::InputEmpty | ReadRecordResult::End => return Ok(None),
                _ if self.bytes() >= RECORD_BYTES_MAX => {
                    return Err(format!("one row has more than {} MB", RECORD_BYTES_MAX >> 20));
                }
                ReadRecordResult::OutputEndsFull => self.ends.resize(self.ends.len() * 2, 0),
                // Grow enough for the rest of the input.
                ReadRecordResult::OutputFull => {
                    self.text.resize(self.text.len() + bytes.len().max(MORE_BYTES_MIN), 0)
                }
            }
        }

        self.text_len = 0;
        let ends = &self.ends[..std::mem::take(&mut self.ends_len)];
        let starts = std::iter::once(&0).chain(ends);
        let values = starts.zip(ends).map(|(&start, &end)| str::from_utf8(&self.text[start..end]));
        values.collect::<Result<_, _>>().map(Some).map_err(|error| error.to_string())
    }
}
