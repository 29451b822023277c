//! Keeps a replica out of elections until it knows who belongs to the group.
//!
//! A replica that comes to a group gets the log from its beginning, and with it the first configurations. If this member
//! was in the group before, it may be the only voter in one of them, elect itself, and commit what others never see.

use tokio::sync::watch;

pub(crate) struct Joining {
    joins: bool,
    /// All that was committed when the first leader was heard is in the log up to this index. The leader proposed the
    /// configuration with this member only after the one without it was committed.
    goal: watch::Sender<Option<u64>>,
}

impl Joining {
    pub(crate) fn new(joins: bool) -> Joining {
        Joining { joins, goal: watch::Sender::new(None) }
    }

    /// Returns true if the replica takes part in elections, having applied so much.
    pub(crate) fn is_done(&self, applied: Option<u64>) -> bool {
        !self.joins || self.has_caught_up(applied)
    }

    /// Returns true if the replica has applied what was committed when it first heard a leader.
    pub(crate) fn has_caught_up(&self, applied: Option<u64>) -> bool {
        self.goal.borrow().is_some_and(|goal| applied >= Some(goal))
    }

    /// Notes what a leader has committed.
    pub(crate) fn hear(&self, committed: Option<u64>) {
        if committed.is_some() && self.goal.borrow().is_none() {
            self.goal.send_replace(committed);
        }
    }

    /// Resolves when the replica takes part in elections: also if no leader is heard any more, for then the others may
    /// need its vote. Returns false if the group ends before.
    pub(crate) fn done(
        &self,
        mut applied: watch::Receiver<Option<u64>>,
    ) -> impl Future<Output = bool> + Send + use<> {
        let mut goal = self.goal.subscribe();
        async move {
            let goal = goal.wait_for(Option::is_some).await.map(|goal| *goal);
            match goal {
                Ok(goal) => applied.wait_for(|applied| *applied >= goal).await.is_ok(),
                Err(_) => false,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn a_replica_catches_up_with_what_was_committed_when_it_came() {
        let joining = Joining::new(true);
        let applied = watch::Sender::new(None);
        let mut done = Box::pin(joining.done(applied.subscribe()));
        for (committed, now, is_done) in [
            (None, None, false),
            (None, Some(3), false),
            (Some(7), Some(3), false),
            (Some(90), Some(6), false),
        ] {
            joining.hear(committed);
            applied.send_replace(now);
            assert_eq!(joining.is_done(now), is_done, "{committed:?} {now:?}");
            assert_eq!((&mut done).now_or_never(), None);
        }

        // The leader has died meanwhile.
        applied.send_replace(Some(7));
        assert!(joining.is_done(Some(7)));
        assert_eq!(done.now_or_never(), Some(true));
        assert!(Joining::new(false).is_done(None));
    }
}
