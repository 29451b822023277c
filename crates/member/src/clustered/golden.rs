//! Golden bytes of replicated checkpoints, snapshots and forwarded writes.

use super::checkpoint::{End, Part};
use super::replica::{read_pairs, write_pair};
use super::unsent::{Sender, Write};
use crate::golden::message;
use golden::Samples;
use std::sync::Arc;

pub fn declare(samples: &mut Samples) {
    message::<Part>(samples, "checkpoint part entry");
    message::<End>(samples, "checkpoint end entry");

    // The snapshots of the catalog and of a shard are their keys and values.
    let encode = |pairs: &Vec<(Vec<u8>, Vec<u8>)>| {
        let mut bytes = Vec::new();
        pairs.iter().for_each(|(key, value)| write_pair(&mut bytes, key, value).unwrap());
        bytes
    };
    let pairs = vec![(b"key".to_vec(), b"value".to_vec()), (b"empty".to_vec(), Vec::new())];
    samples.example("snapshot", &pairs, encode, |bytes| {
        let mut pairs = Vec::new();
        read_pairs(bytes, |key, value| pairs.push((key, value))).map(|()| pairs)
    });

    let entry = model::Entry { clock: 4, first_series: 0, new_series: Vec::new(), runs: Vec::new() };
    let done = tokio::sync::oneshot::channel().0;
    let mut write = Write { number: 7, identity: (8, 9), entry, series: 5, done };
    samples.bytes("INGEST frame", &Sender::new(0, 8, Arc::default()).frame(&mut write, &mut 5));
}
