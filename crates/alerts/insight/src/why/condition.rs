//! Explains how close a group came to firing.

use super::{Case, hints, step, timed_step, values};
use crate::duration;
use api_types::{Stage, Step, Stop};
use engine::summaries::{GroupSummary, excess, hours_around};
use model::{Level, Time};
use pipeline::graph::GraphNode;
use pipeline::nodes::alert::Alert;
use pipeline::summary::{Hour, Peak, Readings};
use std::ops::Range;

fn pending_since(case: &Case<'_>, readings: &Readings) -> Option<Time> {
    readings.pending_since.filter(|since| case.is_now || *since <= case.at)
}

fn longest_reset(case: &Case<'_>, readings: &Readings) -> Option<Range<Time>> {
    hours_around(readings, case.at).filter_map(Hour::reset).max_by_key(|reset| reset.end - reset.start)
}

/// Whether a pending period explains the time in question better than a firing that began at `fired`.
pub(super) fn was_pending_after(case: &Case<'_>, group: &GroupSummary, fired: Time) -> bool {
    let resets = hours_around(&group.readings, case.at).filter_map(Hour::reset).map(|reset| reset.start);
    let mut starts = resets.filter(|start| *start <= case.at).chain(pending_since(case, &group.readings));
    starts.any(|start| start > fired || fired > case.at)
}

/// The stop for a group that has a level now, although no topic has its alert.
pub(super) fn flapping(case: &Case<'_>, group: &GroupSummary) -> Option<Step> {
    let level = group.readings.level;
    let detects = case.task.graph.nodes[group.node].downcast::<Alert>()?.detects_flapping();
    (detects && case.is_now && level != Level::Ok).then(|| {
        let text =
            format!("It is {}, but .flapping() holds its events until the level settles.", level.name());
        step(Stage::Condition, Some(Stop::Held), text)
    })
}

/// The condition of an alert node's mildest level. Templates disable a level with `FALSE`.
pub(super) fn of_node(node: &GraphNode) -> String {
    let conditions = Level::ALL.iter().filter_map(|level| node.definition.condition(*level));
    conditions.min_by_key(|condition| condition == "FALSE").unwrap_or_default()
}

pub(super) fn steps(case: &Case<'_>, group: &GroupSummary) -> Vec<Step> {
    let node = &case.task.graph.nodes[group.node];
    let readings = &group.readings;
    let period = node.downcast::<Alert>().map_or(0, Alert::pending_period);
    let needed = duration(period);
    if let Some(since) = pending_since(case, readings) {
        let text = |time: &str| match case.at.saturating_sub(since) {
            held if held >= period => {
                format!("It has been pending since {time}, and needs one more point to fire.")
            }
            held => format!(
                "It is pending: the condition has held for {} of {needed}, since {time}.",
                duration(held)
            ),
        };
        let resets = earlier_resets(case, readings);
        return vec![timed_step(Stage::Condition, Some(Stop::Pending), since, |time| text(time) + &resets)];
    }

    let peaks = hours_around(readings, case.at).filter_map(|hour| hour.peak);
    let rank = |peak: &Peak| excess(readings, peak.value, peak.threshold);
    let peak = peaks.max_by(|a, b| rank(a).total_cmp(&rank(b)));

    if let Some(reset) = longest_reset(case, readings) {
        if let Some(raised) = raised_threshold(case, node, readings, peak) {
            return vec![Step { text: raised.text + &earlier_resets(case, readings), ..raised }];
        }

        let held = duration(reset.end - reset.start);
        let text = |time: &str| format!("It was pending for {held} of {needed}, and was reset at {time}.");
        return vec![timed_step(Stage::Condition, Some(Stop::PendingReset), reset.end, text)];
    }

    let worst = hours_around(readings, case.at).map(|hour| hour.worst).max().unwrap_or_default();
    if worst != Level::Ok {
        return unpublished(case, group, worst);
    }

    let title = node.definition.traced().unwrap_or_default();
    let condition = of_node(node);

    let mut steps = Vec::new();
    if lacks_value(case, readings) {
        steps.push(step(
            Stage::Condition,
            Some(Stop::MissingField),
            format!("{title} is missing, or is not a number."),
        ));
    }

    match peak {
        Some(peak) if case.task.graph.is_never(&title, peak.value) => {
            let text = "The forecast has shown no trend toward the threshold.";
            steps.push(step(Stage::Condition, Some(Stop::BelowThreshold), text));
        }
        Some(peak) => {
            let mut stop = below_threshold(case, readings, &title, &condition, peak);
            if peak.value == 0.0
                && let Some(division) = hints::integer_division(case, group.node)
            {
                stop.text +=
                    &format!(" If both sides of {division} are integers, it is rounded down: use float().");
            }
            steps.push(stop);
        }
        None if steps.is_empty() => steps.push(never_held(case, group.node, &condition)),
        None => {}
    }
    steps
}

