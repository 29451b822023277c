//! Changes of a group's membership and leadership.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::ChangeMembers;
use openraft::Instant as _;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::{ChangeMembershipError, ClientWriteError, ForwardReason, RaftError};
use tokio::time::{Instant, timeout_at};

use super::error::{Error, ProposeError};
use super::group::Group;
use super::types::Types;
use crate::carrier::MemberId;

/// Entries that a follower may lack when leadership is handed to it. With so few, the pause is negligible.
const HANDOVER_LAG_MAX: u64 = 64;

impl Group {
    /// Adds a member as a learner, and waits until it has all that the log had at the time of the call. If
    /// the member belongs to the group already, this only waits.
    ///
    /// # Errors
    /// [`Error::NotLeader`], [`Error::Retry`] while another change is under way, [`Error::Timeout`] (it
    /// is a learner then and continues to catch up), [`Error::Stopped`].
    pub async fn add_learner(&self, id: MemberId, limit: Duration) -> Result<(), Error> {
        let deadline = Instant::now() + limit;
        let timed_out = || Error::Timeout { what: format!("for member {id} to catch up"), limit };
        if !self.belongs(id) {
            let added = timeout_at(deadline, self.raft().add_learner(id, (), false))
                .await
                .map_err(|_| timed_out())?;
            added.map_err(|error| self.change_error(error))?;
        }

        let mut watch = self.raft().metrics();
        let wanted = watch.borrow_watched().last_log_index;
        loop {
            {
                let metrics = watch.borrow_and_update();
                let Some(followers) = &metrics.replication else {
                    return Err(self.not_leader_error());
                };
                let matched = followers.get(&id).copied().flatten();
                if id == self.me() || matched.map(|matched| matched.index()) >= wanted {
                    return Ok(());
                }
            }

            let changed = timeout_at(deadline, watch.changed()).await.map_err(|_| timed_out())?;
            changed.map_err(|_| self.stopped_error())?;
        }
    }

    /// Makes these members the voters, by joint consensus. Each must have been a voter or a learner;
    /// former voters that are not among them leave the group.
    ///
    /// # Errors
    /// [`Error::NotLeader`], [`Error::Retry`] while another change is under way or when leadership was
    /// lost (the change may then be half or wholly made: look at the status and call again),
    /// [`Error::Refused`] for a set that is empty or names unknown members, [`Error::Stopped`].
    pub async fn set_voters(&self, voters: BTreeSet<MemberId>) -> Result<(), Error> {
        self.change(ChangeMembers::ReplaceAllVoters(voters)).await
    }

    /// Removes a learner from the group. Does nothing if it is not there.
    ///
    /// # Errors
    /// As [`Group::set_voters`]; [`Error::Refused`] for a voter.
    pub async fn remove_learner(&self, id: MemberId) -> Result<(), Error> {
        if self.status().voters.contains(&id) {
            return Err(Error::Refused(format!("member {id} is a voter of group {}", self.number())));
        }
        if !self.belongs(id) {
            return Ok(());
        }
        self.change(ChangeMembers::RemoveNodes(BTreeSet::from([id]))).await
    }

    /// Returns true if the group has agreed that a member does not belong to it. Until then a majority may count on that
    /// member's copy of the log. Only the leader knows, once a majority has confirmed that it leads.
    ///
    /// # Errors
    /// As [`Group::read_index`].
    pub async fn has_removed(&self, id: MemberId) -> Result<bool, ProposeError> {
        self.read_index().await?;
        let belongs = move |state: &openraft::RaftState<Types>| {
            let members = &state.membership_state;
            [members.committed(), members.effective()]
                .iter()
                .any(|config| config.membership().get_node(&id).is_some())
        };
        let belongs = self.raft().with_raft_state(belongs).await;
        belongs.map(|belongs| !belongs).map_err(|_| ProposeError::Stopped)
    }

    async fn change(&self, change: ChangeMembers<MemberId, ()>) -> Result<(), Error> {
        match self.raft().change_membership(change, false).await {
            Ok(_) => Ok(()),
            Err(error) => Err(self.change_error(error)),
        }
    }

