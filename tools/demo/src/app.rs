//! The example application of `deploy/kubernetes`: responds to each request with the number of requests so far, and writes that
//! number to Kapacitor once a second.

use crate::arguments::Arguments;
use crate::members::Members;
use crate::{sample, say, stop};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

const WRITE: &str = "/write?db=autoscale&rp=autogen&precision=s";

/// Maximum size of the request headers.
const HEADER_BYTES_MAX: u64 = 16 << 10;

/// Longest silence of a client.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs until a signal comes.
pub fn app(flags: &Arguments) -> Result<(), String> {
    flags.only(&["listen", "url", "replicaset"])?;
    stop::on_signals();
    let mut members = Members::of(flags.values("url"))?;
    let replicaset = sample::tag(flags.value("replicaset").unwrap_or("app"));
    let host = sample::host()?;
    let listen = flags.value("listen").unwrap_or(":8000");
    let address = if listen.starts_with(':') { format!("0.0.0.0{listen}") } else { listen.to_owned() };
    let cannot = |error: std::io::Error| format!("cannot listen on {address}: {error}");
    let listener = TcpListener::bind(&address).map_err(cannot)?;
    say(&format!("Serving on {}.", listener.local_addr().map_err(cannot)?));

    let requests = Arc::new(AtomicU64::new(0));
    let counted = requests.clone();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let counted = counted.clone();
            // Errors are ignored: they only mean that the client is gone or too slow.
            std::thread::spawn(move || serve(&stream, &counted).is_ok());
        }
    });

    let mut written = true;
    while !stop::is_requested() {
        let time = wait_for_next_second();
        let line =
            format!("requests,host={host},replicaset={replicaset} value={}i {time}", requests.load(Relaxed));
        let outcome = members.request("POST", WRITE, &[], &line);
        if written && let Err(failure) = &outcome {
            say(&format!("the number of requests is not written: {failure}"));
        }
        written = outcome.is_ok();
    }
    Ok(())
}

/// All pods write at the same moment, so that the points of one second come together.
fn wait_for_next_second() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let next = now.as_secs() + 1;
    stop::pause_until(Instant::now() + Duration::from_secs(next).saturating_sub(now));
    next
}

fn serve(mut stream: &TcpStream, requests: &AtomicU64) -> std::io::Result<()> {
    stream.set_read_timeout(Some(IDLE_TIMEOUT))?;
    stream.set_write_timeout(Some(IDLE_TIMEOUT))?;
    let mut headers = BufReader::new(stream).take(HEADER_BYTES_MAX);
    let mut line = String::new();

    // A TCP probe connects without sending anything.
    if headers.read_line(&mut line)? == 0 {
        return Ok(());
    }

    while !line.trim_end().is_empty() {
        line.clear();
        headers.read_line(&mut line)?;
    }

    let text = format!("Current request count {}\n", requests.fetch_add(1, Relaxed) + 1);
    let length = text.len();
    write!(stream, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{text}")
}
