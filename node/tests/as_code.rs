//! Tables, recurring silences and secrets in files, through `apply` and through the load directory.

use crate::support::{Site, client, until};
use std::process::Command;
use test_support::http::{Response, Server};

const SILENCE: &str = "matchers: [dc=eu]\nstart: 2026-01-04T03:00:00+01:00\nduration: 120m\nevery: 7d\ntime-zone: Europe/Berlin\n";

/// As Excel saves it in Germany.
const TABLE: &str = "\u{feff}row;warn;crit\r\ncpu/db1;92,5;\r\ncpu;80;95\r\n";

#[test]
fn tables_and_recurring_silences_make_the_round_trip() {
    let site = Site::new();
    let _server = site.start();
    let [source, exported, without] =
        ["in", "out", "without"].map(|name| site.path(name).display().to_string());
    site.save("in/tables/thresholds.csv", TABLE);
    site.save("in/silences/sunday.yaml", SILENCE);
    site.save("in/silences/over.yaml", &format!("{SILENCE}until: 2026-02-01T00:00:00Z\n"));
    site.kapacitor(&["silence", "-id", "once", "host=a"]);
    assert!(
        site.kapacitor(&["apply", "-f", &source])
            .ends_with("created table thresholds\ncreated silence sunday\n")
    );
    assert_eq!(
        site.kapacitor(&["table", "show", "thresholds"]),
        "cpu:\n  crit: 95\n  warn: 80\ncpu/db1:\n  warn: 92.5\n"
    );

    site.kapacitor(&["export", &exported]);
    assert_eq!(std::fs::read_dir(site.path("out/silences")).unwrap().count(), 1);

    let prune = |directory: &str| {
        site.kapacitor(&["apply", "-f", directory, "-prune", "tables/*", "-prune", "silences/*"])
    };
    site.save("without/tasks/.keep", "");

    for directory in [&source, &exported, &without] {
        assert_eq!(prune(directory), "nothing to change\n", "{directory}");
    }

    for (name, text, error) in [
        ("silences/s.yaml", SILENCE.replace("Berlin", "Berln"), "is not a time zone"),
        ("silences/s.yaml", SILENCE.replace("dc=eu", "dc!=eu"), "would match every alert"),
        ("tables/t.csv", format!("{TABLE}cpu;1;2\n"), "occurs twice"),
    ] {
        let vetted = site.try_kapacitor(&["vet", &site.save(name, &text)]);
        assert!(!vetted.success && vetted.stdout.contains(error), "{vetted:?}");
    }

    site.save("without/tables/.keep", "");
    site.save("without/silences/.keep", "");
    assert!(prune(&without).ends_with("deleted table thresholds\ndeleted silence sunday\n"));
    assert!(
        site.kapacitor(&["silence", "list"])
            .lines()
            .any(|line| line.starts_with("once") && line.contains("active"))
    );
}

#[test]
fn the_load_directory_defines_and_deletes_them_and_reads_secrets() {
    let site = Site::new();
    let receiver = Server::start(|_| Response::status(200));
    let files =
        [site.save("load/tables/thresholds.csv", TABLE), site.save("load/silences/sunday.yaml", SILENCE)];
    site.save("load/tasks/t.tick", "dbrp \"db\".\"rp\"\nstream|from()|alert().crit(lambda: TRUE).topic('t')");
    let handler = format!(
        "{{topic: t, id: h, kind: post, options: {{url: '{}', headers: {{X-Team: db}}}}, secrets: {{headers: {{X-Key: {{env: KEY}}}}}}}}",
        receiver.url()
    );
    site.save("load/handlers/h.yaml", &handler);
    site.configure(&format!("[load]\nenabled = true\ndir = {:?}\n", site.path("load")));
    let server = site.start_in(&[("KEY", "s3cret")], &[]);
    let reload = || server.request("POST", "/kapacitor/v1/load/reload", "").body;
    assert!(reload().contains("\"failed\": []"), "{}", reload());
    assert_eq!(site.kapacitor(&["table", "list"]), "thresholds\n");
    assert!(site.kapacitor(&["silence", "list"]).contains("sunday"));
    server.write("db", "rp", "m v=1\n");
    let request = until("the notification", || receiver.requests().into_iter().next());
    assert_eq!((request.header("x-key"), request.header("x-team")), (Some("s3cret"), Some("db")));

    // A request cannot make the server read its environment.
    let request = r#"{"id": "x", "kind": "post", "options": {"url": "http://localhost/"}, "secrets": {"headers": {"K": {"env": "KEY"}}}}"#;
    let response = server.request("POST", "/kapacitor/v1/alerts/topics/other/handlers", request).body;
    assert!(response.contains("is ignored") && !response.contains("headers"), "{response}");

    for file in files.iter() {
        std::fs::remove_file(file).unwrap();
    }
    assert!(reload().contains("\"deleted\": 2"));
    assert_eq!(site.kapacitor(&["table", "list"]), "");
    assert!(!site.kapacitor(&["silence", "list"]).contains("pending"));
}

