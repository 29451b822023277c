//! The corrections that follow a sender's failure or a rejoin ("What can be duplicated" in `docs/manual/operate/guarantees.md`).

use super::compare::repeats;
use crate::receiver::Delivery;
use std::time::{Duration, Instant};

const CORRECTION_DELAY: Duration = Duration::from_secs(35);

/// A notification that was pending at a crash arrives within this time, from the member that takes over.
const TAKEOVER_MAX: Duration = Duration::from_secs(20);

/// Leaves out the deliveries that are such corrections.
pub fn without_corrections(deliveries: Vec<Delivery>, crashes: &[Instant]) -> Vec<Delivery> {
    let mut kept = Vec::new();
    for delivery in deliveries {
        if !is_correction(&delivery, &kept, crashes) {
            kept.push(delivery);
        }
    }
    kept
}

/// Whether it repeats its alert's latest event under an extended key, in a situation that needs that.
fn is_correction(delivery: &Delivery, earlier: &[Delivery], crashes: &[Instant]) -> bool {
    let is_of_alert =
        |previous: &&Delivery| previous.task == delivery.task && previous.event["id"] == delivery.event["id"];
    let of_alert: Vec<&Delivery> = earlier.iter().filter(is_of_alert).collect();
    let Some((latest, older)) = of_alert.split_last() else { return false };
    let is_repeat = delivery.key.rsplit_once('-').is_some_and(|(key, _)| key == latest.key)
        && repeats(&latest.event, &delivery.event);
    let follows_crash =
        |crash: &Instant| delivery.arrived >= *crash + CORRECTION_DELAY && was_pending(older, latest, *crash);
    is_repeat && (crashes.iter().any(follows_crash) || have_both_sides_notified(older, latest))
}

/// Whether another level than the latest was pending at the crash.
fn was_pending(older: &[&Delivery], latest: &Delivery, crash: Instant) -> bool {
    let takeover = crash..crash + TAKEOVER_MAX;
    older.iter().any(|previous| {
        takeover.contains(&previous.arrived) && previous.event["level"] != latest.event["level"]
    })
}

/// Whether the cluster and an isolated member both sent an event, and the member then sent further ones, up to the latest.
fn have_both_sides_notified(older: &[&Delivery], latest: &Delivery) -> bool {
    let mut in_isolation = older.iter().rev().take_while(|previous| previous.is_provisional);
    let is_from_cluster =
        |key: &str| older.iter().any(|previous| !previous.is_provisional && previous.key == key);
    latest.is_provisional
        && in_isolation.any(|previous| previous.key != latest.key && is_from_cluster(&previous.key))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_a_timely_repeat_of_a_changed_alert_is_a_correction() {
        let start = Instant::now();
        let at = |second: u64| start + Duration::from_secs(second);
        let delivery = |key: &str, level: &str, second| Delivery {
            task: "alerts".to_owned(),
            key: key.to_owned(),
            event: json!({"id": "h1", "level": level}),
            is_provisional: false,
            from: None,
            arrived: at(second),
        };

        for (last, crashes, is_kept) in [
            (delivery("b-7", "OK", 65), &[30][..], false),
            (delivery("b-7", "OK", 65), &[5, 30], false),
            (delivery("b-7", "OK", 65), &[], true),
            (delivery("b-7", "OK", 65), &[5], true),
            (delivery("b-7", "OK", 64), &[30], true),
            (delivery("b-7", "OK", 80), &[35], true),
            (delivery("a-7", "CRITICAL", 65), &[30], true),
            (delivery("b-7", "WARNING", 65), &[30], true),
            (delivery("c", "OK", 65), &[30], true),
        ] {
            let all = vec![delivery("a", "CRITICAL", 32), delivery("b", "OK", 40), last.clone()];
            let times: Vec<Instant> = crashes.iter().copied().map(at).collect();
            assert_eq!(without_corrections(all, &times).len() == 3, is_kept, "{last:?} {crashes:?}");
        }
    }

    #[test]
    fn a_rejoin_corrects_only_what_both_sides_have_notified() {
        let delivery = |(key, is_provisional): (&str, bool)| Delivery {
            task: "alerts".to_owned(),
            key: key.to_owned(),
            event: json!({"id": "h1", "level": &key[..1]}),
            is_provisional,
            from: None,
            arrived: Instant::now(),
        };

        for (earlier, is_kept) in [
            (&[("a", false), ("a", true), ("b", true)][..], false),
            (&[("a", false), ("b", true)], true),
            (&[("a", false), ("a", false), ("b", true)], true),
            (&[("a", false), ("a", true), ("b", false)], true),
            (&[("b", false), ("b", true)], true),
            (&[("a", false), ("a", true), ("c", false), ("b", true)], true),
        ] {
            let all: Vec<Delivery> = earlier.iter().copied().chain([("b-7", false)]).map(delivery).collect();
            assert_eq!(without_corrections(all, &[]).len() > earlier.len(), is_kept, "{earlier:?}");
        }
    }
}
