//! The oracle must find wrong results, and excuse only those that the manual allows.

use super::*;
use crate::simulation::block_on;
use test_engine::receivers::{OK, WARNING};

/// The notifications of a run without faults, to be altered.
#[derive(Clone)]
struct Run {
    reference: Reference,
    arrivals: Vec<Arrival>,
}

impl Run {
    fn new() -> Run {
        let reference = block_on(Reference::new());
        let events = reference.events.values().enumerate();
        let arrivals = events.map(|(number, event)| Arrival::new(&number.to_string(), event)).collect();
        Run { reference, arrivals }
    }

    fn nth(&mut self, id: &str, n: usize) -> &mut Arrival {
        self.arrivals.iter_mut().filter(|arrival| arrival.id() == id).nth(n).unwrap()
    }

    fn wrong(&self, evidence: &Evidence, alter: impl FnOnce(&mut Run)) -> String {
        let mut run = self.clone();
        alter(&mut run);
        let Run { reference: found, arrivals } = run;
        self.reference.compare(&found.rows, &found.levels, &arrivals, evidence).wrong.join("\n")
    }
}

fn late_since(host: &str, time: &str) -> Evidence {
    Evidence { late_since: [(host.to_owned(), time.to_owned())].into(), ..Evidence::default() }
}

#[test]
fn lost_and_false_alerts_are_found_when_points_have_no_order() {
    let run = Run::new();
    let wrong = |alter: fn(&mut Run)| run.wrong(&late_since("h4", ""), alter);
    assert_eq!(wrong(|_| {}), "");
    assert!(wrong(|run| run.reference.levels.clear()).contains("the last level"));
    assert!(
        wrong(|run| run.arrivals.retain(|arrival| arrival.id() != "levels/h4")).contains("never notified")
    );
    assert!(wrong(|run| run.nth("windows/h4", 0).key.2 = OK.into()).contains("when it was CRITICAL"));
}

#[test]
fn a_level_may_be_missing_only_if_it_ended_undelivered_in_a_rejoin_with_late_points() {
    let mut run = Run::new();
    let [earlier, critical, later] = [0, 1, 2].map(|n| run.nth("levels/h0", n).key.clone());
    let is_accepted = |undelivered: &EventKey, latest_point: &str, evidence: Evidence| {
        let undelivered = [(undelivered.clone(), latest_point.to_owned())].into();
        let lose = |run: &mut Run| run.arrivals.retain(|arrival| arrival.key != critical);
        !run.wrong(&Evidence { undelivered, ..evidence }, lose).contains("never notified")
    };

    assert!(is_accepted(&critical, &later.1, late_since("h0", "")));
    assert!(!is_accepted(&critical, &later.1, Evidence::default()));
    assert!(!is_accepted(&earlier, &later.1, late_since("h0", "")));

    let while_critical = points::time(30);
    assert!(critical.1 < while_critical && while_critical < later.1);
    assert!(!is_accepted(&critical, &while_critical, late_since("h0", "")));
}

#[test]
fn a_late_point_excuses_only_the_later_events_of_its_host() {
    let mut run = Run::new();
    let evidence = late_since("h3", run.nth("windows/h3", 2).time());
    let is_accepted =
        |id, n| run.wrong(&evidence, |run| run.nth(id, n).event["duration"] = 1.into()).is_empty();
    assert!(is_accepted("windows/h3", 2));
    assert!(!is_accepted("windows/h3", 1));
    assert!(!is_accepted("windows/h4", 2));
}

#[test]
fn late_points_may_shift_an_event_but_not_repeat_it() {
    let wrong = Run::new().wrong(&late_since("h1", ""), |run| {
        let mut shifted = run.nth("levels/h1", 0).clone();
        shifted.key.1 = points::time(1);
        shifted.idempotency_key = "shifted".to_owned();
        run.arrivals.push(shifted);
    });
    assert!(wrong.contains("repeats an event under another time"), "{wrong}");
}

#[test]
fn a_differing_provisional_event_excuses_no_other() {
    let mut run = Run::new();
    let provisional = &mut run.nth("windows/h3", 1).event;
    provisional["provisional"] = true.into();
    provisional["duration"] = 1.into();

    let wrong = |alter: fn(&mut Run)| run.wrong(&Evidence::default(), alter);
    assert_eq!(wrong(|_| {}), "");
    assert!(wrong(|run| run.nth("windows/h3", 2).event["duration"] = 1.into()).contains("differs"));
    assert!(wrong(|run| run.nth("windows/h3", 1).key.2 = OK.into()).contains("when it was CRITICAL"));
}

#[test]
fn an_unknown_previous_level_is_excused_once_after_a_merged_delivery_of_that_alert() {
    let run = Run::new();
    let is_accepted = |id, merged, altered: &[usize]| {
        let merged = [run.clone().nth(id, merged).key.clone()].into();
        let alter = |run: &mut Run| {
            for n in altered {
                run.nth("windows/h3", *n).event["previousLevel"] = OK.into();
            }
        };
        run.wrong(&Evidence { merged, ..Evidence::default() }, alter).is_empty()
    };
    assert!(is_accepted("windows/h3", 0, &[1]));
    assert!(!is_accepted("windows/h3", 0, &[1, 2]));
    assert!(!is_accepted("windows/h3", 2, &[1]));
    assert!(!is_accepted("windows/h4", 0, &[1]));
}

#[test]
fn a_correction_is_a_change_from_ok_or_from_a_level_that_the_receiver_got() {
    let run = Run::new();
    let mut evidence = Evidence::default();
    evidence.faults.rejoins = 1;
    let wrong = |previous: &str| {
        run.wrong(&evidence, |run| {
            let mut correction = run.nth("windows/h3", 1).clone();
            correction.idempotency_key = "id-CRITICAL-1-variant".to_owned();
            correction.event["previousLevel"] = previous.into();
            run.arrivals.push(correction);
        })
    };
    assert_eq!(wrong(OK), "");
    assert!(wrong(WARNING).contains("wrong previous level"));
}
