//! Databases with everything, and damaged ones.

use kapacitor_db::Error;
use kapacitor_db::bolt::Bolt;
use kapacitor_db::objects::{self, Object};
use serde_json::{Value, json};
use std::assert_matches;
use std::fs::File;
use test_support::kapacitor_db as writer;
use test_support::kapacitor_db::{CRITICAL, FLUX, PAGE_BYTES};

fn example(new: bool, leaf_max: usize) -> Vec<u8> {
    writer::example(new, leaf_max, "alerts.log")
}

/// The objects of a database, or how far it could be read.
fn objects(bytes: &[u8]) -> (Vec<Value>, Result<(), Error>) {
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(file.path(), bytes).expect("written");
    let mut found = Vec::new();
    let read = Bolt::open(file.path()).and_then(|bolt| {
        objects::each(&bolt, &mut |object| {
            found.push(match object {
                Object::Events { topic, events } => json!(["events", topic, events]),
                Object::Handler { topic, id, request } => json!(["handler", topic, id, request]),
                Object::Template { id, request } => json!(["template", id, request]),
                Object::Task { id, request } => json!(["task", id, request]),
                Object::FluxTask { name, request } => json!(["flux task", name, request]),
                Object::Setting { path, request, .. } => json!(["setting", path, request]),
                Object::NotImported { kind, id, why } => json!([kind, id, why]),
            });
            Ok(())
        })
    });
    (found, read)
}

#[test]
fn everything_is_found() {
    let (found, read) = objects(&example(false, 100));
    assert!(read.is_ok(), "{read:?}");

    let critical: Value = serde_json::from_str(CRITICAL).expect("JSON");
    assert_eq!(found[0], json!(["events", "cpu", [{"id": "host=a", "state": critical}]]));

    let options = json!({"set": {"host": "mail.example", "password": "secret"}});
    assert_eq!(found[1], json!(["setting", "smtp/", options]));
    assert_eq!(
        (&found[2][1], &found[2][2], &found[2][3]["kind"]),
        (&json!("cpu"), &json!("log"), &json!("log"))
    );
    assert_eq!((&found[3][1], &found[3][2]["type"]), (&json!("generic"), &json!("stream")));

    let dbrps = json!([{"db": "d", "rp": "r"}]);
    let tags = json!([{"type": "string", "value": "host", "description": ""}]);
    let vars = json!({
        "crit": {"type": "lambda", "value": "\"v\" > 7", "description": ""},
        "tags": {"type": "list", "value": tags, "description": ""},
    });
    let task = json!({
        "id": "from-template", "type": "stream", "status": "disabled", "dbrps": dbrps, "template-id": "generic",
        "vars": vars,
    });
    assert_eq!(found[4], json!(["task", "from-template", task]));

    let vars = json!({
        "every": {"type": "duration", "value": 60_000_000_000_i64, "description": ""},
        "any": {"type": "star", "value": "*", "description": ""},
    });
    assert_eq!((&found[5][2]["dbrps"], &found[5][2]["vars"]), (&Value::Null, &vars));
    assert_eq!((&found[6][1], &found[6][2]["status"]), (&json!("plain"), &json!("enabled")));
    assert_eq!(found[7], json!(["task", "spoilt", "it cannot be read: it is damaged, or too long"]));
    assert_eq!(found[8], json!(["flux task", "hourly", {"flux": FLUX, "status": "active"}]));
    assert_eq!(found.len(), 9);
}

#[test]
fn the_layout_does_not_matter() {
    let expected = objects(&example(false, 100)).0;
    for (new, leaf_max) in [(true, 100), (false, 2), (true, 2), (true, 1)] {
        let (found, read) = objects(&example(new, leaf_max));
        assert!(read.is_ok(), "{read:?}");
        assert_eq!(found, expected, "{new} {leaf_max}");
    }

    // The first page is damaged, and the second has a copy of it.
    let mut bytes = example(false, 100);
    bytes[..PAGE_BYTES].fill(0);
    assert_eq!(objects(&bytes).0, expected);
}

#[test]
fn other_files_are_refused() {
    for bytes in [&b""[..], b"no database", &[0; 3 * PAGE_BYTES]] {
        assert_matches!(objects(bytes).1, Err(Error::Damaged(_)));
    }
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(file.path(), example(false, 100)).expect("written");
    let kapacitor = File::open(file.path()).expect("a file");
    kapacitor.try_lock().expect("a lock");
    assert!(matches!(Bolt::open(file.path()), Err(Error::InUse)));
}

#[test]
fn page_cycles_are_detected() {
    let mut bytes = example(false, 1);
    // Every branch leads to its own page, and to no other.
    let mut changed = 0;
    for number in 2..bytes.len() / PAGE_BYTES {
        let page = &mut bytes[number * PAGE_BYTES..][..PAGE_BYTES];
        if page[8..10] == [1, 0] {
            page[24..32].copy_from_slice(&(number as u64).to_le_bytes());
            changed += 1;
        }
    }

    assert!(changed > 0);
    assert_matches!(objects(&bytes).1, Err(Error::Damaged("its pages go in a circle")));
}

proptest::proptest! {
    /// Reading a damaged database only has to terminate.
    #[test]
    fn damage_does_no_harm(
        new: bool,
        leaf_max in 1..4_usize,
        damage in proptest::collection::vec((2 * PAGE_BYTES..16 * PAGE_BYTES, proptest::num::u8::ANY), 1..20),
        length in 0..20 * PAGE_BYTES,
    ) {
        let mut bytes = example(new, leaf_max);
        for (at, byte) in damage {
            // Most of a page is empty.
            let at = at / PAGE_BYTES * PAGE_BYTES + at % 400;
            if let Some(damaged) = bytes.get_mut(at) {
                *damaged = byte;
            }
        }
        let _ = objects(&bytes);
        bytes.truncate(length);
        let _ = objects(&bytes);
    }
}
