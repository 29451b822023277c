//! Golden bytes of replicated checkpoints, snapshots and forwarded writes.

use super::checkpoint::{End, Part};
use super::frames::frame;
use super::replica::{read_pairs, write_pair};
use crate::golden::message;
use test_support::golden::Samples;

pub fn declare(samples: &mut Samples) {
    message::<Part>(samples, "checkpoint part entry");
    message::<End>(samples, "checkpoint end entry");

    // The snapshots of the catalog and of a shard are their keys and values.
    let encode = |pairs: &Vec<(Vec<u8>, Vec<u8>)>| {
        let mut bytes = Vec::new();
        for (key, value) in pairs.iter() {
            write_pair(&mut bytes, key, value).unwrap();
        }
        bytes
    };
    let pairs = vec![(b"key".to_vec(), b"value".to_vec()), (b"empty".to_vec(), Vec::new())];
    samples.example("snapshot", &pairs, encode, |bytes| {
        let mut pairs = Vec::new();
        read_pairs(bytes, |key, value| pairs.push((key, value))).map(|()| pairs)
    });

    let entry = model::Entry {
        clock: 4,
        first_series: 5,
        new_series: Vec::new(),
        runs: Vec::new(),
        named: Vec::new(),
    };
    samples.bytes("INGEST frame", &frame(7, (8, 9), &entry));
}
