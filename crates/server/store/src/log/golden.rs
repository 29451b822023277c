//! Golden bytes of the segment log, the crash marks and the column families.

use super::format::{self, Header, Op, SegmentHeader};
use super::{Log, Options, Record, segment};
use crate::{Family, Marks};
use std::fs;
use std::path::Path;
use tempfile::TempDir;
use test_support::golden::{self, Samples};

const SALT: u64 = 0x0123_4567_89ab_cdef;
const SEGMENT_BYTES: usize = 4096;

#[test]
fn formats_are_unchanged() {
    golden::check("store", |samples| {
        headers(samples);
        whole_segment(samples);
        crash_marks(samples);
        for family in Family::ALL {
            samples.bytes(&format!("column family {family:?}"), family.name().as_bytes());
        }
    });
}

fn headers(samples: &mut Samples) {
    samples.constants("segment constants", "server/store/src/log/format.rs");
    samples.example(
        "segment header",
        &(7, SALT),
        |(number, salt)| format::encode_segment(*number, *salt),
        |bytes| match format::decode_segment(bytes.try_into().unwrap()) {
            SegmentHeader::Ours { number, salt } => Ok((number, salt)),
            other => Err(format!("{other:?}")),
        },
    );

    for op in [Op::Data, Op::Purge, Op::Truncate, Op::Forget, Op::Marks, Op::Seal, Op::Synced] {
        let continues = op == Op::Data;
        samples.example(
            &format!("record header {op:?}"),
            &Header { op, kind: 9, continues, group: 10, index: 11, len: 12, payload_crc: 13, synced: 14 },
            |header| header.encode(SALT, 640),
            |bytes| Header::decode(bytes.try_into().unwrap(), SALT, 640).ok_or("no header"),
        );
    }

    samples.example(
        "purge marks",
        &vec![(1, 2), (3, 4)],
        |marks| format::encode_marks(marks.iter().copied()),
        |bytes| Ok::<_, String>(format::decode_marks(bytes).collect()),
    );
}

fn open(dir: &Path) -> crate::Result<Log> {
    Log::open(dir, Options { segment_bytes: SEGMENT_BYTES as u64, ..Options::default() }).map(|(log, _)| log)
}

/// Shows padding, payload checksums and the meaning of the control records.
fn whole_segment(samples: &mut Samples) {
    let dir = TempDir::new().unwrap();
    let log = open(dir.path()).unwrap();
    // Each record says how far the log was flushed when it was written.
    log.flushes().set_hung(true);
    let record = |group, index, parts| Record { group, index, kind: 9, parts };
    log.append(&[record(1, 1, &[b"purged"]), record(1, 2, &[b"kept"]), record(1, 3, &[b"truncated"])])
        .unwrap();
    log.append(&[record(2, 1, &[b"forgotten"])]).unwrap();
    log.purge(1, 1).unwrap();
    log.truncate_after(1, 2).unwrap();

    let end = log.forget(2).unwrap();
    log.flushes().set_hung(false);
    drop(log);
    let path = segment::path_of(dir.path(), end.segment());
    let name = path.file_name().unwrap();
    samples.bytes("name of the first segment", name.as_encoded_bytes());

    samples.readable("segment", &fs::read(&path).unwrap()[..end.offset() as usize], |bytes| {
        let dir = TempDir::new().unwrap();
        fs::write(dir.path().join(name), [bytes, &vec![0; SEGMENT_BYTES - bytes.len()]].concat()).unwrap();
        open(dir.path()).is_ok_and(|log| {
            let entries = log.read(1, log.first_index(1).unwrap_or(0)..u64::MAX).flatten();
            let entries: Vec<_> =
                entries.map(|entry| (entry.index, entry.kind, entry.bytes.to_vec())).collect();
            entries == [(2, 9, b"kept".to_vec())] && log.groups() == [1]
        })
    });
}

fn crash_marks(samples: &mut Samples) {
    let dir = TempDir::new().unwrap();
    fs::create_dir(dir.path().join("log")).unwrap();
    let file = || fs::read(dir.path().join("log/marks")).unwrap();
    let (marks, _) = Marks::open(dir.path(), 2).unwrap();
    marks.clear();
    marks.begin(1, 7, 8);
    marks.task(1, 9);
    samples.bytes("crash marks", &file());
    Marks::end(dir.path()).unwrap();
    samples.bytes("crash marks after a clean exit", &file());
}
