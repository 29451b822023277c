//! How a key chooses its partition. Producers in other languages choose the same.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Algorithm {
    /// librdkafka.
    Crc32,
    /// Kafka's clients for Java.
    Murmur2,
    Murmur3,
    /// Sarama, for Go.
    Fnv1a,
}

impl Algorithm {
    pub fn parse(name: &str) -> Option<Algorithm> {
        Some(match name {
            "" | "crc32" => Algorithm::Crc32,
            "murmur2" => Algorithm::Murmur2,
            "murmur3" => Algorithm::Murmur3,
            "fnv-1a" => Algorithm::Fnv1a,
            _ => return None,
        })
    }

    /// `count` must not be zero.
    pub fn partition(self, key: &[u8], count: i32) -> i32 {
        let count = count.unsigned_abs();
        let partition = match self {
            Algorithm::Crc32 => crc32fast::hash(key) % count,
            Algorithm::Murmur2 => (murmur2(key) & 0x7fff_ffff) % count,
            Algorithm::Murmur3 => signed(murmur3(key), count),
            Algorithm::Fnv1a => signed(fnv1a(key), count),
        };
        partition.cast_signed()
    }
}

/// Sarama takes the hash as a signed number.
fn signed(hash: u32, count: u32) -> u32 {
    (hash.cast_signed() % count.cast_signed()).unsigned_abs()
}

fn fnv1a(key: &[u8]) -> u32 {
    key.iter().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193))
}

/// The bytes as words, and what is left at the end as another.
fn words(key: &[u8]) -> (impl Iterator<Item = u32>, u32) {
    let (words, rest) = key.as_chunks::<4>();
    let rest = rest.iter().rev().fold(0, |word, byte| word << 8 | u32::from(*byte));
    (words.iter().map(|word| u32::from_le_bytes(*word)), rest)
}

/// MurmurHash2 with Kafka's seed.
fn murmur2(key: &[u8]) -> u32 {
    const M: u32 = 0x5bd1_e995;

    let (words, rest) = words(key);
    let mut hash = words.fold(0x9747_b28c ^ key.len() as u32, |hash, word| {
        let word = word.wrapping_mul(M);
        hash.wrapping_mul(M) ^ (word ^ word >> 24).wrapping_mul(M)
    });

    if !key.len().is_multiple_of(4) {
        hash = (hash ^ rest).wrapping_mul(M);
    }

    hash = (hash ^ hash >> 13).wrapping_mul(M);
    hash ^ hash >> 15
}

/// MurmurHash3 for 32 bits, with the seed 0.
fn murmur3(key: &[u8]) -> u32 {
    let mix = |word: u32| word.wrapping_mul(0xcc9e_2d51).rotate_left(15).wrapping_mul(0x1b87_3593);
    let (words, rest) = words(key);
    let hash = words.fold(0, |hash: u32, word| {
        (hash ^ mix(word)).rotate_left(13).wrapping_mul(5).wrapping_add(0xe654_6b64)
    });
    let hash = hash ^ mix(rest) ^ key.len() as u32;
    let hash = (hash ^ hash >> 16).wrapping_mul(0x85eb_ca6b);
    let hash = (hash ^ hash >> 13).wrapping_mul(0xc2b2_ae35);
    hash ^ hash >> 16
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The values that the authors of the algorithms publish. `tests/kafka.rs` compares partitions with librdkafka's.
    #[test]
    fn published_hashes() {
        assert_eq!(fnv1a(b""), 0x811c_9dc5);
        assert_eq!(fnv1a(b"foobar"), 0xbf9c_f968);
        assert_eq!(murmur2(b"foobar").cast_signed(), -790_332_482);
        assert_eq!(murmur2(b"abc").cast_signed(), 479_470_107);
        assert_eq!(murmur3(b""), 0);
        assert_eq!(murmur3(b"hello"), 0x248b_fa47);
        assert_eq!(murmur3(b"The quick brown fox jumps over the lazy dog"), 0x2e4f_f723);
    }

    #[test]
    fn partitions_exist() {
        for algorithm in [Algorithm::Crc32, Algorithm::Murmur2, Algorithm::Murmur3, Algorithm::Fnv1a] {
            for count in [1, 3, 1000] {
                let partitions = (0..1000).map(|id: i32| algorithm.partition(&id.to_le_bytes(), count));
                assert!(partitions.into_iter().all(|partition| (0..count).contains(&partition)));
            }
        }
    }
}
