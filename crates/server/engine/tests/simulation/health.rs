//! Health, readiness and `can-stop` are accurate, and the cluster works around a broken link or a lost shard.

use super::coverage::Fault;
use super::ending::rows;
use super::member::{Client, Member, REPLACED, SHARDS, name};
use super::points::{self, DATA_CENTERS, VISITORS, WRITERS};
use super::scenes::{end, leader, open_with};
use super::story::Story;
use super::writers::{write, write_lines};
use engine::status::{ClusterError, ClusterStatus, Health, RecoverySource, ShardRecovery};
use futures::future::join_all;
use model::Level;
use std::fmt::Write;
use std::time::{Duration, Instant};
use test_engine::receivers::TOPIC;
use test_support::until_async;

/// A member that has been healthy for this long must accept a write.
const HEALTHY_FOR: Duration = Duration::from_secs(5);

const ISOLATED_AFTER: Duration = Duration::from_secs(3);

const POLL_INTERVAL: Duration = Duration::from_millis(250);

const PROBES: &str =
    "stream|from().measurement('probes').groupBy('host')|eval(lambda: count()).as('n')|httpOut('n')";

/// Enough hosts to reach every shard.
const HOSTS: usize = 16;

async fn health(client: &Client) -> Option<Health> {
    client.ask(|engine| async move { engine.health() }).await
}

async fn is_healthy(client: &Client) -> bool {
    health(client).await == Some(Health::default())
}

async fn is_ready(client: &Client) -> bool {
    client.ask(|engine| async move { engine.unready().is_empty() }).await == Some(true)
}

async fn status(client: &Client) -> ClusterStatus {
    client.ask(|engine| async move { engine.cluster_status().await }).await.expect("the member runs")
}

pub async fn can_stop(client: &Client, id: u64) -> bool {
    let check = client.ask(move |engine| async move { engine.can_stop(&name(id)).await }).await;
    check.is_some_and(|check| check.is_ok_and(|check| check.can_stop))
}

/// Writes new points to all shards.
async fn probe(client: &Client) -> Result<(), String> {
    let mut lines = String::new();
    for host in 0..HOSTS {
        writeln!(lines, "probes,host=h{host} value=1 1").unwrap();
    }
    write_lines(client, uuid::Uuid::new_v4().to_string(), lines).await
}

