//! Checks that the same points give the same results in entries of any size, and in typed or mixed columns.

use super::fixture::{Layout, Point, observe, points};
use crate::fixture::task;
use proptest::prelude::*;
use proptest::sample::select;

/// All methods of this directory, of a field `v`.
const METHODS: [&str; 22] = [
    "count('v')",
    "distinct('v')",
    "mean('v')",
    "median('v')",
    "mode('v').usePointTimes()",
    "spread('v')",
    "sum('v')",
    "first('v')",
    "last('v').as('v').usePointTimes()",
    "min('v')",
    "max('v').as('w')",
    "percentile('v', 75.0)",
    "top(3, 'v', 'w')",
    "bottom(2, 'v').usePointTimes()",
    "stddev('v')",
    "elapsed('v', 2s)",
    "difference('v')",
    "movingAverage('v', 3)",
    "cumulativeSum('v')",
    "holtWinters('v', 2, 0, 5s)",
    "holtWintersWithFit('v', 1, 3, 5s)",
    "stddev('w')",
];

/// Nodes that work on points one by one, before the method.
const BEFORE: [&str; 9] = [
    "",
    "",
    "|where(lambda: \"v\" > 1.0)",
    "|where(lambda: count() % 3 != 1)",
    "|eval(lambda: float(\"v\") / 2.0, lambda: \"e\" + 1.0).as('e', 'v').keep()",
    "|eval(lambda: \"v\", lambda: string(\"v\")).as('v', 's').tags('s')",
    "|derivative('v').unit(10s)",
    "|stateCount(lambda: \"v\" > 1).as('v')",
    "|stateDuration(lambda: \"v\" > 1.0)",
];

const WINDOWS: [&str; 6] = [
    "",
    "",
    "|window().period(10s).every(10s)",
    "|window().period(20s).every(7s).align()",
    "|window().period(6s)",
    "|window().periodCount(5).everyCount(3)",
];

fn script() -> impl Strategy<Value = String> {
    let parts = (select(&WINDOWS[..]), select(&BEFORE[..]), select(&METHODS[..]), any::<bool>());
    parts.prop_map(|(window, before, method, outside)| {
        // The node before the method works on the points before the window or after it.
        let (first, second) = if outside { (before, window) } else { (window, before) };
        format!("stream|from().measurement('m').groupBy('h'){first}{second}|{method}|log()")
    })
}

/// The same points, each or none of them starting an entry.
fn cut(points: &[Point], starts_entry: bool) -> Vec<Point> {
    points.iter().map(|(step, group, value, _)| (*step, *group, value.clone(), starts_entry)).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    #[test]
    fn entries_of_any_size_give_the_same(script in script(), points in points()) {
        let seen = observe(&task(&script), &points, Layout::Typed);
        for starts_entry in [false, true] {
            let other = observe(&task(&script), &cut(&points, starts_entry), Layout::Typed);
            prop_assert_eq!(&seen.lines, &other.lines);
            prop_assert_eq!(&seen.counters, &other.counters);
        }
    }

    #[test]
    fn columns_of_one_kind_give_the_same_as_single_values(script in script(), points in points()) {
        let [mut typed, mut mixed] =
            [Layout::Typed, Layout::Mixed].map(|layout| observe(&task(&script), &points, layout));
        // Of several reasons in one entry either may be the first.
        for (_, reason, _) in typed.errors.iter_mut().chain(&mut mixed.errors) {
            reason.clear();
        }
        prop_assert_eq!(typed, mixed);
    }
}
