//! Writers without idempotency keys, like Telegraf. A write that fails may have
//! been accepted, so the check is acknowledged ≤ counted ≤ attempted, for each series.

use super::coverage::Path;
use super::member::Client;
use super::oracle::{self, Verdict};
use super::scenes::{cluster, leader};
use super::stage::{ISOLATED_AFTER, Scene};
use super::story::Story;
use super::writers::{Clients, write_unkeyed};
use engine::{Arrival, CLIENT_TIMEOUT_MIN, Engine, WriteError};
use futures::future::join_all;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use test_support::chance::Chance;
use test_support::{LIMIT, until_async};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

pub const TASK: &str = "unkeyed";
pub const SCRIPT: &str =
    "stream|from().measurement('unkeyed').groupBy('host')|eval(lambda: count()).as('n')|httpOut('n')";

/// Enough to open a commit window.
const AGENTS: u64 = 48;
const AGENT_PAUSE_MILLIS: u64 = 650;

/// Clients that wait for each response, enough to overload a member. They write in rounds.
const IMPORTERS: u64 = 12;
const WRITES_PER_ROUND: usize = 3;

/// A group of writers uses one member, so that few are needed. They move on after this many seconds.
const SECONDS_PER_MEMBER: u64 = 2;

/// One in so many runs has a second group of agents, so that leaders merge the batches of two members.
const RUNS_PER_SECOND_GROUP: u64 = 4;

#[derive(Default)]
struct Series {
    attempted: usize,
    acknowledged: usize,
}

#[derive(Default)]
struct Ledger {
    /// By host.
    series: BTreeMap<String, Series>,
    /// The hosts of each writer, often in different shards. It gets new ones after a failure, so that doubtful writes
    /// cannot hide a later loss or duplicate.
    hosts: BTreeMap<u64, [String; 2]>,
}

impl Ledger {
    fn attempt(&mut self, writer: u64) -> [String; 2] {
        let next = self.series.len();
        let hosts = self.hosts.entry(writer).or_insert_with(|| [next, next + 1].map(|n| format!("u{n}")));
        for host in hosts.iter() {
            self.series.entry(host.clone()).or_default().attempted += 1;
        }
        hosts.clone()
    }

    fn acknowledge(&mut self, hosts: [String; 2]) {
        for host in hosts {
            self.series.entry(host).or_default().acknowledged += 1;
        }
    }

    fn compare(&self, counts: &BTreeMap<String, usize>, verdict: &mut Verdict) {
        for (host, &Series { attempted, acknowledged }) in &self.series {
            let counted = counts.get(host).copied().unwrap_or(0);
            if !(acknowledged..=attempted).contains(&counted) {
                verdict.wrong.push(format!(
                    "{host}: {acknowledged} acknowledged, {counted} counted, {attempted} attempted"
                ));
            }
        }
    }
}

#[derive(Clone)]
struct Writers {
    ledger: Arc<Mutex<Ledger>>,
    members: Clients,
    begun: Instant,
    /// Each group writes to another member.
    group: u64,
}

impl Writers {
    async fn write(&self, writer: u64) {
        let turn = (self.begun.elapsed().as_secs() / SECONDS_PER_MEMBER + self.group) as usize;
        let Some(member) = self.members.lock().iter().cycle().nth(turn).cloned() else { return };
        let hosts = self.ledger.lock().attempt(writer);
        let lines = hosts.each_ref().map(|host| format!("unkeyed,host={host} value=1 1\n")).concat();
        if write_unkeyed(&member, engine::Client::new(writer, None), lines).await.is_ok() {
            Path::UnkeyedWriteAcknowledged.count();
            self.ledger.lock().acknowledge(hosts);
        } else {
            Path::UnkeyedWriteFailed.count();
            self.ledger.lock().hosts.remove(&writer);
        }
    }

    async fn run_agent(self, writer: u64, chance: Chance) {
        sleep(Duration::from_millis(chance.below(AGENT_PAUSE_MILLIS))).await;
        loop {
            self.write(writer).await;
            sleep(Duration::from_millis(AGENT_PAUSE_MILLIS + chance.below(100))).await;
        }
    }

    async fn run_importers(self, chance: Chance) {
        let writers = &self;
        loop {
            sleep(Duration::from_millis(100 + chance.below(2000))).await;
            let import = |writer| async move {
                for _ in 0..WRITES_PER_ROUND {
                    writers.write(writer).await;
                }
            };
            join_all((AGENTS..AGENTS + IMPORTERS).map(import)).await;
        }
    }
}

#[derive(Default)]
pub struct UnkeyedWriters {
    ledger: Arc<Mutex<Ledger>>,
    running: JoinSet<()>,
}

impl UnkeyedWriters {
    pub fn start(&mut self, members: &Clients, chance: &Chance) {
        self.start_agents(members, 0, chance);

        let seed = chance.next_u64();
        self.running.spawn(self.writers(members, 0).run_importers(Chance::new(seed)));
        if seed.is_multiple_of(RUNS_PER_SECOND_GROUP) {
            self.start_agents(members, 1, &Chance::new(seed));
        }
    }

    fn start_agents(&mut self, members: &Clients, group: u64, chance: &Chance) {
        let first = group * (AGENTS + IMPORTERS);
        for agent in first..first + AGENTS {
            self.running.spawn(self.writers(members, group).run_agent(agent, Chance::new(chance.next_u64())));
        }
    }

