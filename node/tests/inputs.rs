//! Data that comes in beside `/write`: over sockets, and from the programs that people use.

use crate::support::{ChildGuard, Server, Site, free_port, start, until};
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream, UdpSocket};
use std::process::{Command, Stdio};
use test_support::skip;

/// Shows the last point of each series.
const SCRIPT: &str =
    "dbrp \"d\".\"autogen\"\nstream|from().groupByMeasurement().groupBy(*)|httpOut('points')";

fn begin(site: &Site, more: &str) -> Server {
    site.configure(more);
    let server = site.start();
    let task = json!({"id": "all", "type": "stream", "status": "enabled", "script": SCRIPT});
    let defined = server.request("POST", "/kapacitor/v1/tasks", &task.to_string());
    assert_eq!(defined.status, 200, "{}", defined.body);
    server
}

/// The last point of each series, such as `cpu host=web01 value=1`, in order.
fn points(server: &Server) -> Vec<String> {
    let shown: Value = serde_json::from_str(&server.endpoint("all", "points")).expect("JSON");
    let mut points: Vec<String> = shown["series"].as_array().into_iter().flatten().map(point).collect();
    points.sort();
    points
}

fn point(series: &Value) -> String {
    let mut text = series["name"].as_str().expect("a name").to_owned();
    for (key, value) in series["tags"].as_object().into_iter().flatten() {
        text += &format!(" {key}={}", value.as_str().expect("a text"));
    }

    let columns = series["columns"]
        .as_array()
        .expect("columns")
        .iter()
        .zip(series["values"][0].as_array().expect("a row"));

    for (column, value) in columns.skip(1) {
        text += &format!(" {}={value}", column.as_str().expect("a name"));
    }
    text
}

