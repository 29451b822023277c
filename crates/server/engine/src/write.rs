//! One write: line protocol in chunks, then the decision to accept all of it, its valid lines, or nothing.

use crate::engine::Engine;
use crate::group_commit::{Client, Key, Request, Submission};
use crate::retries::Attempt;
use crate::stalls::Arrival;
use line::{Builder, Limits, Parser, Precision, Summary};
use member::error::WriteError;
use member::membership::Commit;
use member::router::{Database, Lanes, Points};
use parking_lot::Mutex;
use shard::directory::InFlight;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use store::Position;
use tokio::time::{Instant, timeout_at};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Longest time that a write waits until the member's catalog is up to date.
const READY_TIMEOUT_MAX: Duration = Duration::from_secs(15);

/// The interval of checks on a write that waits for its commit.
const COMMIT_CHECK_INTERVAL: Duration = Duration::from_millis(500);

const STALLED: &str = "this member was stalled while the write waited";

/// The outcome of a write that was logged.
#[derive(Clone, Copy, Debug)]
pub struct WriteReceipt {
    pub summary: Summary,
    /// Points that do not reach every task that reads them, because there is no memory for their new series.
    pub refused: u64,
}

/// A write in progress.
pub struct Write<'e> {
    engine: &'e Engine,
    database: Arc<Mutex<Database>>,
    parser: Parser,
    builder: Builder,
    new_series: InFlight,
    key: Option<Key>,
    request: Request<'e>,
    attempt: Option<&'e mut Attempt>,
    precision: Precision,
    /// A hash of the database and the retention policy.
    destination: u64,
    /// The size of the body so far.
    bytes: u64,
    /// The request named no retention policy, so the default applies.
    lacks_policy: bool,
    /// The part of the write timeout that was spent before the write began.
    waited: Duration,
    /// The memory that the points take while they are [queued](crate::unflushed). `None` if the write awaits every flush.
    unflushed_bytes: Option<usize>,
}

impl Engine {
    /// Begins a write. An empty `rp` is the default retention policy.
    pub fn write(&self, db: &str, rp: &str, precision: Precision) -> Write<'_> {
        let lacks_policy = rp.is_empty();
        let rp = if lacks_policy { self.default_policy(db) } else { rp };
        Write {
            engine: self,
            database: self.host.router.database(db, rp),
            parser: Parser::new(precision, self.host.recovery.clock.wall(), Limits::default()),
            builder: self.builders.take(),
            new_series: InFlight::default(),
            key: None,
            request: self.group_commit.request(),
            attempt: None,
            precision,
            destination: destination(db, rp),
            bytes: 0,
            lacks_policy,
            waited: Duration::ZERO,
            unflushed_bytes: None,
        }
    }

    fn default_policy(&self, db: &str) -> &str {
        let configured = &self.host.options.default_retention_policy;
        if configured.is_empty() && self.cluster.is_some() && !self.catalog().has_version_6() {
            return self.host.router.policy_in_version_5(db);
        }
        configured
    }

    /// Begins an attempt, for [`Write::deduplicate_retry`].
    pub fn attempt(&self, arrival: Arrival) -> Attempt {
        Attempt::new(self.retries.clone(), arrival)
    }

    /// Shows that the process is running. A user of [`Write::refuse_after_stall`] must call this every second.
    pub fn note_progress(&self) {
        self.stalls.note_progress(std::time::Instant::now());
    }

    /// Waits until writes can be routed. A member with a stale task list would silently lose points.
    pub async fn ready(&self) -> Result<(), WriteError> {
        let limit = self.host.options.write_timeout.min(READY_TIMEOUT_MAX);
        let begun = std::time::Instant::now();
        tokio::select! {
            ready = self.membership.ready(limit) => ready.map_err(|why| WriteError::NotReady(why.into()))?,
            // This member may be the last one, so it keeps the writes that have waited.
            _ = self.isolator.wait_isolated() => return Ok(()),
        }

        self.stalls.note_ready(begun, std::time::Instant::now());
        Ok(())
    }
}

impl<'e> Write<'e> {
    /// Parses a chunk of the body. Errors are returned by [`Self::finish`].
    pub fn feed(&mut self, chunk: &[u8]) {
        if let Some(attempt) = &mut self.attempt {
            attempt.feed(chunk);
        }
        if let Some(bytes) = &mut self.unflushed_bytes {
            *bytes += limits::budget::write_bytes(chunk);
        }

        let mut database = self.database.lock();
        let Database { index, routes, .. } = &mut *database;
        let known_keys = index.len();
        self.parser.feed(chunk, index, routes, &mut self.builder);

        if index.len() != known_keys {
            self.new_series.claim_new(database.directories());
        }

        database.bound_index();
        let is_first = self.bytes == 0;
        self.bytes += chunk.len() as u64;
        if database.sampling.is_due() {
            let db = database.name().clone();
            let policy = database.policy().clone();
            drop(database);
            // A later chunk may begin within a line.
            let lines = if is_first { Some(chunk) } else { chunk.splitn(2, |byte| *byte == b'\n').nth(1) };
            self.engine.inspector.arrivals.learn(&db, &policy, lines.unwrap_or_default());
        }
    }

