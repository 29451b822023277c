//! Tables as people export them.

use super::*;

/// 2026-01-13T14:00:00Z.
const START: i64 = 1_768_312_800_000_000_000;

fn read_with(
    text: &str,
    columns: &Columns,
    zone: &TimeZone,
    strings_are_tags: bool,
) -> Result<String, String> {
    let clock = Clock { start: START, interval: 1 };
    let defaults = Defaults { clock, zone, precision: None, measurement: "", strings_are_tags };
    let lines = points(text, columns, &defaults)?.into_iter();
    let relative = |(time, line): Line| line.replace(&time.to_string(), &crate::fact::after(START, time));
    Ok(lines.map(relative).collect::<Vec<_>>().join("\n"))
}

fn read(text: &str) -> Result<String, String> {
    read_with(text, &Columns { measurement: "cpu".into(), tags: vec!["host".into()] }, &TimeZone::UTC, false)
}

#[test]
fn layouts_and_numbers_give_the_same_point() {
    for text in [
        "time,host,usage\n0s,a,1097.5\n",
        "time;host;usage\n0s;a;1097,5\n",
        "time\thost\tusage\n0s\ta\t1.097,5\n",
        "sep=;\nTime;host;usage;\n0s;a;1\u{a0}097,5;\n;;;\n",
        "\"Time\",\"host\",\"usage\"\n2026-01-13 14:00:00,a,\"1,097.5\"\n",
        "CPU report, week 3\nDate,2026-01-13\n\n# by host\nTimestamp,host,usage\n\n0s , a , 1097.5 %\n# end\n",
        ",Date,Time,host,usage\n0,13.01.2026,14:00,a,\"1097,5\"\n",
        "time,host,usage\n0s,a,1097.5\ntime,host,usage\n1s,a,N/A\n2s,a,\n",
        "#group,false,false,false,false,true,true\n,result,table,_time,_value,_field,host\n,,0,0s,1097.5,usage,a\n",
    ] {
        assert_eq!(read(text).as_deref(), Ok("cpu,host=a usage=1097.5 0s"), "{text}");
    }
}

#[test]
fn a_bad_cell_does_not_turn_tags_into_fields() {
    let columns = Columns { measurement: "cpu".into(), tags: Vec::new() };
    let lines = read_with("time,host,usage\n0s,a,about 97\n1s,b,3.5\n", &columns, &TimeZone::UTC, true);
    assert_eq!(lines.as_deref(), Ok("cpu,host=a usage=\"about 97\" 0s\ncpu,host=b usage=3.5 1s"));
}

#[test]
fn spellings_of_times() {
    for time in [
        "2026-01-13T14:00:00Z",
        "2026-01-13T14:00:00",
        "2026-01-13 14:00:00.000",
        "2026-01-13 15:00:00 +0100 CET",
        "2026-01-13 14:00 UTC",
        "2026/01/13 14:00",
        "13.01.2026 14:00:00",
        "13/01/2026 14:00",
        "1/13/26 2:00 PM",
        "1/13/2026, 2:00:00\u{202f}PM",
        "13-Jan-2026 14:00",
        "January 13, 2026 2:00 pm",
        "Tue, 13 Jan 2026 09:00:00 -0500",
        "1768312800",
        "1768312800.0",
        "1768312800000",
        "1768312800000000",
        "1768312800000000000",
    ] {
        assert_eq!(
            read(&format!("time;host;v\n{time};a;1\n")).as_deref(),
            Ok("cpu,host=a v=1.0 0s"),
            "{time}"
        );
    }

    let columns = Columns { measurement: "m".into(), tags: Vec::new() };
    let berlin = TimeZone::get("Europe/Berlin").expect("a zone");
    for (name, expected) in [("Time", "m v=1.0 0s"), ("Time (UTC)", "m v=1.0 1h")] {
        let text = format!("{name},v\n2026-01-13 15:00:00,1\n");
        assert_eq!(read_with(&text, &columns, &berlin, false).as_deref(), Ok(expected));
    }
}

#[test]
fn other_rows_and_columns_resolve_what_is_ambiguous() {
    let read_dates = read("time,host,v\n01/02/2026 14:00,a,1\n13/01/2026 14:00,a,2\n");
    assert_eq!(read_dates, read("time,host,v\n2026-02-01 14:00,a,1\n2026-01-13 14:00,a,2\n"));
    assert_eq!(read("time;host;v;w\n0s;a;1.234;0,5\n").as_deref(), Ok("cpu,host=a v=1234.0,w=0.5 0s"));
    assert_eq!(read("time,host,v\n0s,a,1.234\n").as_deref(), Ok("cpu,host=a v=1.234 0s"));
}

#[test]
fn strings_and_the_output_of_influx() {
    let text = "time,host,usage,state\n0s,a,10,\"on, off\"\n1m,b,,up\n";
    assert_eq!(
        read(text).as_deref(),
        Ok("cpu,host=a state=\"on, off\",usage=10.0 0s\ncpu,host=b state=\"up\" 1m")
    );

    let none = Columns::default();
    let printed = "name,tags,time,mean\ncpu,\"host=a,dc=x\",1768312800000000000,1.5\n";
    assert_eq!(
        read_with(printed, &none, &TimeZone::UTC, false).as_deref(),
        Ok("cpu,dc=x,host=a mean=1.5 0s")
    );

    let guessed =
        read_with("name,time,host,up,n\ncpu,0s,a,true,2i\ncpu,0s,f,false,3i\n", &none, &TimeZone::UTC, true);
    assert_eq!(guessed.as_deref(), Ok("cpu,host=a n=2i,up=true 0s\ncpu,host=f n=3i,up=false 0s"));

    let error = read_with("time,v\n0s,1\n", &none, &TimeZone::UTC, false).expect_err("no measurement");
    assert!(error.starts_with("line 2: it has no measurement"), "{error}");
}

#[test]
fn errors_name_their_cause() {
    for (text, expected) in [
        (
            "time,host,v\n0s,a,\"97,5\"\n10s,a,\"1,234.5\"\n",
            "line 2 has \"97,5\" with a decimal comma, but line 3",
        ),
        ("time,host,v\n0s,a,\"1,234\"\n", "line 2: \"1,234\" is ambiguous: write 1234 or 1.2340"),
        ("time;host;v\n0s;a;1.234\n", "line 2: \"1.234\" is ambiguous"),
        ("time,host,v\n\n01/02/2026,a,1\n", "line 3: \"01/02/2026\" is ambiguous, because either the day or"),
        (
            "time,host,v\n0s,a,97,5\n",
            "line 2: the header has 3 columns, but this row has 4: put values with a comma",
        ),
        ("time,host,v\n0s,a\n", "line 2: the header has 3 columns, but this row has 2"),
        ("time,host,v\n2026-02-30,a,1\n", "line 2: \"2026-02-30\" is not a valid date"),
        ("time,host,v\n46035.58,a,1\n", "line 2: \"46035.58\" is not a time"),
        ("time,host,v\n20,a,1\n", "line 2: the time 20 needs a unit"),
        ("time,host,v\n,a,1\n", "line 2: it has no time"),
        ("host,v\na,1\n", "the table has no time column"),
        ("time,Host,v\n0s,a,1\n", "the table has no column \"host\"; it has time, Host, v"),
        ("time,host,v,v\n0s,a,1,2\n", "line 1: two columns are named \"v\""),
    ] {
        let error = read(text).expect_err(text);
        assert!(error.starts_with(expected), "{text}: {error}");
    }
}
