//! Catalog changes and linearizable reads from any member: forwards to the control group's leader and retries until a
//! timeout.

use super::Member;
use super::machine::proposal;
use crate::wire::{self, AppliedCommand, ProposeResponse, ReadIndex};
use bytes::Bytes;
use catalog::Command;
use cluster::raft::ProposeError;
use cluster::{Carrier, CarryError, MemberId, Topic, carrier::kind};
use futures::FutureExt;
use limits::{Failure, transient};
use status::ClusterError;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

/// Time after which a change or a linearizable read fails as unavailable.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

const RETRY_DELAY: Duration = Duration::from_millis(30);

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Short, because a read index request is safe to retry.
const READ_INDEX_TIMEOUT: Duration = Duration::from_secs(1);

/// A larger report is proposed immediately, instead of sharing a round with the next command.
const REPORT_BYTES_MAX: usize = 2 << 10;

/// An encoded command with its sender, and the caller that waits for it to be proposed.
pub(super) type QueuedProposal = (MemberId, Bytes, oneshot::Sender<crate::journal::PendingProposal>);

fn control(kind: u32) -> Topic {
    Topic { kind, group: 0 }
}

impl Member {
    /// Commits a change and waits until it is applied locally.
    pub async fn change(&self, command: &Command) -> Result<AppliedCommand, Failure> {
        let begun = Instant::now();
        let mut last = String::new();
        while begun.elapsed() < REQUEST_TIMEOUT {
            let leader = self.control_leader();
            match self.propose_once(command).await {
                ProposeResponse::Done(Ok(applied)) => {
                    self.wait_applied(applied.index, RESPONSE_TIMEOUT).await;
                    return Ok(applied);
                }
                ProposeResponse::Done(Err(rejection)) => return Err(Failure::Permanent(rejection)),
                ProposeResponse::Unknown(why) => {
                    return Err(transient!(
                        "the leader did not finish the change ({why}): it may have been applied, check before you try again"
                    ));
                }
                ProposeResponse::Retry(why) => last = why,
                ProposeResponse::NotLeader(_) => {}
            }

            self.wait_to_retry(leader).await;
        }

        Err(Failure::Transient(self.no_quorum().unwrap_or(last)))
    }

    /// Retries an idempotent change until it is applied.
    pub async fn propose_until_applied(&self, command: &Command) -> Result<AppliedCommand, Failure> {
        let is_own_report = matches!(command, Command::RecordPlans { member, .. } if *member == self.me());
        let waits_for_merge = command.publishes_events() || is_own_report;

        loop {
            if waits_for_merge {
                // These commands can cause notifications, so those that this member sent while isolated must
                // be merged first.
                let _ = self.isolated.subscribe().wait_for(|isolated| !isolated).await;
            }

            let leader = self.control_leader();
            tokio::select! {
                proposed = self.propose_once(command) => if let ProposeResponse::Done(done) = proposed {
                    return done.map_err(Failure::Permanent);
                },
                // An unresponsive leader is replaced long before the request times out.
                () = self.replaced_leader(leader) => {}
            }
            self.wait_to_retry(leader).await;
        }
    }

    async fn propose_once(&self, command: &Command) -> ProposeResponse {
        if !command.is_allowed_while_outdated() && self.catalog().is_outdated() {
            return ProposeResponse::Retry(self.why_not_current());
        }

        let Some(leader) = self.control_leader() else {
            return ProposeResponse::Retry("the control group has no leader".into());
        };
        // An outdated cluster may still return to a build that cannot decompress.
        let plain = command.encode(self.catalog().encoding());
        let body =
            Bytes::from(if self.catalog().is_outdated() { plain } else { catalog::codec::compress(plain) });
        if leader == self.me() {
            return self.propose_here(leader, body).await;
        }

        match self.carrier.call(leader, control(kind::PROPOSE), body, RESPONSE_TIMEOUT).await {
            Ok(response) => {
                ProposeResponse::decode(&response).unwrap_or_else(|why| ProposeResponse::Unknown(why.into()))
            }
            Err(
                error @ (CarryError::Unreachable { .. } | CarryError::Denied { .. } | CarryError::Refused(_)),
            ) => ProposeResponse::Retry(error.to_string()),
            Err(error @ CarryError::Timeout { .. }) => ProposeResponse::Unknown(error.to_string()),
        }
    }

