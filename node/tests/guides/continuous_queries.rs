//! `guides/continuous_queries`: this server in place of InfluxDB's continuous queries. What its tasks write must be what
//! InfluxDB itself computes, also when InfluxDB is killed meanwhile.

use super::run::Fixture;
use crate::support::{Site, until};
use serde_json::Value;
use std::time::{SystemTime, UNIX_EPOCH};
use test_support::influxd::Influxd;

const SECOND: i64 = 1_000_000_000;
const MINUTE: i64 = 60 * SECOND;

const STREAM: &str = "stream
    |from()
        .database('telegraf')
        .measurement('cpu')
        .groupBy(*)
    |window()
        .period(5m)
        .every(5m)
        .align()
    |mean('usage_idle')
        .as('usage_idle')
    |influxDBOut()
        .database('telegraf')
        .retentionPolicy('autogen')
        .measurement('mean_cpu_idle')
        .precision('s')
        .flushInterval(100ms)
";

const BATCH: &str = "batch
    |query('SELECT mean(usage_idle) as usage_idle FROM \"telegraf\".\"autogen\".cpu')
        .period(2s)
        .every(2s)
        .align()
        .groupBy(*)
    |influxDBOut()
        .database('telegraf')
        .retentionPolicy('autogen')
        .measurement('mean_cpu_idle')
        .precision('s')
        .flushInterval(100ms)
";

/// A server that has a subscription to an InfluxDB with the database `telegraf`.
fn fixture(influxd: &Influxd) -> Fixture {
    influxd.post("/query?q=CREATE%20DATABASE%20telegraf", "");
    Fixture::open(&format!(
        "[[influxdb]]\nname = \"here\"\nurls = [\"{}\"]\nsubscriptions-sync-interval = \"500ms\"\n",
        influxd.url
    ))
}

fn define(site: &Site, kind: &str, script: &str) {
    let tick = site.path("mean.tick");
    std::fs::write(&tick, script).expect("written");
    let tick = tick.display().to_string();
    site.kapacitor(&["define", "mean", "-type", kind, "-tick", &tick, "-dbrp", "telegraf.autogen"]);
    site.kapacitor(&["enable", "mean"]);
}

/// Tags, time and value of each mean, sorted.
fn means(influxd: &Influxd, query: &str) -> Vec<(String, i64, f64)> {
    let mut means: Vec<_> = influxd
        .rows(query)
        .into_iter()
        .filter_map(|(tags, row)| Some((tags.to_string(), row[0].as_i64()?, row[1].as_f64()?)))
        .collect();
    means.sort_by(|left, right| left.partial_cmp(right).expect("numbers"));
    means
}

/// Waits until what the task has written for an interval is what InfluxDB computes. The time of a mean is `shift` after
/// the beginning of its part.
fn compare(influxd: &Influxd, (begin, end): (i64, i64), every: &str, shift: i64) {
    let range = |begin: i64, end: i64| format!("WHERE time >= {begin} AND time < {end} GROUP BY");
    let own = range(begin, end);
    let expected =
        means(influxd, &format!("SELECT mean(usage_idle) FROM telegraf.autogen.cpu {own} time({every}), *"));
    let expected: Vec<_> =
        expected.into_iter().map(|(tags, time, mean)| (tags, time + shift, mean)).collect();
    assert!(expected.len() >= 4, "{expected:?}");

    let own = range(begin + shift, end + shift);
    until(&format!("{expected:?}"), || {
        let found = means(influxd, &format!("SELECT usage_idle FROM telegraf.autogen.mean_cpu_idle {own} *"));
        let same = |(left, right): (&(String, i64, f64), &(String, i64, f64))| {
            (&left.0, left.1) == (&right.0, right.1) && (left.2 - right.2).abs() < 1e-9
        };
        (found.len() == expected.len() && found.iter().zip(&expected).all(same)).then_some(()).ok_or(found)
    });
}

