//! Which columns of a result are integers.

#[test]
fn integer_columns() {
    let integers = ["n", "m"].map(String::from).into();
    for (query, integer, other) in [
        ("SELECT * FROM a", "n m", "f host"),
        ("SELECT n AS f, f AS n, m::float, g::integer FROM a", "f g", "n m"),
        ("SELECT max(n), max(f), count(f), mean(n) FROM a", "max count", "max_1 mean"),
        ("SELECT sum(*), mean(/./), last(*) AS l FROM a", "sum_n l_m", "sum_f mean_n l_f"),
        ("SELECT n + m, n * 2, m / 2, n - f FROM a", "n_m n", "m n_f"),
        ("SELECT max(x), min(y) FROM (SELECT sum(n) AS x, mean(n) AS y FROM a)", "max", "min"),
    ] {
        let select = influxql::parse(query).unwrap();
        for (columns, expected) in [(integer, true), (other, false)] {
            for column in columns.split(' ') {
                assert_eq!(select.is_integer(column, &integers), expected, "{column} of {query}");
            }
        }
    }
}
