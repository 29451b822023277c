//! Decoding a query response, from the socket to columns.

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use influx::{Cluster, Settings};
use std::fmt::Write as _;
use std::io::{BufRead, BufReader, Write as _};
use std::net::TcpListener;

const ROWS: usize = 1_000_000;
const PART_ROWS: usize = 10_000;

/// A response as InfluxDB 1.x sends it: a float, an integer and a string in each row.
fn response() -> String {
    let mut body = String::new();
    for part in 0..ROWS / PART_ROWS {
        body += r#"{"results":[{"statement_id":0,"series":[{"name":"cpu","tags":{"host":"a"},"columns":["time","usage","n","state"],"values":["#;
        for row in 0..PART_ROWS {
            let comma = if row == 0 { "" } else { "," };
            let time = 1_600_000_000_000_000_000 + (part * PART_ROWS + row) * 1_000_000;
            // Writing to a String cannot fail.
            let _ = write!(body, "{comma}[{time},{}.{:03},{row},\"up\"]", row % 100, row % 997);
        }
        let partial = if part + 1 < ROWS / PART_ROWS { r#","partial":true"# } else { "" };
        let _ = writeln!(body, "]{partial}}}]{partial}}}]}}");
    }

    format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len())
}

/// Sends `response` to every request.
fn serve(response: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    std::thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            let mut stream = BufReader::new(stream);
            let mut line = String::new();
            while stream.read_line(&mut line).is_ok_and(|len| len > 0) {
                if line == "\r\n" && stream.get_mut().write_all(response.as_bytes()).is_err() {
                    break;
                }
                line.clear();
            }
        }
    });
    url
}

async fn rows(cluster: &Cluster) -> usize {
    let mut response = cluster.query("SELECT * FROM cpu", "").await.expect("a response");
    let mut rows = 0;
    while let Some(part) = response.next().await.expect("it is whole") {
        rows += part.times.len();
    }
    rows
}

fn query(criterion: &mut Criterion) {
    let settings = Settings { urls: vec![serve(response())], ..Settings::default() };
    let cluster = Cluster::new(settings).expect("valid settings");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let mut group = criterion.benchmark_group("query");
    group.throughput(Throughput::Elements(ROWS as u64)).sample_size(10);
    group.bench_function("1000000_rows", |b| {
        b.iter(|| assert_eq!(runtime.block_on(rows(&cluster)), ROWS));
    });
    group.finish();
}

criterion_group!(benches, query);
criterion_main!(benches);