/// The points of a measurement that the server has accepted.
fn taken(fixture: &Fixture, measurement: &str) -> i64 {
    let vars = fixture.server.request("GET", "/kapacitor/v1/debug/vars", "").body;
    let vars: Value = serde_json::from_str(&vars).expect("JSON");
    let mut stats = vars["kapacitor"].as_object().expect("statistics").values();
    let ingress = stats.find(|stat| stat["name"] == "ingress" && stat["tags"]["measurement"] == measurement);
    ingress.and_then(|stat| stat["values"]["points_received"].as_i64()).unwrap_or_default()
}

/// Waits until what is written to InfluxDB comes to the server. A point that comes before InfluxDB knows its
/// subscriptions is not sent.
fn subscribed(influxd: &Influxd, fixture: &Fixture, probe: &str) {
    until("a point from InfluxDB", || {
        influxd.write("telegraf", &format!("{probe} v=1"));
        taken(fixture, probe) > 0
    });
}

#[test]
fn a_stream_task_computes_what_influxdb_does() {
    let Some(mut influxd) = Influxd::start() else { return };
    let fixture = fixture(&influxd);
    define(&fixture.site, "stream", STREAM);
    subscribed(&influxd, &fixture, "first");
    // Half an hour of points, one every ten seconds. InfluxDB is killed in the middle.
    let begin = 1_700_000_100 * SECOND / (5 * MINUTE) * (5 * MINUTE);
    for at in 0..181 {
        if at == 90 {
            influxd.stop();
            influxd.start_again();
            subscribed(&influxd, &fixture, "again");
        }

        let time = begin + at * 10 * SECOND;
        let lines =
            format!("cpu,cpu=cpu0 usage_idle={} {time}\ncpu,cpu=cpu1 usage_idle={} {time}", at % 17, at * 3);
        influxd.write("telegraf", &lines);

        // InfluxDB sends with several connections: a point must not overtake the one before.
        let count = (at + 1) * 2;
        until(&format!("{count} points"), || taken(&fixture, "cpu") >= count);
    }
    compare(&influxd, (begin, begin + 30 * MINUTE), "5m", 5 * MINUTE);

    // The server shows what it knows of InfluxDB. InfluxDB has the points a moment before it says so.
    until("all means to be counted", || {
        let health = fixture.server.request("GET", "/health", "").body;
        let here = serde_json::from_str::<Value>(&health).expect("JSON")["influxdb"][0].take();
        assert_eq!((&here["name"], &here["answers"]), (&"here".into(), &true.into()), "{health}");
        here["points-written"] == 12 && here["points-waiting"] == 0
    });
    let metrics = fixture.server.request("GET", "/metrics", "").body;
    for line in [
        "farad_influxdb_up{influxdb=\"here\"} 1",
        "farad_influxdb_points_written_total{influxdb=\"here\"} 12",
    ] {
        assert!(metrics.lines().any(|found| found == line), "no {line} in\n{metrics}");
    }
    fixture.server.terminate();
}

#[test]
fn a_batch_task_computes_what_influxdb_does() {
    let Some(influxd) = Influxd::start() else { return };
    let fixture = fixture(&influxd);
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("a clock").as_secs().cast_signed() * SECOND;

    // The points of the next minute are there already, so that no query comes too early for one.
    let points: Vec<String> = (0..600)
        .map(|at| (at, now + at * SECOND / 10))
        .map(|(at, time)| {
            format!("cpu,cpu=cpu0 usage_idle={} {time}\ncpu,cpu=cpu1 usage_idle={at} {time}", at % 17)
        })
        .collect();
    influxd.write("telegraf", &points.join("\n"));
    define(&fixture.site, "batch", BATCH);

    let written = || means(&influxd, "SELECT usage_idle FROM telegraf.autogen.mean_cpu_idle GROUP BY *");
    until("six means", || written().len() >= 6);
    let first = written().iter().map(|(_, time, _)| *time).min().expect("six means");
    compare(&influxd, (first, first + 6 * SECOND), "2s", 0);
    fixture.server.terminate();
}
