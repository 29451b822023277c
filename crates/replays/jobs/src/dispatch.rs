//! Sends job requests to members, and executes them.

use crate::Jobs;
use crate::messages::{Order, Reply};
use crate::piece;
use cluster::MemberId;
use engine::TaskError;
use limits::{Failure, transient};
use std::time::Duration;

impl Jobs {
    /// Executes a request on a member, which may be this one.
    pub(crate) async fn order(
        &self,
        member: MemberId,
        order: Order,
        limit: Duration,
    ) -> Result<Reply, Failure> {
        if member == self.engine.member_id() {
            return match tokio::time::timeout(limit, self.execute(order)).await {
                Ok(done) => Ok(done?),
                Err(_) => Err(transient!("it takes more than {limit:?}")),
            };
        }
        // The response does not indicate whether a retry can succeed.
        self.engine.membership.call(member, &order, limit).await?.map_err(Failure::Transient)
    }

    pub(crate) async fn execute(&self, order: Order) -> Result<Reply, TaskError> {
        let mut reply = Reply::default();
        match order {
            Order::Points { recording, points } => {
                self.local.take_points(&recording, points).await.map_err(TaskError::unavailable)?
            }
            Order::EndTap { recording } => {
                reply.missed = self.engine.host.end_tap(&recording).await;
            }
            Order::Progress => {
                reply.recordings = self.local.recordings.progress();
                reply.replays = self.local.replays.progress();
            }
            Order::ReplayedTask { replay } => {
                reply.replayed = self.own_replayed_task(&replay);
            }
            Order::Try(trial) => {
                reply.compared = self.try_here(*trial).await?;
            }
            Order::Past(request) => {
                // The semaphore is never closed.
                let _permit = self.local.pieces.acquire().await;
                let read = tokio::task::block_in_place(|| piece::read(&self.engine.host, &request));
                reply.past = read.map_err(TaskError::unavailable)?;
            }
            Order::DeleteRecording { recording } => {
                reply.index = self.delete_own_recording(&recording).await?
            }
            Order::Replay(new) => reply.index = self.begin_replay(new).await?,
            Order::DeleteReplay { replay } => reply.index = self.delete_own_replay(&replay).await?,
        }
        Ok(reply)
    }
}
