//! The file format of BoltDB: a tree of pages for each bucket, whose values may be buckets.

use crate::Error;
use std::collections::HashSet;
use std::fs::{File, TryLockError};
use std::os::unix::fs::FileExt;
use std::path::Path;

const MAGIC: u32 = 0xED0C_DAED;
const FORMAT: u32 = 2;

const PAGE_HEADER: usize = 16;
const META_BYTES: usize = 64;
/// An entry of a page: flags or position, sizes, and the number of a page.
const ELEMENT_BYTES: usize = 16;
/// The root page and a sequence number precede the pages of a small bucket.
const BUCKET_HEADER: usize = 16;

const BRANCH: u16 = 1;
const LEAF: u16 = 2;
const IS_BUCKET: u32 = 1;

/// The largest page including its overflow pages. Kapacitor 1.6 and older keep all events of a topic in one value.
const PAGE_BYTES_MAX: u64 = 256 << 20;

/// An open database. Kapacitor cannot start with it meanwhile.
pub struct Bolt {
    file: File,
    bytes: u64,
    page_size: u64,
    root: u64,
}

/// A bucket: a tree of pages, or one page inside a value if it is small.
#[derive(Clone, Debug)]
pub enum Bucket {
    Tree(u64),
    Inline(Vec<u8>),
}

pub enum Value<'v> {
    Bytes(&'v [u8]),
    Bucket(Bucket),
}

/// Gets a key and its value. An error ends the walk.
pub type Visitor<'e, E> = &'e mut dyn FnMut(&[u8], Value<'_>) -> Result<(), E>;

impl Bolt {
    pub fn open(path: &Path) -> Result<Bolt, Error> {
        let file = File::open(path)?;
        match file.try_lock_shared() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(Error::InUse),
            Err(TryLockError::Error(error)) => return Err(error.into()),
        }

        let bytes = file.metadata()?.len();
        let mut bolt = Bolt { file, bytes, page_size: 0, root: 0 };

        // The second page has a copy of the first. The one with the newer transaction counts. If the first is damaged, the
        // size of a page is unknown.
        let mut newest = None;
        for start in std::iter::once(0).chain((10..=16).map(|bits| 1 << bits)) {
            if let Some((transaction, page_size, root)) = bolt.meta(start)
                && newest.is_none_or(|newest| newest < transaction)
            {
                newest = Some(transaction);
                bolt.page_size = page_size;
                bolt.root = root;
            }
        }

        newest.map(|_| bolt).ok_or(Error::Damaged("it does not begin like one"))
    }

    /// The transaction, the size of pages and the root of the meta page at an offset.
    fn meta(&self, start: u64) -> Option<(u64, u64, u64)> {
        let mut page = [0; PAGE_HEADER + META_BYTES];
        self.file.read_exact_at(&mut page, start).ok()?;
        let meta = &page[PAGE_HEADER..];
        let page_size = u64::from(u32_at(meta, 8)?);

        let valid = u32_at(meta, 0)? == MAGIC
            && u32_at(meta, 4)? == FORMAT
            && u64_at(meta, 56)? == fnv1a(&meta[..56])
            && (1 << 10..=1 << 16).contains(&page_size)
            && (start == 0 || start == page_size);
        valid.then_some((u64_at(meta, 48)?, page_size, u64_at(meta, 16)?))
    }

    /// Finds a top-level bucket.
    pub fn bucket(&self, name: &str) -> Result<Option<Bucket>, Error> {
        let mut found = None;
        self.each::<Error>(&Bucket::Tree(self.root), &mut |key, value| {
            if key == name.as_bytes()
                && let Value::Bucket(bucket) = value
            {
                found = Some(bucket);
            }
            Ok(())
        })?;
        Ok(found)
    }

    /// Calls `visit` with the keys of a bucket and their values, in the order of the keys.
    pub fn each<E: From<Error>>(&self, bucket: &Bucket, visit: Visitor<'_, E>) -> Result<(), E> {
        let root = match bucket {
            Bucket::Tree(root) => *root,
            Bucket::Inline(page) => return leaf(page, visit),
        };
        let mut seen = HashSet::from([root]);
        let mut pending = vec![root];

        while let Some(number) = pending.pop() {
            let page = self.page(number)?;
            match u16_at(&page, 8) {
                Some(LEAF) => leaf(&page, visit)?,
                Some(BRANCH) => {
                    for at in elements(&page)?.rev() {
                        let child = u64_at(&page, at + 8).ok_or(SHORT)?;
                        if !seen.insert(child) {
                            return Err(Error::Damaged("its pages go in a circle").into());
                        }
                        pending.push(child);
                    }
                }
                _ => return Err(Error::Damaged("a page is neither branch nor leaf").into()),
            }
        }
        Ok(())
    }

    /// A page including its overflow pages.
    fn page(&self, number: u64) -> Result<Vec<u8>, Error> {
        let start = number.checked_mul(self.page_size).filter(|start| *start < self.bytes).ok_or(SHORT)?;
        let mut header = [0; PAGE_HEADER];
        self.file.read_exact_at(&mut header, start)?;

        let overflow = u64::from(u32_at(&header, 12).ok_or(SHORT)?);
        let bytes = (overflow + 1) * self.page_size;
        if u64_at(&header, 0) != Some(number) || bytes > PAGE_BYTES_MAX || start + bytes > self.bytes {
            return Err(Error::Damaged("a page is not where it must be"));
        }

        let mut page = vec![0; bytes as usize];
        self.file.read_exact_at(&mut page, start)?;
        Ok(page)
    }
}

