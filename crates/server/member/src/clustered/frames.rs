//! Encodes the writes of one stream to a shard's leader. The stream has its own series numbers, and defines each series when
//! it is first used.

use super::unsent::Write;
use bytes::Bytes;
use model::Entry;
use parking_lot::Mutex;
use shard::directory::Directory;
use shard::translation::{Translation, swap_series};
use std::sync::{Arc, Weak};

/// Bytes before the entry in a frame: the write's number and both parts of its identity.
pub const HEADER: usize = 24;

/// Added to the number of a write that the leader may merge.
pub const MAY_MERGE: u64 = 1 << 63;

/// Maximum series definitions per frame.
const SERIES_MAX: usize = 20_000;

#[derive(Default)]
pub struct Encoder {
    translation: Translation,
    /// Number of series that the stream has defined.
    known: u32,
    /// The directory of the first write.
    first_directory: Option<Weak<Mutex<Directory>>>,
}

impl Encoder {
    /// The frames of a write: those that define its new series, if they are many, then the write itself.
    pub fn encode(&mut self, write: &mut Write) -> Vec<Bytes> {
        let Write { number, identity, may_merge, entry, directory, .. } = write;
        self.first_directory.get_or_insert_with(|| Arc::downgrade(directory));
        let mut new = Vec::new();
        let mut columns = self.translation.columns(directory, &entry.runs, |series| {
            new.push(series.clone());
            self.known + new.len() as u32 - 1
        });
        let last = new.split_off(new.len() - new.len() % SERIES_MAX);

        let mut frames = Vec::with_capacity(1);
        for series in new.chunks(SERIES_MAX) {
            let definitions =
                Entry { first_series: self.known, new_series: series.to_vec(), ..Entry::default() };
            frames.push(frame(0, (0, 0), &definitions));
            self.known += series.len() as u32;
        }

        entry.first_series = self.known;
        entry.new_series = last;
        swap_series(&mut entry.runs, &mut columns);
        let number = if *may_merge { *number | MAY_MERGE } else { *number };
        frames.push(frame(number, *identity, entry));
        swap_series(&mut entry.runs, &mut columns);
        self.known += std::mem::take(&mut entry.new_series).len() as u32;
        frames
    }

    /// Whether the router has freed its series since the stream began. The leader keeps the stream's numbers until it ends.
    pub fn is_outdated_by(&self, write: &Write) -> bool {
        self.first_directory.as_ref().is_some_and(|first| first.as_ptr() != Arc::as_ptr(&write.directory))
    }
}

/// A frame with the number 0 only defines series.
pub fn frame(number: u64, identity: (u64, u64), entry: &Entry) -> Bytes {
    let mut frame = Vec::with_capacity(80 + entry.points() * 48);
    for word in [number, identity.0, identity.1] {
        frame.extend(word.to_le_bytes());
    }
    model::codec::encode(entry, &mut frame);
    frame.into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::codec::Decoder;
    use model::{Origin, SourceRun, TagSet};

    /// A write with one point of each host, in a directory that may have further series.
    fn write(directory: &Arc<Mutex<Directory>>, hosts: impl Iterator<Item = usize>) -> Write {
        let origin = Arc::new(Origin { db: "db".into(), rp: "rp".into(), name: "m".into() });
        let number =
            |host: usize| directory.lock().number(&origin, &TagSet::new([("host", &*host.to_string())]));
        let series: Vec<u32> = hosts.map(number).collect();
        let times = vec![0; series.len()];
        let ordinals = (0..series.len() as u32).collect();
        let entry = Entry {
            runs: vec![SourceRun { origin, times, series, ordinals, fields: Vec::new() }],
            ..Entry::default()
        };

        Write {
            number: 1,
            identity: (1, 1),
            may_merge: false,
            entry,
            directory: directory.clone(),
            done: tokio::sync::oneshot::channel().0,
        }
    }

    #[test]
    fn the_leader_reads_the_same_hosts_when_series_are_many_or_were_freed() {
        let before = Arc::default();
        let after = Arc::default();
        let mut encoder = Encoder::default();
        let mut decoder = Decoder::new();
        let mut defined = Vec::new();
        for (directory, hosts, frames, is_outdated) in
            [(&before, 5..8, 1, false), (&before, 0..SERIES_MAX + 10, 2, false), (&after, 6..9, 1, true)]
        {
            let mut write = write(directory, hosts.clone());
            let encoded = encoder.encode(&mut write);
            let mut found = Vec::new();
            assert_eq!((encoded.len(), encoder.is_outdated_by(&write)), (frames, is_outdated));

            for frame in encoded {
                let entry = decoder.decode(&frame[HEADER..], defined.len() as u32).unwrap();
                defined.extend(
                    entry.new_series.iter().map(|series| series.tags.get("host").unwrap().to_owned()),
                );
                found.extend(
                    entry.runs.iter().flat_map(|run| &run.series).map(|at| defined[*at as usize].clone()),
                );
            }

            assert_eq!(found, hosts.map(|host| host.to_string()).collect::<Vec<_>>());
        }
    }
}
