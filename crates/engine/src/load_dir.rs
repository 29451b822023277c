//! Members take turns at loading their load directories, and tell each other what they have loaded.

use crate::engine::Engine;
use crate::error::TaskError;
use catalog::{Command, LoadedFile, MemberId};
use std::time::Duration;

/// Wait before a member asks again for its turn.
const TURN_POLL_INTERVAL: Duration = Duration::from_millis(200);

impl Engine {
    /// The number of this member, which tells its files from those of others.
    pub fn member_id(&self) -> MemberId {
        self.host.replicated.me
    }

    /// Waits until this member may load its load directory, however long that takes. It has a minute then, and gets
    /// another one by asking again. Returns false if the server stops.
    pub async fn begin_load(&self) -> bool {
        while !self.host.is_stopping() {
            let command = Command::BeginLoad { member: self.member_id(), now: shard::clock::wall() };
            if self.propose(command).await.is_ok() {
                return true;
            }
            tokio::time::sleep(TURN_POLL_INTERVAL).await;
        }
        false
    }

    /// Lets others load. Files that could not be loaded are left out, so that the next load tries them again.
    pub async fn end_load(&self, files: Vec<LoadedFile>) -> Result<(), TaskError> {
        self.propose(Command::EndLoad { member: self.member_id(), files }).await.map(drop)
    }
}
