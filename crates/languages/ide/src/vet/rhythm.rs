//! Inconsistent intervals of windows, queries and deadman nodes.

use super::{Findings, Flow};
use crate::recorder::Step;
use influxql::ast::Expr as Column;
use tick::Value;

fn shown(ns: i64) -> String {
    tick::duration::format_influx(ns)
}

/// Time from one batch to the next.
pub fn every(step: &Step) -> Option<i64> {
    matches!(step.kind, "window" | "query" | "queryFlux").then(|| step.duration("every")).flatten()
}

pub fn gaps(flow: &Flow<'_>, found: &mut Findings) {
    for (_, step) in flow.steps().filter(|(_, step)| matches!(step.kind, "window" | "query")) {
        let (Some(period), Some(every)) = (step.duration("period"), every(step)) else { continue };
        if period < every {
            let call = step.property("period").unwrap_or(&step.call);
            let message = format!(
                "Of each {}, {} are never evaluated: period is shorter than every.",
                shown(every),
                shown(every - period)
            );
            found.at(call, message, "Make the period at least as long as every.");
        }
    }
}

/// The interval by which a query groups, if it selects something that grows with the length of an interval.
fn counted_interval(query: &Step) -> Option<i64> {
    let select = influxql::parse(query.call.strings().next()?).ok()?;
    let is_total = |name: &str| name.eq_ignore_ascii_case("count") || name.eq_ignore_ascii_case("sum");
    select.fields.iter().find(|field| matches!(&field.expr, Column::Call { name, .. } if is_total(name)))?;

    query.property("groupBy")?.args.iter().find_map(|arg| match arg.value {
        Value::Duration(every) | Value::TimeDimension { every, .. } => Some(every),
        _ => None,
    })
}

pub fn partial_intervals(flow: &Flow<'_>, found: &mut Findings) {
    for (at, query) in flow.steps().filter(|(_, step)| step.kind == "query") {
        let Some(interval) = counted_interval(query).filter(|interval| *interval > 0) else { continue };
        let starts_with_interval =
            query.property("align").is_some() && every(query).is_some_and(|every| every % interval == 0);
        let is_aligned =
            starts_with_interval || ["alignGroup", "cron"].iter().any(|name| query.property(name).is_some());

        // The parts of intervals add up to the whole period.
        let is_only_summed = flow.steps().all(|(_, step)| step.kind == "sum" || !step.parents.contains(&at));
        if !is_aligned && !is_only_summed {
            let message = format!(
                "The query is not aligned with its intervals of {}, so the counts and sums of the first and the last are too low.",
                shown(interval)
            );
            found.at(
                &query.call,
                message,
                "Add .alignGroup(), or .align() if every is a multiple of the interval.",
            );
        }
    }
}

/// The time after which a barrier ends groups, and whether only silent ones.
fn ends_groups(step: &Step) -> Option<(i64, bool)> {
    let deletes = step.property("delete")?.args.first()?.value == Value::Bool(true);
    let time =
        step.duration("idle").map(|idle| (idle, true)).or(step.duration("period").map(|time| (time, false)));
    if deletes && step.kind == "barrier" { time } else { None }
}

pub fn ended_windows(flow: &Flow<'_>, found: &mut Findings) {
    for (at, step) in flow.steps().filter(|(_, step)| step.kind == "window") {
        let Some(every) = every(step) else { continue };
        // Another grouping has other groups.
        let mut above = flow.above(at).take_while(|step| !matches!(step.kind, "groupBy" | "window"));
        let ended = above.find_map(ends_groups);
        if let Some((period, false)) = ended.filter(|(period, _)| *period < every) {
            let message = format!(
                "The barrier above deletes all groups every {}, so no window of {} is ever emitted.",
                shown(period),
                shown(every)
            );

            found.at(
                &step.call,
                message,
                "Use .idle() instead of .period() in the barrier, or a longer time.",
            );
        }
    }
}

/// The number of points and the time that a deadman was given.
fn limits(step: &Step) -> Option<(f64, i64)> {
    let threshold = step.call.args.iter().find_map(|arg| match arg.value {
        Value::Float(threshold) => Some(threshold),
        _ => None,
    })?;
    Some((threshold, step.call.duration()?))
}

pub fn silent_deadman(flow: &Flow<'_>, found: &mut Findings) {
    for (at, step) in flow.steps().filter(|(_, step)| step.kind == "deadman") {
        let Some((threshold, interval)) = limits(step) else { continue };
        if threshold < 0.0 {
            let message = "There are never fewer than 0 points, so this never alerts.";
            found.at(&step.call, message, "To detect missing data, pass 0.0 as the first argument.");
            continue;
        }

        let is_grouped = flow.input_groups(at).is_some_and(|by| by.all || !by.tags.is_empty());
        // Groups with a time to live end up to an eighth later.
        let lives = |step: &Step| Some((step.duration("groupTTL")?, 8));
        let ended = |step: &Step| ends_groups(step).map(|(time, _)| (time, i64::MAX)).or_else(|| lives(step));
        let ended =
            flow.above(at).find_map(ended).filter(|(time, part)| time.saturating_add(time / part) < interval);

        if let Some((time, _)) = ended
            && is_grouped
        {
            let message = format!(
                "A silent group is deleted after {}, before its {} have elapsed, so no alert fires.",
                shown(time),
                shown(interval)
            );
            found.at(&step.call, message, "Let groups live longer than the interval of the deadman.");
        }
    }
}

pub fn false_deadman(flow: &Flow<'_>, found: &mut Findings) {
    for (at, step) in flow.steps().filter(|(_, step)| step.kind == "deadman" && step.call.args.len() == 2) {
        let Some((threshold, interval)) = limits(step) else { continue };
        if let Some(every) =
            flow.above(at).find_map(every).filter(|every| threshold >= 0.0 && interval < *every)
        {
            let message = format!(
                "Points arrive here only every {}, so this alerts in every {} between them.",
                shown(every),
                shown(interval)
            );

            found.at(
                &step.call,
                message,
                "Give it an interval of at least that time, or put it above the window.",
            );
        }
    }
}
