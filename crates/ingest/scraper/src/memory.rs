//! Limits the memory of all scrapers together: the number of their targets, and the responses that are read concurrently.

use flate2::write::MultiGzDecoder;
use limits::MemoryPlan;
use reqwest::Response;
use reqwest::header::CONTENT_ENCODING;
use std::io::Write;
use std::sync::Arc;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Responses up to this size need no permit, so that a target that sends little, and slowly, blocks no others.
const TINY_BYTES: usize = 8 << 10;

/// Enough for most responses with their samples. Larger ones are read one at a time: if several could grow concurrently,
/// each would wait for the memory of the others.
const SMALL_BYTES: usize = 1 << 20;

/// Memory that a sample takes beside its text until it is written.
const SAMPLE_BYTES: usize = 64;

/// Compressed bytes that are decoded before their memory is reserved. They can grow a thousandfold.
const GZIP_PIECE_BYTES: usize = 64;

/// Memory that a target takes between its scrapes: labels, task and connection.
const TARGET_BYTES: u64 = 16 << 10;

pub struct Memory {
    pub targets: Arc<Semaphore>,
    small: Semaphore,
    large: Semaphore,
    large_bytes_max: usize,
}

/// The memory of one response. Dropping it releases the memory.
#[derive(Default)]
pub struct Share<'m> {
    small: Option<SemaphorePermit<'m>>,
    large: Option<SemaphorePermit<'m>>,
    /// Memory of the response so far, with its samples.
    bytes: usize,
}

/// The maximum number of targets. They may use an eighth of the memory, and half of the open files for their connections.
pub fn targets_max(plan: &MemoryPlan, files: Option<u64>) -> usize {
    let targets = plan.max(limits::Share::ScrapeTargets) / TARGET_BYTES;
    targets.min(files.unwrap_or(u64::MAX) / 2) as usize
}

impl Memory {
    /// `response_bytes_max` is half for small responses and half for a large one.
    pub fn new(response_bytes_max: u64, targets_max: usize) -> Memory {
        let half = usize::try_from(response_bytes_max / 2).unwrap_or(usize::MAX).max(SMALL_BYTES);
        Memory {
            targets: Arc::new(Semaphore::new(targets_max)),
            small: Semaphore::new(half / SMALL_BYTES),
            large: Semaphore::new(1),
            large_bytes_max: half,
        }
    }

    /// Reads and decompresses the body of a response. `lacks_memory` is true when that fails, or times out, for lack of memory.
    pub async fn body(
        &self,
        mut response: Response,
        lacks_memory: &mut bool,
    ) -> Result<(Vec<u8>, Share<'_>), String> {
        let encoding = response.headers().get(CONTENT_ENCODING);
        let is_gzip = encoding.is_some_and(|encoding| encoding.as_bytes().eq_ignore_ascii_case(b"gzip"));
        let mut decoder = is_gzip.then(|| MultiGzDecoder::new(Vec::new()));
        let invalid = |error: std::io::Error| format!("cannot decompress the response: {error}");
        let mut body = Vec::new();
        let mut share = Share::default();

        while let Some(chunk) = response.chunk().await.map_err(|error| http_client::root_cause(&error))? {
            let Some(decoder) = &mut decoder else {
                self.reserve(&chunk, &mut share, lacks_memory).await?;
                body.extend_from_slice(&chunk);
                continue;
            };

            for piece in chunk.chunks(GZIP_PIECE_BYTES) {
                decoder.write_all(piece).map_err(invalid)?;
                self.reserve(decoder.get_ref(), &mut share, lacks_memory).await?;
                body.append(decoder.get_mut());
            }
        }

        if let Some(decoder) = decoder {
            let rest = decoder.finish().map_err(invalid)?;
            self.reserve(&rest, &mut share, lacks_memory).await?;
            body.extend(rest);
        }
        Ok((body, share))
    }

