//! The corrections that follow a sender's failure ("What can be duplicated" in `docs/manual/operate/guarantees.md`).

use super::compare::repeats;
use crate::receiver::Delivery;
use std::time::{Duration, Instant};

const CORRECTION_DELAY: Duration = Duration::from_secs(35);

/// Leaves out the deliveries that are such corrections.
pub fn without_corrections(deliveries: Vec<Delivery>, first_fault: Option<Instant>) -> Vec<Delivery> {
    let mut kept = Vec::new();
    for delivery in deliveries {
        if !first_fault.is_some_and(|fault| is_correction(&delivery, &kept, fault)) {
            kept.push(delivery);
        }
    }
    kept
}

/// Whether it repeats its alert's latest event under an extended key, and the alert has had another level since the fault.
fn is_correction(delivery: &Delivery, earlier: &[Delivery], fault: Instant) -> bool {
    let is_of_alert = |one: &&Delivery| one.task == delivery.task && one.event["id"] == delivery.event["id"];
    let mut of_alert = earlier.iter().filter(is_of_alert);
    let Some(latest) = of_alert.next_back() else { return false };
    delivery.arrived >= fault + CORRECTION_DELAY
        && delivery.key.rsplit_once('-').is_some_and(|(key, _)| key == latest.key)
        && repeats(&latest.event, &delivery.event)
        && of_alert.any(|one| one.arrived >= fault && one.event["level"] != latest.event["level"])
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_a_timely_repeat_of_a_changed_alert_is_a_correction() {
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        let delivery = |key: &str, level: &str, second| Delivery {
            task: "alerts".to_owned(),
            key: key.to_owned(),
            event: json!({"id": "h1", "level": level}),
            from: None,
            arrived: at(second),
        };
        for (last, fault, is_kept) in [
            (delivery("b-7", "OK", 45), Some(10), false),
            (delivery("b-7", "OK", 45), None, true),
            (delivery("b-7", "OK", 44), Some(10), true),
            (delivery("b-7", "OK", 60), Some(15), true),
            (delivery("a-7", "CRITICAL", 45), Some(10), true),
            (delivery("b-7", "WARNING", 45), Some(10), true),
            (delivery("c", "OK", 45), Some(10), true),
        ] {
            let all = vec![delivery("a", "CRITICAL", 12), delivery("b", "OK", 20), last.clone()];
            assert_eq!(without_corrections(all, fault.map(at)).len() == 3, is_kept, "{last:?} {fault:?}");
        }
    }
}
