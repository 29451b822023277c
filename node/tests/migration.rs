//! Configuration files, templates and data as people bring them from Kapacitor.

use crate::support::{Server, Site, until};
use serde_json::{Value, json};
use std::fs;
use test_support::http;
use test_support::kapacitor_db::{self, Item, template, value};

fn post(server: &Server, path: &str, body: Value) -> (u16, String) {
    let response = server.request("POST", &format!("/kapacitor/v1/{path}"), &body.to_string());
    (response.status, response.body)
}

fn get(server: &Server, path: &str) -> Value {
    let response = server.request("GET", &format!("/kapacitor/v1/{path}"), "");
    serde_json::from_str(&response.body).unwrap_or_else(|_| panic!("{path}: {}", response.body))
}

fn define(server: &Server, id: &str, status: &str, script: &str) -> (u16, String) {
    let dbrps = json!([{"db": "db", "rp": "rp"}]);
    post(server, "tasks", json!({"id": id, "status": status, "dbrps": dbrps, "script": script}))
}

/// Sections that name files that do not exist, or lack a value, with what the error says when they are enabled.
const UNUSABLE: [(&str, &str); 7] = [
    ("[auth]\nmeta-addr = '127.0.0.1:1'\nmeta-ca = '/nowhere/ca.pem'", "meta node of [auth]"),
    ("[[influxdb]]\nurls = ['https://127.0.0.1:1']\nssl-cert = '/nowhere/cert.pem'", "influxdb[0].ssl-cert"),
    ("[opentsdb]\ntls-enabled = true\ncertificate = '/nowhere/cert.pem'", "/nowhere/cert.pem"),
    ("[collectd]\ntypesdb = '/nowhere/types.db'", "collectd.typesdb"),
    ("[[graphite]]\ntemplates = ['a b c d e']", "graphite[0]"),
    ("[[scraper]]\nname = 's'\ndb = 'd'\nrp = 'r'\ndiscoverer-service = 'dns'", "scraper \"s\""),
    (
        "[rpc]\ntls-enabled = true\nssl-ca = '/nowhere/ca.pem'\nssl-cert = '/nowhere/c.pem'\nssl-key = '/nowhere/k.pem'
         [cluster]\nshared-secret = '1f6a0c4e9b7d23581f6a0c4e9b7d2358'",
        "/nowhere/",
    ),
];

#[test]
fn disabled_sections_are_not_acted_on() {
    let site = Site::new();
    let sections = UNUSABLE.map(|(section, _)| format!("{section}\nenabled = false\n")).concat();
    let log = site.path("new/directory/kapacitor.log");
    site.configure(&format!("{sections}[logging]\nfile = {log:?}\n"));
    let printed = site.fails(&["config"], &[]);
    assert!(printed.success, "{printed:?}");
    site.start().terminate();
    assert!(fs::read_to_string(log).unwrap().contains("the section is disabled"));
}

#[test]
fn the_config_command_reports_a_file_that_would_not_start() {
    let site = Site::new();
    let sections = UNUSABLE.map(|(section, error)| (format!("{section}\nenabled = true"), error));
    let others = [
        ("https-enabled = true\nhttps-certificate = '/nowhere/cert.pem'", "/nowhere/cert.pem"),
        ("[[httppost]]\nalert-template-file = '/nowhere/template'", "/nowhere/template"),
        ("[cluster]\nshards = 2000", "cluster.shards"),
        ("[logging]\nfile = '/dev/null/kapacitor.log'", "/dev/null is not a directory"),
    ];

    for (more, error) in sections.into_iter().chain(others.map(|(more, error)| (more.to_owned(), error))) {
        site.configure(&more);
        let refused = site.fails(&["config", "-strict"], &[]);
        assert!(!refused.success && refused.stderr.contains(error), "{more}: {refused:?}");

        // The InfluxDB section also lacks its key.
        let only_lacks_a_file = more.contains("/nowhere/") && !more.contains("[[influxdb]]");
        let printed = site.fails(&["config"], &[]);
        assert!(
            printed.success == only_lacks_a_file && printed.stderr.contains(error),
            "{more}: {printed:?}"
        );
        assert!(!printed.success || printed.stdout.contains("/nowhere/"), "{more}: {printed:?}");
    }
}

