//! The series of the fake store over time, and the few expressions that it derives from them.

use regex::Regex;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::LazyLock;

/// A Unix time or a duration, in milliseconds.
pub type Millis = i64;

const LOOKBACK: Millis = 300_000;

pub type Labels = BTreeMap<String, String>;

/// The values of each series at the times of a query. Every series has at least one.
pub type Matrix = BTreeMap<Labels, BTreeMap<Millis, f64>>;

/// The changes of a series, where `None` ends it. A value lasts until the next change, because no test outlasts
/// PromQL's lookback of five minutes.
type Timeline = BTreeMap<Millis, Option<f64>>;

/// The series that one query can see.
#[derive(Clone, Copy)]
pub enum Visible {
    All,
    AllButHost(&'static str),
    Nothing,
}

impl Visible {
    fn includes(self, labels: &Labels) -> bool {
        match self {
            Visible::All => true,
            Visible::AllButHost(hidden) => labels.get("host").is_none_or(|host| host != hidden),
            Visible::Nothing => false,
        }
    }
}

#[derive(Default)]
pub struct Data {
    /// The results that the test has set, by expression.
    defined: BTreeMap<String, BTreeMap<Labels, Timeline>>,
    /// The series from remote write.
    pub recorded: BTreeMap<Labels, Timeline>,
    /// The periods in which no series has a value.
    pub blanks: Vec<Range<Millis>>,
}

impl Data {
    /// From `time` on, the expression has exactly these series.
    pub fn define(&mut self, expr: &str, time: Millis, series: Vec<(Labels, f64)>) {
        let timelines = self.defined.entry(expr.to_owned()).or_default();
        for timeline in timelines.values_mut() {
            timeline.retain(|changed, _| *changed < time);
            timeline.insert(time, None);
        }
        for (labels, value) in series {
            timelines.entry(labels).or_default().insert(time, Some(value));
        }
    }

    /// Ends the recorded series that match a selector.
    pub fn expire(&mut self, selector: &str, time: Millis) {
        for (_, timeline) in self.recorded.iter_mut().filter(|(labels, _)| matches(selector, labels)) {
            timeline.insert(time, None);
        }
    }

    /// A result that the test has set takes precedence. An unknown expression has no series.
    pub fn evaluate(&self, expr: &str, times: &[Millis], visible: Visible) -> Matrix {
        if let Some(timelines) = self.defined.get(expr) {
            return self.read(timelines.iter(), times, visible, latest);
        }

        if let Some((left, right)) = expr.rsplit_once(" > ")
            && let Ok(threshold) = right.parse::<f64>()
        {
            let mut matrix = self.evaluate(left, times, visible);
            matrix.retain(|_, values| {
                values.retain(|_, value| *value > threshold);
                !values.is_empty()
            });
            return matrix;
        }

        if expr == "vector(1)" {
            return aggregate(&Matrix::new(), times, |_| Some(1.0));
        }

        if let Some(inner) = argument("count", expr) {
            let matrix = self.evaluate(inner, times, visible);
            return aggregate(&matrix, times, |count| (count > 0).then_some(count as f64));
        }

        if let Some(inner) = argument("absent", expr) {
            let matrix = self.evaluate(inner, times, visible);
            return aggregate(&matrix, times, |count| (count == 0).then_some(1.0));
        }

        if let Some(selector) =
            argument("count_over_time", expr).and_then(|range| range.strip_suffix("[1ms]"))
        {
            return self.read(self.select(selector), times, visible, samples_at);
        }
        self.read(self.select(expr), times, visible, latest)
    }

    fn select(&self, selector: &str) -> impl Iterator<Item = (&Labels, &Timeline)> {
        self.recorded.iter().filter(move |(labels, _)| matches(selector, labels))
    }

    fn read<'a>(
        &self,
        series: impl Iterator<Item = (&'a Labels, &'a Timeline)>,
        times: &[Millis],
        visible: Visible,
        value_at: fn(&Timeline, Millis) -> Option<f64>,
    ) -> Matrix {
        let end = super::now() + LOOKBACK;
        let has_data = |time: &Millis| *time < end && !self.blanks.iter().any(|blank| blank.contains(time));
        let times: Vec<Millis> = times.iter().copied().filter(has_data).collect();

        let mut matrix = Matrix::new();
        for (labels, timeline) in series.filter(|(labels, _)| visible.includes(labels)) {
            let values: BTreeMap<Millis, f64> =
                times.iter().filter_map(|time| Some((*time, value_at(timeline, *time)?))).collect();
            if !values.is_empty() {
                matrix.insert(labels.clone(), values);
            }
        }
        matrix
    }
}

fn latest(timeline: &Timeline, time: Millis) -> Option<f64> {
    *timeline.range(..=time).next_back()?.1
}

fn samples_at(timeline: &Timeline, time: Millis) -> Option<f64> {
    timeline.get(&time)?.map(|_| 1.0)
}

/// One series without labels, whose value at each time depends on the number of series that have one.
fn aggregate(matrix: &Matrix, times: &[Millis], value_of: fn(usize) -> Option<f64>) -> Matrix {
    let count_at = |time: &Millis| matrix.values().filter(|values| values.contains_key(time)).count();
    let values: BTreeMap<Millis, f64> =
        times.iter().filter_map(|time| Some((*time, value_of(count_at(time))?))).collect();
    Matrix::from_iter((!values.is_empty()).then(|| (Labels::new(), values)))
}

fn argument<'a>(function: &str, expr: &'a str) -> Option<&'a str> {
    expr.strip_prefix(function)?.strip_prefix('(')?.strip_suffix(')')
}

/// Whether a series matches a selector such as `name{label="value"}`. Only `=` is supported.
pub fn matches(selector: &str, labels: &Labels) -> bool {
    static MATCHER: LazyLock<Regex> = LazyLock::new(|| Regex::new(r#"(\w+)"?\s*=\s*"([^"]*)""#).unwrap());

    let (name, matchers) = selector.split_once('{').unwrap_or((selector, ""));
    let has = |label: &str, value: &str| labels.get(label).is_some_and(|found| found == value);
    (name.is_empty() || has("__name__", name))
        && MATCHER.captures_iter(matchers).all(|matcher| has(&matcher[1], &matcher[2]))
}
