//! The real server and client. The expected events were recorded from Kapacitor 1.5.7 (`cases/`).

use crate::support::{Server, Site, case, lines, until};
use std::collections::BTreeMap;
use std::path::Path;

/// The scripts of Kapacitor's getting-started guide, and one with a window and a mean, each with its
/// endpoint.
const CASES: [(&str, Option<&str>); 4] =
    [("cpu_alert", None), ("cpu_sigma", None), ("cpu_mean", Some("mean")), ("cpu_percentile", Some("sigma"))];

/// The events of a file, each once, by event id and in order. Across groups the order is free.
fn events(lines: &[String]) -> BTreeMap<String, Vec<String>> {
    let mut events: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for line in lines {
        let event: serde_json::Value =
            serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}"));
        let of_id = events.entry(event["id"].as_str().expect("an id").to_owned()).or_default();
        if !of_id.contains(line) {
            of_id.push(line.clone());
        }
    }
    events
}

fn define(site: &Site) {
    for (name, _) in CASES {
        let id = format!("e2e_{name}");
        let (tick, _) = site.script(name);
        site.kapacitor(&["define", &id, "-tick", &tick.display().to_string()]);
        site.kapacitor(&["enable", &id]);
    }
}

fn bodies() -> Vec<String> {
    let points: Vec<String> = case("cpu.lines").lines().map(|line| format!("{line}\n")).collect();
    points.chunks(9).map(<[String]>::concat).collect()
}

fn compare(site: &Site, server: &Server) {
    for (name, endpoint) in CASES {
        let recorded: Vec<String> = case(&format!("{name}.alerts")).lines().map(str::to_owned).collect();
        let expected = events(&recorded);
        let file = site.path(&format!("{name}.alerts"));
        until(&format!("the alerts of {name}"), || {
            events(&lines(&file)).values().flatten().count() >= recorded.len()
        });
        assert_eq!(events(&lines(&file)), expected, "{name}");

        if let Some(endpoint) = endpoint {
            let shown = server.endpoint(&format!("e2e_{name}"), endpoint);
            assert_eq!(shown.trim_end(), case(&format!("{name}.{endpoint}")).trim_end(), "{name}");
        }
    }
}

#[test]
fn the_guides_examples_produce_kapacitors_events() {
    let site = Site::new();
    let server = site.start();
    define(&site);
    for body in bodies() {
        server.write("telegraf", "autogen", &body);
    }

    compare(&site, &server);
    for (name, _) in CASES {
        let recorded = case(&format!("{name}.alerts")).lines().count();
        assert_eq!(
            lines(&site.path(&format!("{name}.alerts"))).len(),
            recorded,
            "no alert is delivered twice"
        );
    }
    server.terminate();
}

#[test]
fn killing_the_server_changes_nothing() {
    let site = Site::new();
    site.configure("[farad]\ncheckpoint-interval = \"1s\"\n");
    let mut server = site.start();
    define(&site);

    for (at, body) in bodies().iter().enumerate() {
        if at % 6 == 5 {
            server.kill();
            server = site.start();
        }
        server.write("telegraf", "autogen", body);
    }

    compare(&site, &server);
    server.terminate();
}