const SSL: &str = "ssl-ca ssl-cert ssl-key";

/// Sections with the keys whose files are read at startup. `SCRAPER` begins a scraper that uses the section.
const READ_AT_STARTUP: [(&str, &str); 14] = [
    ("https-enabled = true", "https-certificate https-private-key"),
    ("[auth]\nenabled = true\nmeta-addr = '127.0.0.1:1'", "meta-ca meta-cert meta-key"),
    ("[auth]\noidc-issuer = 'https://127.0.0.1:1'\noidc-client-id = 'c'", "oidc-ca"),
    (
        "[cluster]\nenabled = true\nshared-secret = '1f6a0c4e9b7d23581f6a0c4e9b7d2358'\n[rpc]\ntls-enabled = true",
        SSL,
    ),
    ("[[influxdb]]\nenabled = true\nurls = ['https://127.0.0.1:1']", SSL),
    ("[[httppost]]", "alert-template-file row-template-file"),
    ("[[swarm]]\nenabled = true\nid = 'd'\nservers = ['https://127.0.0.1:1']", SSL),
    ("[opentsdb]\nenabled = true\ntls-enabled = true", "certificate"),
    ("[collectd]\nenabled = true\nsecurity-level = 'sign'", "typesdb auth-file"),
    ("[[dns]]\nid = 'd'\nSCRAPER'dns'", SSL),
    ("SCRAPER'consul'\n[[consul]]\nenabled = true\nid = 'd'", SSL),
    ("SCRAPER'marathon'\n[[marathon]]\nenabled = true\nid = 'd'\nservers = ['https://127.0.0.1:1']", SSL),
    ("SCRAPER'triton'\n[[triton]]\nenabled = true\nid = 'd'\nendpoint = 'e'\ndns-suffix = 's'", SSL),
    (
        "SCRAPER'kubernetes'\n[[kubernetes]]\nenabled = true\nid = 'd'\napi-servers = ['https://127.0.0.1:1']",
        "ca-path",
    ),
];

/// Sections with the keys whose files are not read until they are needed.
const READ_LATER: [(&str, &str); 8] = [
    ("[[dns]]\nid = 'd'\nSCRAPER'dns'", "bearer-token-file"),
    ("[[kubernetes]]\nenabled = true\nid = 'd'\napi-servers = ['https://127.0.0.1:1']", "ca-path"),
    ("[collectd]\nenabled = true\ntypesdb = 'valid.pem'", "auth-file"),
    ("[[kafka]]\nenabled = true\nid = 'd'\nbrokers = ['127.0.0.1:1']\nuse-ssl = true", SSL),
    ("[[mqtt]]\nenabled = true\nname = 'd'\nurl = 'ssl://127.0.0.1:1'", SSL),
    ("[[slack]]\nenabled = true\nurl = 'https://127.0.0.1:1'", SSL),
    ("[[discord]]\nenabled = true\nurl = 'https://127.0.0.1:1'", SSL),
    ("[alertmanager]\nenabled = true\nurl = 'https://127.0.0.1:1'", "ssl-ca"),
];

/// Returns a configuration for each key. That key names `path`, and the other keys of its section name `valid.pem`.
fn configurations_naming(site: &Site, path: &str, sections: &[(&str, &str)]) -> Vec<String> {
    let scraper = "[[scraper]]\nenabled = true\nname = 's'\ndb = 'd'\nrp = 'r'\ndiscoverer-id = 'd'\ndiscoverer-service = ";

    let mut configurations = Vec::new();
    for (section, keys) in sections {
        for tested in keys.split(' ') {
            let mut lines = vec![section.replace("SCRAPER", scraper)];
            for key in keys.split(' ') {
                let file = site.path(if key == tested { path } else { "valid.pem" });
                lines.push(format!("{key} = {file:?}"));
            }
            configurations.push(lines.join("\n"));
        }
    }
    configurations
}