    fn change_error(&self, error: RaftError<Types, ClientWriteError<Types>>) -> Error {
        match error {
            RaftError::Fatal(fatal) => self.stopped_by(fatal),
            RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => match forward.reason {
                ForwardReason::NotLeader => {
                    Error::NotLeader { group: self.number(), leader: forward.leader_id }
                }
                _ => Error::Retry(format!("group {} has no settled leader", self.number())),
            },
            RaftError::APIError(ClientWriteError::ChangeMembershipError(error)) => match error {
                ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_) => {
                    Error::Retry(format!("group {} is completing another change", self.number()))
                }
                error => Error::Refused(error.to_string()),
            },
            RaftError::APIError(error) => Error::Retry(error.to_string()),
        }
    }

    /// Hands leadership to another voter, and waits until that one leads. Proposals must be tried again until
    /// then. Waits first while the voter is silent or far behind.
    ///
    /// # Errors
    /// [`Error::NotLeader`] when this member does not lead, [`Error::Refused`] for one that is no voter,
    /// [`Error::Timeout`] (the transfer may still complete), [`Error::Stopped`].
    pub async fn hand_over(&self, to: MemberId, limit: Duration) -> Result<(), Error> {
        let deadline = Instant::now() + limit;
        let timed_out = || Error::Timeout { what: format!("for member {to} to lead"), limit };
        let status = self.status();
        if !status.leads() {
            return Err(self.not_leader_error());
        }
        if to == self.me() {
            return Ok(());
        }
        if !status.voters.contains(&to) {
            return Err(Error::Refused(format!("member {to} is not a voter of group {}", self.number())));
        }

        timeout_at(deadline, self.wait_until_caught_up(to)).await.map_err(|_| timed_out())??;
        let triggered = self.raft().trigger().transfer_leader(to).await;
        triggered.map_err(|fatal| self.stopped_by(fatal))?;

        let mut watch = self.raft().server_metrics();
        loop {
            match watch.borrow_and_update().current_leader {
                Some(leader) if leader == to => return Ok(()),
                // Another member was faster. The error names it.
                Some(leader) if leader != self.me() => return Err(self.not_leader_error()),
                _ => {}
            }
            let changed = timeout_at(deadline, watch.changed()).await.map_err(|_| timed_out())?;
            changed.map_err(|_| self.stopped_error())?;
        }
    }

    /// On a leader: the members that have responded within the longest election timeout, and this one.
    pub fn responsive(&self) -> BTreeSet<MemberId> {
        self.responded_within(self.timing().election.end)
    }

    fn responded_within(&self, silence_max: Duration) -> BTreeSet<MemberId> {
        let watch = self.raft().metrics();
        let metrics = watch.borrow_watched();

        let heartbeats = metrics.heartbeat.iter().flatten();
        let recent = heartbeats.filter(|(_, last)| last.is_some_and(|last| last.elapsed() < silence_max));
        recent.map(|(id, _)| *id).chain([self.me()]).collect()
    }

    /// Waits until a follower has responded recently and lacks little of the log.
    async fn wait_until_caught_up(&self, to: MemberId) -> Result<(), Error> {
        let mut watch = self.raft().metrics();
        loop {
            let lag = {
                let metrics = watch.borrow_and_update();
                let Some(followers) = &metrics.replication else {
                    return Err(self.not_leader_error());
                };

                let matched = followers.get(&to).copied().flatten().map_or(0, |id| id.index() + 1);
                let last = metrics.last_log_index.map_or(0, |index| index + 1);
                last.saturating_sub(matched)
            };

            if lag <= HANDOVER_LAG_MAX && self.responded_within(self.timing().election.start).contains(&to) {
                return Ok(());
            }
            watch.changed().await.map_err(|_| self.stopped_error())?;
        }
    }

    fn belongs(&self, id: MemberId) -> bool {
        let watch = self.raft().server_metrics();
        let metrics = watch.borrow_watched();
        metrics.membership_config.membership().get_node(&id).is_some()
    }

    fn not_leader_error(&self) -> Error {
        Error::NotLeader { group: self.number(), leader: self.leader() }
    }

    fn stopped_error(&self) -> Error {
        let why = self.fault().unwrap_or_else(|| "it was shut down".to_owned());
        Error::Stopped { group: self.number(), why }
    }
}
