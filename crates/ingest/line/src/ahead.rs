//! Hashes the keys of the next lines before their turn comes.
//!
//! With more series than the caches hold, finding one series waits for memory three times. Looking
//! ahead requests the memory for many lines in parallel. The result is a hint: newlines inside quotes
//! are not recognised, so a key found here must be compared in full.

use crate::scan::key_len;

/// Number of lines to look ahead.
const LINES: usize = 16;

/// Keys found ahead, in buffer order.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Ahead {
    keys: [Key; LINES],
    next: usize,
    count: usize,
}

#[derive(Clone, Copy, Debug, Default)]
struct Key {
    /// Address of the line; compared, never followed.
    address: usize,
    len: u32,
    hash: u32,
}

impl Ahead {
    /// Forgets the keys, because the next buffer may have the same addresses.
    pub(crate) fn forget(&mut self) {
        self.count = 0;
        self.next = 0;
    }

    /// Length and hash of the key at the start of `rest`, if the last look ahead found it.
    #[inline]
    pub(crate) fn take(&mut self, rest: &[u8]) -> Option<(usize, u32)> {
        let address = rest.as_ptr() as usize;
        while let Some(key) = self.keys[..self.count].get(self.next) {
            if key.address > address {
                return None;
            }
            self.next += 1;
            if key.address == address {
                return Some((key.len as usize, key.hash));
            }
        }
        None
    }

    /// Finds the keys of the first lines of `rest`.
    pub(crate) fn look(&mut self, rest: &[u8], hash: impl Fn(&[u8]) -> u32) {
        self.forget();
        let mut rest = rest;
        for _ in 0..LINES {
            let len = key_len(rest);
            if let Some(len) = len
                && let Ok(short) = u32::try_from(len)
            {
                let address = rest.as_ptr() as usize;
                self.keys[self.count] = Key { address, len: short, hash: hash(&rest[..len]) };
                self.count += 1;
            }

            let from = len.unwrap_or(0);
            match memchr::memchr(b'\n', &rest[from..]) {
                Some(end) => rest = &rest[from + end + 1..],
                None => return,
            }
        }
    }

    pub(crate) fn hashes(&self) -> impl Iterator<Item = u32> + '_ {
        self.keys[..self.count].iter().map(|key| key.hash)
    }
}
