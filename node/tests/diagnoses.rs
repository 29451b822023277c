//! A rule that cannot work has a warning, and a working rule has none.

use crate::support::{Server, Site, until};
use serde_json::{Value, json};

const ALERT: &str = "|alert().crit(lambda: \"used\" > 90.0).for(5m).topic('paged')";

const WINDOW: &str = "|window().period(10s).every(10s).align()";

/// Each script after `stream|from()`, with a part of its only warning. It is empty for rules that work.
const RULES: &[(&str, &str)] = &[
    (".measurement('disk').groupBy('host', 'path')ALERT", ""),
    (".measurement('disk').groupBy('host', 'path', 'dc')ALERT", ""),
    (".measurement('deploy_failed').groupBy('host')ALERT", ""),
    (".measurement('http_5xx').groupBy('host')ALERT", ""),
    (".measurement('disk').where(lambda: isPresent(\"io_errors\")).groupBy('host')ALERT", ""),
    (".measurement('disk').groupBy('host')|alert().crit(lambda: \"path\" == '/var').topic('paged')", ""),
    (".measurement('dsik').groupBy('host')ALERT", "did you mean \"disk\"?"),
    (".measurement('cpu').groupBy('host')ALERT", "but not \"cpu\""),
    (".measurement('mem').groupBy('host')ALERT", "they are written to \"other\".\"rp\""),
    (
        ".measurement('disk').groupBy(*)|alert().crit(lambda: \"usd\" > 1.0).topic('paged')",
        "did you mean \"used\"?",
    ),
    (".measurement('disk').where(lambda: \"pth\" == '/').groupBy(*)ALERT", "did you mean \"path\"?"),
    (".measurement('a_bytes').groupBy('host')|log()", "group by a tag that they have: instance"),
    (".measurement('disk').groupBy('hots', 'path')ALERT", "did you mean \"host\"?"),
    (
        ".measurement('disk').groupBy('host')ALERT",
        "path=/ keeps resetting what path=/var raises; group by path too",
    ),
    (
        ".measurement('a_bytes').groupBy(*)|join(stream|from().measurement('b_bytes').groupBy(*)).as('a', 'b')|log()",
        "exclude('__name__')",
    ),
    (
        ".measurement('disk').groupBy(*)|alert().crit(lambda: TRUE).topic('relayed')",
        "no handler of the topic \"relayed\"",
    ),
    (".measurement('disk').groupBy(*)|alert().crit(lambda: TRUE)", "give it a handler"),
    (
        ".measurement('disk').groupBy(*)|eval(lambda: float(\"percent\")).as('v')|log()",
        "they have used, host, path",
    ),
    (
        ".measurement('uneven').where(lambda: isPresent(\"n\"))|shift(1ms)|join(stream|from().measurement('uneven')).as('a', 'b')|log()",
        "set .tolerance()",
    ),
    (".measurement('uneven')|shift(1h)|join(stream|from().measurement('uneven')).as('a', 'b')|log()", ""),
    (
        ".measurement('uneven')|shift(1ms)WINDOW|join(stream|from().measurement('uneven')WINDOW).as('a', 'b')|log()",
        "set .tolerance()",
    ),
    (
        ".measurement('uneven')|shift(10s)WINDOW|join(stream|from().measurement('uneven')WINDOW).as('a', 'b')|log()",
        "",
    ),
];

fn post(server: &Server, path: &str, body: &Value) {
    let response = server.request("POST", &format!("/kapacitor/v1/{path}"), &body.to_string());
    assert_eq!(response.status, 200, "{}", response.body);
}

