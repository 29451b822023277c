//! Properties of any text and any statement.

use influxql::ast::{CASTS, Expr, Field, Name, OPERATORS, Source};
use influxql::{Fill, GroupBy, Measurement, Select, TimeGrouping, parse};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;

/// The row of [`OPERATORS`] with the weakest operators outside conditions.
const VALUE: usize = 3;

fn name() -> impl Strategy<Value = String> {
    prop_oneof![Just("from".to_owned()), "[a-z_]{1,8}", "[^\r]{1,8}"]
}

fn regex() -> impl Strategy<Value = Expr> {
    r"[a-z .'\x22]{0,5}x\*?(\\[/d.]){0,2}".prop_map(Expr::Regex)
}

fn literal() -> impl Strategy<Value = Expr> {
    prop_oneof![
        any::<u64>().prop_map(|value| Expr::Integer(value.into())),
        any::<i64>().prop_map(|value| Expr::Integer(value.into())),
        proptest::num::f64::NORMAL.prop_map(Expr::Float),
        (-i64::MAX..i64::MAX).prop_map(Expr::Duration),
        (-100..100_i64).prop_map(|seconds| Expr::Duration(seconds * 1_000_000_000)),
    ]
}

fn leaf() -> impl Strategy<Value = Expr> {
    prop_oneof![
        (name(), option::of(select(&CASTS[..]))).prop_map(|(name, cast)| Expr::Column { name, cast }),
        option::of(select(&CASTS[5..])).prop_map(|cast| Expr::Wildcard { cast }),
        "[^\r]{0,8}".prop_map(Expr::Text),
        any::<bool>().prop_map(Expr::Boolean),
        literal(),
    ]
}

fn operation(weakest: usize, operand: BoxedStrategy<Expr>) -> impl Strategy<Value = Expr> {
    (weakest..OPERATORS.len()).prop_flat_map(move |precedence| {
        let operator = select(OPERATORS[precedence]);
        let next = (operator, operand.clone(), regex()).prop_map(|(operator, operand, regex)| {
            (operator, if operator.ends_with('~') { regex } else { operand })
        });
        (operand.clone().prop_map(Box::new), vec(next, 1..4)).prop_map(move |(first, rest)| Expr::Operation {
            precedence,
            first,
            rest,
        })
    })
}

fn expr(weakest: usize) -> impl Strategy<Value = Expr> {
    leaf().prop_recursive(4, 30, 4, move |inner| {
        let negative = inner.clone().prop_map(|operand| match operand {
            number @ (Expr::Integer(_) | Expr::Float(_) | Expr::Duration(_)) => number,
            operand => Expr::Negative(Box::new(operand)),
        });
        // Arguments have no comparisons, whatever the call stands in.
        let args = vec(prop_oneof![leaf(), regex()], 0..3);
        let call = ("f_[a-z]{0,5}", args).prop_map(|(name, args)| Expr::Call { name, args });
        prop_oneof![negative, call, operation(weakest, inner)]
    })
}

fn measurement() -> impl Strategy<Value = Source> {
    let pattern = regex().prop_map(|regex| match regex {
        Expr::Regex(pattern) => Name::Regex(pattern),
        other => panic!("{other} is no pattern"),
    });
    (option::of(name()), option::of(name()), prop_oneof![name().prop_map(Name::Exact), pattern]).prop_map(
        |(database, retention_policy, name)| {
            Source::Measurement(Measurement { database, retention_policy, name })
        },
    )
}

fn group_by() -> impl Strategy<Value = GroupBy> {
    let time = (1..i64::MAX, -i64::MAX..i64::MAX)
        .prop_map(|(interval, offset)| TimeGrouping::new(interval, offset).expect("it is positive"));
    let tag = prop_oneof![
        name().prop_map(|name| Expr::Column { name, cast: None }),
        Just(Expr::Wildcard { cast: None }),
        regex(),
    ];
    (option::of(time), vec(tag, 0..3)).prop_map(|(time, tags)| GroupBy { time, tags })
}

fn fill() -> impl Strategy<Value = Fill> {
    let number = proptest::num::f64::NORMAL.prop_map(Fill::Number);
    prop_oneof![Just(Fill::Null), Just(Fill::None), Just(Fill::Previous), Just(Fill::Linear), number]
}

fn statement(source: BoxedStrategy<Source>) -> impl Strategy<Value = Select> {
    let field = (prop_oneof![expr(VALUE), regex()], option::of(name()));
    let fields = vec(field.prop_map(|(expr, alias)| Field { expr, alias }), 1..4);
    let into = option::of(Just(r#""a"..:MEASUREMENT"#.to_owned()));
    let reading = (fields, into, vec(source, 1..3), option::of(expr(0)));
    let counts = any::<[u64; 4]>();
    let writing = (group_by(), fill(), any::<bool>(), counts, option::of(name()));

    (reading, writing).prop_map(|((fields, into, sources, condition), writing)| {
        let (group_by, fill, descending, counts, time_zone) = writing;
        let [limit, offset, series_limit, series_offset] = counts;
        Select {
            fields,
            into,
            sources,
            condition,
            group_by,
            fill,
            descending,
            limit,
            offset,
            series_limit,
            series_offset,
            time_zone,
        }
    })
}

fn any_statement() -> impl Strategy<Value = Select> {
    let subquery = statement(measurement().boxed()).prop_map(|select| Source::Subquery(Box::new(select)));
    statement(prop_oneof![3 => measurement(), 1 => subquery].boxed())
}

/// Text that gets further into the parser than random characters do.
fn nearly_a_query() -> impl Strategy<Value = String> {
    let pieces = [
        "SELECT ",
        "a",
        "*",
        ",",
        " FROM ",
        "m",
        ".",
        "(",
        ")",
        " WHERE ",
        "time",
        " > ",
        "now()",
        " - ",
        "5m",
        " AND ",
        "'",
        "\"",
        "\\",
        "/",
        "=~",
        "/x/",
        " GROUP BY ",
        "time(1m)",
        " fill(",
        "0",
        "1.",
        " LIMIT ",
        " tz(",
        "::",
        "tag",
        "-",
        "--",
        "/*",
        "*/",
        "\n",
        ";",
        "é",
        "µ",
        ":",
        "INTO ",
        "DISTINCT ",
        "$a",
        "",
    ];
    vec(select(pieces.to_vec()), 0..25).prop_map(|pieces| "SELECT ".to_owned() + &pieces.concat())
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_printed_statement_parses_to_the_same_tree(select in any_statement()) {
        prop_assert_eq!(parse(&select.to_string()), Ok(select));
    }

    #[test]
    fn a_run_adds_only_a_time_range(mut select in any_statement(), start: i64, stop: i64) {
        let text = select.prepare(false).text(start, stop);
        let mut ranged = parse(&text).map_err(|error| TestCaseError::fail(error.to_string()))?;
        let Some(Expr::Operation { precedence: 1, first, rest }) = ranged.condition.take() else {
            return Err(TestCaseError::fail(text));
        };
        if let Some(condition) = select.condition.take() {
            prop_assert_eq!((*first, rest.len()), (condition, 2));
        }
        prop_assert_eq!(ranged, select);
    }

    #[test]
    fn any_text_is_parsed_or_refused(text in prop_oneof![nearly_a_query(), any::<String>()]) {
        if let Ok(select) = parse(&text) {
            prop_assert_eq!(parse(&select.to_string()), Ok(select));
        }
    }
}
