//! One write: line protocol in chunks, then the decision to accept all of it, its valid lines, or nothing.

use crate::engine::Engine;
use catalog::Catalog;
use line::{Builder, Limits, Parser, Precision, Summary};
use member::error::WriteError;
use member::router::{Database, Lanes, Resolver};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use store::Position;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Longest time that a write waits until the member's catalog is up to date.
const READY_TIMEOUT_MAX: Duration = Duration::from_secs(15);

/// The cluster version from which members scope the name of a write by its destination.
const SCOPED_NAMES_VERSION: u32 = 3;

/// The key by which a write is deduplicated.
#[derive(Clone, Copy)]
enum Key {
    /// Only the first write with this name is accepted.
    Name(u64),
    /// Sender and sequence number of loopback points. Numbers that are not above the last one are duplicates.
    Loopback((u64, u64)),
}

/// A write in progress.
pub struct Write<'e> {
    engine: &'e Engine,
    database: Arc<Mutex<Database>>,
    parser: Parser,
    builder: Builder,
    key: Option<Key>,
    /// A hash of the database and the retention policy.
    destination: u64,
    has_begun: bool,
    /// It names no retention policy, and has the default one.
    lacks_policy: bool,
    /// The part of the write timeout that was spent before the write began.
    waited: Duration,
}

impl Engine {
    /// Begins a write. An empty `rp` is the default retention policy.
    pub fn write(&self, db: &str, rp: &str, precision: Precision) -> Write<'_> {
        let lacks_policy = rp.is_empty();
        let rp = if lacks_policy { &self.host.options.default_retention_policy } else { rp };
        Write {
            engine: self,
            database: self.host.router.database(db, rp),
            parser: Parser::new(precision, self.host.recovery.clock.wall(), Limits::default()),
            builder: self.builders.take(),
            key: None,
            destination: destination(db, rp),
            has_begun: false,
            lacks_policy,
            waited: Duration::ZERO,
        }
    }

    /// Waits until writes can be routed. A member with a stale task list would silently lose points.
    pub async fn ready(&self) -> Result<(), WriteError> {
        let limit = self.host.options.write_timeout.min(READY_TIMEOUT_MAX);
        let mut isolated = self.isolated.subscribe();
        tokio::select! {
            ready = self.membership.ready(limit) => ready.map_err(|why| WriteError::NotReady(why.into())),
            Ok(_) = isolated.wait_for(Option::is_some) => Ok(()),
        }
    }

    /// Waits for queue capacity, then logs the builder's points.
    async fn admit(
        &self,
        builder: &mut Builder,
        key: Option<Key>,
        waited: Duration,
    ) -> Result<Option<Position>, WriteError> {
        let (limit, backlog) = (self.host.options.write_timeout, &self.host.backlog);
        let deadline = tokio::time::Instant::now() + limit.saturating_sub(waited);
        let room = async {
            // Loopback writes drain the queue, so waiting here would deadlock.
            if !matches!(key, Some(Key::Loopback(_))) {
                self.host.effects.wait_for_room().await;
                backlog.wait_for_room().await;
            }
        };
        if self.host.is_stopping() {
            return Err(WriteError::Stopping);
        }
        if tokio::time::timeout_at(deadline, room).await.is_err() {
            builder.clear();
            self.refused.fetch_add(1, Relaxed);
            return Err(WriteError::Busy(limit, backlog.bytes()));
        }
        if self.host.is_stopping() {
            return Err(WriteError::Stopping);
        }
        let mut lanes: Lanes = builder.take().collect();
        let shards = self.host.options.shards;
        let recorded = lanes.split_off(lanes.partition_point(|(lane, _)| *lane < shards));
        self.drop_far_ahead(&mut lanes);
        if lanes.is_empty() {
            self.host.record(recorded).await;
            return Ok(None);
        }
        let identity = key.map(|key| match key {
            Key::Name(name) => (name, 1),
            Key::Loopback(identity) => identity,
        });
        let written = self.membership.write(lanes, identity, deadline).await?;
        self.host.record(recorded).await;
        Ok(written)
    }
}