    /// Names the write, so that a client may retry it: only the first write with a name counts in each database and
    /// retention policy. The last few thousand names are remembered.
    pub fn name(&mut self, name: &str) {
        // A retry may reach any member, so all must compute the same number.
        self.key = Some(Key::Name(xxh3_64_with_seed(name.as_bytes(), self.destination)));
    }

    /// Makes a write without a name count once if its client goes before the response and sends the same body again.
    /// Call this before the first chunk.
    pub fn deduplicate_retry(&mut self, attempt: &'e mut Attempt) {
        self.attempt = Some(attempt);
    }

    /// Identifies the sender. Only the write of a client that is known to have paused waits for the commit window.
    /// The pause ends with this call.
    pub fn set_client(&mut self, client: Client) {
        self.request.set_client(client);
    }

    /// Makes a cluster member refuse the write if it has waited during a stall. Only for clients that retry.
    pub fn refuse_after_stall(&mut self, arrival: Arrival) {
        if self.engine.cluster.is_some() {
            self.request.arrival = Some(arrival);
        }
    }

    /// Lets [`Self::finish`] return before a slow flush. Only for senders that drop points instead of waiting. Call this
    /// before the first chunk.
    pub fn skip_slow_flush(&mut self) {
        self.unflushed_bytes = Some(0);
    }

    /// Counts the time that the client has waited for [`Engine::ready`] against the write timeout.
    pub fn count_wait(&mut self, waited: Duration) {
        self.waited = waited;
    }

    /// Accepts the valid lines even if others are bad. [`Self::finish`] then logs them, and returns
    /// [`line::Error::Partial`]. Call this before the first chunk.
    pub fn keep_valid_lines(&mut self) {
        self.parser.keep_valid_lines();
    }

    /// Points that a task writes back, with their sender and number.
    pub(crate) fn of_task(&mut self, identity: (u64, u64)) {
        self.key = Some(Key::Sequence(identity));
    }

    /// Whether the write will be rejected regardless of further chunks.
    pub fn is_refused(&self) -> bool {
        self.parser.is_refused()
    }

    /// Accepts the write: on return its points are on disk, and queued for the tasks.
    pub async fn finish(mut self) -> Result<WriteReceipt, WriteError> {
        let parsed = match self.end() {
            parsed @ (Ok(_) | Err(line::Error::Partial { .. })) => parsed,
            Err(error) => return Err(error.into()),
        };

        let counts = self.builder.counts_by_plan().collect();
        let admitted = self.admit().await;
        if let Some(attempt) = &mut self.attempt {
            attempt.finished(&admitted);
        }

        let position = admitted?;
        let refused = self.count(counts);

        if let Some(position) = position {
            tokio::select! {
                biased;
                flushed = self.engine.host.recovery.log.durable(position) => flushed?,
                () = self.engine.until_flush_is_only_delay(), if self.unflushed_bytes.is_some() => {}
            }
        }
        Ok(WriteReceipt { summary: parsed?, refused })
    }

    /// Waits for queue capacity, then logs the points.
    async fn admit(&mut self) -> Result<Option<Position>, WriteError> {
        let Engine { host, group_commit, .. } = self.engine;
        let limit = host.options.write_timeout;
        let deadline = Instant::now() + limit.saturating_sub(self.waited);
        self.wait_for_capacity(deadline).await?;

        let mut lanes: Lanes = self.builder.take().collect();
        let recorded = lanes.split_off(lanes.partition_point(|(lane, _)| *lane < host.options.shards));
        self.engine.drop_far_ahead(&mut lanes);

        self.check_stall()?;
        self.drop_committed(&mut lanes).await?;

        let shards: Vec<u32> = lanes.iter().map(|(shard, _)| *shard).collect();
        let submission = if lanes.is_empty() {
            None
        } else {
            let points = Points {
                lanes,
                directories: self.database.lock().directories().clone(),
                named: Default::default(),
                is_windowed: false,
            };
            let recycle = |run| self.builder.recycle(run);
            Some(group_commit.submit(&mut self.request, points, self.key, self.bytes, recycle))
        };

        // The next write can use the builder while this one waits.
        self.engine.builders.recycle(std::mem::take(&mut self.builder));

        let mut position = None;
        if let Some(submission) = submission {
            if let Some(attempt) = &mut self.attempt {
                attempt.submitted(&submission, &shards);
            }

            let queued = self.engine.queue_unflushed(submission.clone(), &shards, self.unflushed_bytes);
            position = tokio::select! {
                biased;
                committed = self.wait_for_commits(submission, &shards, deadline) => committed?,
                () = queued => None,
            };
        }

        host.record(recorded).await;
        Ok(position)
    }

