//! Bit masks of the rows that have a value.

use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// Marks the rows that have a value. Mostly all rows do, and such a mask takes no memory.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Mask {
    present: Present,
    len: usize,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
enum Present {
    #[default]
    All,
    /// One bit a row, the lowest first.
    Bits(Vec<u64>),
    /// Only these, in ascending order. A column with such a mask is [`crate::Data::Sparse`].
    Rows(Vec<u32>),
}

impl Mask {
    pub fn all(len: usize) -> Mask {
        Mask { present: Present::All, len }
    }

    pub fn none(len: usize) -> Mask {
        Mask { present: if len > 0 { Present::Bits(vec![0; len.div_ceil(64)]) } else { Present::All }, len }
    }

    /// A mask of `len` rows of which only a few have a value, given in ascending order.
    pub(crate) fn of_rows(rows: Vec<u32>, len: usize) -> Mask {
        Mask { present: Present::Rows(rows), len }
    }

    #[inline]
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// If true, every row has a value. A mask with bits counts as not full, whatever the bits are.
    pub fn is_full(&self) -> bool {
        matches!(self.present, Present::All)
    }

    /// Index of the row's value in the column's data: `row` itself, unless the column is sparse.
    /// `None` if the row has no value or is past the end.
    #[inline]
    pub fn place(&self, row: usize) -> Option<usize> {
        match &self.present {
            Present::Rows(rows) => rows.binary_search(&(row as u32)).ok(),
            _ => self.get(row).then_some(row),
        }
    }

    /// The rows with a value, in ascending order. Empty unless the column is sparse.
    pub(crate) fn rows(&self) -> &[u32] {
        match &self.present {
            Present::Rows(rows) => rows,
            _ => &[],
        }
    }

    /// False past the end.
    #[inline]
    pub fn get(&self, row: usize) -> bool {
        match &self.present {
            Present::All => row < self.len,
            Present::Bits(words) => row < self.len && words[row / 64] >> (row % 64) & 1 == 1,
            Present::Rows(rows) => rows.binary_search(&(row as u32)).is_ok(),
        }
    }

    #[inline]
    pub fn push(&mut self, present: bool) {
        if !present && self.is_full() {
            self.materialise();
        }

        match &mut self.present {
            Present::All => {}
            Present::Bits(words) => {
                if self.len.is_multiple_of(64) {
                    words.push(0);
                }
                words[self.len / 64] |= u64::from(present) << (self.len % 64);
            }
            Present::Rows(rows) => {
                if present {
                    rows.push(self.len as u32);
                }
            }
        }
        self.len += 1;
    }

    /// Adds rows without a value until there are `len`.
    pub fn grow(&mut self, len: usize) {
        if len <= self.len {
            return;
        }
        if self.is_full() {
            self.materialise();
        }
        if let Present::Bits(words) = &mut self.present {
            words.resize(len.div_ceil(64), 0);
        }
        self.len = len;
    }

    pub fn truncate(&mut self, len: usize) {
        if len >= self.len {
            return;
        }

        match &mut self.present {
            Present::All => self.len = len,
            Present::Bits(words) => *self = Mask::from_words(std::mem::take(words), len),
            Present::Rows(rows) => {
                rows.truncate(rows.partition_point(|&row| (row as usize) < len));
                self.len = len;
            }
        }
    }

    /// Panics if `row` is past the end.
    pub fn set(&mut self, row: usize, present: bool) {
        assert!(row < self.len, "row {row} of a mask of {} rows", self.len);
        if self.get(row) == present {
            return;
        }
        if !matches!(self.present, Present::Bits(_)) {
            self.materialise();
        }
        if let Present::Bits(words) = &mut self.present {
            words[row / 64] ^= 1 << (row % 64);
        }
    }

    /// The number of rows with a value.
    pub fn count(&self) -> usize {
        match &self.present {
            Present::All => self.len,
            Present::Bits(words) => words.iter().map(|w| w.count_ones() as usize).sum(),
            Present::Rows(rows) => rows.len(),
        }
    }

    /// The words, lowest bit first, or `None` when full.
    pub fn words(&self) -> Option<Cow<'_, [u64]>> {
        match &self.present {
            Present::All => None,
            Present::Bits(words) => Some(words.into()),
            Present::Rows(rows) => {
                let mut words = vec![0; self.len.div_ceil(64)];
                for &row in rows.iter() {
                    words[row as usize / 64] |= 1 << (row % 64);
                }
                Some(words.into())
            }
        }
    }

    pub fn from_words(mut words: Vec<u64>, len: usize) -> Mask {
        words.resize(len.div_ceil(64), 0);
        if !len.is_multiple_of(64)
            && let Some(last) = words.last_mut()
        {
            *last &= (1 << (len % 64)) - 1;
        }
        Mask { present: Present::Bits(words), len }
    }

    /// Changes to one bit per row.
    #[cold]
    fn materialise(&mut self) {
        *self = match self.words() {
            None => Mask::from_words(vec![u64::MAX; self.len.div_ceil(64)], self.len),
            Some(words) => Mask::from_words(words.into_owned(), self.len),
        };
    }
}
