//! Recordings, compressed files and a real InfluxDB as the data of tests and comparisons.

use flate2::Compression;
use flate2::write::GzEncoder;
use line::Precision;
use model::units::SECOND;
use offline::suite::{Coverage, Suite};
use offline::{Data, Past, Script, Setup, what_if};
use recording::{BatchHead, BatchPoint, BatchWriter, StreamWriter};
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use test_support::influxd::Influxd;
use timeline::{Timeline, compare};

const BEGIN: i64 = 1_700_000_000 * SECOND;

fn script(limit: f64) -> Script {
    let text = format!(
        "dbrp \"d\".\"autogen\"\nstream|from().measurement('cpu').groupBy('host')
            |alert().id('{{{{ index .Tags \"host\" }}}}').crit(lambda: \"usage\" > {limit:?}).stateChangesOnly()"
    );
    Script { path: "cpu.tick".into(), text, ..Script::default() }
}

/// Two hosts: a is busy from the tenth second on, b a little in the twentieth.
fn lines() -> Vec<String> {
    let usage = |second: i64| if (10..30).contains(&second) { 95 } else { 10 };
    let a = (0..60).map(|second| format!("cpu,host=a usage={} {}", usage(second), BEGIN + second * SECOND));
    let b = (0..60).map(|second| {
        format!("cpu,host=b usage={} {}", if second == 20 { 85 } else { 10 }, BEGIN + second * SECOND)
    });
    a.zip(b).flat_map(|(a, b)| [a, b]).collect()
}

fn shown([old, new]: &[Timeline; 2]) -> Vec<String> {
    let describe = |alert: timeline::AlertComparison| {
        format!("{} {} {}", alert.id, alert.difference.name(), (alert.from() - BEGIN) / SECOND)
    };
    compare(old, new).into_iter().map(describe).collect()
}

const EXPECTED: [&str; 2] = ["a same 10", "b appears 20"];

fn compared(path: PathBuf) -> Vec<String> {
    let data = Data::Files(vec![path], Precision::Nano);
    shown(&what_if(&script(90.0), &script(80.0), &data, &Setup::default()).expect("it runs").0)
}

#[test]
fn all_file_formats_give_the_same_result() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = |name: &str| dir.path().join(name);
    let text = lines().join("\n");
    fs::write(path("plain.lp"), &text).expect("written");

    let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
    gzip.write_all(text.as_bytes()).expect("compressed");
    fs::write(path("lines.gz"), gzip.finish().expect("compressed")).expect("written");

    let zstd = zstd::encode_all(text.as_bytes(), 1).expect("compressed");
    // Several files in one, as appending makes them.
    let more = zstd::encode_all(&b"\ncpu,host=c usage=1 1700000061000000000"[..], 1).expect("compressed");
    fs::write(path("lines.zst"), [zstd, more].concat()).expect("written");

    let mut writer = StreamWriter::create(path("lines.srpl")).expect("a file");
    for line in lines().iter() {
        writer.write("d", "autogen", line.as_bytes()).expect("written");
    }

    writer.finish().expect("written");
    for name in ["plain.lp", "lines.gz", "lines.zst", "lines.srpl"] {
        assert_eq!(compared(path(name)), EXPECTED, "{name}");
    }
}

fn test_file(dir: &Path, script: &str, rest: &str) -> String {
    fs::write(dir.join("a.tick"), script).expect("written");
    fs::write(dir.join("a_test.yaml"), format!("script: a.tick\ntests:\n  - name: x\n{rest}"))
        .expect("written");
    let suite = Suite::read(&dir.join("a_test.yaml")).expect("a test file");
    let outcome = suite.run(&suite.cases[0], &mut Coverage::default()).expect("it runs");
    outcome.explain()
}

/// The first point of a recording comes at the start of the test.
#[test]
fn recordings_are_input_of_tests() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut writer = StreamWriter::create(dir.path().join("r.srpl")).expect("a file");
    for line in lines().iter() {
        writer.write("d", "autogen", line.as_bytes()).expect("written");
    }
    writer.finish().expect("written");
    let rest = "    input: {file: r.srpl}
    expect:
      events:
        - {time: 10s, id: a, level: CRITICAL}
        - {time: 30s, id: a, level: OK}\n";
    assert_eq!(test_file(dir.path(), &script(90.0).text, rest), "");

    let mut writer = BatchWriter::create(dir.path().join("r.brpl"), 1).expect("a file");
    let tags = model::TagSet::new([("host", "a")]);
    let head =
        BatchHead { name: "cpu".into(), tags: tags.clone(), by_name: false, time: Some(BEGIN + 60 * SECOND) };
    let point = BatchPoint { time: BEGIN, tags, fields: vec![("idle".into(), model::Value::Float(5.0))] };
    writer.queries()[0].write(&head, [point]).expect("written");
    writer.finish().expect("written");
    let batch = "dbrp \"d\".\"autogen\"\nbatch|query('SELECT idle FROM \"d\".\"autogen\".\"cpu\"').period(1m).every(1m)
        .groupBy('host')|alert().id('{{ .Group }}').crit(lambda: \"idle\" < 10)";
    let rest = "    input: {file: r.brpl}
    expect:
      events:
        - {time: 0s, id: host=a, level: CRITICAL}\n";
    assert_eq!(test_file(dir.path(), batch, rest), "");
}

#[test]
fn a_time_range_of_an_influxdb() {
    let Some(influxd) = Influxd::start() else { return };
    influxd.post("/query?q=CREATE%20DATABASE%20d", "");
    influxd.write("d", &lines().join("\n"));
    let past = || Past { url: influxd.url.clone(), start: BEGIN, stop: BEGIN + 3_600 * SECOND };
    let timelines = what_if(&script(90.0), &script(80.0), &Data::Past(past()), &Setup::default());
    assert_eq!(shown(&timelines.expect("it runs").0), EXPECTED);

    let batch = |limit: f64| {
        Script {
        path: "cpu.tick".into(),
        text: format!(
            "dbrp \"d\".\"autogen\"\nbatch|query('SELECT mean(usage) AS usage FROM \"d\".\"autogen\".\"cpu\"').period(10s)
                .every(10s).align().groupBy('host')|alert().id('{{{{ index .Tags \"host\" }}}}')
                .crit(lambda: \"usage\" > {limit:?})"
        ),
        ..Script::default()
    }
    };
    let timelines = what_if(&batch(90.0), &batch(15.0), &Data::Past(past()), &Setup::default());
    assert_eq!(shown(&timelines.expect("it runs").0), ["a same 10", "b appears 20"]);
}
