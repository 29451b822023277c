//! The field names of an origin and the order in which its lines have them.

use crate::text::same;
use foldhash::fast::RandomState;
use hashbrown::HashTable;
use model::Name;
use std::hash::{BuildHasher, Hasher};

/// No field, no run.
pub(crate) const NONE: u32 = u32::MAX;

/// Up to this many names are compared one by one.
const FEW: usize = 8;

/// The fields of an origin, numbered as they were first seen, and its runs of this write.
#[derive(Debug)]
pub(crate) struct Shape {
    names: Vec<FieldName>,
    /// The field that began the last line.
    first: u32,
    by_name: HashTable<u32>,
    hasher: RandomState,
    /// By lane: number of the run under construction, or `NONE`.
    pub(crate) runs: Vec<u32>,
    /// Rows of the longest recent run. Decreases from write to write.
    pub(crate) rows_hint: usize,
}

#[derive(Debug)]
struct FieldName {
    name: Name,
    /// The name may be compared with the bytes of a line.
    plain: bool,
    /// The field that came after this one last.
    next: u32,
    packed: PackedName,
}

/// A name and its equals sign as one number, so that one comparison finds them in a line.
#[derive(Debug)]
struct PackedName {
    bytes: u128,
    /// Selects as many bytes of the line.
    mask: u128,
}

impl PackedName {
    /// For a name that is too long or has escapes.
    const NEVER_FOUND: PackedName = PackedName { bytes: 1, mask: 0 };

    fn new(name: &str, plain: bool) -> PackedName {
        let mut bytes = [0; size_of::<u128>()];
        if !plain || name.len() >= bytes.len() {
            return PackedName::NEVER_FOUND;
        }

        bytes[..name.len()].copy_from_slice(name.as_bytes());
        bytes[name.len()] = b'=';
        let unused_bits = 8 * (bytes.len() - name.len() - 1);
        PackedName { bytes: u128::from_le_bytes(bytes), mask: u128::MAX >> unused_bits }
    }

    /// Also false near the end of `bytes`.
    #[inline]
    fn is_at(&self, bytes: &[u8], at: usize) -> bool {
        let window = bytes.get(at..).and_then(<[u8]>::first_chunk);
        window.is_some_and(|window| u128::from_le_bytes(*window) & self.mask == self.bytes)
    }
}

impl Default for Shape {
    fn default() -> Shape {
        Shape {
            names: Vec::new(),
            first: NONE,
            by_name: HashTable::new(),
            hasher: RandomState::default(),
            runs: Vec::new(),
            rows_hint: 0,
        }
    }
}

impl Shape {
    pub(crate) fn len(&self) -> usize {
        self.names.len()
    }

    pub(crate) fn name(&self, id: u32) -> &Name {
        &self.names[id as usize].name
    }

    /// Tries the fields that are likely to follow `previous`. If the line has the name of one and
    /// an equals sign at `at`, returns that field and the position after the equals sign.
    #[inline]
    pub(crate) fn guess(&self, bytes: &[u8], at: usize, previous: u32) -> Option<(u32, usize)> {
        let id = self.names.get(previous as usize).map_or(self.first, |field| field.next);
        self.starts(bytes, at, id).or_else(|| self.starts(bytes, at, previous.wrapping_add(1)))
    }

    #[inline]
    fn starts(&self, bytes: &[u8], at: usize, id: u32) -> Option<(u32, usize)> {
        let field = self.names.get(id as usize)?;
        let name = field.name.as_bytes();
        let end = at + name.len();
        if field.packed.is_at(bytes, at) {
            return Some((id, end + 1));
        }

        let is_match = bytes.get(end) == Some(&b'=') && same(&bytes[at..end], name) && field.plain;
        is_match.then_some((id, end + 1))
    }

    /// The field with that name, if a line had the name without escapes.
    pub(crate) fn find_plain(&self, name: &[u8]) -> Option<u32> {
        self.find(name).filter(|&id| self.names[id as usize].plain)
    }

    fn find(&self, name: &[u8]) -> Option<u32> {
        if self.names.len() <= FEW {
            return self.names.iter().position(|f| same(f.name.as_bytes(), name)).map(|id| id as u32);
        }
        let same = |&id: &u32| self.names[id as usize].name.as_bytes() == name;
        self.by_name.find(hash(&self.hasher, name), same).copied()
    }

    /// The field with that name, which is added if there is none. `plain` means that the line has
    /// the name without escapes.
    pub(crate) fn find_or_add(&mut self, name: &str, plain: bool) -> u32 {
        if let Some(id) = self.find(name.as_bytes()) {
            self.names[id as usize].plain |= plain;
            return id;
        }

        let id = self.names.len() as u32;
        let packed = PackedName::new(name, plain);
        self.names.push(FieldName { name: Name::from(name), plain, next: NONE, packed });
        let Shape { names, by_name, hasher, .. } = self;
        let hash_of = |&id: &u32| hash(hasher, names[id as usize].name.as_bytes());
        by_name.insert_unique(hash(hasher, name.as_bytes()), id, hash_of);
        id
    }

    /// Remembers that field `id` came after `previous`.
    #[inline]
    pub(crate) fn follow(&mut self, previous: u32, id: u32) {
        match self.names.get_mut(previous as usize) {
            Some(field) => field.next = id,
            None => self.first = id,
        }
    }
}

fn hash(hasher: &RandomState, name: &[u8]) -> u64 {
    let mut hasher = hasher.build_hasher();
    hasher.write(name);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_found() {
        let mut shape = Shape::default();
        for n in 0..100 {
            assert_eq!(shape.find_or_add(&format!("f{n}"), n % 2 == 0), n);
            assert_eq!(shape.find_or_add(&format!("f{n}"), false), n);
        }
        assert_eq!(shape.find_plain(b"f42"), Some(42));
        assert_eq!(shape.find_plain(b"f43"), None, "written with escapes only");
        assert_eq!(shape.find_plain(b"g"), None);
    }

    #[test]
    fn order_is_guessed() {
        let mut shape = Shape::default();
        let [a, b, c] = ["a", "bb", "c"].map(|name| shape.find_or_add(name, true));
        assert_eq!(shape.guess(b"a=1", 0, NONE), Some((a, 2)));
        assert_eq!(shape.guess(b"c=1", 0, NONE), None);
        shape.follow(NONE, c);
        assert_eq!(shape.guess(b"c=1", 0, NONE), Some((c, 2)));
        shape.follow(c, b);
        assert_eq!(shape.guess(b"c=1,bb=1", 4, c), Some((b, 7)));
        assert_eq!(shape.guess(b"c=1,bbb=1", 4, c), None);
    }

    #[test]
    fn a_guess_needs_the_whole_plain_name_and_its_equals_sign() {
        for len in 1..20 {
            for plain in [true, false] {
                let name = &"abcdefghijklmnopqrstuvwxyz"[..len];
                let mut shape = Shape::default();
                let id = shape.find_or_add(name, plain);

                let line = format!(" {name}=1 1600000000000000000").into_bytes();
                assert_eq!(shape.guess(&line, 1, NONE), plain.then_some((id, len + 2)), "{name}");

                for changed in 1..=len + 1 {
                    let mut other = line.clone();
                    other[changed] = b'_';
                    assert_eq!(shape.guess(&other, 1, NONE), None, "{name} {changed}");
                }
            }
        }
    }
}
