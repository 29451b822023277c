//! Charts of a run's values, for the groups that the reader has chosen.

use crate::chart::figure;
use chart::{COLORS, Chart, LevelMark, Line, Threshold};
use maud::{Html, html};
use timeline::{Plot, Series, worst_changes};

/// The parameter that names a chosen group.
pub const GROUP: &str = "line";

/// Each group can have different thresholds, and more lines than this would hide the values.
const THRESHOLDS_MAX: usize = 6;

/// The names of all groups, sorted. Empty if there is nothing to choose from.
pub fn groups(plots: &[Plot]) -> Vec<&str> {
    let mut names: Vec<&str> = plots.iter().flat_map(|plot| plot.groups.keys()).map(String::as_str).collect();
    names.sort_unstable();
    names.dedup();
    names.retain(|name| !name.is_empty());
    if names.len() > 1 { names } else { Vec::new() }
}

/// Without `chosen` groups, a chart has those with the worst alerts and the highest values.
fn chart_of(plot: &Plot, chosen: &[String]) -> Chart {
    let mut names = plot.ranked();
    if chosen.is_empty() {
        names.truncate(COLORS);
    } else {
        names.retain(|name| name.is_empty() || chosen.iter().any(|group| group == name));
    }

    // A group keeps its color when its rank changes.
    names.sort_unstable();
    let series: Vec<&Series> = names.iter().map(|name| &plot.groups[*name]).collect();

    let mut thresholds = Vec::new();
    for (&level, &value) in series.iter().flat_map(|series| &series.thresholds) {
        let threshold = Threshold { level, value };
        if thresholds.len() < THRESHOLDS_MAX && !thresholds.contains(&threshold) {
            thresholds.push(threshold);
        }
    }

    let line = |(name, series): (&&str, &&Series)| Line { name: (*name).to_owned(), points: series.points() };
    Chart {
        title: plot.title.clone(),
        unit_word: plot.unit_word.clone(),
        lines: names.iter().zip(&series).map(line).collect(),
        thresholds,
        changes: worst_changes(&series).into_iter().map(|(time, level)| LevelMark { time, level }).collect(),
        ..Chart::default()
    }
}

pub fn charts(plots: &[Plot], chosen: &[String]) -> Html {
    let charts = plots.iter().map(|plot| chart_of(plot, chosen)).filter(|chart| !chart.lines.is_empty());
    let charts: Vec<Chart> = charts.collect();
    let most = plots.iter().map(|plot| plot.groups.len()).max().unwrap_or_default();
    html! {
        div.charts { @for chart in &charts { (figure(chart)) } }
        @if charts.is_empty() && !plots.is_empty() { p.empty { "The chosen groups have no values in this data." } }
        @if chosen.is_empty() && most > COLORS {
            p.meta { "Showing " (COLORS) " of " (most) " groups: those that alert, then those with the highest values." }
        }
        @if plots.iter().any(|plot| plot.is_partial) {
            p.meta { "There are too many groups or level changes to chart all of them." }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Level;

    #[test]
    fn alerting_groups_are_shown_unless_others_are_chosen() {
        let mut plot = Plot::new("used");
        for host in 10..30 {
            let series = plot.add(&format!("host=h{host}"), 5, f64::from(host)).expect("a series");
            series.thresholds.insert(Level::Critical, if host == 10 { 5.0 } else { 90.0 });
        }

        plot.set_level("host=h10", 5, Level::Critical);
        let names = |chart: &Chart| chart.lines.iter().map(|line| line.name.clone()).collect::<Vec<_>>();
        let limits =
            |chart: &Chart| chart.thresholds.iter().map(|threshold| threshold.value).collect::<Vec<_>>();
        let usual = chart_of(&plot, &[]);
        assert_eq!(names(&usual), [10, 23, 24, 25, 26, 27, 28, 29].map(|host| format!("host=h{host}")));
        assert_eq!(limits(&usual), [5.0, 90.0]);
        assert_eq!(usual.changes, [LevelMark { time: 5, level: Level::Critical }]);

        let chosen = chart_of(&plot, &["host=h11".to_owned()]);
        assert_eq!(names(&chosen), ["host=h11"]);
        assert_eq!((limits(&chosen), chosen.changes), (vec![90.0], Vec::new()));
    }
}
