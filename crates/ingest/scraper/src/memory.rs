//! Limits what all scrapers together take of the memory: the number of their targets, and the answers that are read at
//! the same time.

use flate2::write::MultiGzDecoder;
use limits::MemoryPlan;
use reqwest::Response;
use reqwest::header::CONTENT_ENCODING;
use std::io::Write;
use std::sync::Arc;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Answers up to here wait for nothing, so that a target that sends little, and slowly, holds up no others.
const TINY_BYTES: usize = 8 << 10;

/// Memory of most answers with their samples. Larger ones are read one after the other: if several could grow at once,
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

/// The memory of one answer. Dropping it gives the memory back.
#[derive(Default)]
pub struct Share<'m> {
    small: Option<SemaphorePermit<'m>>,
    large: Option<SemaphorePermit<'m>>,
    /// Memory of the response so far, with its samples.
    bytes: usize,
}

/// Most targets of a process that can have so much memory and so many open files: they take an eighth of the memory, and
/// half of the files for their connections.
pub fn targets_max(plan: &MemoryPlan, files: Option<u64>) -> usize {
    let targets = plan.max(limits::Share::ScrapeTargets) / TARGET_BYTES;
    targets.min(files.unwrap_or(u64::MAX) / 2) as usize
}

impl Memory {
    /// `answer_bytes_max` is half for small answers and half for a large one.
    pub fn new(answer_bytes_max: u64, targets_max: usize) -> Memory {
        let half = usize::try_from(answer_bytes_max / 2).unwrap_or(usize::MAX).max(SMALL_BYTES);
        Memory {
            targets: Arc::new(Semaphore::new(targets_max)),
            small: Semaphore::new(half / SMALL_BYTES),
            large: Semaphore::new(1),
            large_bytes_max: half,
        }
    }

    /// Reads and decompresses the body of a response. `is_short` is true when that fails, or times out, for lack of memory.
    pub async fn body(
        &self,
        mut answer: Response,
        is_short: &mut bool,
    ) -> Result<(Vec<u8>, Share<'_>), String> {
        let encoding = answer.headers().get(CONTENT_ENCODING);
        let is_gzip = encoding.is_some_and(|encoding| encoding.as_bytes().eq_ignore_ascii_case(b"gzip"));
        let mut decoder = is_gzip.then(|| MultiGzDecoder::new(Vec::new()));
        let invalid = |error: std::io::Error| format!("cannot decompress the response: {error}");
        let mut body = Vec::new();
        let mut share = Share::default();

        while let Some(chunk) = answer.chunk().await.map_err(|error| http_client::root_cause(&error))? {
            let Some(decoder) = &mut decoder else {
                self.reserve(&chunk, &mut share, is_short).await?;
                body.extend_from_slice(&chunk);
                continue;
            };

            for piece in chunk.chunks(GZIP_PIECE_BYTES) {
                decoder.write_all(piece).map_err(invalid)?;
                self.reserve(decoder.get_ref(), &mut share, is_short).await?;
                body.append(decoder.get_mut());
            }
        }

        if let Some(decoder) = decoder {
            let rest = decoder.finish().map_err(invalid)?;
            self.reserve(&rest, &mut share, is_short).await?;
            body.extend(rest);
        }
        Ok((body, share))
    }

    /// Waits until `share` has the memory for more text.
    async fn reserve<'m>(
        &'m self,
        text: &[u8],
        share: &mut Share<'m>,
        is_short: &mut bool,
    ) -> Result<(), String> {
        share.bytes += text.len() + SAMPLE_BYTES * text.iter().filter(|byte| **byte == b'\n').count();
        for (limit, room, permit) in
            [(TINY_BYTES, &self.small, &mut share.small), (SMALL_BYTES, &self.large, &mut share.large)]
        {
            if share.bytes > limit && permit.is_none() {
                *is_short = true;
                // The semaphores are never closed.
                *permit = room.acquire().await.ok();
                *is_short = false;
            }
        }

        if share.bytes > self.large_bytes_max {
            *is_short = true;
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
    async fn large_answers_are_read_one_after_the_other() {
        let answer = |path: &str, bytes| (format!("GET {path} HTTP"), 200, "x".repeat(bytes));
        let mib = SMALL_BYTES;
        let url = fake::serve([
            answer("/small", 2 * TINY_BYTES),
            answer("/large", mib + 1),
            answer("/huge", 2 * mib + 1),
        ]);

        let client = http_client::get_client(&http_client::Tls::default(), "").expect("a client");
        let memory = Memory::new(4 << 20, 0);
        let read = async |path: &str, is_short: &mut bool| {
            let answer = client.get(format!("{url}{path}")).send().await.expect("an answer");
            memory.body(answer, is_short).await
        };
        let mut is_short = false;
        let (body, first) = read("/large", &mut is_short).await.expect("there is room");
        assert_eq!((body.len(), is_short), (mib + 1, false));

        test_support::until_async("a second large response to wait for memory", async || {
            let read = timeout(Duration::from_millis(300), read("/large", &mut is_short)).await;
            assert!(read.is_err(), "a second large response waits");
            is_short
        })
        .await;

        let small = read("/small", &mut is_short).await.expect("there is room for small ones");
        assert!(!is_short);

        drop((first, small));
        read("/large", &mut is_short).await.expect("there is room again");
        let error = read("/huge", &mut is_short).await.err().expect("too large");
        assert!(error.contains("more than 2 MB") && is_short, "{error}");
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
            let answer = client.get(server.url()).send().await.expect("a response");
            memory.body(answer, &mut false).await.map(|(body, _)| body)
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
