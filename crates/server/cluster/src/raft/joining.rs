//! Keeps a replica out of elections until it knows the group's current membership.
//!
//! A replica that joins a group gets the log from its beginning, and with it the first configurations. If this
//! member was in the group before, it may be the only voter in one of them, elect itself, and commit what
//! others never see.

use tokio::sync::watch;

pub(crate) struct JoinProgress {
    joins: bool,
    /// The first commit index received from a leader. The leader proposed the
    /// configuration with this member only after the one without it was committed.
    goal: watch::Sender<Option<u64>>,
}

impl JoinProgress {
    pub(crate) fn new(joins: bool) -> JoinProgress {
        JoinProgress { joins, goal: watch::Sender::new(None) }
    }

    /// Returns true if the replica takes part in elections, given its applied index.
    pub(crate) fn is_done(&self, applied: Option<u64>) -> bool {
        !self.joins || self.has_caught_up(applied)
    }

    /// Returns true if the replica has applied the first commit index that it received from a leader.
    pub(crate) fn has_caught_up(&self, applied: Option<u64>) -> bool {
        self.goal.borrow().is_some_and(|goal| applied >= Some(goal))
    }

    /// Records a leader's commit index. Only the first one counts.
    pub(crate) fn record_leader_commit(&self, committed: Option<u64>) {
        if committed.is_some() && self.goal.borrow().is_none() {
            self.goal.send_replace(committed);
        }
    }

    /// Resolves when the replica may take part in elections, even if the leader has since failed: the others
    /// may then need its vote. Returns false if the group stops first.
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
    fn a_replica_catches_up_with_the_first_commit_index_that_it_receives() {
        let joining = JoinProgress::new(true);
        let applied = watch::Sender::new(None);
        let mut done = Box::pin(joining.done(applied.subscribe()));
        for (committed, now, is_done) in [
            (None, None, false),
            (None, Some(3), false),
            (Some(7), Some(3), false),
            (Some(90), Some(6), false),
        ] {
            joining.record_leader_commit(committed);
            applied.send_replace(now);
            assert_eq!(joining.is_done(now), is_done, "{committed:?} {now:?}");
            assert_eq!((&mut done).now_or_never(), None);
        }

        // The leader has died meanwhile.
        applied.send_replace(Some(7));
        assert!(joining.is_done(Some(7)));
        assert_eq!(done.now_or_never(), Some(true));
        assert!(JoinProgress::new(false).is_done(None));
    }
}