#[test]
fn sockets() {
    let site = Site::new();
    let [lines, graphite, datagrams, opentsdb] = [(); 4].map(|()| free_port());
    let server = begin(
        &site,
        &format!(
            r#"
[[udp]]
enabled = true
bind-address = "127.0.0.1:{lines}"
database = "d"
retention-policy = "autogen"
[[graphite]]
enabled = true
bind-address = "127.0.0.1:{graphite}"
database = "d"
retention-policy = "autogen"
templates = ["servers.* .host.measurement.field"]
[[graphite]]
enabled = true
protocol = "udp"
bind-address = "127.0.0.1:{datagrams}"
database = "d"
retention-policy = "autogen"
[opentsdb]
enabled = true
bind-address = "127.0.0.1:{opentsdb}"
database = "d"
retention-policy = "autogen"
"#
        ),
    );

    let socket = UdpSocket::bind("127.0.0.1:0").expect("a socket");
    let send = |port: u16, text: &str| {
        socket.send_to(text.as_bytes(), ("127.0.0.1", port)).expect("sent");
    };
    send(lines, "by_line,host=a v=1i\n");
    send(datagrams, "rubbish\nby.datagram 2 1356998400\n");

    let mut connection = TcpStream::connect(("127.0.0.1", graphite)).expect("a connection");
    connection
        .write_all(
            b"servers.web01.cpu.idle 3 1356998400\nrubbish\na NaN\nb 1e999\nservers.web01.cpu.user 4\ncut 5",
        )
        .expect("sent");

    drop(connection);
    let mut connection = TcpStream::connect(("127.0.0.1", opentsdb)).expect("a connection");
    connection.write_all(b"version\nput a 1 NaN\nput by.telnet 1356998400 6 host=a").expect("sent");
    connection.shutdown(Shutdown::Write).expect("the end is sent");

    let mut response = [0; 19];
    connection.read_exact(&mut response).expect("a response");
    assert_eq!(&response, b"InfluxDB TSDB proxy");

    let post = |path: &str, body: &str| {
        let mut connection = TcpStream::connect(("127.0.0.1", opentsdb)).expect("a connection");
        let length = body.len();
        write!(
            connection,
            "POST {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}"
        )
        .expect("sent");

        let mut response = String::new();
        connection.read_to_string(&mut response).expect("a response");
        let status = response.split(' ').nth(1).expect("a status").to_owned();
        (status, response.split_once("\r\n\r\n").expect("a body").1.to_owned())
    };

    assert_eq!(
        post("/api/put", r#"[{"metric":"by.http","timestamp":1356998400,"value":7,"tags":{"host":"a"}}]"#).0,
        "204"
    );

    // The good points of a request are accepted.
    let mixed = r#"[{"metric":"mixed","timestamp":1356998400,"value":8},{"metric":"b"}]"#;
    let (status, response) = post("/api/put", mixed);
    assert!(status == "400" && response.contains("1 of 2 points were rejected: missing field"), "{response}");

    let (status, response) = post("/api/put?details", mixed);
    let response: Value = serde_json::from_str(&response).expect("JSON");
    let error = "missing field `timestamp` at line 1 column 14";
    let expected =
        json!({"success": 1, "failed": 1, "errors": [{"datapoint": {"metric": "b"}, "error": error}]});
    assert_eq!((&*status, response), ("400", expected));

    let (status, response) = post("/api/put?summary", "[]");
    assert_eq!(
        (&*status, serde_json::from_str(&response).ok()),
        ("200", Some(json!({"success": 0, "failed": 0})))
    );

    // The API itself is not there.
    assert_eq!(post("/write?db=d", "m v=1").0, "404");

    let expected = [
        "by.datagram value=2",
        "by.http host=a value=7",
        "by.telnet host=a value=6",
        "by_line host=a v=1",
        "cpu host=web01 user=4",
        "cut value=5",
        "mixed value=8",
    ];
    until("all points", || points(&server) == expected);

    let metrics = server.request("GET", "/metrics", "").body;
    for (input, protocol, port, points, unreadable) in [
        ("udp", "udp", lines, 1, 0),
        ("graphite", "tcp", graphite, 3, 3),
        ("graphite", "udp", datagrams, 1, 1),
        ("opentsdb", "tcp", opentsdb, 1, 1),
    ] {
        let labels = format!("input=\"{input}\",protocol=\"{protocol}\",address=\"127.0.0.1:{port}\"");
        for line in [
            format!("farad_input_points_total{{{labels}}} {points}\n"),
            format!("farad_input_lost_total{{{labels},reason=\"unreadable\"}} {unreadable}\n"),
        ] {
            assert!(metrics.contains(&line), "{line} is missing in\n{metrics}");
        }
    }

    for line in [
        "farad_input_points_total{input=\"opentsdb-http\",protocol=\"http\",address=\"\"} 3\n",
        "farad_input_lost_total{input=\"opentsdb-http\",protocol=\"http\",address=\"\",reason=\"unreadable\"} 2\n",
    ] {
        assert!(metrics.contains(line), "{line} is missing in\n{metrics}");
    }

    assert!(site.log().contains("is not `metric value timestamp`"), "{}", site.log());
}

#[test]
fn what_cannot_be_opened_stops_the_start() {
    let site = Site::new();
    let taken = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let taken = taken.local_addr().map(|address| (address, taken)).expect("an address");
    for (table, message) in [
        (
            format!("[[graphite]]\nenabled = true\nbind-address = \"{}\"", taken.0),
            "set bind-address of [graphite]",
        ),
        ("[[graphite]]\nenabled = true\ntemplates = [\"host\"]".to_owned(), "has no part `measurement`"),
        ("[collectd]\nenabled = true\ntypesdb = \"/none\"".to_owned(), "collectd.typesdb: cannot read /none"),
        ("[collectd]\nenabled = true\ntypesdb = \"/dev/zero\"".to_owned(), "it is not a regular file"),
    ] {
        site.configure(&table);
        let ended = site.fails(&["run"], &[]);
        assert!(!ended.success && ended.stderr.contains(message), "{ended:?}");
    }
}

#[test]
fn a_typesdb_directory_may_contain_other_files() {
    let site = Site::new();
    let directory = site.path("collectd");
    let port = free_port();
    std::fs::create_dir_all(directory.join("java")).expect("a directory");
    std::fs::write(directory.join("java/api.jar"), b"PK\x03\x04\xff").expect("written");
    std::fs::write(directory.join("README"), "All about types\n").expect("written");
    site.configure(&format!(
        "[collectd]\nenabled = true\nbind-address = \"127.0.0.1:{port}\"\ntypesdb = {directory:?}\n"
    ));
    drop(site.start());

    let log = site.log();
    for part in
        ["java/api.jar error=\"it is not UTF-8", "README error=\"it has no types\"", "typesdb has no types"]
    {
        assert!(log.contains(part), "{part} is missing in\n{log}");
    }

    std::fs::write(directory.join("types.db"), "load shortterm:GAUGE:0:5000\n").expect("written");
    drop(site.start());
    assert_eq!(site.log().matches("typesdb has no types").count(), 1, "{}", site.log());
}

#[test]
fn collectd_itself() {
    let site = Site::new();
    let port = free_port();
    std::fs::write(site.path("users"), "alice: w0nderl4nd\n").expect("written");

    let conf = format!(
        r#"
Hostname "web01"
FQDNLookup false
Interval 0.1
BaseDir {base:?}
PIDFile {pid:?}
LoadPlugin load
LoadPlugin network
<Plugin network>
  <Server "127.0.0.1" "{port}">
    SecurityLevel Encrypt
    Username "alice"
    Password "w0nderl4nd"
  </Server>
</Plugin>
"#,
        base = site.path(""),
        pid = site.path("collectd.pid"),
    );
    std::fs::write(site.path("collectd.conf"), conf).expect("written");

    let arguments = ["-f".to_owned(), "-C".to_owned(), site.path("collectd.conf").display().to_string()];
    let Some(_collectd) = start("/usr/sbin/collectd", "collectd-core", &arguments) else { return };
    let server = begin(
        &site,
        &format!(
            "[collectd]\nenabled = true\nbind-address = \"127.0.0.1:{port}\"\ndatabase = \"d\"\nretention-policy = \"autogen\"\nsecurity-level = \"encrypt\"\nauth-file = {:?}\n",
            site.path("users")
        ),
    );

    let names = ["load_longterm", "load_midterm", "load_shortterm"]
        .map(|name| format!("{name} host=web01 type=load value="));
    until("the load", || {
        let points = points(&server);
        points.len() == names.len() && points.iter().zip(&names).all(|(point, name)| point.starts_with(name))
    });
}

/// A certificate for localhost with its key in one file.
fn certificate(site: &Site) -> Option<std::path::PathBuf> {
    let key = site.path("key.pem");
    let both = site.path("both.pem");
    let mut openssl = Command::new("openssl");
    openssl.args("req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=localhost -keyout".split(' '));

    let made = openssl.arg(&key).arg("-out").arg(&both).output();
    if !made.is_ok_and(|made| made.status.success()) {
        skip("openssl is missing: apt-get install openssl");
        return None;
    }

    let text = std::fs::read_to_string(&both).expect("a certificate");
    std::fs::write(&both, text + std::fs::read_to_string(&key).expect("a key").as_str()).expect("written");
    Some(both)
}

#[test]
fn opentsdb_over_tls() {
    let site = Site::new();
    let Some(certificate) = certificate(&site) else { return };
    let port = free_port();
    let server = begin(
        &site,
        &format!(
            "[opentsdb]\nenabled = true\nbind-address = \"127.0.0.1:{port}\"\ndatabase = \"d\"\nretention-policy = \"autogen\"\ntls-enabled = true\ncertificate = {certificate:?}\n"
        ),
    );

    let address = format!("127.0.0.1:{port}");
    let mut client = Command::new("openssl");
    client.args(["s_client", "-quiet", "-connect", &address]).stdin(Stdio::piped());

    let client = client.stdout(Stdio::piped()).stderr(Stdio::null()).spawn();
    let mut client = ChildGuard(client.expect("openssl"));
    let input = client.0.stdin.as_mut();
    let output = client.0.stdout.as_mut();
    input.expect("its input").write_all(b"version\nput by.telnet 1356998400 6 host=a\n").expect("sent");

    let mut response = [0; 19];
    output.expect("its output").read_exact(&mut response).expect("a response");
    assert_eq!(&response, b"InfluxDB TSDB proxy");

    let point = r#"[{"metric":"by.http","timestamp":1356998400,"value":7,"tags":{"host":"a"}}]"#;
    let url = format!("https://{address}/api/put");
    if !test_support::has_program("curl", "curl", &["--version"]) {
        return;
    }

    let posted = Command::new("curl").args(["-sk", "-w", "%{http_code}", "-d", point, &url]).output();
    assert_eq!(posted.expect("curl").stdout, b"204");
    until("both points", || points(&server) == ["by.http host=a value=7", "by.telnet host=a value=6"]);
}

#[test]
fn opentelemetry_itself() {
    let site = Site::new();
    let port = free_port();
    let server = begin(
        &site,
        &format!(
            "[farad]\nmax-body-bytes = 200000\n[opentelemetry]\nenabled = true\nbind-address = \"127.0.0.1:{port}\"\ndatabase = \"d\"\nretention-policy = \"autogen\"\n"
        ),
    );

    let packages = std::env::home_dir().unwrap_or_default().join(".cache/farad/python");
    let mut python = Command::new("python3");
    python.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/metrics_sender.py"));

    let ended = python.arg(format!("127.0.0.1:{port}")).env("PYTHONPATH", packages).output();
    let ended = ended.expect("python3");
    let responses = String::from_utf8_lossy(&ended.stdout);

    let errors = String::from_utf8_lossy(&ended.stderr);
    if errors.contains("ModuleNotFoundError") {
        return skip(
            "OpenTelemetry's SDK for Python is missing; sh tools/ci/prerequisites.sh test installs it",
        );
    }

    let expected = "\
1 an attribute is longer than 65536 bytes
INVALID_ARGUMENT invalid protobuf: it ends in the middle of a field
RESOURCE_EXHAUSTED the body is longer than 200000 bytes
RESOURCE_EXHAUSTED the input takes more than 200000 bytes when it is unpacked: send smaller batches
RESOURCE_EXHAUSTED the input takes more than 200000 bytes when it is unpacked: send smaller batches
UNIMPLEMENTED
";
    assert_eq!(responses, expected, "{errors}");

    let expected = [
        "orders compression=Deflate otel.library.name=test service.name=shop counter=3",
        "orders compression=Gzip otel.library.name=test service.name=shop counter=3",
        "orders compression=NoCompression otel.library.name=test service.name=shop counter=3",
        "partial host=a gauge=1",
    ];

    let all = || {
        let points = points(&server);
        points.len() == expected.len()
            && points.iter().zip(expected).all(|(point, start)| point.starts_with(start))
    };
    until("all points", all);
}

#[test]
fn prometheus_itself() {
    let site = Site::new();
    let server = begin(&site, "");
    let port = site.port();
    let conf = format!(
        r#"
global: {{scrape_interval: 1s}}
scrape_configs:
  - job_name: farad
    static_configs: [{{targets: ["127.0.0.1:{port}"]}}]
remote_write:
  - url: http://127.0.0.1:{port}/api/v1/prom/write?db=d&rp=autogen
    queue_config: {{batch_send_deadline: 1s}}
"#
    );
    std::fs::write(site.path("prometheus.yml"), conf).expect("written");

    let arguments = [
        format!("--config.file={}", site.path("prometheus.yml").display()),
        format!("--storage.tsdb.path={}", site.path("prometheus").display()),
        format!("--web.listen-address=127.0.0.1:{}", free_port()),
    ];
    let Some(_prometheus) = start("prometheus", "prometheus", &arguments) else { return };
    let up = format!("up __name__=up instance=127.0.0.1:{port} job=farad value=1");
    until("Prometheus to write", || points(&server).contains(&up));
}

#[test]
fn the_servers_own_statistics() {
    let site = Site::new();
    let stats = "[stats]\nstats-interval = \"50ms\"\ndatabase = \"d\"\nretention-policy = \"autogen\"\n";
    let server = begin(&site, stats);
    until("the statistics", || {
        let points = points(&server);
        let has = |start: &str, end: &str| {
            points.iter().any(|point| point.starts_with(start) && point.contains(end))
        };
        has("kapacitor ", " num_tasks=1") && has("nodes ", " kind=from ") && has("runtime ", " Alloc=")
    });
}

/// Responds to all requests with the same metrics.
fn serve_metrics(metrics: String) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = listener.local_addr().expect("an address").port();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let length = metrics.len();
            // A scrape that breaks is repeated.
            let _ = stream.read(&mut [0; 4096]);
            let _ = write!(
                stream,
                "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{metrics}"
            );
        }
    });
    port
}