#[test]
fn the_config_command_tolerates_only_unavailable_files() {
    let site = Site::new();
    let issued = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let pem = [issued.cert.pem(), issued.signing_key.serialize_pem()].concat();
    fs::write(site.path("valid.pem"), pem).unwrap();

    for (path, cause, is_tolerated) in
        [("missing.pem", "No such file or directory", true), ("valid.pem/below", "Not a directory", false)]
    {
        for more in configurations_naming(&site, path, &READ_AT_STARTUP) {
            site.configure(&more);
            for (arguments, succeeds) in [(&["config"][..], is_tolerated), (&["config", "-strict"], false)] {
                let ran = site.fails(arguments, &[]);
                assert_eq!(ran.success, succeeds, "{arguments:?} {more}: {}", ran.stderr);
                assert!(ran.stderr.contains(path) && ran.stderr.contains(cause), "{more}: {}", ran.stderr);
            }
        }
    }

    for more in configurations_naming(&site, "missing.pem", &READ_LATER) {
        site.configure(&more);
        let ran = site.fails(&["config", "-strict"], &[]);
        assert!(ran.success, "{more}: {}", ran.stderr);
    }

    // The words of an error do not decide its kind.
    site.configure("[[httppost]]\nalert-template-file = '/dev/null/permission denied'");
    let ran = site.fails(&["config"], &[]);
    assert!(!ran.success && ran.stderr.contains("Not a directory"), "{}", ran.stderr);
}

#[test]
fn a_template_leaves_the_checks_of_its_variables_to_its_tasks() {
    let site = Site::new();
    site.configure("[[influxdb]]\nenabled = false");
    let server = site.start();
    let query = "batch|query('SELECT v FROM db.rp.m').period(1m)";
    let scripts = [
        format!("var e duration\n{query}.every(e)"),
        format!("var c string\n{query}.cron(c)"),
        format!("var g duration\nvar twice = 2 * g\n{query}.every(1m).groupBy(time(twice), 'host')"),
        format!("var f string\n{query}.every(1m).fill(f)"),
        format!("var f duration\n{query}.every(1m)|influxDBOut().database('d').flushInterval(f)"),
        "var q string\nbatch|query(q).period(1m).every(1m)".to_owned(),
        "var m string\nbatch|query('SELECT v FROM db.rp.' + m).period(1m).every(1m)".to_owned(),
        "var e duration\nbatch|queryFlux('from(bucket: \"b\")').every(e)".to_owned(),
        "var n int\nstream|from()|window().periodCount(10).everyCount(n)".to_owned(),
    ];
    for (number, script) in scripts.iter().enumerate() {
        let (status, body) =
            post(&server, "templates", json!({"id": format!("t{number}"), "script": script}));
        assert!(status < 300, "{script}: {body}");
    }
    let (status, body) =
        post(&server, "templates", json!({"script": "var n int\nbatch|query('SELEC').every(1m)"}));
    assert!(status == 400 && body.contains("failed to parse InfluxQL query"), "{body}");
    let vars = json!({"g": {"type": "duration", "value": 0}});
    let task = json!({"template-id": "t2", "dbrps": [{"db": "db", "rp": "rp"}], "vars": vars});
    let (status, body) = post(&server, "tasks", task);
    assert!(status == 400 && body.contains("the interval of time() must be positive"), "{body}");

    let (status, body) = define(&server, "unscheduled", "disabled", query);
    assert!(status < 300, "{body}");
    let refused = site.try_kapacitor(&["enable", "unscheduled"]);
    assert!(refused.stderr.contains("must define one of 'every' or 'cron'"), "{refused:?}");
    server.terminate();
}

