//! Decides which cluster's datagrams are accepted. A member without a cluster may follow any cluster, but only
//! one at a time, because foca would merge their member lists. It follows the first that it receives a datagram
//! from, until it joins a cluster or that one falls silent.

use std::time::Duration;
use tokio::time::Instant;

/// A member without a cluster drops the one that it listens to after this time of silence.
const SILENCE_MAX: Duration = Duration::from_secs(10);

pub(super) struct Side {
    own: String,
    followed: Option<(String, Instant)>,
}

impl Side {
    pub fn new(own: String) -> Self {
        Self { own, followed: None }
    }

    /// The cluster this member belongs to, empty if to none.
    pub fn own(&self) -> &str {
        &self.own
    }

    pub fn set(&mut self, own: String) {
        self.own = own;
        self.followed = None;
    }

    /// Returns the cluster for envelopes, and true if this member belongs to it.
    pub fn advertised(&self) -> (&str, bool) {
        match &self.followed {
            _ if !self.own.is_empty() => (&self.own, true),
            Some((cluster, _)) => (cluster, false),
            None => ("", false),
        }
    }

    /// True if datagrams that name this cluster are accepted.
    pub fn accepts(&self, cluster: &str) -> bool {
        let (side, _) = self.advertised();
        side.is_empty() || cluster.is_empty() || side == cluster
    }

    /// Records a datagram from a member of a cluster that is listened to.
    pub fn record_datagram(&mut self, cluster: &str, now: Instant) {
        if !self.own.is_empty() || cluster.is_empty() {
            return;
        }
        match &mut self.followed {
            Some((followed, last)) if followed == cluster => *last = now,
            Some(_) => {}
            None => self.followed = Some((cluster.to_owned(), now)),
        }
    }

    /// Drops a cluster that has fallen silent.
    pub fn tick(&mut self, now: Instant) {
        if self.followed.as_ref().is_some_and(|(_, last)| now.saturating_duration_since(*last) >= SILENCE_MAX)
        {
            self.followed = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_clusters_never_mix() {
        let side = Side::new("x".to_owned());
        assert!(side.accepts("x") && side.accepts("") && !side.accepts("y"));
        assert_eq!(side.advertised(), ("x", true));
    }

    #[test]
    fn a_member_without_a_cluster_follows_the_first() {
        let start = Instant::now();
        let mut side = Side::new(String::new());
        assert!(side.accepts("x") && side.accepts("y"));
        side.record_datagram("", start);
        assert_eq!(side.advertised(), ("", false));
        side.record_datagram("x", start);
        assert_eq!(side.advertised(), ("x", false));
        assert!(side.accepts("x") && side.accepts("") && !side.accepts("y"));

        side.tick(start + SILENCE_MAX / 2);
        side.record_datagram("x", start + SILENCE_MAX / 2);
        side.tick(start + SILENCE_MAX);
        assert!(!side.accepts("y"), "x has sent a datagram meanwhile");
        side.tick(start + SILENCE_MAX * 2);
        assert!(side.accepts("y"));

        side.record_datagram("y", start + SILENCE_MAX * 2);
        side.set("x".to_owned());
        assert_eq!(side.advertised(), ("x", true));
        assert!(!side.accepts("y"));
    }
}
