//! Console sessions that were ended before they expired. Each member accepts the cookies of all others, so the
//! list is replicated.

use crate::Outcome;
use crate::users::Accounts;
use model::{Name, Time};
use std::collections::{BTreeMap, BTreeSet};

/// Limits the ended sessions that are stored per user. At the limit, all earlier sessions count as ended too.
pub(crate) const ENDED_MAX: usize = 32;

/// By user, when each of them began.
pub(crate) type EndedSessions = BTreeMap<Name, BTreeSet<Time>>;

impl Accounts {
    pub(crate) fn end_session(&mut self, user: &Name, begun: Time, oldest: Time) -> Outcome {
        let sessions = self.ended_sessions.edit();
        for ended in sessions.values_mut() {
            *ended = ended.split_off(&oldest);
        }

        let ended = sessions.entry(user.clone()).or_default();
        ended.insert(begun);
        if ended.len() > ENDED_MAX {
            ended.pop_first();
        }

        sessions.retain(|_, ended| !ended.is_empty());
        Outcome::Done
    }
}