/// Fails if a member rejects a write although its health has had no warning for [`HEALTHY_FOR`]. A member may learn of a full
/// disk only from that write, so it must also stay healthy meanwhile.
async fn check_member(client: &Client) -> Result<(), String> {
    let turns_unhealthy = async {
        while is_healthy(client).await {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };

    let writes = async {
        tokio::time::sleep(HEALTHY_FOR).await;
        probe(client).await
    };
    tokio::select! {
        () = turns_unhealthy => Ok(()),
        written = writes => written.map_err(|why| format!("{} is healthy, but a write fails: {why}", name(client.id))),
    }
}

impl Story {
    pub async fn define_probes(&self) -> Result<(), String> {
        self.define_task("probes", PROBES).await
    }

    /// Leaves the current faults in place, and checks the health of every member.
    pub async fn check_health(&self) -> Result<(), String> {
        self.log.note("the faults stay while the health is checked".to_owned());
        let clients = self.clients.lock().clone();
        let staying = clients.iter().filter(|client| Some(client.id) != self.removed);
        join_all(staying.map(check_member)).await.into_iter().collect()
    }

    /// Kills a member, and starts one of the same name with an empty disk.
    pub async fn wipe(&mut self, at: usize) -> Result<(), String> {
        let member = &mut self.members[at];
        Fault::ReplacedDisk.count();
        Fault::ReplacedDiskAfterIsolation.count_after_isolation();
        self.log.note(format!("{} starts with an empty disk", name(member.id)));
        member.kill(false).await;
        self.cluster.cards.forget(member.id);
        *member = Member::new(member.id + REPLACED, &self.cluster);
        member.start().await?;
        self.list_clients();
        Ok(())
    }
}

async fn open() -> (Story, Vec<Client>) {
    let mut story = open_with(3, Some(ISOLATED_AFTER)).await;
    story.define_tasks().await.unwrap();
    story.define_probes().await.unwrap();
    story.prepare().await.unwrap();
    let clients = story.clients.lock().clone();
    for client in &clients {
        until_async("readiness", async || is_ready(client).await && is_healthy(client).await).await;
    }
    (story, clients)
}

#[test]
fn every_member_accepts_writes_within_five_seconds_after_one_link_fails() {
    super::scene(async || {
        let (mut story, clients) = open().await;
        story.write_all();
        for [first, other, relay] in
            [[0, 1, 2], [1, 2, 0], [2, 0, 1]].map(|order| order.map(|at| &clients[at]))
        {
            story.cluster.net.cut(first.id, other.id, false);
            story.cluster.net.cut(other.id, first.id, false);
            let begun = Instant::now();
            for written in join_all(clients.iter().map(probe)).await {
                written.unwrap();
            }

            assert!(begun.elapsed() < HEALTHY_FOR, "{:?}", begun.elapsed());
            until_async("the warning", async || {
                status(relay)
                    .await
                    .problems
                    .iter()
                    .any(|problem| problem.what.contains("relays their traffic"))
            })
            .await;

            assert!(!can_stop(first, relay.id).await);
            tokio::time::sleep(ISOLATED_AFTER * 2).await;
            for client in &clients {
                assert!(
                    is_healthy(client).await && !client.is_isolated().await,
                    "{:?}",
                    health(client).await
                );
            }

            story.cluster.net.heal();
            until_async("the direct link", async || status(relay).await.problems.is_empty()).await;
        }
        end(story).await;
    });
}

#[test]
fn a_killed_leader_is_replaced_before_the_election_timeout() {
    super::scene(async || {
        let (mut story, _) = open().await;
        for group in [None, Some(0), Some(1)] {
            let clients = story.clients.lock().clone();
            let killed = until_async("a leader", async || leader(&clients, group).await).await.id;
            story.members[killed as usize - 1].kill(false).await;

            let begun = Instant::now();
            let others: Vec<Client> = clients.into_iter().filter(|client| client.id != killed).collect();
            for written in join_all(others.iter().map(probe)).await {
                written.unwrap();
            }

            // The timeout alone takes the lease of 900 ms and at least 500 ms more.
            assert!(begun.elapsed() < Duration::from_secs(1), "{:?}", begun.elapsed());

            story.restart_all().await.unwrap();
            assert!(story.catch_up().await);
        }

        story.write_all();
        end(story).await;
    });
}

#[test]
fn members_that_are_replaced_as_soon_as_the_last_is_ready_lose_nothing() {
    super::scene(async || {
        let (mut story, _) = open().await;
        story.write_all();
        for at in [0, 1, 2, 0] {
            story.wipe(at).await.unwrap();
            let client = story.members[at].client().unwrap();
            // Slow links leave time to observe the member before it has its replicas.
            for other in &story.members {
                story.cluster.net.slow_down(other.id, client.id, Duration::from_millis(40));
            }
            assert!(!is_ready(&client).await);
            until_async("readiness", async || is_ready(&client).await).await;
        }

        // Writers of isolating clusters stay with one member, and these have new ids.
        story.writers.shutdown().await;
        story.cluster.isolate_after = None;
        story.write_all();
        end(story).await;
    });
}

#[test]
fn a_new_cluster_is_ready_once_its_expected_members_vote_in_every_group() {
    super::scene(async || {
        for blocked_group in [0, u64::from(SHARDS)] {
            let story = open_with(3, None).await;
            story.cluster.net.block_groups(blocked_group..=blocked_group, [3]);
            let clients = story.clients.lock().clone();

            // A snapshot would pass the block.
            for member in &story.members {
                member.stop_forcing_checkpoints();
            }

            tokio::time::sleep(HEALTHY_FOR).await;
            for client in &clients {
                assert!(!is_ready(client).await, "{} with group {blocked_group} blocked", name(client.id));
            }

            story.cluster.net.heal();
            for client in &clients {
                until_async("readiness", async || is_ready(client).await).await;
                let status = status(client).await;
                assert_eq!(status.control.voters.len(), 3);
                assert!(status.shards.iter().all(|shard| shard.group.voters.len() == 3), "{status:?}");
            }
            story.close().await;
        }
    });
}

#[test]
fn round_trips_longer_than_the_heartbeat_interval_keep_the_quorum() {
    super::scene(async || {
        let (story, clients) = open().await;
        story.cluster.net.set_latency(Duration::from_millis(150));
        // Longer than the leader's lease.
        tokio::time::sleep(HEALTHY_FOR).await;
        for client in &clients {
            client.ask(|engine| async move { engine.linearizable().await }).await.unwrap().unwrap();
        }
        story.close().await;
    });
}

/// An election leaves a blank entry at the end of the control group's log, and no command follows in an idle cluster.
#[test]
fn a_follower_that_restarts_quickly_after_an_election_becomes_ready() {
    super::scene(async || {
        let (mut story, clients) = open().await;
        clients[0]
            .ask(|engine| async move { engine.hand_over(None, Some(name(2))).await })
            .await
            .unwrap()
            .unwrap();

        clients[2].ask(|engine| async move { engine.linearizable().await }).await.unwrap().unwrap();
        story.members[2].kill(false).await;
        story.restart_all().await.unwrap();

        let client = story.members[2].client().unwrap();
        until_async("readiness", async || is_ready(&client).await).await;
        story.close().await;
    });
}

#[test]
fn full_disks_are_reported_and_writes_fail_with_the_reason() {
    super::scene(async || {
        let (mut story, clients) = open().await;
        story.write_all();
        clients[0].set_disk_full(true);
        until_async("the warning", async || {
            let health = health(&clients[1]).await.unwrap();
            health.failures.is_empty() && health.warnings.iter().any(|why| why.contains("m1 cannot write"))
        })
        .await;

        until_async("a write", async || probe(&clients[1]).await.ok()).await;
        assert!(!can_stop(&clients[1], clients[2].id).await);

        for client in clients.iter() {
            client.set_disk_full(true);
        }

        let why = until_async("a failed write", async || probe(&clients[1]).await.err()).await;
        assert!(why.contains("cannot write to its disk"), "{why}");

        until_async("the failure", async || !health(&clients[1]).await.unwrap().failures.is_empty()).await;
        end(story).await;
    });
}

/// Writes all points, then replaces members so quickly that the new ones join the control group but get no shard. Returns
/// the third member.
async fn lose_shards(replaced: usize) -> (Story, Client) {
    let mut story = open_with(3, None).await;
    story.define_tasks().await.unwrap();
    story.define_probes().await.unwrap();
    story.write_all();
    while story.writers.join_next().await.is_some() {}
    assert!(story.catch_up().await);
    let refusal = recover(&story.members[2].client().unwrap(), 0, true).await.unwrap_err();
    assert!(refusal.to_string().contains("is not lost"), "{refusal}");

    story.cluster.net.block_groups(1..=u64::from(SHARDS), [1, 2, 3].map(|id| id + REPLACED));
    for at in 0..replaced {
        story.wipe(at).await.unwrap();
        let client = story.members[at].client().unwrap();
        let uuid = uuid::Uuid::from_u64_pair(0, client.id).to_string();
        until_async("its vote", async || {
            let voters = status(&client).await.control.voters;
            voters.len() == 3 && voters.contains(&uuid)
        })
        .await;
        assert!(!is_ready(&client).await && !status(&client).await.healthy && !can_stop(&client, 3).await);
    }
    story.cluster.net.heal();
    let third = story.members[2].client().unwrap();
    until_async("the advice", async || {
        status(&third).await.problems.iter().any(|problem| problem.advice == "kapacitorctl shard recover 0 1")
    })
    .await;
    assert!(probe(&third).await.unwrap_err().contains("is lost"));
    (story, third)
}

async fn recover(client: &Client, shard: u32, confirmed: bool) -> Result<ShardRecovery, ClusterError> {
    client
        .ask(move |engine| async move { engine.recover_shard(shard, confirmed).await })
        .await
        .expect("it runs")
}

#[test]
fn a_lost_shard_is_named_and_recovered_from_its_last_replica() {
    super::scene(async || {
        let (story, survivor) = lose_shards(2).await;
        let plan = recover(&survivor, 0, false).await.unwrap();
        assert_eq!((&*plan.member, plan.source, plan.recovered), ("m3", RecoverySource::Voter, false));
        assert!(!health(&survivor).await.unwrap().failures.is_empty(), "a plan changes nothing");

        recover(&survivor, 0, true).await.unwrap();
        let warned = Health {
            failures: Vec::new(),
            warnings: vec!["lost: shard 1; see kapacitorctl status".to_owned()],
        };
        until_async("one lost shard", async || health(&survivor).await.as_ref() == Some(&warned)).await;
        recover(&survivor, 1, true).await.unwrap();
        until_async("a healthy cluster", async || status(&survivor).await.healthy).await;
        end(story).await;
    });
}

#[test]
fn a_shard_without_any_replica_restarts_empty_after_its_last_event() {
    super::scene(async || {
        let (story, client) = lose_shards(3).await;
        for shard in 0..SHARDS {
            assert_eq!(recover(&client, shard, true).await.unwrap().source, RecoverySource::Empty);
        }

        until_async("a healthy cluster", async || status(&client).await.healthy && is_ready(&client).await)
            .await;
        write(&client, 0, 0).await.unwrap();
        until_async("only the new points", async || {
            (rows(&client).await.ok()?["visits"].len() == VISITORS as usize).then_some(())
        })
        .await;

        let request = client.ask(|engine| async move {
            let published = engine.catalog().alerting().marks.taken_of(0).expect("it had events").index;
            (published, engine.disk().0.first_index(1).expect("it has a log"))
        });
        let (published, first) = request.await.unwrap();
        assert!(published > 0 && first > published / 2, "the log was padded from {first} to {published}");
        story.close().await;
    });
}

#[test]
fn a_firing_alert_resolves_after_its_shard_restarted_empty() {
    super::scene(async || {
        let (story, client) = lose_shards(3).await;
        let firing = async || {
            let request = client.ask(|engine| async move {
                engine.catalog().topic(TOPIC).map_or(0, |topic| topic.events(Level::Info).count())
            });
            request.await.expect("it runs")
        };
        assert!(firing().await > 0);

        for shard in 0..SHARDS {
            recover(&client, shard, true).await.unwrap();
        }

        let calm =
            |host| format!("cpu,dc=d{},host=h{host} value=1i,number=0i 1700000200\n", host % DATA_CENTERS);
        let lines: String = (0..WRITERS * points::HOSTS).map(calm).collect();
        until_async("a write", async || write_lines(&client, "calm".to_owned(), lines.clone()).await).await;
        until_async("the recoveries", async || firing().await == 0).await;
        until_async("their notifications", async || story.check_receivers().await).await;
        story.close().await;
    });
}

#[test]
fn a_member_with_a_full_disk_forwards_writes_for_the_shards_that_it_led() {
    super::scene(async || {
        let (story, clients) = open().await;
        let full = until_async("a shard leader that does not lead the control group", async || {
            let control = leader(&clients, None).await?;
            let of_shards = join_all((0..SHARDS as usize).map(|shard| leader(&clients, Some(shard)))).await;
            of_shards.into_iter().flatten().find(|client| client.id != control.id)
        })
        .await;
        let others: Vec<Client> = clients.iter().filter(|client| client.id != full.id).cloned().collect();

        full.set_disk_full(true);
        for shard in 0..SHARDS as usize {
            until_async("a new leader", async || leader(&others, Some(shard)).await).await;
        }

        probe(&full).await.unwrap();
        full.set_disk_full(false);
        story.close().await;
    });
}

#[test]
fn members_that_return_empty_without_quorum_are_listed_once() {
    super::scene(async || {
        let mut scene = super::stage::Scene::open_with(3, None).await;
        scene.kill(2).await;
        for at in 0..2 {
            scene.story.wipe(at).await.unwrap();
        }

        let survivor = scene.client(3);
        until_async("the advice", async || {
            status(&survivor)
                .await
                .problems
                .iter()
                .any(|problem| problem.advice.contains("empty data directory"))
        })
        .await;

        assert_eq!(status(&survivor).await.members.len(), 3);
        scene.story.close().await;
    });
}