#[test]
fn scraped_targets() {
    let site = Site::new();
    let port = site.port();
    let down = free_port();
    let label = "x".repeat(70_000);
    let odd = serve_metrics(format!(
        "\u{feff}good{{job=\"batch\"}} 1\r\nlong{{label=\"{label}\"}} 1\nendless +Inf\nlast 1\n"
    ));
    let filtered = serve_metrics("go_threads 1\nnameless 1\nold_jobs{pid=\"7\",queue=\"q\"} 5\n".to_owned());
    let report = |name: &str, value: u8| {
        format!("{name} __name__={name} instance=127.0.0.1:{filtered} rack=r1 value={value}")
    };

    let server = begin(
        &site,
        &format!(
            r#"
[[scraper]]
enabled = true
name = "off"
db = "d"
rp = "autogen"
scrape-interval = "100ms"
discoverer-service = "static-discovery"
discoverer-id = "off"
[[static-discovery]]
id = "off"
targets = ["127.0.0.1:2"]
[[scraper]]
enabled = true
name = "farad"
db = "d"
rp = "autogen"
scrape-interval = "100ms"
discoverer-service = "static-discovery"
discoverer-id = "here"
blacklist = ["127.0.0.1:1"]
[[static-discovery]]
enabled = true
id = "here"
targets = ["127.0.0.1:{port}", "127.0.0.1:{down}", "127.0.0.1:{odd}", "127.0.0.1:1"]
[static-discovery.labels]
zone = "a"
[[scraper]]
enabled = true
name = "relabelled"
db = "d"
rp = "autogen"
job = "own"
metrics-path = "/nothing"
scrape-interval = "100ms"
discoverer-service = "static-discovery"
discoverer-id = "path"
relabel-configs = "- {{source_labels: [__metrics_path__], target_label: path}}"
[[static-discovery]]
enabled = true
id = "path"
targets = ["127.0.0.1:{port}"]
[static-discovery.labels]
__metrics_path__ = "/metrics"
[[scraper]]
enabled = true
name = "filtered"
db = "d"
rp = "autogen"
scrape-interval = "100ms"
discoverer-service = "static-discovery"
discoverer-id = "filtered"
metric-relabel-configs = """
- {{source_labels: [__name__], regex: go_.*|up, action: drop}}
- {{source_labels: [__name__, rack], regex: old_(.*);(.*), target_label: __name__, replacement: '${{1}}_$2'}}
- {{source_labels: [__name__], regex: nameless, target_label: __name__, replacement: ''}}
- {{regex: pid|instance, action: labeldrop}}
"""
[[static-discovery]]
enabled = true
id = "filtered"
targets = ["127.0.0.1:{filtered}"]
[static-discovery.labels]
rack = "r1"
"#
        ),
    );

    let expected = [
        format!("farad_tasks __name__=farad_tasks instance=127.0.0.1:{port} zone=a value=1"),
        format!("good __name__=good exported_job=batch instance=127.0.0.1:{odd} zone=a value=1"),
        format!("last __name__=last instance=127.0.0.1:{odd} zone=a value=1"),
        format!("up __name__=up instance=127.0.0.1:{port} job=own path=/metrics value=1"),
        format!("up __name__=up instance=127.0.0.1:{down} zone=a value=0"),
        format!("up __name__=up instance=127.0.0.1:{port} zone=a value=1"),
        "jobs_r1 __name__=jobs_r1 queue=q rack=r1 value=5".to_owned(),
        report("up", 1),
        report("scrape_samples_scraped", 3),
        report("scrape_samples_post_metric_relabeling", 2),
    ];

    until("all targets", || {
        let points = points(&server);
        expected.iter().all(|point| points.contains(point))
    });

    let left_out = ["127.0.0.1:1 ", "127.0.0.1:2 ", "go_threads", "nameless", "old_jobs"];
    assert!(!points(&server).iter().any(|point| left_out.iter().any(|target| point.contains(target))));

    let metrics = server.request("GET", "/metrics", "").body;
    let lost =
        "farad_input_lost_total{input=\"scraper\",protocol=\"http\",address=\"\",reason=\"unreadable\"} ";
    let lost = metrics.lines().find_map(|line| line.strip_prefix(lost)).expect("the figure");
    assert!(lost.parse::<u64>().is_ok_and(|lost| lost > 0), "{lost} samples were lost");

    let messages =
        ["labels of more than", "\\\"endless\\\" has no value that is a finite number", "is disabled"];
    for message in messages {
        assert!(site.log().contains(message), "{message} is missing in\n{}", site.log());
    }
}