/// A further sentence if pending periods were reset. They are not the stop, but show that the alert may never fire.
fn earlier_resets(case: &Case<'_>, readings: &Readings) -> String {
    let Some(reset) = longest_reset(case, readings) else { return String::new() };
    format!(" It was pending before, for {} at most, and was reset.", duration(reset.end - reset.start))
}

/// The stop if even the worst value does not reach the present threshold, although it has reached an earlier one.
fn raised_threshold(
    case: &Case<'_>,
    node: &GraphNode,
    readings: &Readings,
    peak: Option<Peak>,
) -> Option<Step> {
    let peak = peak.filter(|_| case.is_now)?;
    let (before, now) = peak.threshold.zip(readings.threshold())?;
    if before == now || excess(readings, peak.value, Some(now)) >= 0.0 {
        return None;
    }

    let title = node.definition.traced().unwrap_or_default();
    let [value, before, now] = [peak.value, before, now].map(|number| values::number(case, &title, number));
    let text = format!(
        "The threshold has changed from {before} to {now}, and the worst value of {title} was {value}."
    );
    Some(step(Stage::Condition, Some(Stop::BelowThreshold), text))
}

fn lacks_value(case: &Case<'_>, readings: &Readings) -> bool {
    let hour = hours_around(readings, case.at).rfind(|hour| hour.start() <= case.at);
    hour.is_some_and(|hour| {
        hour.lacks_value && (hour.peak.is_none() || (case.is_now && readings.latest.is_none()))
    })
}

fn below_threshold(case: &Case<'_>, readings: &Readings, title: &str, condition: &str, peak: Peak) -> Step {
    let number = |value: f32| values::number(case, title, value);
    let value = number(peak.value);
    let verb = if readings.is_falling { "fell to" } else { "peaked at" };
    let current = readings.threshold().filter(|now| Some(*now) != peak.threshold);
    let current = current.map_or_default(|now| format!(" The threshold is now {}.", number(now)));

    let text = |time: &str| match peak.threshold {
        Some(threshold) if excess(readings, peak.value, peak.threshold) <= 0.0 => {
            let threshold = number(threshold);
            match title {
                "emitted" => format!(
                    "It has kept reporting. The fewest points in an interval were {value}, at {time}."
                ),
                "state_duration" | "state_count" if peak.value < 0.0 => {
                    format!("The condition that {title} counts has not held since {time}.")
                }
                _ => {
                    format!("{title} {verb} {value} against a threshold of {threshold}, at {time}.{current}")
                }
            }
        }
        _ => format!("{title} {verb} {value} at {time}, but the condition never held: {condition}"),
    };
    timed_step(Stage::Condition, Some(Stop::BelowThreshold), peak.time(), text)
}

/// For an alert that compares no number.
fn never_held(case: &Case<'_>, node: usize, condition: &str) -> Step {
    let reasons = case.view.stats(case.task, node).reasons();
    let error = reasons.iter().max_by_key(|reason| reason.at).map(|reason| &reason.last);
    let remark = error.map_or_default(|error| format!(" On some points it fails: {error}."));
    step(
        Stage::Condition,
        Some(Stop::BelowThreshold),
        format!("The condition never held: {condition}.{remark}"),
    )
}

/// The group has had a level that neither the topics nor the history show.
fn unpublished(case: &Case<'_>, group: &GroupSummary, level: Level) -> Vec<Step> {
    if !case.ungrouped_tags().is_empty() {
        let text = format!("Its group reached {}, but no alert has these tags.", level.name());
        return vec![step(Stage::Condition, Some(Stop::Unknown), text)];
    }

    let topics = case.task.alerts.iter().find(|alert| *alert.node == *case.task.names[group.node]);
    let delivery = if topics.is_some_and(|alert| alert.anonymous.is_some() || alert.named.is_some()) {
        step(
            Stage::Delivery,
            Some(Stop::Unknown),
            "No topic shows this: the alert may be flapping, or may have been resolved by hand.",
        )
    } else {
        step(Stage::Delivery, Some(Stop::NoReceiver), "The alert has neither a handler nor a topic.")
    };
    vec![step(Stage::Condition, None, format!("It reached {}.", level.name())), delivery]
}
