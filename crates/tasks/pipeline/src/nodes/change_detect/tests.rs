//! `changeDetect` against a model.

use crate::fixture::script::{Point, logged, logged_batches, points, run, windowed};
use model::Value;
use proptest::prelude::*;
use std::collections::BTreeMap;

/// The last point that passed. As in Kapacitor's map of fields, a missing field reads as null.
type LastPoint = Option<Point>;

/// Returns whether the point passes, and how many fields were found missing before that was known.
fn model(before: &mut LastPoint, point: &Point) -> (bool, u64) {
    let mut missing = 0;
    for name in ["v", "w"] {
        let was = before.as_ref().and_then(|before| before.fields.get(name)).cloned().unwrap_or_default();
        match point.fields.get(name) {
            None => missing += 1,
            Some(Value::Null) if was == Value::Null => {}
            Some(now) if *now == was => {}
            Some(_) => {
                *before = Some(point.clone());
                return (true, missing);
            }
        }
    }
    (false, missing)
}

proptest! {
    #[test]
    fn matches_the_model((points, write) in points()) {
        let ran = run("stream|from().groupBy('h')|changeDetect('v','w')|log()", &points, write);
        let mut groups: BTreeMap<&str, LastPoint> = BTreeMap::new();
        let mut wanted = Vec::new();
        let mut errors = 0;
        for point in &points {
            let (passed, missing) = model(groups.entry(point.tag("h")).or_default(), point);
            errors += missing;
            wanted.extend(passed.then(|| point.clone()));
        }
        prop_assert_eq!(ran.lines, logged(".groupBy('h')", &wanted));
        prop_assert_eq!(ran.errors, errors);
    }

    #[test]
    fn each_batch_starts_from_scratch((points, write) in points(), size in 1..6usize) {
        let ran = run(&windowed(size, "|changeDetect('v','w')"), &points, write);
        let wanted = logged_batches(&points, size, |points| {
            let mut before = None;
            points.iter().map(|point| model(&mut before, point).0).collect()
        });
        prop_assert_eq!(ran.lines, wanted);
    }
}
