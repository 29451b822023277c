//! Sends job requests to members, and executes them.

use crate::Jobs;
use crate::messages::{Order, Reply};
use crate::piece;
use cluster::MemberId;
use engine::TaskError;
use std::time::Duration;

impl Jobs {
    /// Executes a request on a member, which may be this one.
    pub(crate) async fn order(
        &self,
        member: MemberId,
        order: Order,
        limit: Duration,
    ) -> Result<Reply, String> {
        if member == self.engine.host.replicated.me {
            return match tokio::time::timeout(limit, self.execute(order)).await {
                Ok(done) => done.map_err(|error| error.to_string()),
                Err(_) => Err(format!("it takes more than {limit:?}")),
            };
        }
        self.engine.membership.call(member, &order, limit).await?
    }

    pub(crate) async fn execute(&self, order: Order) -> Result<Reply, TaskError> {
        let mut reply = Reply::default();
        let index = match order {
            Order::Points { recording, points } => {
                let taken = self.local.take_points(&recording, points).await;
                taken.map_err(TaskError::Unavailable)?;
                return Ok(reply);
            }
            Order::EndTap { recording } => {
                reply.missed = self.engine.host.end_tap(&recording).await;
                return Ok(reply);
            }
            Order::Progress => {
                reply.recordings = self.local.recordings.progress();
                reply.replays = self.local.replays.progress();
                return Ok(reply);
            }
            Order::ReplayedTask { replay } => {
                reply.replayed = self.own_replayed_task(&replay);
                return Ok(reply);
            }
            Order::Try(trial) => {
                reply.compared = self.try_here(*trial).await?;
                return Ok(reply);
            }
            Order::Past(request) => {
                // The semaphore is never closed.
                let _permit = self.local.pieces.acquire().await;
                let read = tokio::task::block_in_place(|| piece::read(&self.engine.host, &request));
                reply.past = read.map_err(TaskError::Unavailable)?;
                return Ok(reply);
            }
            Order::DeleteRecording { recording } => self.delete_own_recording(&recording).await?,
            Order::Replay(new) => self.begin_replay(new).await?,
            Order::DeleteReplay { replay } => self.delete_own_replay(&replay).await?,
        };
        Ok(Reply { index, ..reply })
    }
}
