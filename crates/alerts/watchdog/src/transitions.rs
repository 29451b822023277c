//! Compares findings with the topic, and makes an event for each difference that persists.

use crate::finding::Finding;
use catalog::received;
use catalog::rejoin::BUILT_IN;
use model::{Event, EventState, Level, TagSet, Time};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Maximum events per check. The rest follow in later checks.
const EVENTS_MAX: usize = 100;

/// An alert that is firing in the topic.
pub struct FiringAlert {
    pub state: EventState,
    pub tags: TagSet,
    /// This member checks its cause, and so may resolve it.
    pub is_checked_here: bool,
}

/// The firing alerts by id.
pub type FiringAlerts = BTreeMap<String, FiringAlert>;

/// Since when the level of each alert has differed from the topic's.
#[derive(Default)]
pub struct Transitions(BTreeMap<String, Instant>);

impl Transitions {
    /// The events for the differences that have lasted for `delay`. They are returned again until the topic has them, so
    /// a failed proposal needs no retry.
    pub fn due(
        &mut self,
        findings: Vec<Finding>,
        firing: &FiringAlerts,
        delay: Duration,
        (now, time): (Instant, Time),
    ) -> Vec<Event> {
        let resolved = firing.iter().filter(|(_, alert)| alert.is_checked_here).map(|(id, alert)| Finding {
            id: id.clone(),
            tags: alert.tags.clone(),
            level: Level::Ok,
            message: format!("Farad: {id} is resolved"),
            advice: String::new(),
        });

        // A finding replaces the resolution of its alert.
        let mut wanted: BTreeMap<String, Finding> = BTreeMap::new();
        wanted.extend(resolved.chain(findings).map(|finding| (finding.id.clone(), finding)));

        let current = |id: &str| firing.get(id).map(|alert| &alert.state);
        let level = |id: &str| current(id).map_or(Level::Ok, |state| state.level);
        wanted.retain(|id, finding| finding.level != level(id));
        self.0 = wanted.keys().map(|id| (id.clone(), self.0.get(id).copied().unwrap_or(now))).collect();

        let due = wanted.into_values().filter(|finding| now.duration_since(self.0[&finding.id]) >= delay);
        let event = |Finding { id, tags, level: new_level, message, advice }| {
            let previous_level = level(&id);
            // The member that raised it may have a faster clock.
            let time = current(&id).map_or(time, |state| time.max(state.time));
            let duration = current(&id).map_or(0, |state| time.saturating_sub(state.begun()));
            let state = EventState { id, message, details: advice, time, duration, level: new_level };
            Event {
                topics: vec![BUILT_IN.into()],
                ..received::event(state, previous_level, tags, Vec::new())
            }
        };
        due.take(EVENTS_MAX).map(event).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::finding::FindingKind;
    use Level::{Critical, Warning};

    const DELAY: Duration = Duration::from_secs(2);

    fn down(member: &str, level: Level) -> Finding {
        Finding::new(FindingKind::MemberDown, &[("member", member)], level, "it is down", "start it")
    }

    fn fire(firing: &mut FiringAlerts, event: &Event, is_checked_here: bool) {
        let alert = FiringAlert { state: event.state.clone(), tags: event.tags.clone(), is_checked_here };
        firing.insert(event.state.id.clone(), alert);
        firing.retain(|_, alert| alert.state.level != Level::Ok);
    }

    /// Checks once a second; `.` is no finding, `w` a warning and `C` a critical one. Returns the events.
    fn run(findings: &str, firing: &mut FiringAlerts) -> Vec<Event> {
        let mut transitions = Transitions::default();
        let start = Instant::now();
        let mut all = Vec::new();
        for (second, letter) in (0..).zip(findings.chars()) {
            let found = (letter != '.').then(|| down("a", if letter == 'w' { Warning } else { Critical }));
            let now = (start + Duration::from_secs(second), second as Time);
            for event in transitions.due(found.into_iter().collect(), firing, DELAY, now) {
                fire(firing, &event, true);
                all.push(event);
            }
        }
        all
    }

    fn levels(events: &[Event]) -> Vec<(Time, Level)> {
        events.iter().map(|event| (event.state.time, event.state.level)).collect()
    }

    #[test]
    fn only_changes_that_persist_are_published() {
        for (findings, expected) in [
            ("CC.CC.CC...", &[][..]),
            ("CCCCCC", &[(2, Critical)]),
            ("CCCC..CCC", &[(2, Critical)]),
            ("wwwwCCCC....", &[(2, Warning), (6, Critical), (10, Level::Ok)]),
        ] {
            assert_eq!(levels(&run(findings, &mut FiringAlerts::new())), expected, "{findings}");
        }
    }

    #[test]
    fn a_new_owner_continues_from_the_topic() {
        let mut firing = FiringAlerts::new();
        let raised = run("CCC", &mut firing).remove(0);
        assert_eq!((&*raised.state.id, &*raised.topics[0]), ("member-down:member=a", BUILT_IN));
        assert_eq!(levels(&run("CCCC", &mut firing)), []);
        let resolved = run("CCC...", &mut firing).remove(0);
        assert_eq!((resolved.state.level, resolved.previous_level), (Level::Ok, Critical));
        assert_eq!((resolved.state.duration, resolved.tags.get("member")), (3, Some("a")));
    }

    #[test]
    fn an_alert_that_another_member_checks_is_neither_repeated_nor_resolved() {
        let mut firing = FiringAlerts::new();
        let raised = run("CCC", &mut firing).remove(0);
        fire(&mut firing, &raised, false);
        assert_eq!(levels(&run("CCCC....", &mut firing)), []);
    }

    #[test]
    fn unpublished_events_stay_due_in_bounded_batches() {
        let mut transitions = Transitions::default();
        let start = Instant::now();
        let mut firing = FiringAlerts::new();
        let mut check = |firing: &FiringAlerts, elapsed| {
            let findings = (0..EVENTS_MAX + 1).map(|number| down(&number.to_string(), Critical));
            transitions.due(findings.collect(), firing, DELAY, (start + elapsed, 0))
        };
        assert_eq!(check(&firing, Duration::ZERO).len(), 0);
        assert_eq!(check(&firing, DELAY).len(), EVENTS_MAX);

        for event in check(&firing, DELAY).iter() {
            fire(&mut firing, event, true);
        }
        assert_eq!(check(&firing, DELAY).len(), 1);
    }
}