#[test]
fn the_client_sees_and_changes_tasks() {
    let site = Site::new();
    let server = site.start();
    let (tick, alerts) = site.script("cpu_mean");
    let tick = tick.display().to_string();
    assert_eq!(site.kapacitor(&["define", "cpu", "-tick", &tick]), "");
    let list = site.kapacitor(&["list", "tasks"]);
    assert_eq!(
        list,
        "ID  Type      Status    Executing Databases and Retention Policies\ncpu stream    disabled  false     [\"telegraf\".\"autogen\"]\n"
    );
    server.write("telegraf", "autogen", "cpu,host=a usage_idle=1 1\n");
    site.kapacitor(&["enable", "cpu"]);
    server.write(
        "telegraf",
        "autogen",
        &(0..7).map(|at| format!("cpu,host=a usage_idle=50 {}\n", at * 20)).collect::<String>(),
    );
    assert!(server.endpoint("cpu", "mean").contains("[\"1970-01-01T00:01:50Z\",50]"));
    until("the alert", || lines(&alerts).len() == 1);
    let shown = site.kapacitor(&["show", "cpu"]);
    for part in [
        "ID: cpu\n",
        "Status: enabled\n",
        "Executing: true\n",
        "digraph cpu {",
        "from1 -> window2 [processed=\"7\"]",
        "alerts_triggered=\"1\"",
    ] {
        assert!(shown.contains(part), "{part:?} is missing:\n{shown}");
    }
    site.kapacitor(&["disable", "cpu"]);
    assert_eq!(server.request("GET", "/kapacitor/v1/tasks/cpu/mean", "").status, 404);
    site.kapacitor(&["delete", "tasks", "cpu"]);
    assert!(!site.try_kapacitor(&["show", "cpu"]).success);

    let wrong = site.path("wrong.tick");
    std::fs::write(&wrong, "dbrp \"a\".\"b\"\nstream\n    |frm()\n").expect("written");
    let refused = site.try_kapacitor(&["define", "wrong", "-tick", &wrong.display().to_string()]);
    assert!(!refused.success && refused.stderr.contains("no method or property \"frm\""), "{refused:?}");
    server.terminate();
}

#[test]
fn stopping_delivers_what_was_written_just_before() {
    let site = Site::new();
    for round in 1..=3 {
        let server = site.start();
        if round == 1 {
            let (tick, _) = site.script("cpu_alert");
            site.kapacitor(&["define", "cpu", "-tick", &tick.display().to_string()]);
            site.kapacitor(&["enable", "cpu"]);
        }
        server.write("telegraf", "autogen", "cpu usage_idle=1 1\ncpu usage_idle=2 2\n");
        server.terminate();
        assert_eq!(lines(&site.path("cpu_alert.alerts")).len(), 2 * round);
    }

    assert!(site.log().contains("msg=stopped"), "{}", site.log());
}

#[test]
fn a_second_server_reports_the_conflict() {
    let site = Site::new();
    let server = site.start();

    // The same port.
    let refused = site.fails(&["run"], &[]);
    assert!(!refused.success, "{refused:?}");
    assert!(refused.stderr.contains(&format!("127.0.0.1:{}", site.port())), "{}", refused.stderr);
    assert!(refused.stderr.contains("in use"), "{}", refused.stderr);

    // Another port, the same data.
    let free = format!("127.0.0.1:{}", test_support::free_port());
    let refused = site.fails(&["run"], &[("KAPACITOR_HTTP_BIND_ADDRESS", &free)]);
    assert!(!refused.success, "{refused:?}");

    let holder = format!("is in use by process {}", server.pid());
    assert!(
        refused.stderr.contains(&holder) && refused.stderr.contains("stop that process"),
        "{}",
        refused.stderr
    );

    assert_eq!(server.request("GET", "/kapacitor/v1/ping", "").status, 204, "the first one does not mind");
    server.terminate();
    site.start().terminate();
}

#[test]
fn a_server_waits_for_the_port_and_the_data_of_one_that_is_being_killed() {
    let site = Site::new();
    for port in [site.port(), test_support::free_port()] {
        let previous = site.start();
        let mut command = site.command(&["run"]);
        command.env("KAPACITOR_HTTP_BIND_ADDRESS", format!("127.0.0.1:{port}"));

        let mut next = command.stderr(std::process::Stdio::piped()).spawn().expect("kapacitord starts");
        let log = std::io::BufReader::new(next.stderr.take().expect("a pipe"));
        let mut log = std::io::BufRead::lines(log).map_while(Result::ok);
        let has_waited = log.any(|line| line.contains("waiting for the previous server"));
        previous.kill();

        let has_started = log.any(|line| line.contains("msg=listening"));
        next.kill().expect("it is ours");
        next.wait().expect("it ends");
        assert!(has_waited && has_started, "port {port}: {has_waited}, {has_started}");
    }
}