#[test]
fn a_batch_template_without_defaults_is_loaded_and_imported() {
    let script = "var q string\nvar e duration\nbatch|query(q).period(e).every(e).groupBy(time(e))";
    let site = Site::new();
    let dir = site.path("load");
    let database = site.path("kapacitor.db");
    fs::create_dir_all(dir.join("templates")).unwrap();
    fs::write(dir.join("templates/loaded.tick"), script).unwrap();

    let stored = ("/templates/data/imported".to_owned(), value(template("imported", script)));
    let buckets = vec![("task_store".to_owned(), Item::Bucket(vec![stored]))];
    fs::write(&database, kapacitor_db::database(buckets, 2)).unwrap();
    site.configure(&format!("[load]\nenabled = true\ndir = {dir:?}\n"));

    let server = site.start();
    let (code, out) = crate::moving::kapacitorctl(&site, &["import", database.to_str().unwrap()]);
    assert_eq!(code, 0, "{out}");

    until("the load", || site.log().contains("loaded the load directory"));
    for id in ["loaded", "imported"] {
        assert_eq!(get(&server, &format!("templates/{id}"))["type"], "batch", "{id}");
    }
    server.terminate();
}

#[test]
fn tasks_keep_their_database_when_the_template_no_longer_names_it() {
    let site = Site::new();
    let server = site.start();
    let script = "stream|from()|httpOut('out')";
    let with_dbrp = json!({"id": "t", "script": format!("dbrp \"db\".\"rp\"\n{script}")});
    assert!(post(&server, "templates", with_dbrp).0 < 300);
    assert!(post(&server, "tasks", json!({"id": "a", "template-id": "t", "status": "enabled"})).0 < 300);

    let changed =
        server.request("PATCH", "/kapacitor/v1/templates/t", &json!({"script": script}).to_string());
    assert_eq!(changed.status, 200, "{}", changed.body);

    let task = get(&server, "tasks/a");
    assert_eq!((&task["dbrps"], &task["executing"]), (&json!([{"db": "db", "rp": "rp"}]), &json!(true)));
    server.terminate();
}

#[test]
fn a_point_counts_once_in_a_task_that_names_its_database_twice() {
    let site = Site::new();
    let server = site.start();
    let dbrp = json!({"db": "db", "rp": "rp"});
    let script = "stream|from()|stateCount(lambda: TRUE)|httpOut('out')";
    let task = json!({"id": "t", "status": "enabled", "dbrps": [dbrp, dbrp], "script": script});
    assert!(post(&server, "tasks", task).0 < 300);

    server.write("db", "rp", "m v=10 1\nm v=20 2");
    let last = || get(&server, "tasks/t/out")["series"][0]["values"][0].clone();
    until("the second point", || last()[2] == 20);
    assert_eq!(last()[1], 2);
    server.terminate();
}

#[test]
fn a_template_and_its_tasks_change_together_in_the_load_directory() {
    let site = Site::new();
    let dir = site.path("load");
    for kind in ["templates", "tasks"] {
        fs::create_dir_all(dir.join(kind)).unwrap();
    }

    site.configure(&format!("[load]\nenabled = true\ndir = {dir:?}\n"));
    // The variable changes its name, then its type. Finally a task goes that could not follow, and another comes.
    let versions = [
        ("a", "int", "1", "t u"),
        ("b", "int", "2", "t u"),
        ("b", "float", "3.5", "t u"),
        ("c", "int", "4", "t v"),
    ];

    let put = |(name, kind, value, tasks): (&str, &str, &str, &str)| {
        let script = format!(
            "dbrp \"db\".\"rp\"\nvar {name} {kind}\nstream|from()|eval(lambda: {name}).as('x')|httpOut('out')"
        );
        fs::write(dir.join("templates/template.tick"), script).unwrap();
        let _ = fs::remove_file(dir.join("tasks/u.yaml"));
        for task in tasks.split(' ') {
            let text = format!("template-id: template\nvars:\n  {name}: {{type: {kind}, value: {value}}}\n");
            fs::write(dir.join(format!("tasks/{task}.yaml")), text).unwrap();
        }
    };
    put(versions[0]);

    let server = site.start();
    for (loads, version) in (1..).zip(versions) {
        if loads > 1 {
            put(version);
            server.signal(libc::SIGHUP);
        }

        until("the load", || site.log().matches("loaded the load directory").count() == loads);
        assert!(!site.log().contains("cannot load a file"), "{}", site.log());

        server.write("db", "rp", &format!("m v=1 {loads}"));
        for task in version.3.split(' ') {
            let value =
                || get(&server, &format!("tasks/{task}/out"))["series"][0]["values"][0][1].to_string();
            until("the new value", || value() == version.2);
            assert_eq!(get(&server, &format!("tasks/{task}"))["vars"][version.0]["type"], version.1);
        }
    }
    server.terminate();
}