impl Write<'_> {
    /// Parses a chunk of the body. Errors are returned by [`Self::finish`].
    pub fn feed(&mut self, chunk: &[u8]) {
        let mut database = self.database.lock();
        let Database { index, routes, .. } = &mut *database;
        let mut resolver = Resolver { routes, shards: &self.engine.host.router.directories };
        self.parser.feed(chunk, index, &mut resolver, &mut self.builder);
        database.bound_index();
        if !std::mem::replace(&mut self.has_begun, true) && database.sampling.is_due() {
            let (db, policy) = (database.name().clone(), database.policy().clone());
            drop(database);
            self.engine.host.arrivals.learn(&db, &policy, chunk);
        }
    }

    /// Names the write, so that a client may retry it: only the first write with a name counts in each database and
    /// retention policy. The last few thousand names are remembered.
    pub fn name(&mut self, name: &str) {
        self.key = Some(Key::Name(sender(&self.engine.catalog(), self.destination, name)));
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
        self.key = Some(Key::Loopback(identity));
    }

    /// Whether the write will be rejected regardless of further chunks.
    pub fn is_refused(&self) -> bool {
        self.parser.is_refused()
    }

    /// Accepts the write: on return its points are logged and queued for the tasks.
    pub async fn finish(mut self) -> Result<Summary, WriteError> {
        let parsed = match self.end() {
            parsed @ (Ok(_) | Err(line::Error::Partial { .. })) => parsed,
            Err(error) => return Err(error.into()),
        };
        let counts = self.builder.counts_by_plan().collect();
        let position = self.engine.admit(&mut self.builder, self.key, self.waited).await?;
        self.count(counts);
        if let Some(position) = position
            && self.engine.host.options.sync == store::Sync::Always
        {
            self.engine.host.recovery.log.durable(position).await?;
        }
        let builder = std::mem::take(&mut self.builder);
        self.engine.builders.give(builder);
        Ok(parsed?)
    }

    fn count(&self, counts: Vec<(u32, u64)>) {
        let mut database = self.database.lock();
        let (mut all, mut without_number) = (0, 0);
        for (plan, points) in counts {
            if !database.count(plan, points) {
                without_number += points;
            }
            all += points;
        }
        let (db, default) = (database.name().clone(), database.policy().clone());
        drop(database);
        let router = &self.engine.host.router;
        let missed = (self.lacks_policy && all > 0).then(|| router.policy_read(&db, &default)).flatten();
        if without_number > 0 {
            self.engine.unread.of_new_series(&db, without_number);
        }
        if let Some(policy) = missed {
            self.engine.unread.without_policy(&db, &default, &policy, all);
        }
    }

    fn end(&mut self) -> Result<Summary, line::Error> {
        let mut database = self.database.lock();
        let Database { index, routes, .. } = &mut *database;
        let mut resolver = Resolver { routes, shards: &self.engine.host.router.directories };
        self.parser.finish(index, &mut resolver, &mut self.builder)
    }
}

fn destination(db: &str, rp: &str) -> u64 {
    xxh3_64_with_seed(rp.as_bytes(), xxh3_64(db.as_bytes()))
}

/// The number by which shards recognize a named write. A retry may reach any member, so all must compute the same one.
fn sender(catalog: &Catalog, destination: u64, name: &str) -> u64 {
    // The version isolated would change the numbers of a new cluster, which starts at the base version.
    let has_old_member = catalog.version() < SCOPED_NAMES_VERSION
        && catalog.members().any(|member| member.supported_version() < SCOPED_NAMES_VERSION);
    if has_old_member { xxh3_64(name.as_bytes()) } else { xxh3_64_with_seed(name.as_bytes(), destination) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use catalog::version::{SUPPORTED, advertise};
    use catalog::{Command, Member, MemberStatus};

    fn member(id: u64, version: &str) -> Member {
        Member {
            id,
            uuid: id.to_string(),
            name: format!("m{id}").into(),
            gossip: String::new(),
            rpc: String::new(),
            api: String::new(),
            roles: Vec::new(),
            version: version.to_owned(),
            joined: 0,
            status: MemberStatus::Alive,
            status_since: 0,
        }
    }

    #[test]
    fn names_are_scoped_unless_a_member_of_the_last_release_may_get_the_retry() {
        let (new, mut catalog) = (advertise("0.2.0"), Catalog::new());
        let mut senders_after = |command| {
            catalog.apply(catalog.applied() + 1, &command).expect("accepted");
            [("ab", "c"), ("a", "bc")].map(|(db, rp)| sender(&catalog, destination(db, rp), "key"))
        };
        let put = |version: &str| Command::PutMember { member: member(2, version), now: 0 };
        let first = member(1, &new);
        let scoped = senders_after(Command::Found {
            cluster: "c".into(),
            shards: 1,
            replication: 1,
            member: first,
            now: 0,
        });
        assert_ne!(scoped[0], scoped[1]);
        assert_eq!(senders_after(put("0.1.0")), [xxh3_64(b"key"); 2]);
        assert_eq!(senders_after(put(&new)), scoped);
        assert_eq!(senders_after(Command::RaiseVersion { version: SUPPORTED }), scoped);
    }
}
