//! The library's sets through the real binaries: installing them again, retiring a host, and the real node exporter.

use crate::support::{Server, Site, free_port, start, until};
use serde_json::{Value, json};

fn alerts(server: &Server) -> Vec<String> {
    let list: Value = server.request("GET", "/kapacitor/v1/alerts", "").body.parse().unwrap_or_default();
    let ids =
        list["alerts"].as_array().into_iter().flatten().map(|alert| alert["id"].as_str().unwrap().to_owned());
    let mut ids: Vec<String> = ids.collect();
    ids.sort();
    ids
}

fn task(server: &Server, id: &str) -> Value {
    server.request("GET", &format!("/kapacitor/v1/tasks/{id}?diagnose=true"), "").body.parse().unwrap()
}

fn set_var(site: &Site, server: &Server, id: &str, name: &str, var: Value) {
    let mut vars = task(server, id)["vars"].take();
    vars[name] = var;
    let changed =
        server.request("PATCH", &format!("/kapacitor/v1/tasks/{id}"), &json!({ "vars": vars }).to_string());
    assert_eq!(changed.status, 200, "{}", changed.body);
    site.kapacitor(&["reload", id]);
}

#[test]
fn installing_over_the_released_tasks_keeps_overrides_and_firing_alerts() {
    let site = Site::new();
    let server = site.start();
    let script = "var measurement string\nvar value lambda\nvar warn float\nvar crit float\nvar pending = 5m\nvar row = ''\n\
        var groups = ['host']\nvar filter = lambda: TRUE\nvar topic = 'alerts'\n\
        stream|from().measurement(measurement).where(filter).groupBy(groups)|eval(value).as('value')\
        |alert().id('{{ .TaskName }} {{ .Group }}').warn(lambda: \"value\" > warn).for(pending).stateChangesOnly().topic(topic)";
    site.kapacitor(&["define-template", "threshold", "-tick", &site.save("threshold.tick", script)]);
    let released = r#"{template-id: threshold, dbrps: [{db: hosts, rp: rp}], vars: {
        measurement: {type: string, value: disk}, value: {type: lambda, value: '"used_percent"'},
        warn: {type: float, value: 70.0}, crit: {type: float, value: 95.0},
        filter: {type: lambda, value: '(!isPresent("mode") OR "mode" != ''ro'')'},
        groups: {type: list, value: [{type: string, value: host}, {type: string, value: path}]}}}"#;
    site.kapacitor(&["apply", "-f", &site.save("tasks/telegraf-disk.yaml", released)]);
    let log = site.path("alerts.log");
    let handler = json!({"topic": "alerts", "id": "log", "kind": "log", "options": {"path": log}});
    site.kapacitor(&["define-topic-handler", &site.save("log.yaml", &handler.to_string())]);
    let write = |used: u32, times: std::ops::Range<u32>| {
        let lines = times
            .map(|minute| format!("disk,device=sda,host=a,path=/ used_percent={used} {}\n", 60 * minute));
        let lines = lines.map(|line| {
            format!("{line}{}", line.replace("device=sda,host=a,path=/", "fstype=tmpfs,host=a,path=/run"))
        });
        server.write("hosts", "rp", &lines.collect::<String>());
    };
    write(80, 1..8);
    until("the alert", || alerts(&server).len() == 2);

    let printed = site.kapacitor(&["library", "install", "telegraf"]);
    assert!(printed.contains("+template-id: disk_usage") && !printed.contains("/dev/null"), "{printed}");
    let installed = task(&server, "telegraf-disk");
    assert_eq!(
        (&installed["vars"]["warn"]["value"], &installed["vars"]["filter"]),
        (&json!(70), &Value::Null)
    );
    assert_eq!(installed["dbrps"][0]["db"], "hosts");
    assert_eq!(site.kapacitor(&["library", "install", "telegraf"]), "nothing to change\n");
    write(80, 8..20);
    write(40, 20..21);
    let events = until("the recovery", || Some(crate::support::lines(&log)).filter(|lines| lines.len() >= 4));
    let messages: Vec<Value> =
        events.iter().map(|line| line.parse::<Value>().unwrap()["message"].take()).collect();
    assert_eq!(
        messages[2..],
        [
            "/run on a is not a disk, and is no longer watched",
            "/ on a is back to 40 % full (warning at 70 %)"
        ]
    );
}

#[test]
fn a_retired_host_is_forgotten_through_any_member_and_others_stay_watched() {
    let sites = Site::cluster("", "");
    let servers =
        [0, 1, 2].map(|number| sites[number].start_in(&[("KAPACITOR_HOSTNAME", &format!("m{number}"))], &[]));
    until("the cluster", || sites[0].try_kapacitor(&["library", "install", "silent_host"]).success);
    let file =
        "{template-id: silent_host, dbrps: [{db: db, rp: rp}], vars: {period: {type: duration, value: 1s}}}";
    sites[0].kapacitor(&["apply", "-f", &sites[0].save("tasks/t.yaml", file)]);
    let write = |hosts: &[&str]| {
        let lines: String =
            hosts.iter().map(|host| format!("system,host={host},team=db uptime=1i\n")).collect();
        servers[1].write("db", "rp", &lines);
    };
    until("the alert of a task without any host", || alerts(&servers[0]) == ["t nil"]);
    write(&["old", "other"]);
    until("both hosts to be silent, and no placeholder", || {
        alerts(&servers[0]) == ["t host=old", "t host=other"]
    });

    let resolved = sites[2].kapacitor(&["resolve", "-forget", "-match", "host=old"]);
    assert_eq!(resolved, "resolved: CRITICAL t host=old\n");
    // A plain resolve forgets nothing. The count that fires this alert again would fire the other one too.
    sites[2].kapacitor(&["resolve", "-match", "team=db"]);
    until("the other host to fire again", || !alerts(&servers[2]).is_empty());
    assert_eq!(alerts(&servers[2]), ["t host=other"]);
    assert!(sites[1].try_kapacitor(&["resolve", "-forget", "-match", "host=unknown"]).success);
    assert!(!sites[1].try_kapacitor(&["resolve", "-forget", "unknown ID"]).success);

    write(&["old"]);
    until("the host to be watched again", || alerts(&servers[0]) == ["t host=old", "t host=other"]);
}