#[test]
fn a_task_that_fails_on_every_point_says_so_without_filling_the_log() {
    let site = Site::new();
    let server = site.start();
    let scripts = [
        ("eval", "eval2", "stream|from()|eval(lambda: \"load\" * 2.0).as('x')"),
        ("filter", "from1", "stream|from().where(lambda: \"load\" > 1.0)|httpOut('out')"),
    ];

    for (id, _, script) in scripts {
        assert!(define(&server, id, "enabled", script).0 < 300);
    }

    let writes = 50;
    for time in 0..writes {
        server.write("db", "rp", &format!("system uptime=1i {time}"));
    }

    for (id, node, _) in scripts {
        let task = || get(&server, &format!("tasks/{id}"));
        until("all errors", || task()["stats"]["node-stats"][node]["errors"] == writes);
        let task = task();
        let error = task["error"].as_str().unwrap();
        assert!(
            error.starts_with(&format!("{node} fails on all of its input: ")) && error.contains("missing"),
            "{error}"
        );
        assert_eq!(task["executing"], true);

        let lines = || site.log().matches(&format!("task={id} node={node} err=")).count();
        until("the log line", || lines() > 0);

        // Intervals double from 10 seconds, so ten lines would take most of an hour.
        assert!(lines() < 10, "{}", site.log());
    }

    server.write("db", "rp", "system load=2 100");
    for (id, ..) in scripts {
        until("the task to work", || get(&server, &format!("tasks/{id}"))["error"] == "");
    }
    server.terminate();
}

#[test]
fn group_by_counts_the_groups_that_it_makes_of_one_batch() {
    let site = Site::new();
    let server = site.start();
    let script = "stream|from()|window().periodCount(3).everyCount(3)|groupBy('h')|httpOut('out')";
    assert!(define(&server, "t", "enabled", script).0 < 300);
    server.write("db", "rp", "m,h=a v=1 1\nm,h=b v=1 2\nm,h=c v=1 3");
    until("three groups", || {
        get(&server, "tasks/t")["stats"]["node-stats"]["groupby3"]["working_cardinality"] == 3
    });
    server.terminate();
}

