//! Queries that would exhaust the stack or take too long get an error, and long lists do not count as deep.
//! Threads have 2 MiB of stack here, like the server's tasks.

use influxql::{MAX_NESTING, MAX_QUERY_BYTES, parse};

#[test]
fn deep_nesting_is_refused() {
    for (start, repeated) in [
        ("SELECT ", "("),
        ("SELECT ", "- "),
        ("SELECT ", "+"),
        ("SELECT ", "f("),
        ("SELECT ", "-f(1 + "),
        ("SELECT a FROM ", "(SELECT a FROM "),
        ("SELECT a FROM m WHERE ", "a = ("),
    ] {
        let error = parse(&(start.to_owned() + &repeated.repeat(10_000))).expect_err(repeated);
        assert!(error.message.contains("nests deeper"), "{repeated}: {error}");
    }

    let deepest = MAX_NESTING - 1;
    let query = format!("SELECT {}a{} FROM m", "-f(".repeat(deepest / 2), ")".repeat(deepest / 2));
    assert_eq!(parse(&query).map(|select| select.to_string().len()), Ok(query.len() + 4));
}

#[test]
fn long_queries_are_parsed_up_to_a_limit() {
    let hosts: Vec<String> = (0..30_000).map(|number| format!("host = 'server-{number}'")).collect();
    let query = format!("SELECT a FROM m WHERE {}", hosts.join(" OR "));
    let select = parse(&query).expect("it is not too long");
    assert_eq!(parse(&select.to_string()), Ok(select));
    let error = parse(&" ".repeat(MAX_QUERY_BYTES + 1)).expect_err("it is too long");
    assert!(error.message.contains("longer than"));
}