#[test]
fn only_rules_that_cannot_work_have_a_warning() {
    let site = Site::new();
    let server = site.start();
    post(
        &server,
        "alerts/topics/paged/handlers",
        &json!({"id": "l", "kind": "log", "options": {"path": site.path("log")}}),
    );

    post(
        &server,
        "alerts/topics/relayed/handlers",
        &json!({"id": "p", "kind": "publish", "options": {"topics": ["void"]}}),
    );

    for (number, (script, _)) in RULES.iter().enumerate() {
        let script = script.replace("ALERT", ALERT).replace("WINDOW", WINDOW);
        let script = format!("dbrp \"db\".\"rp\"\nstream|from(){script}");
        post(&server, "tasks", &json!({"id": format!("t{number}"), "script": script, "status": "enabled"}));
    }

    server.write("other", "rp", "mem,host=a used=1\ndeploy_failed,host=a used=1\n");
    for time in 1..=12 {
        let scraped =
            ["a_bytes", "b_bytes"].map(|name| format!("{name},__name__={name},instance=i value=1 {time}\n"));
        let lines = format!(
            "disk,host=a,path=/var used=99 {time}\ndisk,host=a,path=/ used=1 {time}\nhttp_4xx n=1 {time}\n\
             uneven n=1 {time}0\n"
        );
        server.write("db", "rp", &[lines, scraped.concat()].concat());
    }

    for (number, (script, expected)) in RULES.iter().enumerate() {
        let shown = site.kapacitor(&["show", &format!("t{number}")]);
        let warnings: Vec<&str> = shown.lines().filter(|line| line.starts_with("Warning: ")).collect();
        let is_right = if expected.is_empty() {
            warnings.is_empty()
        } else {
            matches!(warnings[..], [warning] if warning.contains(expected))
        };
        assert!(is_right, "{script}: {warnings:?}");
    }

    assert!(server.request("GET", "/console/tasks/t13", "").body.contains("keeps resetting"));
}

#[test]
fn variables_rows_and_keys_that_nothing_reads_are_named() {
    let site = Site::new();
    let server = site.start();
    let set = |arguments: &[&str]| {
        site.try_kapacitor(&[&["table", "set", "thresholds"], arguments].concat()).stderr
    };
    assert_eq!(set(&["disk", "warn=80"]), "", "the table has no reader yet");
    site.kapacitor(&["library", "install", "telegraf"]);
    assert_eq!(set(&["disk/nas/video", "warn=100"]), "");
    assert!(
        set(&["dsk/nas", "warn=1"])
            .contains("row \"dsk/nas\" of the table \"thresholds\"; did you mean \"disk\"?")
    );
    assert_eq!(set(&["load", "comment=busy"]), "");
    assert!(set(&["memory", "warn=high"]).contains("but tasks need a number"));
    assert!(set(&["cpu", "warning=1"]).contains("the key \"warning\" in the row \"cpu\""));
    assert!(site.kapacitor(&["show", "telegraf-cpu"]).contains("the key \"warning\""));
    assert!(!site.kapacitor(&["show", "telegraf-disk"]).contains("the key \"warning\""));
    until("the console", || {
        server.request("GET", "/console/tables/thresholds", "").body.contains("no running task reads")
    });

    let task =
        "{template-id: silent_host, dbrps: [{db: db, rp: rp}], vars: {perod: {type: duration, value: 1m}}}";
    let file = site.save("tasks/t.yaml", task);
    let warning = "no variable \"perod\"; did you mean \"period\"?";
    assert!(site.kapacitor(&["vet", &file]).contains(warning));
    assert!(site.try_kapacitor(&["apply", "-f", &file]).stderr.contains(warning));
    assert!(site.kapacitor(&["show", "t"]).contains(warning));
}

#[test]
fn output_that_a_subscription_sends_back_has_a_warning() {
    let site = Site::new();
    site.configure(
        "[[influxdb]]\nurls = ['http://127.0.0.1:1']\n[influxdb.excluded-subscriptions]\ndirect = ['rp']\n",
    );
    let server = site.start();

    let tasks = [
        ("db", "|influxDBOut()", true),
        ("db", "|influxDBOut().database('db').measurement('m')", true),
        ("db", "|influxDBOut().measurement('mean')", false),
        ("db", "|influxDBOut().retentionPolicy('long')", false),
        ("db", ".where(lambda: !isPresent(\"copy\"))|influxDBOut().tag('copy', '1')", false),
        ("direct", "|influxDBOut()", false),
    ];
    for (number, (db, nodes, is_warned)) in tasks.into_iter().enumerate() {
        let id = format!("t{number}");
        let script = format!("dbrp \"{db}\".\"rp\"\nstream|from().measurement('m'){nodes}");
        post(&server, "tasks", &json!({"id": id, "script": script, "status": "enabled"}));
        assert_eq!(site.kapacitor(&["show", &id]).contains("sends the output back"), is_warned, "{script}");
    }
}
