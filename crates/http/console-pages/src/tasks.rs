//! All tasks at a glance.

use crate::alerts::counts;
use crate::chart::spark;
use crate::frame::pages;
use crate::text::{count, plural, rate, short, shown};
use crate::url::{Query, page};
use chart::{Chart, Line};
use maud::{Html, html};
use model::Time;

/// Tasks on one page.
pub const LENGTH: usize = 50;

const RATE_SECONDS: u64 = 60;

/// Points and errors over the last hour, the latest last.
#[derive(Clone, Debug, Default)]
pub struct Trend {
    pub points: Vec<f32>,
    pub errors: Vec<f32>,
    /// Seconds from one value to the next.
    pub interval: u64,
    /// The time of the last value.
    pub end: Time,
}

pub struct Row {
    pub id: String,
    pub state: State,
    /// Why it fails, or cannot notify anyone. Empty if it runs, or is disabled.
    pub error: String,
    /// Its firing alerts by level, from INFO.
    pub firing: [usize; 3],
    pub pending: usize,
    pub trend: Trend,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    Runs,
    /// It is enabled, and does not run or fails on every point.
    Fails,
    Disabled,
    /// It runs, but cannot notify anyone.
    Warns,
}

impl State {
    pub fn name(self) -> &'static str {
        match self {
            State::Runs => "running",
            State::Fails => "failed",
            State::Disabled => "disabled",
            State::Warns => "warning",
        }
    }
}

pub struct Tasks {
    pub query: Query,
    /// Tasks that pass the filter: running, failed, disabled, and those with a warning.
    pub counts: [usize; 4],
    pub page: usize,
    pub shown: Vec<Row>,
    pub templates: Vec<String>,
    pub may_change: bool,
}

impl Trend {
    /// The number of errors in the last hour.
    pub fn failed(&self) -> u64 {
        self.errors.iter().sum::<f32>() as u64
    }

    /// Whether it has had no point at all, for at least a minute.
    fn is_idle(&self) -> bool {
        self.points.len() as u64 * self.interval >= RATE_SECONDS
            && self.points.iter().all(|count| *count == 0.0)
    }

    /// Points a second over the last minute, as a string. `None` until an interval is complete. A shorter period would
    /// fall between the writes of a client such as Telegraf.
    pub fn rate(&self) -> Option<String> {
        let interval = self.interval.max(1);
        let last = self.points.rchunks(RATE_SECONDS.div_ceil(interval) as usize).next()?;
        let mean = f64::from(last.iter().sum::<f32>()) / (last.len() as u64 * interval) as f64;
        Some(if mean > 0.0 && mean < 0.1 { "< 0.1".to_owned() } else { rate(mean) })
    }

    /// The same with half as many values, for a small chart.
    fn halved(&self) -> Trend {
        let halve = |values: &[f32]| values.rchunks(2).rev().map(|pair| pair.iter().sum()).collect();
        Trend {
            points: halve(&self.points),
            errors: halve(&self.errors),
            interval: self.interval * 2,
            end: self.end,
        }
    }

    pub fn rates(&self) -> Chart {
        let interval = self.interval.max(1);
        let line = |name: &str, counts: &[f32]| {
            let times =
                (0..counts.len() as i64).rev().map(|back| self.end - back * interval as i64 * 1_000_000_000);
            let rates = counts.iter().map(|count| f64::from(*count) / interval as f64);
            Line { name: name.to_owned(), points: times.zip(rates).collect() }
        };
        let errors = (self.failed() > 0).then(|| line("errors", &self.errors));
        let lines = [line("points", &self.points)].into_iter().chain(errors).collect();
        Chart { title: "Points a second".to_owned(), lines, now: Some(self.end), ..Chart::default() }
    }

    fn chart(&self) -> Html {
        let highest = self.points.iter().copied().fold(0.0, f32::max) / self.interval.max(1) as f32;
        let minutes = self.points.len() as u64 * self.interval / 60;
        let what = format!(
            "Last {minutes} minutes: up to {} points a second, {} errors",
            rate(highest.into()),
            count(self.failed())
        );
        spark(&self.points, &self.errors, &what)
    }
}

