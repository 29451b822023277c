//! Keeps this member's clock at the time that most members' machines have, so that one wrong clock decides nothing.
//!
//! Between comparisons the clock advances by elapsed time. Only machines vote: members that voted with the time that they use
//! would keep each other from following a correction of all machines.

use super::Member;
use super::peers::{PROBE_INTERVAL, PROBE_TIMEOUT};
use crate::calls::Call;
use cluster::{MemberId, carrier::kind};
use futures::stream::{FuturesUnordered, StreamExt};
use model::Time;
use serde::{Deserialize, Serialize};
use shard::clock::{Setting, WallClock};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Clocks that differ by no more than this agree. `status` warns of larger differences.
const TOLERANCE: Duration = Duration::from_secs(5);

/// Time between comparisons while this member uses its machine's time. They find drift, and steps of the others.
const COMPARISON_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Serialize, Deserialize)]
pub struct GetTime;

#[derive(Serialize, Deserialize)]
pub struct MemberTime {
    machine: Time,
    /// The time that the member uses, once a comparison has confirmed it.
    confirmed: Option<Time>,
}

impl Call for GetTime {
    type Response = MemberTime;
    const KIND: u32 = kind::TIME;
}

/// A [`MemberTime`] that can be compared with those of other moments.
#[derive(Clone, Copy)]
struct Sample {
    machine: Setting,
    confirmed: Option<Setting>,
}

pub(super) fn serve(member: &Arc<Member>) {
    member.host.calls.serve(member, |member, GetTime| async move {
        let reading = member.clock().read();
        MemberTime { machine: reading.machine, confirmed: reading.is_fixed.then_some(reading.now) }
    });
}

pub async fn follow_majority(member: Arc<Member>) {
    let mut compared_at = Instant::now();
    let mut machine = member.own_sample().machine;
    // When the machine's clock has stepped, unless a peer has responded since.
    let mut unchecked_step: Option<Instant> = None;
    loop {
        limits::pulse(PROBE_INTERVAL).await;
        let own = member.own_sample();
        if own.machine.is_step_from(machine) {
            unchecked_step = Some(Instant::now());
        }
        machine = own.machine;

        if own.confirmed == Some(machine) && compared_at.elapsed() < COMPARISON_INTERVAL {
            continue;
        }

        compared_at = Instant::now();
        if member.compare_clocks().await > 0 {
            unchecked_step = None;
        } else if unchecked_step.take_if(|at| at.elapsed() >= WallClock::SETTLING_TIME).is_some() {
            // An isolated member whose machine was suspended must not stay behind.
            member.clock().release();
        }
    }
}

/// The setting that the machines of most `members` agree with. `peers` are those that have responded.
fn majority_setting(own: Sample, peers: &[Sample], members: usize) -> Option<Setting> {
    let machines = || std::iter::once(&own).chain(peers).map(|sample| sample.machine);
    let has_majority = |setting: Setting, tolerance: Duration| {
        machines().filter(|machine| machine.distance(setting) <= tolerance).count() > members / 2
    };

    // The narrower tolerance keeps a member whose machine is near the limit from switching back and forth.
    if has_majority(own.machine, TOLERANCE / 2) {
        return Some(own.machine);
    }
    own.confirmed.into_iter().chain(machines()).find(|setting| has_majority(*setting, TOLERANCE))
}

/// Without a majority, a member keeps its time. One that has just started takes that of a member that was running.
fn inherited_setting(own: Sample, peers: &[Sample]) -> Option<Setting> {
    if own.confirmed.is_some() {
        return None;
    }
    let confirmed = peers.iter().find_map(|peer| peer.confirmed)?;
    Some(if own.machine.distance(confirmed) <= TOLERANCE { own.machine } else { confirmed })
}

impl Member {
    pub(super) fn clock(&self) -> &WallClock {
        &self.host.options.clock.wall
    }

    /// Call this once peers are reachable, before this member's time can enter a log. It waits for one comparison at most,
    /// because clocks that cannot agree must not stop the cluster.
    pub(super) async fn check_clock(&self) {
        if !self.clock().read().is_fixed {
            self.first_comparison.get_or_init(|| self.compare_clocks()).await;
        }
    }