#[test]
fn configuration_errors_are_reported() {
    let site = Site::new();
    type Case<'a> = (&'a str, &'a [&'a str], &'a [(&'a str, &'a str)], &'a [&'a str]);

    let cases: [Case<'_>; 11] = [
        ("[htp]\n", &["run"], &[], &["htp"]),
        ("[cluster]\nwithout-majority = \"sometimes\"\n", &["run"], &[], &["without-majority", "sometimes"]),
        ("[http\n", &["run"], &[], &["kapacitor.conf"]),
        ("", &["run"], &[("KAPACITOR_HTTP_BIND_ADDRESS", "nowhere")], &["http.bind-address", "nowhere"]),
        ("", &["run"], &[("KAPACITOR_DATA_DIR", "/proc/nowhere")], &["/proc/nowhere"]),
        ("", &["run", "-log-level", "loud"], &[], &["loud"]),
        ("", &["run", "-log-file", "/dev/null/x.log"], &[], &["cannot open the log file /dev/null/x.log"]),
        ("", &["run", "-no-such-flag"], &[], &["no-such-flag"]),
        ("", &["downgrade"], &[], &["start Kapacitor with its old data directory"]),
        ("", &["run", "-cpuprofile", "/nowhere/x"], &[], &["cannot write the profile /nowhere/x"]),
        (
            "[auth]\nenabled = true\nmeta-addr = \"m:1\"\nmeta-use-tls = true\nmeta-ca = \"/nowhere.pem\"\n",
            &["run"],
            &[],
            &["meta node of [auth]", "/nowhere.pem"],
        ),
    ];

    for (more, arguments, environment, messages) in cases {
        site.configure(more);
        let refused = site.fails(arguments, environment);
        assert!(!refused.success, "{more:?} {arguments:?} {environment:?}");
        for text in messages {
            assert!(refused.stderr.contains(text), "{text:?} is missing in {:?}", refused.stderr);
        }
    }

    site.configure("");
    let refused = site.fails(&["nonsense"], &[]);
    assert!(!refused.success && refused.stderr.contains("unknown command \"nonsense\""), "{refused:?}");

    let printed = site.fails(&["config"], &[]);
    assert!(
        printed.success && printed.stdout.contains(&format!("bind-address = \"127.0.0.1:{}\"", site.port())),
        "{printed:?}"
    );
}

#[test]
fn profiles_are_written_when_the_server_stops() {
    let site = Site::new();
    let file = site.path("cpu.pprof");
    let server = site.start_with(&["-cpuprofile", &file.display().to_string(), "-memprofile", "mem"]);
    assert!(site.log().contains("-memprofile has no effect"), "{}", site.log());
    let other = server.request("GET", "/kapacitor/v1/debug/pprof/profile?seconds=1", "");
    assert_eq!(other.status, 503, "{}", other.body);
    server.terminate();
    let profile = std::fs::read(&file).expect("a profile");
    assert!(profile.starts_with(&[0x1f, 0x8b]), "{} bytes", profile.len());
}

#[test]
fn a_task_is_watched_until_the_server_stops() {
    let site = Site::new();
    let server = site.start_in(&[("KAPACITOR_LOGGING_LEVEL", "INFO")], &[]);
    let tick = site.path("log.tick");
    std::fs::write(
        &tick,
        "stream|from().measurement('m')|log().level('DEBUG')|log()|alert().crit(lambda: TRUE).topic('t')",
    )
    .expect("written");

    let tick = tick.display().to_string();
    site.kapacitor(&["define", "logged", "-type", "stream", "-dbrp", "telegraf.autogen", "-tick", &tick]);
    site.kapacitor(&["enable", "logged"]);

    let seen = std::thread::scope(|scope| {
        let watch = scope.spawn(|| site.kapacitor(&["watch", "logged", "lvl=debug"]));
        until("the log to be followed", || site.log().contains("/logs?"));
        server.write("telegraf", "autogen", "m v=1 1\n");
        let topic = "/kapacitor/v1/alerts/topics/t";
        until("the point to pass both nodes", || site.log().contains("node=log3"));
        until("the alert", || server.request("GET", topic, "").body.contains("CRITICAL"));
        server.terminate();
        watch.join().expect("it ends with the server")
    });
    assert_eq!(seen.lines().count(), 2, "{seen}");

    for (message, node) in [("point", "log2"), ("\"alert triggered\"", "alert4")] {
        let line =
            format!(" lvl=debug msg={message} service=kapacitor task_master=main task=logged node={node} ");
        assert!(seen.contains(&line), "{seen}");
    }

    // The address of the request has the level, too.
    assert!(!site.log().contains(" lvl=debug"));
}

