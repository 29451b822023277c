//! Containers come, go and hang; there may be thousands; Docker may be away.

use crate::fake::{Fake, Reply, Request};
use crate::format;
use crate::program::{LIMIT, TestDir, ends};
use cluster_tests::wait;
use std::io::Read;
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex};

/// An engine whose containers are named after their ids. `stats` provides their statistics.
fn engine(ids: Arc<Mutex<Vec<String>>>, stats: impl Fn(&str) -> Reply + Send + Sync + 'static) -> Arc<Fake> {
    Fake::new(move |request: &Request| {
        let ids = ids.lock().expect("no panic").clone();
        let mut parts = request.path.trim_start_matches("/containers/").split(['/', '?']);
        let id = parts.next().unwrap_or_default().to_owned();
        match parts.next() {
            _ if id == "json" => {
                let listed: Vec<String> = ids.iter().map(|id| format!("{{\"Id\":\"{id}\"}}")).collect();
                Some((200, format!("[{}]", listed.join(","))))
            }
            _ if !ids.contains(&id) => Some((404, "{\"message\": \"No such container\"}".to_owned())),
            Some("json") => Some((200, format!("{{\"Name\": \"/{id}\", \"State\": {{\"Running\": true}}}}"))),
            _ => stats(&id),
        }
    })
}

fn list(ids: &[&str]) -> Arc<Mutex<Vec<String>>> {
    Arc::new(Mutex::new(ids.iter().map(|id| (*id).to_owned()).collect()))
}

fn usage(bytes: u64) -> Reply {
    Some((200, format!("{{\"memory_stats\": {{\"usage\": {bytes}}}}}")))
}

fn memory(id: &str, bytes: u64) -> String {
    format!("docker_stats_memory_stats_usage{{container=\"{id}\"}} {bytes}\n")
}

#[test]
fn responses_are_cached_until_they_expire() {
    let reads = Arc::new(AtomicU64::new(0));
    let counted = reads.clone();
    let docker = engine(list(&["a"]), move |_| usage(counted.fetch_add(1, SeqCst)));
    let directory = TestDir::new();
    let kept = directory.start(&docker, &[]);
    let first = kept.metrics();
    assert!(first.contains(&memory("a", 0)), "{first}");
    assert_eq!((kept.metrics(), reads.load(SeqCst)), (first, 1));

    let directory = TestDir::new();
    let expiring = directory.start(&docker, &[("REFRESH_INTERVAL", "1")]);
    expiring.metrics();
    expiring.until("a new response", |metrics| metrics.contains(&memory("a", 2)));
}

#[test]
fn many_clients_share_one_collection() {
    let docker = engine(list(&["a"]), |_| {
        std::thread::sleep(std::time::Duration::from_millis(300));
        usage(1)
    });
    let directory = TestDir::new();
    let exporter = directory.start(&docker, &[]);

    std::thread::scope(|scope| {
        let clients: Vec<_> = (0..20).map(|_| scope.spawn(|| exporter.metrics())).collect();
        for client in clients {
            assert!(client.join().expect("a response").contains(&memory("a", 1)));
        }
    });

    // The list, the container and its statistics.
    assert_eq!(docker.requests().len(), 3);
}

#[test]
fn the_list_of_containers_is_read_again() {
    let ids = list(&["a", "gone"]);
    let directory = TestDir::new();
    let exporter = directory.start(
        &engine(ids.clone(), |_| usage(1)),
        &[("REFRESH_INTERVAL", "0"), ("CONTAINER_REFRESH_INTERVAL", "2")],
    );
    exporter.until("both", |metrics| metrics.contains(&memory("gone", 1)));
    *ids.lock().expect("no panic") = vec!["a".to_owned(), "new".to_owned()];

    // A removed container disappears immediately, and does not count as failed.
    let metrics = exporter.metrics();
    assert!(!metrics.contains("gone") && metrics.contains("containers_failed 0\n"), "{metrics}");
    exporter.until("the new one", |metrics| metrics.contains(&memory("new", 1)));
}

#[test]
fn a_container_that_hangs_costs_only_its_own_statistics() {
    let docker = engine(list(&["good", "stuck"]), |id| if id == "stuck" { None } else { usage(5) });
    let directory = TestDir::new();
    let exporter = directory.start(&docker, &[]);
    let metrics = exporter.metrics();
    assert!(metrics.contains(&memory("good", 5)), "{metrics}");
    assert!(metrics.contains("docker_stats_is_up{container=\"stuck\"} 1\n"), "{metrics}");
    assert!(metrics.contains("containers_failed 1\n"), "{metrics}");
    assert!(exporter.log().contains("stuck: Docker at unix://"), "{}", exporter.log());
}

