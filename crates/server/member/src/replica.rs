//! This member's replica of one shard.

use crate::intake::Intake;
use crate::journal::Journal;
use cluster::raft::ProposeError;
use limits::{Failure, permanent, transient};
use model::Time;
use shard::clock::Clock;
use shard::entry::{AuxiliaryEntry, TaskEntry};
use shard::feed::Feed;
use shard::world::Checkpoint;
use std::sync::Arc;
use tokio::sync::watch;

pub struct Replica {
    pub shard: u32,
    pub journal: Arc<dyn Journal>,
    /// Accepts writes while this member leads.
    pub intake: Intake,
    pub feed: Arc<Feed>,
    /// The catalog index up to which the shard's tasks are reconciled, while this member leads.
    pub reconciled: watch::Sender<u64>,
    /// Locked while a checkpoint is being saved, and while the shard is loaded from the last one.
    saving: tokio::sync::Mutex<()>,
}

impl Replica {
    pub fn new(journal: Arc<dyn Journal>, feed: Arc<Feed>, clock: Arc<Clock>) -> Replica {
        Replica {
            shard: feed.shard,
            journal,
            intake: Intake::new(clock),
            feed,
            reconciled: watch::Sender::new(0),
            saving: tokio::sync::Mutex::default(),
        }
    }

    /// Saves a checkpoint. On failure its changes are lost, so the intake closes and the shard is restored.
    pub async fn save(&self, mut checkpoint: Checkpoint) {
        let _saving = self.saving.lock().await;
        // After a lost checkpoint the intake is closed. Those that the shard still makes build on the lost one.
        if !self.intake.is_open() || checkpoint.generation != self.feed.generation() {
            return;
        }

        let why = match self.journal.save(&mut checkpoint).await {
            Ok(true) => return,
            Ok(false) => permanent!("it does not follow the last one"),
            Err(why) => why,
        };

        tracing::info!(
            shard = self.shard,
            index = checkpoint.index,
            %why,
            "a checkpoint was not accepted; the shard is restored from the last one"
        );
        self.intake.close();
    }

    /// Stops accepting entries and running the pipeline.
    pub fn step_down(&self) {
        self.intake.close();
        self.feed.unlead();
    }

    /// Waits for any checkpoint in progress, and blocks new ones while the guard is held.
    pub async fn hold_checkpoints(&self) -> impl Drop + use<'_> {
        self.saving.lock().await
    }

    /// Logs the start or the end of a task, while this member leads the shard.
    pub async fn log_task(&self, entry: &TaskEntry) -> Result<(), ProposeError> {
        let proposed = self.intake.propose_task(entry.encode());
        proposed.ok_or(ProposeError::NotLeader { leader: None })?.await.map(drop)
    }

    /// Logs an entry with neither points nor a task, while this member leads the shard.
    pub async fn log_other(&self, other: impl FnOnce(Time) -> AuxiliaryEntry) -> Result<(), Failure> {
        let proposed =
            self.intake.propose_other(other).ok_or_else(|| transient!("this member does not lead"))?;
        proposed.await.map(drop).map_err(Failure::transient)
    }
}
