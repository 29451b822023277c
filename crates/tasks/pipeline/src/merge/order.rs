//! The order in which a node takes the input of several parents: by ordinal, and by parent if
//! ordinals are equal.

use smallvec::SmallVec;

/// Iterates over the input of all parents as `(parent, position)`.
pub struct InOrder<'a> {
    ordinals: SmallVec<&'a [u32], 2>,
    next: SmallVec<u32, 2>,
}

impl<'a> InOrder<'a> {
    /// Takes the ordinals of each parent's input, which must be sorted.
    pub fn new(ordinals: impl Iterator<Item = &'a [u32]>) -> InOrder<'a> {
        let ordinals: SmallVec<&[u32], 2> = ordinals.collect();
        InOrder { next: SmallVec::from_elem(0, ordinals.len()), ordinals }
    }
}

impl Iterator for InOrder<'_> {
    type Item = (usize, usize);

    #[inline]
    fn next(&mut self) -> Option<(usize, usize)> {
        let mut best: Option<(u32, usize)> = None;
        for (source, (ordinals, &next)) in self.ordinals.iter().zip(&self.next).enumerate() {
            if let Some(&ordinal) = ordinals.get(next as usize)
                && best.is_none_or(|(least, _)| ordinal < least)
            {
                best = Some((ordinal, source));
            }
        }

        let (_, source) = best?;
        let at = self.next[source];
        self.next[source] += 1;
        Some((source, at as usize))
    }
}