const SHORT: Error = Error::Damaged("a page ends too early");

/// The offsets of a page's entries.
fn elements(page: &[u8]) -> Result<impl DoubleEndedIterator<Item = usize> + use<>, Error> {
    let count = usize::from(u16_at(page, 10).ok_or(SHORT)?);
    if PAGE_HEADER + count * ELEMENT_BYTES > page.len() {
        return Err(SHORT);
    }
    Ok((0..count).map(|number| PAGE_HEADER + number * ELEMENT_BYTES))
}

fn leaf<E: From<Error>>(page: &[u8], visit: Visitor<'_, E>) -> Result<(), E> {
    for at in elements(page)? {
        let number = |offset: usize| u32_at(page, at + offset).map(|number| number as usize);
        let entry = || {
            let flags = number(0)?;
            let start = at.checked_add(number(4)?)?;
            let key = number(8)?;
            let value = number(12)?;
            let (key, rest) = page.get(start..)?.split_at_checked(key)?;
            Some((flags as u32 & IS_BUCKET != 0, key, rest.get(..value)?))
        };
        let (is_bucket, key, value) = entry().ok_or(SHORT)?;
        let value = if is_bucket { Value::Bucket(nested(value)?) } else { Value::Bytes(value) };
        visit(key, value)?;
    }
    Ok(())
}

fn nested(value: &[u8]) -> Result<Bucket, Error> {
    match u64_at(value, 0).ok_or(SHORT)? {
        0 => Ok(Bucket::Inline(value.get(BUCKET_HEADER..).ok_or(SHORT)?.to_vec())),
        root => Ok(Bucket::Tree(root)),
    }
}

/// BoltDB uses native byte order, and Kapacitor is built only for little-endian machines.
fn bytes_at<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..)?.first_chunk().copied()
}

fn u16_at(bytes: &[u8], at: usize) -> Option<u16> {
    bytes_at(bytes, at).map(u16::from_le_bytes)
}

fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    bytes_at(bytes, at).map(u32::from_le_bytes)
}

fn u64_at(bytes: &[u8], at: usize) -> Option<u64> {
    bytes_at(bytes, at).map(u64::from_le_bytes)
}

fn fnv1a(bytes: &[u8]) -> u64 {
    bytes
        .iter()
        .fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3))
}
