//! Golden bytes of the backup file.

use super::{Chunks, restore, write_all};
use catalog::key::Key;
use cluster::raft::local_position;
use member::shard_count;
use shard::saved::{CLOCK, POSITION, prefix};
use std::sync::Arc;
use store::{Batch, DataDir, Family, State};
use test_support::golden;
use tokio::sync::{Mutex, mpsc};

const SERVER_ID: &str = "01234567-89ab-4def-8123-456789abcdef";

#[test]
fn formats_are_unchanged() {
    let member = member::clustered::member_id(SERVER_ID).unwrap();
    let of_shard = |key: &[u8]| [&prefix(1), key].concat();
    let pairs = [
        (Family::Checkpoints, shard_count::KEY.to_vec(), vec![0, 0, 0, 2]),
        (Family::Checkpoints, of_shard(CLOCK), vec![0, 0, 0, 0, 0, 0, 0, 9]),
        (Family::Checkpoints, of_shard(POSITION), local_position(member, 7).encode()),
        (Family::Control, Key::SubscriptionKey.encode(), b"\x01\x03key".to_vec()),
    ];
    let dir = tempfile::tempdir().unwrap();
    let state = State::open(dir.path().join("source")).unwrap();
    let mut batch = Batch::new();
    for (family, key, value) in pairs.iter().cloned() {
        batch.put(family, key, value);
    }
    state.write(&batch, false).unwrap();
    let file = backup(&state);
    golden::check("backup", |samples| {
        samples.constants("backup constants", "server/engine/src/backup.rs");
        samples.bytes("backup file", &file);
    });

    let data_dir = DataDir::open_to_restore(dir.path().join("restored")).unwrap();
    restore(&data_dir, SERVER_ID, 0, &file[..]).unwrap();
    let restored = State::open(data_dir.state_dir()).unwrap();
    for (family, key, value) in pairs {
        assert_eq!(restored.get(family, &key).unwrap(), Some(value), "{}", key.escape_ascii());
    }
}

/// The backup of a state with two shards, which must fit into one chunk.
fn backup(state: &State) -> Vec<u8> {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let (sender, mut chunks) = mpsc::channel(1);
    let guard = Arc::new(Mutex::new(())).try_lock_owned().unwrap();
    let mut out = Chunks { sender, runtime: runtime.handle().clone(), chunk: Vec::new(), _guard: guard };
    write_all(state, 2, || None, &mut out).unwrap();
    chunks.try_recv().unwrap().unwrap().to_vec()
}
