//! The corrections that follow a sender's failure or a rejoin ("What can be duplicated" in `docs/manual/operate/guarantees.md`).

use super::compare::repeats;
use crate::receiver::Delivery;
use std::time::{Duration, Instant};

const CORRECTION_DELAY: Duration = Duration::from_secs(35);

/// A notification that was pending at a crash arrives within this time, from the member that takes over.
const TAKEOVER_MAX: Duration = Duration::from_secs(20);

/// A delivery this close to a fault may be known only to its sender.
const IN_FLIGHT_MAX: Duration = Duration::from_secs(2);

/// Leaves out the deliveries that are such corrections. An event that takes the place of a correction gets the
/// `previousLevel` that it would have had after it.
pub fn without_corrections(deliveries: Vec<Delivery>, crashes: &[Instant]) -> Vec<Delivery> {
    let mut kept = Vec::new();
    for (index, delivery) in deliveries.iter().enumerate() {
        let divergence = Divergence::before(delivery, &deliveries[..index], crashes);
        let corrects_divergence = divergence.is_some_and(|sides| is_resent(delivery, sides.ahead));
        if corrects_divergence || is_correction(delivery, &kept, crashes) {
            continue;
        }

        let mut delivery = delivery.clone();
        if let Some(sides) = divergence
            && sides.explains_previous_level(&delivery)
        {
            delivery.event["previousLevel"] = sides.ahead.event["level"].clone();
        }
        kept.push(delivery);
    }
    kept
}

/// The last deliveries of two isolated members that both sent an event, after which only one of them sent further ones.
#[derive(Clone, Copy)]
struct Divergence<'d> {
    behind: &'d Delivery,
    ahead: &'d Delivery,
}

impl<'d> Divergence<'d> {
    /// The divergence of an alert, if `delivery` is the cluster's first notification after it, or a retry of that one.
    fn before(delivery: &Delivery, earlier: &'d [Delivery], crashes: &[Instant]) -> Option<Self> {
        if delivery.is_provisional {
            return None;
        }

        // A member takes what it was delivering at the fault into its isolation.
        let was_in_flight = |previous: &Delivery| {
            crashes
                .iter()
                .any(|crash| previous.arrived.max(*crash) - previous.arrived.min(*crash) <= IN_FLIGHT_MAX)
        };
        let in_isolation: Vec<&Delivery> = earlier
            .iter()
            .rev()
            .filter(|previous| is_same_alert(previous, delivery) && previous.key != delivery.key)
            .take_while(|previous| previous.is_provisional || was_in_flight(previous))
            .collect();
        let ahead = *in_isolation.first().filter(|ahead| ahead.is_provisional)?;
        let member = ahead.from?;
        let behind =
            *in_isolation.iter().find(|previous| previous.from.is_some_and(|from| from != member))?;

        // Without an event that both have sent, the members may have been isolated one after the other.
        let have_both_sent =
            in_isolation.iter().any(|previous| previous.from == ahead.from && previous.key == behind.key);
        (have_both_sent && behind.key != ahead.key).then_some(Divergence { behind, ahead })
    }

    /// The manual says: "In repeated notifications and during a rejoin, `previousLevel` is a level that the receiver may have."
    /// The cluster takes the level of the member that it merged last, which can be the one that is behind.
    fn explains_previous_level(&self, delivery: &Delivery) -> bool {
        let previous = &delivery.event["previousLevel"];
        let level = &delivery.event["level"];
        if *level != self.behind.event["level"] {
            return *previous == self.behind.event["level"];
        }

        // "If that level is unknown, the notification appears as a change from OK, or a recovery from CRITICAL."
        *previous == if *level == "OK" { "CRITICAL" } else { "OK" }
    }
}

fn is_same_alert(delivery: &Delivery, other: &Delivery) -> bool {
    delivery.task == other.task && delivery.event["id"] == other.event["id"]
}

/// Whether it repeats `original` under an extended key.
fn is_resent(delivery: &Delivery, original: &Delivery) -> bool {
    delivery.key.rsplit_once('-').is_some_and(|(key, _)| key == original.key)
        && repeats(&original.event, &delivery.event)
}

