//! Ranks rules and alerts by their [tallies](alert_types::tally).

use crate::{MINUTE, duration, timestamp};
use alert_types::notes::{Fact, Notes};
use alert_types::tally::{self, AlertTally, Counts, EXTENSIONS, TALLIES_MAX, Tallies};
use alert_types::{History, Labels};
use alerting::Alerting;
use alerting::record::has_prometheus_alerts;
use api_types::{Noise, NoiseOrder, NoiseReport, Saving};
use model::Time;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The default period: a week.
pub const NOISE_PERIOD: i64 = 7 * 24 * 60 * MINUTE;

pub struct NoiseQuery<'a> {
    pub period: Range<Time>,
    pub now: Time,
    /// Selects alerts. `None` selects all, including those that have no tally of their own.
    pub filter: Option<&'a dyn Fn(&Labels<'_>) -> bool>,
    pub order: NoiseOrder,
    /// The number of rules, and of alerts.
    pub limit: usize,
}

/// By rule and alert ID.
type Ranking<'a> = BTreeMap<(&'a str, &'a str), Counts>;

pub fn noise(alerting: &Alerting, query: &NoiseQuery<'_>) -> NoiseReport {
    // Nothing is counted before cluster version 5.
    let of_history;
    let mut tallies = &alerting.tallies;
    if alerting.has_uncounted_history() {
        of_history = Tallies::of_history(&alerting.history, query.now);
        tallies = &of_history;
    }

    let period = counted_period(query);
    let mut alerts = Ranking::new();
    let mut partly_selected = BTreeSet::new();
    for ((rule, id), alert) in tallies.alerts().iter() {
        if query.filter.is_none_or(|filter| is_selected(alerting, id, alert, filter)) {
            alerts.insert((rule, id), alert.tally.sum(&period));
        } else {
            partly_selected.insert(rule);
        }
    }

    let mut rules = Ranking::new();
    for (rule, tally) in tallies.rules().iter() {
        let mut counts = tally.sum(&period);
        let mut own =
            alerts.range((&**rule, "")..).take_while(|((other, _), _)| **other == **rule).peekable();

        // The sum of its alerts counts a notification once for each that it lists.
        if partly_selected.contains(rule) || (query.filter.is_some() && own.peek().is_none()) {
            let mut sum = Counts::default();
            for (_, counts) in own {
                sum.add(counts);
            }
            counts.limit_to(&sum);
        }
        rules.insert((rule, ""), counts);
    }

    let mut notes = Vec::new();
    if tallies.alerts().len() >= TALLIES_MAX / 2 {
        notes.push(format!(
            "Of more than {TALLIES_MAX} alerts, the quieter ones count only toward their rules."
        ));
    }

    if has_rejoin(&alerting.history, &period) {
        notes.push("The notifications that isolated members have sent are not counted.".to_owned());
    }

    NoiseReport {
        start: timestamp(period.start),
        stop: timestamp(period.end),
        rules: top(rules, query),
        alerts: top(alerts, query),
        notes,
    }
}

/// Whether a member has rejoined with an alert in a period.
fn has_rejoin(history: &History, period: &Range<Time>) -> bool {
    let mut notes = history.iter().filter_map(|(number, _)| history.notes(number)).flat_map(Notes::iter);
    notes.any(|note| note.fact == Fact::Merged && period.contains(&note.at))
}

/// The requested period, extended to the hours or days in which the counts are kept.
fn counted_period(NoiseQuery { period, now, .. }: &NoiseQuery<'_>) -> Range<Time> {
    let start = tally::period_of(period.start.max(tally::earliest(*now)), *now).start;
    let last = tally::period_of(period.end.saturating_sub(1), *now);
    let end = if period.end >= *now { period.end } else { last.end.min(*now) };
    start.min(end)..end
}

fn is_selected(
    alerting: &Alerting,
    id: &str,
    alert: &AlertTally,
    filter: &dyn Fn(&Labels<'_>) -> bool,
) -> bool {
    let is_prometheus = alert.topics.iter().any(|topic| has_prometheus_alerts(topic, &alert.task));
    let severity = if is_prometheus { "" } else { alerting.severities().label(alert.level) };
    alert.topics.iter().any(|topic| {
        filter(&Labels { task: &alert.task, severity, ..Labels::new(topic, id, alert.level, &alert.tags) })
    })
}

fn top(ranking: Ranking<'_>, query: &NoiseQuery<'_>) -> Vec<Noise> {
    let counted = ranking.into_iter().filter(|(_, counts)| counts.notifications > 0 || counts.firings > 0);
    let mut all: Vec<Noise> = counted.map(|((rule, id), counts)| show(rule, id, &counts)).collect();

    all.sort_by_key(|noise| {
        let first = match query.order {
            NoiseOrder::Notifications => noise.notifications,
            NoiseOrder::Flapping => noise.flapping,
            NoiseOrder::Brief => noise.brief_percent(),
        };
        Reverse([first, noise.notifications, noise.firings])
    });
    all.truncate(query.limit);
    all
}

/// Brief firings and savings are counted at the recovery, which may be the only part of an occurrence in the period.
fn show(rule: &str, id: &str, counts: &Counts) -> Noise {
    let saving = |(extension, saved): (i64, u32)| Saving {
        longer_by: duration(extension),
        notifications: saved.min(counts.notifications).into(),
    };

    Noise {
        rule: rule.to_owned(),
        id: id.to_owned(),
        notifications: counts.notifications.into(),
        firings: counts.firings.into(),
        flapping: counts.flapping.into(),
        brief: counts.brief.min(counts.firings).into(),
        savings: EXTENSIONS.into_iter().zip(counts.savings).map(saving).collect(),
    }
}