#[test]
fn programs_do_not_see_the_settings_of_the_server() {
    let site = Site::new();
    let given = [
        ("KAPACITOR_CLUSTER_SHARED_SECRET", "hidden"),
        ("KAPACITOR_SMTP_PASSWORD", "hidden"),
        ("KAPACITOR_URL", "http://client:9092"),
        ("TOKEN_OF_THE_SCRIPT", "kept"),
    ];
    let server = site.start_in(&given, &[]);

    let tick = site.path("exec.tick");
    let dump = site.path("environment");
    let script = format!(
        "stream|from().measurement('cpu')|alert().crit(lambda: TRUE).exec('/bin/sh', '-c', '/usr/bin/env > {}')",
        dump.display()
    );
    std::fs::write(&tick, script).expect("written");

    let tick = tick.display().to_string();
    site.kapacitor(&["define", "exec", "-type", "stream", "-dbrp", "telegraf.autogen", "-tick", &tick]);
    site.kapacitor(&["enable", "exec"]);
    server.write("telegraf", "autogen", "cpu usage_idle=1 1\n");
    until("the program to run", || {
        lines(&dump).iter().any(|line| line.starts_with("FARAD_IDEMPOTENCY_KEY="))
    });

    let mut seen = lines(&dump);
    seen.retain(|line| line.starts_with("KAPACITOR_") || line.starts_with("TOKEN_"));
    seen.sort_unstable();
    assert_eq!(seen, ["KAPACITOR_URL=http://client:9092", "TOKEN_OF_THE_SCRIPT=kept"]);
    server.terminate();
}

#[test]
fn sideload_can_be_disabled() {
    let site = Site::new();
    let server = site.start_with(&["-disable-handlers", "sideload"]);
    let tick = site.path("sideload.tick");
    std::fs::write(&tick, "stream|from()|sideload().source('file:///etc').field('x', 1)|httpOut('x')")
        .expect("written");

    let tick = tick.display().to_string();
    site.kapacitor(&["define", "side", "-type", "stream", "-dbrp", "telegraf.autogen", "-tick", &tick]);
    let refused = site.try_kapacitor(&["enable", "side"]);
    assert!(!refused.success && refused.stderr.contains("'sideload' is disabled"), "{refused:?}");
    server.terminate();
}

#[test]
fn handlers_can_be_disabled() {
    let site = Site::new();
    let server = site.start_with(&["-disable-handlers", "exec,log"]);
    let (tick, _) = site.script("cpu_alert");
    site.kapacitor(&["define", "cpu", "-tick", &tick.display().to_string()]);
    let refused = site.try_kapacitor(&["enable", "cpu"]);
    assert!(!refused.success && refused.stderr.contains("disabled"), "{refused:?}");
    server.terminate();

    // A task that was defined before the handler was disabled continues without it.
    let server = site.start();
    assert_eq!(site.kapacitor(&["enable", "cpu"]), "");
    server.write("telegraf", "autogen", "cpu usage_idle=1 1\n");
    server.terminate();
    let alert_count = |site: &Site| lines(Path::new(&site.path("cpu_alert.alerts"))).len();
    assert_eq!(alert_count(&site), 1);
    let server = site.start_with(&["-disable-handlers", "log"]);
    server.write("telegraf", "autogen", "cpu usage_idle=2 2\n");
    server.terminate();
    assert_eq!(alert_count(&site), 1);
    let server = site.start();
    server.write("telegraf", "autogen", "cpu usage_idle=3 3\n");
    server.terminate();
    assert_eq!(alert_count(&site), 2);
}
