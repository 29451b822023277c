//! Walks the records of one segment by their headers, without holding the segment in memory.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use super::format::{Header, RECORD_HEADER, SEGMENT_HEADER};

/// The size of a read while records are small.
const WINDOW: usize = 256 * 1024;
/// The size of a read while records are large: only the header is wanted.
const PEEK: usize = 4 * 1024;
/// From this payload size on a record counts as large.
const LARGE: u32 = 32 * 1024;
/// A block of a segment's unused space. No header lies wholly within one.
const ZEROS: [u8; 1024] = [0; 1024];

pub(crate) struct Scanner<'a> {
    file: &'a File,
    salt: u64,
    len: u64,
    at: u64,
    window: Vec<u8>,
    window_at: u64,
    reach: usize,
}

impl<'a> Scanner<'a> {
    /// Starts at the first record.
    pub(crate) fn new(file: &'a File, salt: u64, len: u64) -> Scanner<'a> {
        Scanner { file, salt, len, at: SEGMENT_HEADER, window: Vec::new(), window_at: 0, reach: WINDOW }
    }

    /// The end of the last record that was returned, where the next header is expected.
    pub(crate) fn at(&self) -> u64 {
        self.at
    }

    /// The next record and its offset, or `None` when no whole record starts here.
    pub(crate) fn next(&mut self) -> io::Result<Option<(u64, Header)>> {
        let offset = self.at;
        let Some(header) = self.header(offset)? else {
            return Ok(None);
        };
        self.at = offset + header.size();
        self.reach = if header.len >= LARGE { PEEK } else { WINDOW };
        Ok(Some((offset, header)))
    }

    /// Moves to the first whole record after the current place; false when there is none.
    pub(crate) fn resync(&mut self) -> io::Result<bool> {
        self.reach = WINDOW;
        let mut offset = self.at + 8;
        while offset + RECORD_HEADER as u64 <= self.len {
            if self.header(offset)?.is_some() {
                self.at = offset;
                return Ok(true);
            }
            let is_unused = self.window[(offset - self.window_at) as usize..].starts_with(&ZEROS);
            offset += if is_unused { (ZEROS.len() - RECORD_HEADER) as u64 } else { 8 };
        }
        Ok(false)
    }

    /// Checks the payload against the checksum in the header.
    pub(crate) fn payload_is_whole(&self, offset: u64, header: &Header) -> io::Result<bool> {
        let mut hasher = crc32fast::Hasher::new();
        let mut buffer = vec![0u8; WINDOW.min(header.len as usize)];
        let mut at = offset + RECORD_HEADER as u64;
        let mut rest = header.len as usize;
        while rest > 0 {
            let step = rest.min(buffer.len());
            self.file.read_exact_at(&mut buffer[..step], at)?;
            hasher.update(&buffer[..step]);
            at += step as u64;
            rest -= step;
        }

        Ok(hasher.finalize() == header.payload_crc)
    }

    /// Returns `None` when the payload does not match the checksum in the header.
    pub(crate) fn payload(&self, offset: u64, header: &Header) -> io::Result<Option<Vec<u8>>> {
        let mut bytes = vec![0u8; header.len as usize];
        self.file.read_exact_at(&mut bytes, offset + RECORD_HEADER as u64)?;
        Ok((crc32fast::hash(&bytes) == header.payload_crc).then_some(bytes))
    }

    fn header(&mut self, offset: u64) -> io::Result<Option<Header>> {
        if offset + RECORD_HEADER as u64 > self.len {
            return Ok(None);
        }

        let inside = offset >= self.window_at
            && offset + RECORD_HEADER as u64 <= self.window_at + self.window.len() as u64;
        if !inside {
            self.load(offset)?;
        }

        let start = (offset - self.window_at) as usize;
        let bytes = self.window[start..start + RECORD_HEADER].try_into().expect("forty bytes");
        let header = Header::decode(bytes, self.salt, offset);
        Ok(header.filter(|header| offset + header.size() <= self.len))
    }

    fn load(&mut self, offset: u64) -> io::Result<()> {
        let size = (self.len - offset).min(self.reach as u64) as usize;
        self.window.resize(size, 0);
        self.window_at = offset;
        self.file.read_exact_at(&mut self.window, offset)
    }
}

#[cfg(test)]
mod tests {
    use super::super::format::Op;
    use super::*;

    #[test]
    fn a_record_is_found_after_any_number_of_zeros() {
        let salt = 7;
        let block = ZEROS.len() as u64;
        let around_window = WINDOW as u64 - block..WINDOW as u64 + block;
        for offset in (SEGMENT_HEADER + 8..3 * block).chain(around_window).step_by(8) {
            let file = tempfile::tempfile().unwrap();
            let len = offset + 3 * block;
            file.set_len(len).unwrap();
            file.write_all_at(&Header::control(Op::Seal, 0, 0, 0).encode(salt, offset), offset).unwrap();
            let mut scanner = Scanner::new(&file, salt, len);
            assert!(scanner.resync().unwrap());
            assert_eq!(scanner.at(), offset);
            assert!(!scanner.resync().unwrap());
        }
    }
}
