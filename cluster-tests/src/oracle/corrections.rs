//! The corrections that follow a sender's failure ("What can be duplicated" in `docs/manual/operate/guarantees.md`).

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
        if !crashes.iter().any(|crash| is_correction(&delivery, &kept, *crash)) {
            kept.push(delivery);
        }
    }
    kept
}

/// Whether it repeats its alert's latest event under an extended key, and another level was pending at the crash.
fn is_correction(delivery: &Delivery, earlier: &[Delivery], crash: Instant) -> bool {
    let is_of_alert = |one: &&Delivery| one.task == delivery.task && one.event["id"] == delivery.event["id"];
    let mut of_alert = earlier.iter().filter(is_of_alert);
    let Some(latest) = of_alert.next_back() else { return false };
    let takeover = crash..crash + TAKEOVER_MAX;
    delivery.arrived >= crash + CORRECTION_DELAY
        && delivery.key.rsplit_once('-').is_some_and(|(key, _)| key == latest.key)
        && repeats(&latest.event, &delivery.event)
        && of_alert.any(|one| takeover.contains(&one.arrived) && one.event["level"] != latest.event["level"])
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
}