#[test]
fn a_changed_secret_is_applied_and_never_printed() {
    let site = Site::new();
    let _server = site.start();
    site.save(
        "in/handlers/h.yaml",
        "{topic: t, id: h, kind: pagerduty2, secrets: {routing-key: {file: ../../key}}}",
    );
    let tree = "{default_urgency: level, route: {receiver: r}, receivers: [{name: r, pagerduty_configs: [{routing_key_env: KEY}]}]}";
    site.save("in/routes/tree.yml", tree);
    let apply = |key: &str| {
        site.save("key", &format!("{key}\r\n"));
        let mut command = Command::new(client());
        command
            .args(["-url", &format!("http://127.0.0.1:{}", site.port()), "apply", "-f"])
            .arg(site.path("in"));
        let output = command.env_clear().env("KEY", key).output().unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.success() && !printed.contains("s3cret"), "{printed}");
        printed
    };
    assert!(apply("s3cret-1").contains("created handler t/h"));
    assert_eq!(apply("s3cret-1"), "nothing to change\n");
    let printed = apply("s3cret-2");
    assert_eq!(
        (printed.matches("Secrets in ").count(), printed.matches("changed ").count()),
        (2, 2),
        "{printed}"
    );
    assert_eq!(apply("s3cret-2"), "nothing to change\n");

    site.save("in/handlers/p.yaml", "{topic: t, id: p, kind: post, secrets: {url: {env: KEY}}}");
    apply("http://localhost/s3cret-1");
    assert!(apply("http://localhost/s3cret-2").contains("changed handler t/p"));

    // An export has no secret, and keeps the stored ones when it is edited and applied.
    let exported = site.path("out").display().to_string();
    site.kapacitor(&["export", &exported]);
    let text = std::fs::read_to_string(site.path("out/handlers/t.p.yaml")).unwrap();
    assert!(text.contains("http://localhost/(hidden)") && !text.contains("s3cret"), "{text}");
    assert!(site.try_kapacitor(&["diff", "-f", &exported]).success);
    site.save("out/handlers/t.p.yaml", &format!("{text}match: changed()\n"));
    assert!(site.kapacitor(&["apply", "-f", &exported]).contains("changed handler t/p"));
    site.save("out/handlers/t.p.yaml", &text);
    assert!(site.kapacitor(&["apply", "-f", &exported]).contains("changed handler t/p"));
    assert_eq!(apply("http://localhost/s3cret-2").matches("handler t/p").count(), 0);

    // Checking the files needs neither secret.
    std::fs::remove_file(site.path("key")).unwrap();
    assert_eq!(site.kapacitor(&["vet", "-pedantic", &site.path("in").display().to_string()]), "");
    site.save("in/routes/tree.yml", &tree.replace("receiver: r", "receiver: nobody"));
    assert!(site.kapacitor(&["vet", &site.path("in").display().to_string()]).contains("\"nobody\""));
    assert!(!site.try_kapacitor(&["vet", &site.path("in/routes/tree.yml").display().to_string()]).success);
    let exposed =
        site.save("handlers/h.yaml", "{topic: t, id: h, kind: slack, secrets: {channel: {env: HOME}}}");
    assert!(site.try_kapacitor(&["apply", "-f", &exposed]).stderr.contains("channel is not a secret option"));
}

#[test]
fn test_and_run_take_the_file_of_a_task_with_its_table() {
    let site = Site::new();
    site.save("tables/thresholds.csv", TABLE);
    let task = r#"{template-id: threshold, dbrps: [{db: db, rp: rp}], vars: {measurement: {type: string, value: cpu},
        value: {type: lambda, value: '"v"'}, warn: {type: float, value: 1}, crit: {type: float, value: 2},
        row: {type: string, value: cpu}, pending: {type: duration, value: 0s}}}"#;
    let task = site.save("tasks/busy.yaml", task);
    let points = "cpu,host=db1 v=90 1\ncpu,host=web v=90 1\n";
    let printed = site.kapacitor(&["run", &task, &site.save("points.lp", points)]);
    assert!(
        printed.ends_with("WARNING busy host=web is 90 (warning at 80)\n") && printed.lines().count() == 1,
        "{printed}"
    );

    let test = "script: busy.yaml\ntests: [{name: n, input: 'cpu,host=db1 v=93 1s', expect: {events: [{level: WARNING}]}}]\n";
    site.kapacitor(&["test", &site.save("tasks/busy_test.yaml", test)]);
}
