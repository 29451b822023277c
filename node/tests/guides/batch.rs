//! `introduction/getting-started`, its second half: the CPU alert as a batch task on a real InfluxDB, recorded for the
//! last minutes and replayed.

use super::run::Fixture;
use crate::support::lines;
use serde_json::Value;
use std::time::{SystemTime, UNIX_EPOCH};
use test_support::influxd::Influxd;

const SCRIPT: &str = "batch
    |query('SELECT mean(usage_idle) FROM \"telegraf\".\"autogen\".\"cpu\"')
        .period(5m)
        .every(5m)
        .groupBy(time(1m), 'cpu')
    |alert()
        .crit(lambda: \"mean\" < 70)
        .log('$DIR/batch_alerts.log')
";

#[test]
fn a_batch_task_is_recorded_and_replayed() {
    let Some(influxd) = Influxd::start() else { return };
    let Fixture { site, server: _server, .. } = Fixture::open(&format!(
        "[[influxdb]]\nenabled = true\nname = \"here\"\nurls = [\"{}\"]\n",
        influxd.url
    ));
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("a clock").as_secs();
    influxd.post("/query?q=CREATE%20DATABASE%20telegraf", "");
    let point =
        |ago: u64| format!("cpu,cpu=cpu0 usage_idle=10 {0}\ncpu,cpu=cpu1 usage_idle=99 {0}\n", now - ago);
    let points: String = (0..20).map(|minute| point(minute * 60)).collect();
    influxd.post("/write?db=telegraf&precision=s", &points);

    let tick = site.path("batch.tick");
    let log = site.path("batch_alerts.log");
    let directory = log.parent().expect("a directory").display().to_string();
    std::fs::write(&tick, SCRIPT.replace("$DIR", &directory)).expect("written");
    let tick = tick.display().to_string();
    site.kapacitor(&["define", "batch_cpu", "-type", "batch", "-tick", &tick, "-dbrp", "telegraf.autogen"]);
    let id = site.kapacitor(&["record", "batch", "-task", "batch_cpu", "-past", "20m"]);
    let listed = site.kapacitor(&["list", "recordings", id.trim()]);
    assert!(listed.contains("batch   finished"), "{listed}");
    let shown = site.try_kapacitor(&["replay", "-task", "batch_cpu", "-recording", id.trim()]);
    assert!(shown.success && shown.stderr.contains("cpu:cpu=cpu0 is CRITICAL"), "{shown:?}");

    let alerts: Vec<Value> =
        lines(&log).iter().map(|line| serde_json::from_str(line).expect("an alert")).collect();
    assert!(alerts.len() >= 3, "a query for every five minutes: {alerts:?}");
    for alert in &alerts {
        assert_eq!((&alert["id"], &alert["level"]), (&"cpu:cpu=cpu0".into(), &"CRITICAL".into()));
    }
    // The same without a file that stays.
    let live = site.try_kapacitor(&["replay-live", "batch", "-task", "batch_cpu", "-past", "20m"]);
    assert!(live.success && live.stderr.contains("cpu:cpu=cpu0 is CRITICAL"), "{live:?}");
    assert_eq!(site.kapacitor(&["list", "recordings"]).lines().count(), 2);
}
