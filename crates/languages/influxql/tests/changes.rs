//! Changes a statement as the `query` node does.

use influxql::ast::Expr;
use influxql::{Fill, GroupBy, TimeGrouping, parse};

const MINUTE: i64 = 60_000_000_000;

#[test]
fn grouping_and_fill_are_replaced() {
    let mut select =
        parse("SELECT mean(a) FROM d.r.m WHERE b = 1 GROUP BY c, time(1h) fill(0) LIMIT 5").unwrap();
    assert_eq!(select.group_by.time.as_ref().map(TimeGrouping::interval), Some(60 * MINUTE));

    let tags = vec![Expr::Column { name: "host".to_owned(), cast: None }, Expr::Wildcard { cast: None }];
    select.group_by = GroupBy { time: TimeGrouping::new(5 * MINUTE, -MINUTE).ok(), tags };
    select.fill = Fill::Previous;
    assert_eq!(
        select.to_string(),
        r#"SELECT mean("a") FROM "d"."r"."m" WHERE "b" = 1 GROUP BY time(5m, -1m), "host", * fill(previous) LIMIT 5"#
    );

    select.group_by = GroupBy::default();
    select.fill = Fill::Null;
    assert_eq!(select.to_string(), r#"SELECT mean("a") FROM "d"."r"."m" WHERE "b" = 1 LIMIT 5"#);
}

#[test]
fn an_interval_must_be_positive() {
    for interval in [0, -MINUTE] {
        assert_eq!(TimeGrouping::new(interval, 0), Err("the interval of time() must be positive"));
    }
}
