//! The catalog and its commands.

use super::Migration;
use super::runs::{self, RunningTasks};
use crate::Cause;
use crate::progress::Progress;
use crate::transcode::{Result, transcode};
use catalog::key::Key;
use model::Name;
use store::Family;

const RUN_KEY: u8 = b'r';

/// The first byte of every command and catalog value.
const ENCODING: u8 = 1;

/// Format 2 added a field to this variant of `Command`.
const START_TASK: u32 = 18;

/// Format 2 inserted a variant here.
const MOVE_TOPIC: u32 = 20;

pub fn command(old: &[u8]) -> std::result::Result<Vec<u8>, String> {
    let new = transcode(old, |t| {
        t.copy::<u8>()?;
        let variant: u32 = t.take()?;
        t.put(variant + u32::from(variant >= MOVE_TOPIC))?;
        if variant == START_TASK {
            t.copy::<Name>()?;
            // It continues no earlier run.
            t.put(None::<()>)?;
            let definition: Vec<u8> = t.take()?;
            t.put(runs::definition(&definition)?.1)?;
        }
        t.copy_rest()
    });
    let new = new.map_err(|error| error.to_string())?;
    convert::decode_command(&new).map(|_| new).map_err(|error| error.to_string())
}

/// Returns the revision and the converted definition of a run in the catalog.
fn read_run(old: &[u8]) -> Result<(u64, Vec<u8>)> {
    let (_, revision, definition): (u8, u64, &[u8]) = postcard::from_bytes(old)?;
    Ok((revision, runs::definition(definition)?.1))
}

fn encode_run(revision: u64, definition: &[u8]) -> Vec<u8> {
    postcard::to_vec(&(ENCODING, revision, revision, definition)).expect("plain values always encode")
}

impl Migration<'_> {
    pub(super) fn convert_catalog(&mut self) -> std::result::Result<(), Cause> {
        let mut progress = Progress::begin("the catalog".to_owned(), None);
        let mut runs = Vec::new();
        self.convert_values(Family::Control, b"", |key, value| {
            progress.advance();
            if key.first() != Some(&RUN_KEY) {
                return Ok(Some(value.to_vec()));
            }
            let (revision, definition) =
                read_run(value).map_err(|why| Cause::unreadable("a running task", why))?;
            let value = encode_run(revision, &definition);
            runs.push((revision, definition));
            Ok(Some(value))
        })?;

        for (revision, definition) in runs {
            self.runs.note_catalog_run(revision, definition);
        }
        Ok(())
    }

    /// Records the tasks that a single server was running. The shards stop those that the catalog lacks.
    pub(super) fn add_runs(&self, running: &RunningTasks) -> std::result::Result<(), Cause> {
        running.iter().try_for_each(|(id, run)| {
            self.put(
                Family::Control,
                Key::Run(id.clone()).encode(),
                encode_run(run.revision, &run.definition),
            )
        })
    }

    /// Fails unless the converted catalog loads.
    pub(super) fn check_catalog(&self) -> std::result::Result<(), Cause> {
        let mut entries = Vec::new();
        self.new
            .state
            .scan(Family::Control, b"", |key, value| entries.push((key.to_vec(), value.to_vec())))?;
        convert::load(&entries)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use catalog::Command;
    use std::assert_matches;

    fn converted(old: impl serde::Serialize) -> Command {
        Command::decode(&command(&postcard::to_vec(&(ENCODING, old)).unwrap()).unwrap()).unwrap()
    }

    #[test]
    fn variants_on_both_sides_of_the_inserted_one_keep_their_meaning() {
        assert_matches!(converted((19u32, "t")), Command::StopTask { id } if &*id == "t");
        let delete_handler = (22u32, "topic", "h", 7i64, (1u32, 2u64, 3i64));
        assert_matches!(converted(delete_handler), Command::DeleteHandler { id, now: 7, .. } if &*id == "h");
        assert!(command(&[ENCODING, 19]).is_err());
    }
}