    /// Drops the points of a retry that shards have committed with its original.
    async fn drop_committed(&mut self, lanes: &mut Lanes) -> Result<(), WriteError> {
        let Some(attempt) = &mut self.attempt else { return Ok(()) };
        // A line without a timestamp is a new point each time.
        if lanes.is_empty() || !self.parser.has_all_timestamps() {
            return Ok(());
        }

        // If tasks have changed meanwhile, a shard can need points that the original did not give it.
        let mut parameters = xxh3_64_with_seed(&[self.precision as u8], self.destination);
        for (shard, runs) in lanes.iter() {
            let points: u64 = runs.iter().map(|run| run.times.len() as u64).sum();
            parameters = xxh3_64_with_seed(&shard.to_le_bytes(), parameters);
            parameters = xxh3_64_with_seed(&points.to_le_bytes(), parameters);
        }

        let committed = attempt.admit(parameters).await?;
        lanes.retain(|(shard, _)| !committed.contains(shard));

        // The write may have waited for its original.
        self.check_stall()
    }

    fn check_stall(&self) -> Result<(), WriteError> {
        if self.request.is_stale() { Err(WriteError::NotReady(STALLED.to_owned())) } else { Ok(()) }
    }

    async fn wait_for_commits(
        &mut self,
        submission: Submission,
        shards: &[u32],
        deadline: Instant,
    ) -> Result<Option<Position>, WriteError> {
        let Some(submitted) = submission.submitted().await else {
            self.check_stall()?;
            return Err(WriteError::Stopping);
        };

        let mut position = None;
        for (shard, commit) in submitted.commits.iter().filter(|(shard, _)| shards.contains(shard)) {
            position = self.wait_for_commit(*shard, commit, deadline).await?;
        }
        Ok(position)
    }

    async fn wait_for_commit(
        &mut self,
        shard: u32,
        commit: &Commit,
        deadline: Instant,
    ) -> Result<Option<Position>, WriteError> {
        let limit = self.engine.host.options.write_timeout;
        loop {
            let next_check = deadline.min(Instant::now() + COMMIT_CHECK_INTERVAL);
            if let Ok(committed) = timeout_at(next_check, commit.clone()).await {
                return committed;
            }

            // Dropping the commit keeps the points from being sent to the shard's next leader.
            if self.request.is_stale() {
                let waited = limit.saturating_sub(deadline.duration_since(Instant::now()));
                return Err(WriteError::Unconfirmed(
                    Duration::from_secs(waited.as_secs()),
                    STALLED.to_owned(),
                ));
            }
            if next_check == deadline {
                return Err(WriteError::Unconfirmed(limit, self.engine.membership.explain_timeout(shard)));
            }

            // A client that times out may reach another member before this one notices that it has gone.
            if let Some(attempt) = &mut self.attempt {
                attempt.expect_retry();
            }
        }
    }

    async fn wait_for_capacity(&self, deadline: Instant) -> Result<(), WriteError> {
        let host = &self.engine.host;
        // Loopback writes drain the queue, so waiting here would deadlock.
        let must_wait = !matches!(self.key, Some(Key::Sequence(_))) && !host.is_stopping();
        let capacity = async {
            host.effects.wait_for_capacity().await;
            host.backlog.wait_for_capacity().await;
        };

        if must_wait && timeout_at(deadline, capacity).await.is_err() {
            self.engine.refused.fetch_add(1, Relaxed);
            return Err(WriteError::Busy(host.options.write_timeout, host.backlog.bytes()));
        }
        if host.is_stopping() { Err(WriteError::Stopping) } else { Ok(()) }
    }

    /// Counts the accepted points. Returns the number of those whose series were refused.
    fn count(&self, counts: Vec<(u32, u64)>) -> u64 {
        let mut database = self.database.lock();
        let mut total = 0;
        let mut refused = 0;
        for (plan, points) in counts {
            if !database.count(plan, points) {
                refused += points;
            }
            total += points;
        }

        let db = database.name().clone();
        let default = database.policy().clone();
        drop(database);

        let router = &self.engine.host.router;
        let missed = if self.lacks_policy && total > 0 { router.policy_read(&db, &default) } else { None };
        if refused > 0 {
            self.engine.unread.of_new_series(&db, refused);
            self.engine.inspector.cardinality.note_refusal(&db);
        }

        if let Some(policy) = missed {
            self.engine.unread.without_policy(&db, &default, &policy, total);
        }
        refused
    }

    fn end(&mut self) -> Result<Summary, line::Error> {
        let mut database = self.database.lock();
        let Database { index, routes, .. } = &mut *database;
        let known_keys = index.len();
        let parsed = self.parser.finish(index, routes, &mut self.builder);
        if index.len() != known_keys {
            self.new_series.claim_new(database.directories());
        }
        parsed
    }
}

fn destination(db: &str, rp: &str) -> u64 {
    xxh3_64_with_seed(rp.as_bytes(), xxh3_64(db.as_bytes()))
}
