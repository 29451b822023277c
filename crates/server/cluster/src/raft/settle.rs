//! Reconciles a group's log, its marks and the machine's saved state before the group starts. A crash may
//! leave each of the three at another point in time.

use std::sync::Arc;

use store::{Log, State};

use super::entries::id_at;
use super::error::Error;
use super::local::{append_voter_at, single_voter};
use super::marks::{self, Marks};
use super::types::Vote;
use crate::carrier::MemberId;
use raft_log::{EntryId, Position};

/// Turns a log that was written without Raft into the log of a group with one voter, whose saved state
/// contains everything up to `index`. Returns the position that [`super::Machine::position`] must return from
/// then on.
///
/// Call this before [`super::Group::start`], which removes the old records. Calling it again, as after a
/// crash in between, changes nothing. Blocks until the vote is durable.
///
/// # Errors
/// [`Error::Log`] from the disk, [`Error::AlreadyBootstrapped`] when the group takes part in Raft already under
/// another vote.
pub fn adopt(state: &State, me: MemberId, group: u64, index: u64) -> Result<Position, Error> {
    let id = EntryId { term: 1, index };
    let vote = Vote::new_committed(1, me);
    match marks::vote(state, group)? {
        Some(before) if before != vote => return Err(Error::AlreadyBootstrapped(group)),
        Some(_) => {}
        None => marks::save_vote(state, group, &vote)?,
    }
    Ok(Position { id, membership: single_voter(me, id).encode() })
}

/// Deletes the log of a group that this member has left, and all marks but its vote. Records that it has left.
/// The group must be stopped. The engine has to remove what the machine saved.
pub fn forget(log: &Log, state: &State, group: u64) -> Result<(), Error> {
    marks::save_left(state, group)?;
    // A purged log that came back after a power failure could not start without its saved state.
    log.wait_durable(log.forget(group)?)?;
    marks::forget(state, group)
}

/// Makes `me` the only voter of a group that has lost its quorum permanently. The whole local log counts as committed. The
/// group must be stopped, `term` must be higher than that of any remaining replica, and the lost voters must never return.
///
/// With `empty_after` the empty log is to start after that index. The machine must then save the returned position.
pub fn force_voter(
    log: &Log,
    state: &Arc<State>,
    group: u64,
    me: MemberId,
    term: u64,
    empty_after: Option<u64>,
) -> Result<Option<Position>, Error> {
    let marks = Marks::new(state.clone(), group);
    let term = term.max(marks.vote()?.map_or(0, |vote| vote.leader_id.term + 1));

    // The vote comes first: no entry may have a higher term.
    marks.save_vote(&Vote::new(term, me))?;
    marks.save_caught_up()?;
    if let Some(index) = empty_after {
        let id = EntryId { term, index };
        return Ok(Some(Position { id, membership: single_voter(me, id).encode() }));
    }

    let bounds = log.bounds(group);
    let index = bounds.last.max(bounds.purged).map_or(0, |last| last + 1);
    log.wait_durable(append_voter_at(log, group, EntryId { term, index }, me)?)?;
    Ok(None)
}

/// Reconciles the log and its marks with the saved state. Blocks for flushes if there is something to repair.
///
/// A crash may leave these states:
/// * The log was purged according to the mark, but not in fact, or the other way round after a power failure.
///   Both are purged up to the saved state, which contains all of it.
/// * The saved state was installed from a snapshot and the log still has older entries, or the log has
///   records from the time before Raft. The log restarts after the saved state.
/// * The log begins only after a gap behind the saved state. That cannot be repaired, and the group does not
///   start.
pub(crate) fn settle(log: &Log, marks: &Marks, group: u64, position: Option<EntryId>) -> Result<(), Error> {
    let bounds = log.bounds(group);
    let mark = marks.purged()?;
    let purged = bounds.purged.max(mark.map(|id| id.index));
    let first = bounds.first.or(purged.map(|index| index.saturating_add(1)));

    let log_reaches_state = match (purged, position) {
        (None, None) => true,
        (Some(_), None) => false,
        (_, Some(position)) => {
            let end = position.index.saturating_add(1);
            purged.is_none_or(|purged| purged <= position.index) && first.is_none_or(|first| first <= end)
        }
    };
    if !log_reaches_state {
        let first = first.unwrap_or(0);
        return Err(Error::Behind { group, saved: position.map(|id| id.index), first });
    }

    let Some(position) = position else {
        return Ok(());
    };
    if !continues(log, group, position)? {
        tracing::info!(group, index = position.index, "the log restarts after the saved state");
        marks.save_purged(position)?;
        log.forget(group)?;
        log.purge(group, position.index)?;
    } else if bounds.purged != mark.map(|id| id.index) {
        marks.save_purged(position)?;
        log.purge(group, position.index)?;
    }
    Ok(())
}

/// True if the log's entries led to the saved state or follow it.
fn continues(log: &Log, group: u64, position: EntryId) -> Result<bool, Error> {
    let bounds = log.bounds(group);
    match (bounds.first, bounds.last) {
        (Some(first), Some(last)) if first <= position.index && position.index <= last => {
            // A record that Raft did not write has no term. It is from the time before.
            match id_at(log, group, position.index) {
                Ok(id) => Ok(id == position),
                Err(Error::Log(raft_log::Error::Torn { .. })) => Ok(false),
                Err(error) => Err(error),
            }
        }
        (Some(first), _) => Ok(first > position.index),
        (None, _) => Ok(bounds.purged == Some(position.index)),
    }
}