pub fn tasks(tasks: &Tasks) -> Html {
    let [running, failed, disabled, warning] = tasks.counts;
    let total = running + failed + disabled + warning;
    let query = &tasks.query;
    html! {
        div.heading {
            h1 { "Tasks" }
            @if tasks.may_change { p.actions { a href="/console/start" { "Rule builder" } a href="/console/edit" { "New task" } } }
        }
        p.summary role="status" {
            (plural(total, "task"))
            @for (count, state) in [(failed, State::Fails), (warning, State::Warns), (running, State::Runs), (disabled, State::Disabled)] {
                @if count > 0 { " · " a href=(query.with("state", state.name()).on(&["tasks"])) { (count) " " (state.name()) } }
            }
        }
        form.filter method="get" role="search" {
            label { "Name " input name="q" size="16" value=(query.get("q")); }
            @if !query.get("state").is_empty() { input type="hidden" name="state" value=(query.get("state")); }
            button { "Filter" }
            @if !query.0.is_empty() { a href="/console/tasks" { "Show all" } }
        }
        @if total == 0 {
            p.empty {
                @if query.0.is_empty() { "There are no tasks yet. " a href="/console/start" { "Build a rule" } " from your data." }
                @else { "No task matches this filter." }
            }
        }
        @if !tasks.shown.is_empty() {
            div.scroll role="region" aria-label="Tasks" tabindex="0" {
                table.stack {
                    thead { tr {
                        th { "Task" } th { "State" } th { "Alerts" } th.number { "Points/s" } th.number { "Errors/h" } th { "Last hour" }
                    } }
                    tbody { @for task in &tasks.shown { (row(task)) } }
                }
            }
        }
        (pages(query, &["tasks"], tasks.page, total, LENGTH))
        @if !tasks.templates.is_empty() {
            p.more { "Templates:" @for id in &tasks.templates { " " a href=(page(&["templates", id], &[])) { (shown(id)) } } }
        }
    }
}

fn row(task: &Row) -> Html {
    html! {
        tr {
            th scope="row" { a href=(page(&["tasks", &task.id], &[])) { (shown(&task.id)) } }
            td.wide[!task.error.is_empty()] {
                (state(task.state))
                @if task.state == State::Runs && task.trend.is_idle() { " " span.badge { "No input" } }
                @if !task.error.is_empty() { " " span.error[task.state == State::Fails] { (short(&task.error, 240)) } }
            }
            td.counts {
                @if task.firing != [0; 3] { a href=(crate::alerts::of_task(&task.id)) { (counts(task.firing)) } }
                @if task.pending > 0 { span.level.pending { (task.pending) " pending" } }
            }
            td.number data-label="Points/s" {
                @match task.trend.rate() {
                    _ if task.state == State::Disabled => {},
                    Some(rate) => (rate),
                    None if task.state != State::Fails => span.meta { "measuring" },
                    None => {},
                }
            }
            td.number data-label="Errors/h" { @if task.trend.failed() > 0 { span.error { (count(task.trend.failed())) } } }
            td.trend { @if !task.trend.points.is_empty() { (task.trend.halved().chart()) } }
        }
    }
}

pub fn state(state: State) -> Html {
    html! { span class={ "state " (state.name()) } { (state.name()) } }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_is_idle_after_a_minute_without_points() {
        let is_idle =
            |points: &[f32]| Trend { points: points.to_vec(), interval: 30, ..Trend::default() }.is_idle();
        assert_eq!([is_idle(&[0.0]), is_idle(&[0.0, 0.0]), is_idle(&[1.0, 0.0, 0.0])], [false, true, false]);
    }

    #[test]
    fn rates_are_averaged_over_a_minute() {
        for (points, expected) in [
            (vec![], None),
            // 48 points every 10 seconds, also if a write slips into the next interval.
            (vec![144.0], Some("4.8")),
            (vec![9000.0, 96.0, 192.0], Some("4.8")),
            (vec![0.0, 1.0, 0.0], Some("< 0.1")),
            (vec![144.0, 0.0, 0.0], Some("0.0")),
        ] {
            assert_eq!(
                Trend { points, errors: Vec::new(), interval: 30, end: 0 }.rate().as_deref(),
                expected
            );
        }
    }
}
