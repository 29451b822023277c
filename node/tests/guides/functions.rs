//! Guides with user-defined functions: an agent that the server starts, and one that listens on a socket.

use super::run::Fixture;
use crate::support::{Site, lines, until};
use serde_json::Value;
use std::path::Path;

const CONF: &str = r#"
[farad]
checkpoint-interval = "1s"
[udf.functions.average]
prog = "python3"
args = ["-B", "$AGENT", "average"]
timeout = "20s"
[udf.functions.number]
prog = "python3"
args = ["-B", "$AGENT", "number"]
timeout = "20s"
[udf.functions.mirror]
socket = "$DIR/mirror.sock"
timeout = "20s"
"#;

/// The path of the agents, or `None` if there is no Python.
fn conf() -> Option<String> {
    test_support::has_python().then(|| CONF.replace("$AGENT", AGENT))
}

const AGENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../crates/tasks/udf/tests/agent.py");

fn define(site: &Site, task: &str, script: &str) {
    write(site, task, script);
    site.kapacitor(&["enable", task]);
}

fn write(site: &Site, task: &str, script: &str) {
    let tick = site.path(&format!("{task}.tick"));
    let dir = site.path("").display().to_string();
    std::fs::write(&tick, script.replace("$DIR", &dir)).expect("written");
    site.kapacitor(&["define", task, "-tick", &tick.display().to_string(), "-dbrp", "telegraf.autogen"]);
}

/// `guides/anomaly_detection`: a function watches the temperatures of a printer. They are recorded, and a replay finds
/// the same with its own agent.
#[test]
fn a_printer_gets_too_hot() {
    let Some(conf) = conf() else { return };
    let Fixture { site, server, .. } = Fixture::open(&conf);
    let script = |options: &str| {
        format!(
            "stream|from().measurement('temperatures').groupBy('printer')\n\
             @average().field('hotend'){options}\n\
             |alert().id('{{{{ index .Tags \"printer\" }}}}').crit(lambda: \"mean\" > 220.0).log('$DIR/hot.log')\n"
        )
    };
    write(&site, "incomplete", &script(""));

    let enabled = site.try_kapacitor(&["enable", "incomplete"]);
    assert!(enabled.stderr.contains("set the number of values with .size()"), "{enabled:?}");

    define(&site, "printer", &script(".size(3)"));
    site.kapacitor(&[
        "record",
        "stream",
        "-task",
        "printer",
        "-duration",
        "4s",
        "-recording-id",
        "hot",
        "-no-wait",
    ]);

    let temperatures = [200.0, 219.5, 230.5, 222.0, 180.5, 200.5];
    for (at, hotend) in temperatures.iter().enumerate() {
        let lines =
            format!("temperatures,printer=a hotend={hotend} {at}\ntemperatures,printer=b hotend=1.5 {at}\n");
        server.write("telegraf", "autogen", &lines);
    }

    until("the printer to cool down", || lines(&site.path("hot.log")).len() >= 2);
    until("the recording to end", || site.kapacitor(&["list", "recordings", "hot"]).contains("finished"));
    let replayed = site.try_kapacitor(&["replay", "-task", "printer", "-recording", "hot", "-rec-time"]);
    assert!(
        replayed.success && replayed.stderr.contains("The task would have sent: alert 2."),
        "{replayed:?}"
    );

    server.terminate();
    let events: Vec<Value> = lines(&site.path("hot.log"))
        .iter()
        .map(|line| serde_json::from_str(line).expect("an event"))
        .collect();
    let summarize = |event: &Value| format!("{} {} {}", event["id"], event["level"], event["time"]);

    // The means are 200, 209.75, 216.7, 224, 211 and 201.
    let summaries: Vec<String> = events.iter().map(summarize).collect();
    let expected = ["\"a\" \"CRITICAL\" \"1970-01-01T00:00:03Z\"", "\"a\" \"OK\" \"1970-01-01T00:00:04Z\""];
    assert_eq!(
        (&summaries[..2], &summaries[2..]),
        (&expected.map(str::to_owned)[..], &expected.map(str::to_owned)[..])
    );
}

/// `guides/socket_udf`: an agent that somebody else starts.
#[test]
fn an_agent_listens_on_a_socket() {
    let Some(conf) = conf() else { return };
    let Fixture { site, server, .. } = Fixture::open(&conf);
    let socket = site.path("mirror.sock");
    let mut command = std::process::Command::new("python3");
    let mut agent = command.args(["-B", AGENT, "mirror"]).arg(&socket).spawn().expect("python3 runs");

    define(
        &site,
        "mirrored",
        "stream|from().measurement('m')@mirror()|where(lambda: isPresent(\"v\"))|httpOut('o')\n",
    );

    server.write("telegraf", "autogen", "m v=1 1\n");
    until("the point to come back", || {
        server.endpoint("mirrored", "o").contains("[[\"1970-01-01T00:00:01Z\",1]]")
    });
    server.terminate();
    agent.kill().expect("it runs");
    agent.wait().expect("it ends");
}

/// Each point comes back once, and the agent knows all that came before.
#[test]
fn killing_the_server_loses_and_doubles_nothing() {
    let Some(conf) = conf() else { return };
    let Fixture { site, mut server, .. } = Fixture::open(&conf);
    define(&site, "t", "stream|from()@number()|stateCount(lambda: TRUE)|httpOut('o')\n");
    for round in 0..5 {
        for at in round * 20..round * 20 + 20 {
            server.write("telegraf", "autogen", &format!("m,h=h{at} v={at} {at}\n"));
        }
        server.kill();
        server = site.start();
    }

    let last = || {
        let shown: Value = serde_json::from_str(&server.endpoint("t", "o")).expect("JSON");
        let row = &shown["series"][0];
        let column = |name: &str| row["columns"].as_array()?.iter().position(|column| column == name);
        let value = |name: &str| row["values"][0][column(name)?].as_i64();
        Some((value("number")?, value("state_count")?))
    };
    until("all points", || last().is_some_and(|(number, _)| number >= 100));
    assert_eq!(last(), Some((100, 100)));

    server.terminate();
    assert!(Path::new(AGENT).exists());
}
