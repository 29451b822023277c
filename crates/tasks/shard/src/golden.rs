//! Golden bytes of the entries of a shard's log, of task definitions, and of what a shard adds to a checkpoint.

use crate::backfill::{NewestTimes, tests::write};
use crate::changes::{Change, Changes};
use crate::crashes::{self, Crash};
use crate::definition::{Definition, Run};
use crate::entry::{AuxiliaryEntry, CallResponse, Chain, Header, TaskEntry, Tick, group, kind};
use crate::pending_calls::PendingCalls;
use crate::saved;
use crate::taken::LastWrites;
use pipeline::node::{Call, Write};
use pipeline::partition::Placement;
use std::sync::Arc;
use test_support::golden::{self, Encoding, Hint, Samples};

#[test]
fn formats_are_unchanged() {
    golden::check("shard", |samples| {
        samples.hint("Var.value", Hint::Text("1.5"));
        entries(samples);
        checkpoint(samples);
        backfill(samples);
        samples.require_types("shard", &[]);
    });
}

fn entries(samples: &mut Samples) {
    samples.constants("kind of entry", "tasks/shard/src/entry.rs");
    samples.bytes("log group of shard 5", &group(5).to_be_bytes());
    let points = model::Entry {
        clock: 4,
        first_series: 5,
        new_series: Vec::new(),
        runs: Vec::new(),
        named: Vec::new(),
    };

    samples.example(
        "points entry",
        &Header { sender: 7, number: 8, chain: Chain::begin(9).next() },
        |header| header.encode(&points),
        |bytes| Header::read(bytes).ok_or("it is too short"),
    );

    let header = Header { sender: 7, number: 8, chain: Chain::begin(9).next() };
    samples.bytes("merged points entry", &header.encode_merged(&[(10, 11), (12, 13)], &points));

    samples.generated("task entry", TaskEntry::encode, TaskEntry::decode);
    samples.generated("task run", Run::encode, Run::decode);
    samples.versioned("task definition", Definition::encode, Definition::decode);
    let released = |definition: &Definition| definition.encode(Encoding::Version5);

    let local = Definition {
        id: "T".into(),
        dbrps: Vec::new(),
        script: "stream".to_owned(),
        vars: Default::default(),
        deadman: Default::default(),
        time_zone: String::new(),
        memory_max: None,
        functions: Default::default(),
        locality: Some("host".into()),
        placement: None,
        keeps_watched: false,
    };
    samples.example("task definition with a locality tag", &local, released, Definition::decode);

    let placed = Definition { placement: Some(Placement::Tags(vec!["service".into()])), ..local };
    samples.example("task definition with a placement", &placed, released, Definition::decode);

    let watching = Definition { keeps_watched: true, ..placed };
    samples.example("task definition that keeps watched groups", &watching, released, Definition::decode);
    samples.generated(
        "tick entry",
        |tick: &Tick| AuxiliaryEntry::Tick(tick.clone()).encode(),
        |bytes| match AuxiliaryEntry::decode(kind::TICK, bytes)? {
            AuxiliaryEntry::Tick(tick) => Ok(tick),
            other => Err(format!("it is {other:?}")),
        },
    );

    samples.generated(
        "response entry",
        |response: &CallResponse| AuxiliaryEntry::Response(response.clone()).encode(),
        |bytes| match AuxiliaryEntry::decode(kind::ANSWER, bytes)? {
            AuxiliaryEntry::Response(response) => Ok(response),
            other => Err(format!("it is {other:?}")),
        },
    );
}

fn backfill(samples: &mut Samples) {
    let mut newest = NewestTimes::default();
    newest.note(&write(None, &[(0, 10)]));
    let mut entry = write(Some(3), &[(0, 4), (1, 5), (0, 6)]);
    newest.mark_overtaken(&mut entry);

    let header = Header { sender: 7, number: 8, chain: Chain::begin(9).next() };
    samples.bytes("backfilled points entry", &header.encode(&entry));

    crate::backfill::mark_share(&mut entry);
    samples.bytes("backfilled share of points", &header.encode(&entry));
}

fn checkpoint(samples: &mut Samples) {
    samples.constants("checkpoint key", "tasks/shard/src/saved.rs");
    samples.bytes("key prefix of shard 5", &saved::prefix(5));
    samples.postcard::<crate::timekeeper::ShardTime>("shard time");
    samples.postcard::<Changes>("checkpoint changes");
    samples.postcard::<(LastWrites, Chain)>("last writes");
    samples.postcard::<Vec<Write>>("loopback writes");

    let mut pending_calls = PendingCalls::default();
    let mut changes = Changes::default();
    pending_calls.add(Arc::new(golden::values::<Call>().remove(0)));
    pending_calls.save(&mut changes);
    let [Change::Put(key, value)] = &changes.0[..] else { panic!("one call makes {changes:?}") };
    samples.bytes("key of a pending call", key);
    samples.bytes("pending call", value);

    samples.constants("crash key", "tasks/shard/src/crashes.rs");
    samples.postcard::<Vec<Crash>>("crashes");
    samples.bytes("task number in a crash mark", &crashes::key(&"task".into()).to_be_bytes());
}