/// The nodes above an alert, its message, and the text that Slack gets. `LOAD` is a sideload node whose file has
/// `owner: <@U1>`. The points have the tags `owner=<@U2>` and `same=<@U1>`, and the field `note="<@U3>"`.
const MENTIONS: [(&str, &str, &str); 20] = [
    ("", "{{.ID}}", "<http://wiki|disk> &lt;@U2&gt;"),
    ("LOAD.tag('owner', '')", "{{.ID}}", "<http://wiki|disk> <@U1>"),
    ("LOAD.tag('owner', '')", "{{index .Tags `owner`}} {{.Tags.same}}", "<@U1> &lt;@U1&gt;"),
    ("LOAD.tag('owner', '')", "{{printf `%s: %s` .Tags.owner .Fields.note}}", "<@U1>: &lt;@U3&gt;"),
    (
        "LOAD.field('owner', '')",
        "{{with $o := .Fields.owner}}{{$o}}{{end}} {{.Tags.owner}}",
        "<@U1> &lt;@U2&gt;",
    ),
    ("LOAD.field('note', '<!here>')", "{{.Fields.note}}", "<!here>"),
    ("LOAD.tag('owner', '')|groupBy('owner')WINDOW|mean('v')", "{{.Tags.owner}}", "<@U1>"),
    ("|groupBy('owner')LOAD.tag('owner', '')WINDOW", "{{.Tags.owner}}", "<@U1>"),
    ("WINDOW LOAD.tag('owner', '')|last('v')", "{{.Tags.owner}}", "<@U1>"),
    ("|groupBy('owner')WINDOW LOAD.tag('owner', '')", "{{.Tags.owner}}", "&lt;@U2&gt;"),
    ("LOAD.order('{{slice .same 0 9}}').tag('owner', '')", "{{.Tags.owner}}", "&lt;@U2&gt;"),
    ("LOAD.order('{{.host}}.yml', 'all.yml').tag('owner', '')", "{{.Tags.owner}}", "<@U1>"),
    ("LOAD.field('owner', '')|eval(lambda: \"note\").as('owner')", "{{.Fields.owner}}", "&lt;@U3&gt;"),
    ("LOAD.field('owner', '')WINDOW|last('note').as('owner')", "{{.Fields.owner}}", "&lt;@U3&gt;"),
    ("LOAD.tag('owner', '')|where(lambda: \"v\" > 2)|union(stream|from())", "{{.Tags.owner}}", "&lt;@U2&gt;"),
    (
        "LOAD.field('owner', '')|alert().crit(lambda: TRUE).id('{{.Tags.owner}}').idField('owner')",
        "{{.Fields.owner}}",
        "&lt;@U2&gt;",
    ),
    (
        "|default().tag('owner', '<!here>').tag('cc', '<!here>')",
        "{{.Tags.owner}} {{.Tags.cc}}",
        "&lt;@U2&gt; <!here>",
    ),
    ("|eval(lambda: if(\"v\" > 0, '<!here>', \"note\")).as('cc')", "{{.Fields.cc}}", "<!here>"),
    ("|eval(lambda: if(\"v\" < 0, '<!here>', \"note\")).as('cc')", "{{.Fields.cc}}", "&lt;@U3&gt;"),
    (
        "LOAD.tag('muted', 'false').field('muted', 'true').tag('country', '')",
        "{{.Tags.muted}} {{.Fields.muted}} {{.Tags.country}}",
        "true true NO",
    ),
];

#[test]
fn scripts_and_sideload_files_can_mention_people_but_points_cannot() {
    let site = Site::new();
    let slack = http::Server::start(|_| http::Response::status(200));
    site.configure(&format!("[[slack]]\nenabled = true\ndefault = true\nurl = '{}'\n", slack.url()));
    fs::create_dir(site.path("owners")).unwrap();
    fs::write(site.path("owners/all.yml"), "owner: <@U1>\nmuted: yes\ncountry: NO\n").unwrap();

    let load = format!("|sideload().source('file://{}').order('all.yml')", site.path("owners").display());
    let server = site.start();
    for (number, (nodes, message, _)) in MENTIONS.iter().enumerate() {
        let nodes = nodes.replace("WINDOW", "|window().period(1s).every(1s)").replace("LOAD", &load);
        let script = format!(
            "stream|from(){nodes}|alert().crit(lambda: TRUE).stateChangesOnly()
                .id('<http://wiki|disk> {{{{.Tags.owner}}}}').message('{message}').slack().channel('c{number}')"
        );
        let (status, body) = define(&server, &format!("t{number}"), "enabled", &script);
        assert_eq!(status, 200, "{script}: {body}");
    }

    let point = |second| format!("m,owner=<@U2>,same=<@U1> v={second},note=\"<@U3>\" {second}\n");
    server.write("db", "rp", &(1..=4).map(point).collect::<String>());
    for (number, (nodes, message, expected)) in MENTIONS.into_iter().enumerate() {
        let channel = format!("c{number}");
        let body = until(nodes, || {
            slack.requests().iter().map(http::Request::json).find(|body| body["channel"] == channel)
        });
        assert_eq!(body["attachments"][0]["text"], expected, "{nodes} {message}");
    }
    server.terminate();
}
