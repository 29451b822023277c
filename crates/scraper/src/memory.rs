//! Limits what all scrapers together take of the memory: the number of their targets, and the answers that are read at
//! the same time.

use reqwest::Response;
use std::sync::Arc;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Answers up to here wait for nothing, so that a target that sends little, and slowly, holds up no others.
const TINY_BYTES: usize = 8 << 10;

/// Memory of most answers with their samples. Larger ones are read one after the other: if several could grow at once,
/// each would wait for the memory of the others.
const SMALL_BYTES: usize = 1 << 20;

/// Memory that a sample takes beside its text until it is written.
const SAMPLE_BYTES: usize = 64;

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
}

/// Most targets of a process that can have so much memory and so many open files: they take an eighth of the memory, and
/// half of the files for their connections.
pub fn targets_max(bytes: Option<u64>, files: Option<u64>) -> usize {
    let targets = [bytes.map(|bytes| bytes / 8 / TARGET_BYTES), files.map(|files| files / 2)];
    targets.into_iter().flatten().min().map_or(Semaphore::MAX_PERMITS, |targets| targets as usize)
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

    /// Reads the body of an answer. `is_short` is true when that fails, or is given up, for lack of memory.
    pub async fn body(
        &self,
        mut answer: Response,
        is_short: &mut bool,
    ) -> Result<(Vec<u8>, Share<'_>), String> {
        let mut share = Share::default();
        let (mut body, mut bytes) = (Vec::new(), 0);
        while let Some(chunk) = answer.chunk().await.map_err(|error| http_client::root_cause(&error))? {
            bytes += chunk.len() + SAMPLE_BYTES * chunk.iter().filter(|byte| **byte == b'\n').count();
            for (limit, room, permit) in
                [(TINY_BYTES, &self.small, &mut share.small), (SMALL_BYTES, &self.large, &mut share.large)]
            {
                if bytes > limit && permit.is_none() {
                    *is_short = true;
                    // The semaphores are never closed.
                    *permit = room.acquire().await.ok();
                    *is_short = false;
                }
            }
            if bytes > self.large_bytes_max {
                *is_short = true;
                return Err(format!(
                    "with its samples the response takes more than {} MB, all that this server has for \
                     one; give it more memory",
                    self.large_bytes_max >> 20
                ));
            }
            body.extend_from_slice(&chunk);
        }
        Ok((body, share))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::discovery::fake;
    use std::time::Duration;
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

    #[test]
    fn targets_follow_the_limits_of_the_process() {
        let files = Some(1 << 20);
        assert_eq!(targets_max(Some(400 << 20), files), 3200);
        assert_eq!(targets_max(Some(4 << 30), files), 32_768);
        assert_eq!(targets_max(Some(4 << 30), Some(1024)), 512);
    }
}