    /// Waits until `share` has the memory for more text.
    async fn reserve<'m>(
        &'m self,
        text: &[u8],
        share: &mut Share<'m>,
        lacks_memory: &mut bool,
    ) -> Result<(), String> {
        share.bytes += text.len() + SAMPLE_BYTES * text.iter().filter(|byte| **byte == b'\n').count();
        for (limit, semaphore, permit) in
            [(TINY_BYTES, &self.small, &mut share.small), (SMALL_BYTES, &self.large, &mut share.large)]
        {
            if share.bytes > limit && permit.is_none() {
                *lacks_memory = true;
                // The semaphores are never closed.
                *permit = semaphore.acquire().await.ok();
                *lacks_memory = false;
            }
        }

        if share.bytes > self.large_bytes_max {
            *lacks_memory = true;
            return Err(format!(
                "with its samples the response takes more than {} MB, all that this server has for \
                 one; give it more memory",
                self.large_bytes_max >> 20
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::discovery::fake;
    use std::time::Duration;
    use test_support::http;
    use tokio::time::timeout;

    #[tokio::test]
    async fn large_responses_are_read_one_at_a_time() {
        let response = |path: &str, bytes| (format!("GET {path} HTTP"), 200, "x".repeat(bytes));
        let mib = SMALL_BYTES;
        let url = fake::serve([
            response("/small", 2 * TINY_BYTES),
            response("/large", mib + 1),
            response("/huge", 2 * mib + 1),
        ]);

        let client = http_client::get_client(&http_client::Tls::default(), "").expect("a client");
        let memory = Memory::new(4 << 20, 0);
        let read = async |path: &str, lacks_memory: &mut bool| {
            let response = client.get(format!("{url}{path}")).send().await.expect("a response");
            memory.body(response, lacks_memory).await
        };
        let mut lacks_memory = false;
        let (body, first) = read("/large", &mut lacks_memory).await.expect("there is memory");
        assert_eq!((body.len(), lacks_memory), (mib + 1, false));

        test_support::until_async("a second large response to wait for memory", async || {
            let read = timeout(Duration::from_millis(300), read("/large", &mut lacks_memory)).await;
            assert!(read.is_err(), "a second large response waits");
            lacks_memory
        })
        .await;

        let small = read("/small", &mut lacks_memory).await.expect("there is memory for small ones");
        assert!(!lacks_memory);

        drop((first, small));
        read("/large", &mut lacks_memory).await.expect("there is memory again");
        let error = read("/huge", &mut lacks_memory).await.err().expect("too large");
        assert!(error.contains("more than 2 MB") && lacks_memory, "{error}");
    }

    #[tokio::test]
    async fn gzip_counts_with_its_decompressed_size() {
        let client = http_client::get_client(&http_client::Tls::default(), "").expect("a client");
        let memory = Memory::new(4 << 20, 0);
        let read = async |text: &str, missing: usize| {
            let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
            let body = encoder.write_all(text.as_bytes()).and_then(|()| encoder.finish()).expect("gzip");
            let headers = [("Content-Encoding", "gzip")];
            let server = http::Server::start(move |_| {
                http::Response::new(200, &headers, &body[..body.len() - missing])
            });
            let response = client.get(server.url()).send().await.expect("a response");
            memory.body(response, &mut false).await.map(|(body, _)| body)
        };

        let text: String = (0..10_000).map(|number| format!("m {number}\n")).collect();
        assert!(read(&text, 0).await == Ok(text.clone().into_bytes()));
        assert!(read(&text, 20).await.is_err_and(|error| error.starts_with("cannot decompress")));
        assert!(read(&"x".repeat(3 << 20), 0).await.is_err_and(|error| error.contains("more than 2 MB")));
    }

    #[test]
    fn targets_follow_the_limits_of_the_process() {
        let files = Some(1 << 20);
        assert_eq!(targets_max(&MemoryPlan::new(400 << 20), files), 3200);
        assert_eq!(targets_max(&MemoryPlan::new(4 << 30), files), 32_768);
        assert_eq!(targets_max(&MemoryPlan::new(4 << 30), Some(1024)), 512);
    }
}