#[test]
fn the_node_exporter_set_works_on_the_real_exporter() {
    let site = Site::new();
    let target = format!("127.0.0.1:{}", free_port());
    let collectors = ["disable-defaults", "cpu", "meminfo", "filesystem", "filesystem.fs-types-exclude=^$"];
    let mut arguments: Vec<String> = collectors.iter().map(|name| format!("--collector.{name}")).collect();
    arguments.push(format!("--web.listen-address={target}"));

    let Some(exporter) = start("prometheus-node-exporter", "prometheus-node-exporter", &arguments) else {
        return;
    };
    site.configure(&format!(
        "[[scraper]]\nenabled = true\nname = 'n'\ndb = 'prometheus'\nrp = 'autogen'\nscrape-interval = '1s'\n\
         scrape-timeout = '1s'\ndiscoverer-service = 'static-discovery'\ndiscoverer-id = 's'\n\
         [[static-discovery]]\nenabled = true\nid = 's'\ntargets = ['{target}']\n"
    ));

    let server = site.start();
    site.kapacitor(&["library", "install", "node-exporter"]);
    let log =
        json!({"topic": "alerts", "id": "log", "kind": "log", "options": {"path": site.path("alerts.log")}});
    site.kapacitor(&["define-topic-handler", &site.save("log.yaml", &log.to_string())]);

    for row in ["cpu", "memory", "disk"] {
        site.kapacitor(&["table", "set", "thresholds", row, "warn=-1000"]);
    }

    // The root of a container is an overlay.
    set_var(&site, &server, "node-disk", "ignored_types", json!({"type": "regex", "value": "^$"}));
    let tasks = ["node-cpu", "node-disk", "node-memory", "target-down"];
    for id in tasks {
        set_var(&site, &server, id, "pending", json!({"type": "duration", "value": "0s"}));
    }

    let has_message =
        |part: &str| std::fs::read_to_string(site.path("alerts.log")).unwrap_or_default().contains(part);
    for part in ["CPU usage on", "Memory usage on", "\"/ on"] {
        until(part, || has_message(&format!("{part} {target} is ")));
    }

    for id in ["node-cpu", "node-disk", "node-disk-forecast", "node-inodes", "node-memory"] {
        let shown = task(&server, id);
        let problems = [&shown["error"], &shown["warnings"], &shown["node-errors"]];
        assert!(
            problems.iter().all(|problem| [json!(null), json!(""), json!([]), json!({})].contains(problem)),
            "{id}: {problems:?}"
        );
    }

    drop(exporter);
    until("the dead target", || has_message(&format!("{target} cannot be scraped")));
}

#[test]
fn forgetting_a_host_spares_the_others_of_a_wider_group() {
    let site = Site::new();
    let server = site.start();
    let script = "dbrp \"db\".\"rp\"\nvar data = stream|from().groupBy('dc', 'host')\ndata|httpOut('hosts')\n\
                  data|groupBy('dc')|alert().crit(lambda: TRUE).topic('t')";
    site.kapacitor(&["apply", "-f", &site.save("tasks/t.tick", script)]);
    server.write("db", "rp", "m,dc=eu,host=other v=1 1\nm,dc=eu,host=old v=1 2\n");
    until("the alert", || {
        server.request("GET", "/kapacitor/v1/alerts?match=host%3Dold", "").body.contains("m:dc=eu")
    });

    let retired = server.request(
        "POST",
        "/kapacitor/v1/alerts/resolve",
        r#"{"matchers": ["host=old"], "forget": true}"#,
    );
    assert!(retired.body.contains("m:dc=eu"), "{}", retired.body);

    until("the host to be forgotten", || !server.endpoint("t", "hosts").contains("old"));
    assert!(server.endpoint("t", "hosts").contains("other"));
}

#[test]
fn the_released_cpu_task_is_replaced_unless_it_has_its_own_grouping() {
    let site = Site::new();
    let server = site.start();
    site.kapacitor(&["library", "install", "metric_sum"]);
    let released = r#"{template-id: metric_sum, dbrps: [{db: prometheus, rp: autogen}], vars: {
        measurement: {type: string, value: node_cpu_seconds_total}, cumulative: {type: bool, value: true},
        filter: {type: lambda, value: '"mode" == ''idle'''},
        value: {type: lambda, value: '100.0 * (1.0 - "sum" / float("count"))'},
        warn: {type: float, value: 70.0}, crit: {type: float, value: 98.0},
        groups: {type: list, value: [{type: string, value: TAG}]}}}"#;

    for (tag, template) in [("machine", "metric_sum"), ("instance", "node_cpu")] {
        site.kapacitor(&["apply", "-f", &site.save("tasks/node-cpu.yaml", &released.replace("TAG", tag))]);
        site.kapacitor(&["library", "install", "node-exporter"]);
        assert_eq!(task(&server, "node-cpu")["template-id"], template);
    }

    let vars = &task(&server, "node-cpu")["vars"];
    assert_eq!((&vars["warn"]["value"], &vars["filter"]), (&json!(70), &Value::Null));
}
