//! Writes that wait in the kernel while their server is paused.

use crate::support::{LIMIT, Server, Site, start_members, until};
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};
use std::thread::sleep;
use std::time::Duration;

/// Longer than the shortest stall.
const STALL: Duration = Duration::from_secs(6);

const CLIENT_TIMEOUT: Duration = Duration::from_secs(2);

const SCRIPT: &str = "stream|from().measurement('m')|cumulativeSum('v').as('sum')|httpOut('sum')";

fn define_sum(server: &Server) {
    let task = json!({"id": "t", "type": "stream", "dbrps": [{"db": "d", "rp": "r"}], "script": SCRIPT, "status": "enabled"});
    let response = server.request("POST", "/kapacitor/v1/tasks", &task.to_string());
    assert_eq!(response.status, 200, "{}", response.body);
}

/// The sum of all accepted values, which must be below a million. `call` counts the calls for a task, from 1.
fn sum(server: &Server, call: u32) -> f64 {
    const MARKER: f64 = 1e6;
    server.write("d", "r", &format!("m v={MARKER} {}", 4000 + call));
    let markers = MARKER * f64::from(call);

    let mut sum = 0.0;
    until("the last point", || {
        let body = server.request("GET", "/kapacitor/v1/tasks/t/sum", "").body;
        let output: Value = serde_json::from_str(&body).unwrap_or_default();
        sum = output["series"][0]["values"][0][1].as_f64().unwrap_or_default();
        sum >= markers
    });
    sum - markers
}

fn final_sum(server: &Server) -> f64 {
    sum(server, 1)
}

/// Returns when all threads have stopped.
fn pause(server: &Server) {
    server.signal(libc::SIGSTOP);
    until("the server to pause", || {
        let threads = std::fs::read_dir(format!("/proc/{}/task", server.pid())).expect("its threads");
        let mut states =
            threads.flatten().flat_map(|thread| std::fs::read_to_string(thread.path().join("stat")));
        states.all(|state| state.contains(") T "))
    });
}

/// Sends a write, and leaves its connection open.
fn send(site: &Site, agent: &str, body: &str) -> TcpStream {
    send_with(site, "", agent, body)
}

/// Like [`send`], with further query parameters.
fn send_with(site: &Site, parameters: &str, agent: &str, body: &str) -> TcpStream {
    let mut stream = TcpStream::connect(("127.0.0.1", site.port())).expect("a connection");
    let request = format!(
        "POST /write?db=d&rp=r{parameters} HTTP/1.1\r\nHost: localhost\r\nUser-Agent: {agent}\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes()).expect("sent");
    stream
}

fn status(mut stream: TcpStream) -> u16 {
    let mut start = *b"HTTP/1.1 000";
    stream.set_read_timeout(Some(LIMIT)).expect("a timeout");
    stream.read_exact(&mut start).expect("a response");
    String::from_utf8_lossy(&start[9..]).parse().expect("a status")
}

#[test]
fn a_member_refuses_the_writes_that_waited_during_its_stall_except_subscriptions() {
    let sites = Site::cluster("", "shards = 1\n");
    let members = start_members(&sites);
    define_sum(&members[0]);

    let cluster = members[0].request("GET", "/kapacitor/v1/cluster", "").body;
    let cluster: Value = serde_json::from_str(&cluster).expect("JSON");
    let registered = format!("&subscription={}", cluster["cluster-id"].as_str().expect("an ID"));

    pause(&members[0]);
    let agent = send(&sites[0], "Telegraf", "m v=1 1");
    let subscription = send_with(&sites[0], &registered, "InfluxDBClient", "m v=10 2");
    sleep(STALL);
    members[0].signal(libc::SIGCONT);

    assert_eq!([agent, subscription].map(status), [503, 204]);
    assert_eq!(final_sum(&members[0]), 10.0);
}

#[test]
fn a_single_server_accepts_the_writes_that_waited_during_its_stall() {
    let site = Site::new();
    let server = site.start();
    define_sum(&server);

    pause(&server);
    let agent = send(&site, "Telegraf", "m v=1 1");
    sleep(STALL);
    server.signal(libc::SIGCONT);

    assert_eq!(status(agent), 204);
    assert_eq!(final_sum(&server), 1.0);
}

#[test]
fn the_retry_of_a_write_whose_client_has_gone_counts_once() {
    let site = Site::new();
    let server = site.start();
    define_sum(&server);

    // Whether the server applies a closed request, and which attempt it reads first, varies from write to write.
    let bodies: Vec<String> = (1..=20).map(|time| format!("m v=1 {time}")).collect();
    pause(&server);
    for _ in 0..2 {
        let attempts: Vec<TcpStream> = bodies.iter().map(|body| send(&site, "Telegraf", body)).collect();
        sleep(CLIENT_TIMEOUT);
        drop(attempts);
    }

    let retries: Vec<TcpStream> = bodies.iter().map(|body| send(&site, "Telegraf", body)).collect();
    server.signal(libc::SIGCONT);

    assert!(retries.into_iter().all(|retry| status(retry) == 204));
    assert_eq!(final_sum(&server), 20.0);
}

#[test]
fn identical_writes_that_got_responses_all_count() {
    let site = Site::new();
    let server = site.start();
    define_sum(&server);

    let mut expected = 0.0;
    for round in 1..=20 {
        let body = format!("m v=1 {round}");
        pause(&server);
        let mut stream = send(&site, "nc", &body);
        stream.shutdown(Shutdown::Write).expect("half closed");
        server.signal(libc::SIGCONT);

        // The server drops a half-closed request when it notices the close, which may be before or after it has logged the points.
        let mut response = String::new();
        let _ = stream.read_to_string(&mut response);
        let counted = sum(&server, 2 * round - 1) - expected;
        let may_be_dropped = !response.starts_with("HTTP/1.1 204");
        assert!(counted == 1.0 || (counted == 0.0 && may_be_dropped), "{counted} after {response:?}");

        for _ in 0..2 {
            assert_eq!(status(send(&site, "curl", &body)), 204);
        }
        expected += counted + 2.0;
        assert_eq!(sum(&server, 2 * round), expected);
    }
}
