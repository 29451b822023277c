//! Logs responses to calls, and the reloaded content of sideload sources, in the shards that this member leads.

use super::Host;
use crate::replica::Replica;
use limits::{Failure, transient};
use pipeline::node::NodeResponse;
use pipeline::nodes::sideload::Sideload;
use pipeline::task::Task;
use shard::entry::{AuxiliaryEntry, CallResponse};
use std::sync::Arc;

impl Host {
    /// Reloads the sideload sources of the shards that this member leads.
    pub async fn reload_sources(&self) -> Result<(), Failure> {
        self.effects.forget_sources();
        let mut failed = None;
        for task in self.router.tasks().iter() {
            for sideload in &task.sideloads {
                let content = match self.effects.read(sideload).await {
                    Ok(content) => content.encode(),
                    Err(why) => {
                        tracing::error!(
                            task = &*task.id,
                            node = &*sideload.node,
                            %why,
                            "cannot read the source of a sideload node again; it keeps what it has"
                        );
                        failed.get_or_insert(why);
                        continue;
                    }
                };

                for shard in self.led() {
                    if let Err(why) = self.log_source(shard, task, sideload, content.clone()).await {
                        let context = format!("shard {shard} did not accept the content of a source");
                        failed.get_or_insert(why.context(context));
                    }
                }
            }
        }

        failed.map_or(Ok(()), Err)
    }

    /// Makes one attempt, because a client waits for the result.
    pub(crate) async fn log_source(
        &self,
        shard: u32,
        task: &Task,
        node: &Sideload,
        bytes: Vec<u8>,
    ) -> Result<(), Failure> {
        let response =
            NodeResponse { task: task.id.clone(), node: node.node.clone(), call: (0, 0), last: true, bytes };
        self.restored_replica(shard)
            .await?
            .log_other(|clock| AuxiliaryEntry::Response(CallResponse { clock, answer: response }))
            .await
    }

    /// Logs the response to an external call in a shard that this member leads.
    pub async fn log_response(&self, shard: u32, response: NodeResponse) -> Result<(), Failure> {
        self.restored_replica(shard).await?.intake.log_response(&response).await.map_err(Failure::transient)
    }

    async fn restored_replica(&self, shard: u32) -> Result<Arc<Replica>, Failure> {
        let replica =
            self.replica(shard).ok_or_else(|| transient!("this member has no replica of the shard"))?;
        if !replica.intake.is_open() {
            // A new leader repeats the open calls while it restores the shard, and holds this until its intake is open.
            drop(replica.hold_checkpoints().await);
        }
        Ok(replica)
    }
}
