//! Decides which cluster's members are listened to. A member without a cluster may listen to any, but not to
//! two at once, because foca would tell the members of one about the other. So it sticks to the first that it
//! hears of, until it joins a cluster or that one falls silent.

use std::time::Duration;
use tokio::time::Instant;

/// A member without a cluster drops the one that it listens to after this time of silence.
const SILENCE_MAX: Duration = Duration::from_secs(10);

pub(super) struct Side {
    own: String,
    company: Option<(String, Instant)>,
}

impl Side {
    pub fn new(own: String) -> Self {
        Self { own, company: None }
    }

    /// The cluster this member belongs to, empty if to none.
    pub fn own(&self) -> &str {
        &self.own
    }

    pub fn set(&mut self, own: String) {
        self.own = own;
        self.company = None;
    }

    /// Returns the cluster for envelopes, and true if this member belongs to it.
    pub fn shown(&self) -> (&str, bool) {
        match &self.company {
            _ if !self.own.is_empty() => (&self.own, true),
            Some((cluster, _)) => (cluster, false),
            None => ("", false),
        }
    }

    /// True if datagrams that name this cluster are accepted.
    pub fn hears(&self, cluster: &str) -> bool {
        let (side, _) = self.shown();
        side.is_empty() || cluster.is_empty() || side == cluster
    }

    /// Notes a datagram from a member of a cluster that is listened to.
    pub fn spoken(&mut self, cluster: &str, now: Instant) {
        if !self.own.is_empty() || cluster.is_empty() {
            return;
        }
        match &mut self.company {
            Some((company, last)) if company == cluster => *last = now,
            Some(_) => {}
            None => self.company = Some((cluster.to_owned(), now)),
        }
    }

    /// Drops a cluster that has fallen silent.
    pub fn tick(&mut self, now: Instant) {
        if self.company.as_ref().is_some_and(|(_, last)| now.saturating_duration_since(*last) >= SILENCE_MAX)
        {
            self.company = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_clusters_never_mix() {
        let side = Side::new("x".to_owned());
        assert!(side.hears("x") && side.hears("") && !side.hears("y"));
        assert_eq!(side.shown(), ("x", true));
    }

    #[test]
    fn without_a_cluster_it_keeps_company_with_the_first() {
        let start = Instant::now();
        let mut side = Side::new(String::new());
        assert!(side.hears("x") && side.hears("y"));
        side.spoken("", start);
        assert_eq!(side.shown(), ("", false));
        side.spoken("x", start);
        assert_eq!(side.shown(), ("x", false));
        assert!(side.hears("x") && side.hears("") && !side.hears("y"));

        side.tick(start + SILENCE_MAX / 2);
        side.spoken("x", start + SILENCE_MAX / 2);
        side.tick(start + SILENCE_MAX);
        assert!(!side.hears("y"), "x was heard in between");
        side.tick(start + SILENCE_MAX * 2);
        assert!(side.hears("y"));

        side.spoken("y", start + SILENCE_MAX * 2);
        side.set("x".to_owned());
        assert_eq!(side.shown(), ("x", true));
        assert!(!side.hears("y"));
    }
}
