//! The cases of `cases.md`.

use influxql::ast::Name;
use influxql::{Error, Measurement, parse};

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cases.md");

const SECOND: i64 = 1_000_000_000;
const START: i64 = 1_700_000_000 * SECOND;
const STOP: i64 = START + 90 * SECOND + 5_000_000;

fn measurement(measurement: &Measurement) -> String {
    let (Name::Exact(name) | Name::Regex(name)) = &measurement.name;
    format!("{:?} {:?} {name}\n", measurement.database, measurement.retention_policy)
}

fn outcome(shown: &str, query: &str) -> Result<String, Error> {
    let select = parse(query)?;
    let printed = select.to_string();
    assert_eq!(parse(&printed), Ok(select.clone()), "{printed}");

    Ok(match shown {
        "printed" => printed + "\n",
        "range" => select.prepare(false).text(START, STOP) + "\n",
        "aligned range" => select.prepare(true).text(START, STOP) + "\n",
        "measurements" => select.measurements().into_iter().map(measurement).collect(),
        other => panic!("unknown case {other}"),
    })
}

#[test]
fn cases() {
    let text = std::fs::read_to_string(FILE).expect("the cases are readable");
    let mut parts = text.split("```case ");
    let mut updated = parts.next().unwrap_or_default().to_owned();
    let mut count = 0;
    let mut failed = Vec::new();
    for part in parts {
        let (case, after) = part.split_once("```").expect("a case ends with a fence");
        let (shown, case) = case.split_once('\n').expect("a case has a query");
        let (query, expected) = case.split_once("\n---\n").expect("a case has three dashes");
        let actual = outcome(shown, query).unwrap_or_else(|error| format!("error: {error}\n"));
        if expected != actual {
            failed.push(format!("{query}\n  expected {expected}  actual   {actual}"));
        }
        updated += &format!("```case {shown}\n{query}\n---\n{actual}```{after}");
        count += 1;
    }

    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(FILE, updated).expect("the cases are writable");
    } else {
        assert!(failed.is_empty(), "{} cases differ:\n{}", failed.len(), failed.join("\n"));
        assert!(count > 80, "only {count} cases were found");
    }
}
