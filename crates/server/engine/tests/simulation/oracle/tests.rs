//! The oracle must find wrong results, and excuse only those that the manual allows.

use super::*;
use crate::simulation::block_on;
use serde_json::json;

#[test]
fn lost_and_false_alerts_are_found_when_points_have_no_order() {
    let reference = block_on(Reference::new());
    let wrong = |alter: fn(&str) -> Option<String>, levels: &Levels| {
        let events = reference.events.values().filter_map(|event| alter(event));
        let deliveries: Vec<_> = events.map(|event| ("key".to_owned(), event)).collect();
        reference.compare_unordered(&reference.rows, &deliveries, levels, &BTreeSet::new()).wrong.join("\n")
    };

    let levels = &reference.levels;
    assert_eq!(wrong(|event| Some(event.into()), levels), "");
    assert!(wrong(|event| Some(event.into()), &Levels::new()).contains("the last level"));
    assert!(wrong(|_| None, levels).contains("never notified"));
    assert!(
        wrong(|event| (!event.contains("levels/h4")).then(|| event.into()), levels)
            .contains("levels/h4 was never")
    );
    assert!(wrong(|event| Some(event.replace(OK, "WARNING")), levels).contains("when it was OK"));
}

#[test]
fn a_missing_level_is_excused_only_if_it_was_overtaken_and_a_later_event_arrived() {
    let reference = block_on(Reference::new());
    let is_missing = |(id, _, level): &EventKey| id == "levels/h0" && level == "CRITICAL";
    let queued = BTreeSet::from_iter(reference.events.keys().filter(|key| is_missing(key)).cloned());
    let is_accepted = |arrives: &dyn Fn(&EventKey) -> bool, queued: &BTreeSet<EventKey>| {
        let events = reference.events.iter().filter(|(key, _)| arrives(key));
        let deliveries: Vec<_> = events.map(|(_, event)| ("key".to_owned(), event.clone())).collect();
        reference.compare_unordered(&reference.rows, &deliveries, &reference.levels, queued).wrong.is_empty()
    };
    assert!(is_accepted(&|key| !is_missing(key), &queued));
    assert!(!is_accepted(&|key| !is_missing(key), &BTreeSet::new()));
    assert!(!is_accepted(&|key| key.0 != "levels/h0" || Some(key) < queued.first(), &queued));
}

#[test]
fn an_unknown_previous_level_is_excused_once_after_a_merged_delivery_of_that_alert() {
    let reference = block_on(Reference::new());
    let nth = |id: &str, n| reference.events.keys().filter(|key| key.0 == id).nth(n).unwrap().clone();
    let is_accepted = |merged: EventKey, altered: &[usize]| {
        let mut events = reference.events.clone();
        for n in altered {
            let event = events.get_mut(&nth("windows/h3", *n)).unwrap();
            *event = event.replace(r#""previousLevel":"CRITICAL""#, r#""previousLevel":"OK""#);
        }
        let deliveries: Vec<_> = events.into_values().map(|event| ("key".to_owned(), event)).collect();
        reference.compare(&reference.rows, &deliveries, &[merged].into()).wrong.is_empty()
    };
    assert!(is_accepted(nth("windows/h3", 0), &[1]));
    assert!(!is_accepted(nth("windows/h3", 0), &[1, 2]));
    assert!(!is_accepted(nth("windows/h3", 2), &[1]));
    assert!(!is_accepted(nth("windows/h4", 0), &[1]));
}

#[test]
fn a_retraction_is_excused_only_before_the_first_window_of_the_cluster() {
    let delivery = |key: &str, time: &str, level: &str, provisional: bool| {
        let event = json!({"id": "windows/h0", "time": time, "level": level, "provisional": provisional});
        (key.to_owned(), event.to_string())
    };

    let is_excused = |was_provisional, key, next_time| {
        let deliveries = [
            delivery("id-CRITICAL-1", "1", "CRITICAL", was_provisional),
            delivery(key, "1", OK, false),
            delivery("id-CRITICAL-2", next_time, "CRITICAL", false),
        ];
        is_retracted_before_first_window(&deliveries, 1)
    };
    assert!(is_excused(true, "id-OK-1-variant", "2"));
    assert!(!is_excused(false, "id-OK-1-variant", "2"));
    assert!(!is_excused(true, "id-OK-1", "2"));
    assert!(!is_excused(true, "id-OK-1-variant", "1"));
}