#[test]
fn the_alert_of_a_target_that_is_removed_during_a_restart_is_resolved() {
    let site = Site::new();
    let exporters = [(); 2].map(|()| {
        test_support::http::Server::start(|_| test_support::http::Response::new(200, &[], "load 9\n"))
    });
    let targets = exporters.each_ref().map(|exporter| exporter.url().replace("http://", ""));
    let configure = |targets: &[String]| {
        site.configure(&format!(
            "[[static-discovery]]\nenabled = true\nid = 'd'\ntargets = {targets:?}\n\
             [[scraper]]\nenabled = true\nname = 's'\ndb = 'db'\nrp = 'rp'\nscrape-interval = '1s'\nscrape-timeout = '1s'\n\
             discoverer-service = 'static-discovery'\ndiscoverer-id = 'd'\n"
        ));
    };
    let fires = |server: &Server, expected: &[String]| {
        until("the alerts", || {
            let listed: Value = server.request("GET", "/kapacitor/v1/alerts", "").body.parse().expect("JSON");
            let ids: Vec<&str> = listed["alerts"]
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(|alert| alert["id"].as_str())
                .collect();
            ids.len() == expected.len() && expected.iter().all(|target| ids.contains(&target.as_str()))
        });
    };

    configure(&targets);
    let server = site.start();
    let script = "dbrp \"db\".\"rp\"\nstream|from().measurement('load').groupBy('instance').groupTTL(1h)\
                  |alert().id('{{ .Tags.instance }}').crit(lambda: TRUE).resolveOnExpiry().topic('t')";
    site.kapacitor(&["apply", "-f", &site.save("tasks/t.tick", script)]);
    fires(&server, &targets);

    // The scrape that has raised an alert may have begun before the task was known.
    let scrapes = exporters[1].requests().len();
    until("two more scrapes", || exporters[1].requests().len() >= scrapes + 2);
    server.terminate();

    configure(&targets[..1]);
    fires(&site.start(), &targets[..1]);
}