    /// Proposes to the local control group. Fails unless this member leads it.
    pub async fn propose_here(&self, from: MemberId, command: Bytes) -> ProposeResponse {
        let is_report = command.len() <= REPORT_BYTES_MAX
            && Command::decode(&command).is_ok_and(|command| command.is_report());
        let (submitted, proposed) = oneshot::channel();
        for (from, command, submitted) in self.held_reports.batch((from, command, submitted), is_report).await
        {
            // A caller that has stopped waiting may have proposed its command elsewhere since.
            if !submitted.is_closed() {
                let propose = |command| self.control.propose(proposal(command)).boxed();
                let _ = submitted.send(self.recent_proposals.once(from, command, propose));
            }
        }

        let proposed = async { proposed.await.map_err(|_| ProposeError::Stopped)?.await };
        // A leader without quorum would otherwise block until quorum returns.
        let Ok(proposed) = tokio::time::timeout(RESPONSE_TIMEOUT, proposed).await else {
            return ProposeResponse::Unknown(format!(
                "no quorum has confirmed it within {RESPONSE_TIMEOUT:?}"
            ));
        };

        match proposed {
            Ok((_, response)) => match wire::decode(&response) {
                Ok(done) => ProposeResponse::Done(done),
                Err(why) => ProposeResponse::Unknown(why.into()),
            },
            Err(ProposeError::NotLeader { leader }) => ProposeResponse::NotLeader(leader),
            Err(ProposeError::Unknown(why)) => ProposeResponse::Unknown(why),
            Err(error @ ProposeError::TooLarge { .. }) => ProposeResponse::Done(Err(error.to_string())),
            Err(error) => ProposeResponse::Retry(error.to_string()),
        }
    }

    /// Waits until everything committed before the call is applied locally, so that later reads are linearizable.
    pub async fn linearizable(&self) -> Result<(), ClusterError> {
        let begun = Instant::now();
        while begun.elapsed() < REQUEST_TIMEOUT {
            let leader = self.control_leader();
            if let ReadIndex::At(index) = self.read_index().await
                && self.wait_applied(index, REQUEST_TIMEOUT.saturating_sub(begun.elapsed())).await
            {
                return Ok(());
            }
            self.wait_to_retry(leader).await;
        }

        let why = self.no_quorum().unwrap_or_else(|| "the control group did not respond in time".into());
        Err(ClusterError::Unavailable(why))
    }

    pub(super) async fn read_index(&self) -> ReadIndex {
        let Some(leader) = self.control_leader() else { return ReadIndex::NotLeader(None) };
        if leader == self.me() {
            return self.read_index_here().await;
        }
        match self.carrier.call(leader, control(kind::READ_INDEX), Bytes::new(), READ_INDEX_TIMEOUT).await {
            Ok(response) => wire::decode(&response).unwrap_or_else(|why| ReadIndex::Retry(why.into())),
            Err(error) => ReadIndex::Retry(error.to_string()),
        }
    }

    /// The read index of the local control group, if this member leads it.
    pub async fn read_index_here(&self) -> ReadIndex {
        match self.control.read_index().await {
            Ok(index) => ReadIndex::At(index),
            Err(ProposeError::NotLeader { leader }) => ReadIndex::NotLeader(leader),
            Err(error) => ReadIndex::Retry(error.to_string()),
        }
    }

    /// The leader of the control group, as far as this member knows.
    pub fn control_leader(&self) -> Option<MemberId> {
        self.control.status().leader
    }

    /// Waits until a member other than `leader` leads the control group.
    async fn replaced_leader(&self, leader: Option<MemberId>) {
        let mut changes = self.control.changes();
        while self.control_leader().is_none_or(|now| Some(now) == leader) {
            if changes.next().await.is_none() {
                std::future::pending::<()>().await;
            }
        }
    }

    /// Pauses after a request to `leader` has failed. A new leader ends the pause.
    async fn wait_to_retry(&self, leader: Option<MemberId>) {
        let _ = tokio::time::timeout(RETRY_DELAY, self.replaced_leader(leader)).await;
    }

    /// Waits until this member has applied the control group's log up to `index`.
    pub async fn wait_applied(&self, index: u64, limit: Duration) -> bool {
        tokio::time::timeout(limit, self.replicated().wait_applied(index)).await.is_ok()
    }

    /// Explains why there is no quorum and which voters are missing. `None` if there is one.
    pub fn no_quorum(&self) -> Option<String> {
        let status = self.control.status();
        if let Some(fatal) = status.fatal {
            return Some(format!("the control group of this member has stopped: {fatal}"));
        }
        if status.confirmed_leader().is_some() && self.lost.lock().is_none() {
            return None;
        }
        if let Some(error) = status.stalled {
            return Some(format!("this member cannot write to its disk: {error}"));
        }
        if status.voters.is_empty() {
            return Some(self.waiting_for());
        }

        let catalog = self.catalog();
        let name = |id: &MemberId| {
            catalog.member(*id).map_or(format!("member {id:x}"), |member| member.name.to_string())
        };
        let missing: Vec<String> = status.voters.iter().filter(|id| !self.is_seen(**id)).map(name).collect();
        let needed = status.voters.len() / 2 + 1;

        Some(if missing.is_empty() {
            "the control group is electing a leader; try again in a moment".to_owned()
        } else {
            format!(
                "no quorum: {} of {} voting members are needed, missing {}; start them again with their data, or see kapacitorctl status",
                needed,
                status.voters.len(),
                missing.join(", ")
            )
        })
    }
}