/// Whether it resends its alert's latest event after a crash, or after the cluster and an isolated member have both notified.
fn is_correction(delivery: &Delivery, earlier: &[Delivery], crashes: &[Instant]) -> bool {
    let of_alert: Vec<&Delivery> =
        earlier.iter().filter(|previous| is_same_alert(previous, delivery)).collect();
    let Some((latest, older)) = of_alert.split_last() else { return false };
    let follows_crash =
        |crash: &Instant| delivery.arrived >= *crash + CORRECTION_DELAY && was_pending(older, latest, *crash);
    is_resent(delivery, latest)
        && (crashes.iter().any(follows_crash) || have_both_sides_notified(older, latest))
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

    /// Parses deliveries of one alert. Each is a key, whose first letter is the level. `@0` marks it as sent by the
    /// isolated member 0, and `@?` by an unknown one.
    fn history(text: &str) -> Vec<Delivery> {
        let delivery = |word: &str| {
            let (key, member) = word.split_once('@').unwrap_or((word, ""));
            Delivery {
                task: "alerts".to_owned(),
                key: key.to_owned(),
                event: json!({"id": "h1", "level": &key[..1]}),
                is_provisional: !member.is_empty(),
                from: member.parse().ok(),
                arrived: Instant::now(),
            }
        };
        text.split(' ').map(delivery).collect()
    }

    #[test]
    fn only_the_first_event_after_a_divergence_may_follow_the_other_members_level() {
        for (case, text, sent, compared) in [
            ("the other member's level", "C@1 C@0 O@0 W", "C", "O"),
            ("the duplicates in the other order", "C@0 C@1 O@0 W", "C", "O"),
            ("the true level", "C@1 C@0 O@0 W", "O", "O"),
            ("a level that nobody sent", "C@1 C@0 O@0 W", "I", "I"),
            ("not the other member's last level", "I@1 I@0 C@1 C@0 O@0 W", "I", "I"),
            ("the event's own level", "C@1 C@0 O@0 C2", "C", "C"),
            ("a return to the other member's level", "C@1 C@0 W@0 C2", "OK", "W"),
            ("a change from OK to a third level", "C@1 C@0 W@0 I", "OK", "OK"),
            ("the second event", "C@1 C@0 O@0 I W", "C", "C"),
            ("after the correction", "C@1 C@0 O@0 O-7 W", "C", "C"),
            ("before the rejoin", "C@1 C@0 O@0 W@0", "C", "C"),
            ("both ended on one level", "C@1 C@0 O@1 O@0 W", "C", "C"),
            ("one member's retry", "C@0 C@0 O@0 W", "C", "C"),
            ("an unknown sender behind", "C@? C@0 O@0 W", "C", "C"),
            ("an unknown sender ahead", "C@1 C@? O@? W", "C", "C"),
            ("successive isolations", "C@1 O@0 W", "C", "C"),
            ("the cluster was behind", "C C@0 O@0 W", "C", "C"),
        ] {
            let mut all = history(text);
            all.last_mut().unwrap().event["previousLevel"] = json!(sent);

            let kept = without_corrections(all, &[]);
            assert_eq!(kept.last().unwrap().event["previousLevel"], compared, "{case}");
        }
    }

    #[test]
    fn a_delivery_at_the_fault_counts_for_the_member_that_is_behind() {
        let mut all = history("C@1 C@0 O@0 W");
        all[0].is_provisional = false;
        all[3].event["previousLevel"] = json!("C");

        let sent = all[0].arrived;
        for (crash, compared) in [(sent, "O"), (sent + 2 * IN_FLIGHT_MAX, "C")] {
            assert_eq!(without_corrections(all.clone(), &[crash])[3].event["previousLevel"], compared);
        }
    }

    #[test]
    fn a_divergence_does_not_excuse_other_alerts() {
        for (task, id) in [("windows", "h1"), ("alerts", "h2")] {
            let mut all = history("C@1 C@0 O@0 W");
            all[3].task = task.to_owned();
            all[3].event = json!({"id": id, "level": "W", "previousLevel": "C"});

            assert_eq!(without_corrections(all, &[])[3].event["previousLevel"], "C", "{task} {id}");
        }
    }

    #[test]
    fn a_divergence_is_corrected_once() {
        for (case, text, left_out) in [
            ("the correction", "C@1 C@0 O@0 O-7", 1),
            ("different sequences that end on one level", "C@1 C@0 O@0 C2@0 C2-7", 1),
            ("its retry", "C@1 C@0 O@0 O-7 O-7", 2),
            ("a second correction", "C@1 C@0 O@0 O-7 O-8", 1),
            ("the outdated level", "C@1 C@0 O@0 C-7", 0),
            ("before the rejoin", "C@1 C@0 O@0 O-7@0", 0),
            ("after a new event", "C@1 C@0 O@0 W O-7", 0),
            ("equal sequences", "C@1 C@0 O@1 O@0 O-7", 0),
            ("one member's retry", "C@0 C@0 O@0 O-7", 0),
            ("successive isolations", "C@1 O@0 O-7", 0),
        ] {
            let all = history(text);
            assert_eq!(all.len() - without_corrections(all, &[]).len(), left_out, "{case}");
        }
    }
}
