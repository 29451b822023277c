//! Sessions of the console that ended before their time. Each member takes the cookies of all others, so they agree on
//! these.

use crate::Outcome;
use crate::users::Accounts;
use model::{Name, Time};
use std::collections::{BTreeMap, BTreeSet};

/// Sessions of one user that are told apart. With so many, all that began before them have ended, too.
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