#[test]
fn an_engine_that_hangs_is_an_error_and_comes_back() {
    let hangs = Arc::new(AtomicBool::new(true));
    let is_hanging = hangs.clone();
    let inner = engine(list(&["a"]), |_| usage(1));
    let docker =
        Fake::new(move |request| if is_hanging.load(SeqCst) { None } else { inner.respond(request) });
    let directory = TestDir::new();
    let exporter = directory.start(&docker, &[]);
    let response = exporter.get("/metrics");
    assert_eq!(response.status, 503);
    assert!(
        response.body.contains("GET /containers/json?all=1: no response within 5 s"),
        "{}",
        response.body
    );
    assert_eq!(exporter.get("/health").status, 200);

    hangs.store(false, SeqCst);
    // Failures are not kept.
    assert!(exporter.metrics().contains(&memory("a", 1)));
}

#[test]
fn errors_say_what_to_do() {
    for (response, expected) in [
        ((200, "<html>"), "the response is not from the Docker API"),
        ((404, ""), "is not the Docker API: it returned 404"),
        ((500, "{\"message\": \"server is on fire\"}"), "500 Internal Server Error: server is on fire"),
    ] {
        let docker = Fake::new(move |_| Some((response.0, response.1.to_owned())));
        let directory = TestDir::new();
        let response = directory.start(&docker, &[]).get("/metrics");
        assert!(response.status == 503 && response.body.contains(expected), "{response:?}");
    }

    let directory = TestDir::new();
    let exporter =
        directory.start(&Fake::new(|_| None), &[("DOCKER_CLIENT_URL", "unix:///none/docker.sock")]);
    let response = exporter.get("/metrics");
    assert!(
        response.body.contains("No such file or directory (os error 2): mount the socket with -v"),
        "{response:?}"
    );
}

#[test]
fn thousands_of_containers_are_read_some_at_a_time() {
    const COUNT: usize = 3000;

    let ids = (0..COUNT).map(|number| format!("c{number}")).collect();
    let docker = engine(Arc::new(Mutex::new(ids)), |_| usage(1));
    let directory = TestDir::new();
    let exporter = directory.start(&docker, &[]);

    // On a busy machine the first requests may time out, while the collection continues.
    let response = wait::until("all containers", LIMIT, || {
        let response = exporter.get("/metrics");
        if response.status == 200 { Ok(response.body) } else { Err(response.body) }
    });
    let metrics = response.expect("all containers");
    format::check(&metrics);
    assert_eq!(metrics.matches("docker_stats_memory_stats_usage{").count(), COUNT);

    let most = docker.running_max.load(SeqCst);
    assert!((2..=32).contains(&most), "{most} requests at a time");
}

#[test]
fn silent_connections_hold_up_nobody() {
    let directory = TestDir::new();
    let exporter = directory.start(&engine(list(&["a"]), |_| usage(1)), &[]);
    let connect = || TcpStream::connect(exporter.address).expect("a connection");
    let silent: Vec<TcpStream> = (0..600).map(|_| connect()).collect();
    assert_eq!(exporter.get("/health").status, 200);
    drop(silent);
    let mut alone = connect();
    alone.set_read_timeout(Some(LIMIT)).expect("a limit");
    assert_eq!(alone.read(&mut [0]).expect("it is closed"), 0);
}

#[test]
fn invalid_settings_exit_with_a_reason() {
    for (arguments, variables, expected) in [
        (&["-x"][..], &[][..], "takes no arguments; --help lists the variables"),
        (&[], &[("REFRESH_INTERVAL", "soon")], "REFRESH_INTERVAL=soon: set it to a whole number of seconds"),
        (&[], &[("LISTEN_ADDRESS", "nowhere")], "cannot listen on nowhere"),
    ] {
        let (success, text) = ends(arguments, variables);
        assert!(!success && text.contains(expected), "{text}");
    }

    let (success, text) = ends(&["--help"], &[]);
    assert!(success && text.contains("CONTAINER_REFRESH_INTERVAL [120]"), "{text}");
}

#[test]
fn large_responses_are_read_one_at_a_time() {
    let ids: Vec<String> = (0..32).map(|number| format!("c{number}")).collect();
    let response = format!("{{\"memory_stats\": {{\"usage\": 1}}, \"more\": \"{}\"}}", "x".repeat(7 << 20));
    let docker = engine(Arc::new(Mutex::new(ids.clone())), move |_| Some((200, response.clone())));
    let directory = TestDir::new();
    let exporter = directory.start(&docker, &[]);
    let whole = |metrics: &str| ids.iter().all(|id| metrics.contains(&memory(id, 1)));
    let all = wait::until("all containers", LIMIT, || {
        let response = exporter.get("/metrics");
        if response.status == 200 { Ok(response.body) } else { Err(response.body) }
    });
    assert!(whole(&all.unwrap_or_else(|failure| panic!("{failure}"))));
    let peak = exporter.memory_peak();
    assert!(peak < 100 << 20, "it took {peak} bytes");

    let endless = format!("\"{}\"", "x".repeat(9 << 20));
    let docker =
        engine(list(&["a", "b"]), move |id| if id == "a" { usage(1) } else { Some((200, endless.clone())) });
    let directory = TestDir::new();
    let metrics = directory.start(&docker, &[]).metrics();
    assert!(metrics.contains(&memory("a", 1)) && metrics.contains("containers_failed 1\n"), "{metrics}");
}