    /// Sets the clock by those of the peers. Returns how many responses it has used.
    async fn compare_clocks(&self) -> usize {
        let mut others: Vec<MemberId> = self.catalog().members().map(|member| member.id).collect();
        others.retain(|id| *id != self.me());
        if others.is_empty() {
            self.clock().release();
            return 0;
        }

        let members = others.len() + 1;
        let mut responses: FuturesUnordered<_> = others.into_iter().map(|id| self.sample_of(id)).collect();
        let mut peers = Vec::new();
        let mut agreed = None;
        while agreed.is_none() {
            let Some(response) = responses.next().await else { break };
            peers.extend(response);
            agreed = majority_setting(self.own_sample(), &peers, members);
        }

        if let Some(setting) = agreed.or_else(|| inherited_setting(self.own_sample(), &peers)) {
            self.set_clock(setting);
        }
        peers.len()
    }

    fn set_clock(&self, setting: Setting) {
        let own = self.own_sample();
        let before = own.confirmed.unwrap_or(own.machine);
        self.clock().fix(setting);

        if setting.is_step_from(before) {
            self.host.options.clock.rewind();
            let seconds = setting.0.saturating_sub(before.0) / 1_000_000_000;
            tracing::warn!(seconds, "this member's time has stepped to that of the other members");
        }
    }

    fn own_sample(&self) -> Sample {
        let reading = self.clock().read();
        Sample {
            machine: reading.setting_of(reading.machine),
            confirmed: reading.is_fixed.then_some(reading.setting_of(reading.now)),
        }
    }

    async fn sample_of(&self, id: MemberId) -> Option<Sample> {
        let asked_at = Instant::now();
        let time = self.membership().call(id, &GetTime, PROBE_TIMEOUT).await.ok()?;

        let reading = self.clock().read();
        let sample = Sample {
            machine: reading.setting_of(time.machine),
            confirmed: time.confirmed.map(|confirmed| reading.setting_of(confirmed)),
        };

        // Responses that have waited during a pause of this process would all agree on a past time.
        (asked_at.elapsed() <= PROBE_TIMEOUT).then_some(sample)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn setting(seconds: i64) -> Setting {
        Setting(seconds * 1_000_000_000)
    }

    fn sample(machine: i64, confirmed: Option<i64>) -> Sample {
        Sample { machine: setting(machine), confirmed: confirmed.map(setting) }
    }

    #[test]
    fn a_member_uses_the_time_of_most_machines() {
        for (case, own, peers, members, expected) in [
            ("its machine steps", sample(900, Some(0)), vec![1, 1], 3, Some(0)),
            ("it boots ahead", sample(900, None), vec![0, 1], 3, Some(0)),
            ("another machine steps", sample(0, Some(0)), vec![900, 1], 3, Some(0)),
            ("most machines step", sample(0, Some(0)), vec![900, 901], 3, Some(900)),
            ("one of two was suspended", sample(900, Some(0)), vec![901], 2, Some(900)),
            ("one of two steps", sample(900, Some(0)), vec![0], 2, None),
            ("two of five step", sample(900, Some(0)), vec![900, 0], 5, None),
            ("it is isolated", sample(900, Some(0)), vec![], 3, None),
            ("its machine drifts away", sample(4, Some(4)), vec![0, 0], 3, Some(4)),
            ("its machine drifts back", sample(4, Some(0)), vec![0, 0], 3, Some(0)),
        ] {
            let peers: Vec<Sample> = peers.into_iter().map(|machine| sample(machine, Some(0))).collect();
            assert_eq!(majority_setting(own, &peers, members), expected.map(setting), "{case}");
        }
    }

    #[test]
    fn only_a_starting_member_takes_the_confirmed_time_of_one_peer() {
        let running = [sample(-900, Some(0))];
        assert_eq!(inherited_setting(sample(900, None), &running), Some(setting(0)));
        assert_eq!(inherited_setting(sample(2, None), &running), Some(setting(2)));
        assert_eq!(inherited_setting(sample(900, Some(900)), &running), None);
        assert_eq!(inherited_setting(sample(900, None), &[sample(0, None)]), None);
    }
}