    fn writers(&self, members: &Clients, group: u64) -> Writers {
        Writers { ledger: self.ledger.clone(), members: members.clone(), begun: Instant::now(), group }
    }

    /// Writes in progress remain attempts.
    pub async fn stop(&mut self) {
        self.running.abort_all();
        while let Some(ended) = self.running.join_next().await {
            assert!(ended.is_err_and(|error| error.is_cancelled()), "a write has panicked");
        }
    }

    pub async fn check(&self, member: &Client, verdict: &mut Verdict) {
        let counts = counts_by_host(member).await;
        self.ledger.lock().compare(&counts, verdict);
    }
}

async fn counts_by_host(member: &Client) -> BTreeMap<String, usize> {
    let shown = member.ask(|engine| async move { engine.endpoint(TASK, "n").await }).await.flatten();
    let rows = shown.iter().flat_map(|(rows, _)| rows.iter().flatten());
    oracle::counts(&oracle::sorted(rows.map(|row| &**row)))
}

/// One attempt to write a point for each of [`AGENTS`] hosts, whose names begin with `prefix`.
async fn attempt_write(engine: Arc<Engine>, prefix: &'static str) -> Result<(), WriteError> {
    let now = Instant::now();
    let mut attempt = engine.attempt(Arrival { read: now, received: now, earliest: now, is_closed: false });
    let mut write = engine.write("db", "rp", line::Precision::Second);
    write.deduplicate_retry(&mut attempt);
    for host in 0..AGENTS {
        write.feed(format!("unkeyed,host={prefix}{host} value=1 1\n").as_bytes());
    }

    write.finish().await?;
    attempt.responded();
    Ok(())
}

/// The survivor leads a shard, so the original is in its log, uncommitted.
#[test]
fn a_retry_on_the_last_survivor_counts_once() {
    super::scene(async || {
        let mut cluster = cluster(3, Some(ISOLATED_AFTER));
        cluster.tune = |options| options.write_timeout = LIMIT;
        let story = Story::open(cluster, Chance::new(3), Chance::new(0)).await.unwrap();
        let mut scene = Scene::of(story).await;
        scene.story.define_task(TASK, SCRIPT).await.unwrap();

        let clients = [1, 2, 3].map(|id| scene.client(id));
        let survivor = until_async("a leader", async || leader(&clients, Some(0)).await).await;
        for id in (1..=3).filter(|id| *id != survivor.id) {
            scene.kill(id).await;
        }

        let original = survivor.ask(|engine| async move {
            timeout(CLIENT_TIMEOUT_MIN * 3 / 2, attempt_write(engine, "retried")).await
        });
        assert!(original.await.unwrap().is_err(), "the client times out");

        survivor.until_isolated().await;
        scene.on(survivor.id, |engine| attempt_write(engine, "retried")).await.unwrap();
        scene.rejoin().await;

        // Once these points show, each shard has processed all earlier ones.
        scene.on(survivor.id, |engine| attempt_write(engine, "last")).await.unwrap();
        until_async("all hosts", async || counts_by_host(&survivor).await.len() == 2 * AGENTS as usize).await;

        let counts = counts_by_host(&survivor).await;
        assert!(counts.values().all(|count| *count == 1), "{counts:?}");
        scene.story.close().await;
    });
}

/// Agents write to all members, so the leaders merge their batches. Each kill comes just after the end of a commit window,
/// when batches are held or in flight.
#[test]
fn merged_batches_count_once_when_their_leader_is_killed() {
    const WINDOW: Duration = Duration::from_millis(60);

    super::scene(async || {
        let mut cluster = cluster(3, None);
        cluster.flush_time = Duration::from_millis(2);
        cluster.tune = |options| options.commit_window = WINDOW + 2 * member::merge::MERGE_DELAY;
        let mut story = Story::open(cluster, Chance::new(3), Chance::new(0)).await.unwrap();
        story.define_task(TASK, SCRIPT).await.unwrap();

        let mut unkeyed = UnkeyedWriters::default();
        for group in 0..3 {
            unkeyed.start_agents(&story.clients, group, &Chance::new(group));
        }

        for round in 0..12 {
            sleep(Duration::from_secs(3)).await;
            let past = Duration::from_nanos(engine::clock::wall().unsigned_abs() % WINDOW.as_nanos() as u64);
            sleep(WINDOW - past + Duration::from_millis(1 + round / 2)).await;

            let clients = story.clients.lock().clone();
            let leader = until_async("a leader", async || leader(&clients, Some(0)).await).await;
            let member = story.members.iter_mut().find(|member| member.id == leader.id).unwrap();
            member.kill(false).await;
            sleep(Duration::from_secs(2)).await;
            member.start().await.unwrap();
            story.list_clients();
        }

        unkeyed.stop().await;
        sleep(Duration::from_secs(10)).await;
        let mut verdict = Verdict::default();
        unkeyed.check(&story.client().unwrap(), &mut verdict).await;
        assert!(verdict.wrong.is_empty(), "{:?}", verdict.wrong);
        story.close().await;
    });
}

#[test]
fn a_lost_and_a_doubled_write_are_found() {
    let mut ledger = Ledger::default();
    let hosts = ledger.attempt(0);
    ledger.acknowledge(hosts.clone());
    ledger.attempt(0);

    let passes = [0, 1, 2, 3].map(|counted| {
        let mut verdict = Verdict::default();
        ledger.compare(&hosts.clone().map(|host| (host, counted)).into(), &mut verdict);
        verdict.wrong.is_empty()
    });
    assert_eq!(passes, [false, true, true, false]);
}
