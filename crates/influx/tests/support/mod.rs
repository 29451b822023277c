//! An HTTP server that answers as a test tells it.

use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use influx::{Cluster, Settings};
use std::io::Write;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

/// Points as a write takes them.
pub fn gzip(lines: &str) -> Bytes {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder
        .write_all(lines.as_bytes())
        .and_then(|()| encoder.finish())
        .expect("a vector takes all bytes")
        .into()
}

pub struct Received {
    /// Request line and headers.
    pub head: String,
    pub body: Vec<u8>,
}

/// Its requests, in the order of their arrival.
pub type Log = Arc<Mutex<Vec<Received>>>;

/// Sends `answer` to every request and closes the connection. If the answer is endless, empty lines follow
/// until the client goes away.
pub async fn serve(answer: &str, endless: bool) -> (String, Log) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    let (answer, log) = (Arc::new(answer.to_owned()), Log::default());
    let received = log.clone();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let (answer, received) = (answer.clone(), received.clone());
            tokio::spawn(async move {
                // The client may go away.
                let _ = talk(stream, &answer, endless, &received).await;
            });
        }
    });
    (url, log)
}

async fn talk(stream: TcpStream, answer: &str, endless: bool, log: &Log) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if stream.read_line(&mut head).await? == 0 {
            return Ok(());
        }
    }
    let length =
        head.lines().find_map(|line| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    stream.read_exact(&mut body).await?;
    log.lock().expect("no panic").push(Received { head, body });
    stream.write_all(answer.as_bytes()).await?;
    if !endless {
        return stream.shutdown().await;
    }
    loop {
        tokio::time::sleep(Duration::from_millis(5)).await;
        stream.write_all(b"\n").await?;
    }
}

/// A response with its length. With more `missing`, the connection breaks before the end.
pub fn response(status: &str, headers: &str, body: &str, missing: usize) -> String {
    format!("HTTP/1.1 {status}\r\n{headers}Content-Length: {}\r\n\r\n{body}", body.len() + missing)
}

pub fn settings(urls: &[&str]) -> Settings {
    Settings { urls: urls.iter().map(|&url| url.to_owned()).collect(), ..Settings::default() }
}

pub fn cluster(urls: &[&str]) -> Cluster {
    Cluster::new(settings(urls)).expect("valid settings")
}
