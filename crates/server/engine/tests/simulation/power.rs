//! Power failures. The disk of a member then lacks what it had not flushed, which must include no acknowledged point.

use super::coverage::Fault;
use super::ending::rows;
use super::member::SHARDS;
use super::points::VISITORS;
use super::scenes::open_with;
use super::stage::{ISOLATED_AFTER, Scene};
use super::story::Story;
use super::writers::{write, write_lines};
use cluster::MemberId;
use engine::Engine;
use engine::status::{GroupView, Role};
use std::time::{Duration, Instant};
use test_engine::receivers::{CRITICAL, TOPIC, point};
use test_support::{LIMIT, until_async};

/// Longest time from the return of the power to the next failure that belongs to it, in milliseconds.
const FLICKER_MAX: u64 = 60;

/// Longest time for which flushes are held back before a power failure, in milliseconds.
const UNFLUSHED_MAX: u64 = 400;

impl Story {
    /// Crashes a single server, and restarts it.
    pub async fn inject_standalone_fault(&mut self) -> Result<(), String> {
        match self.chance.below(8) {
            0 => self.kill_standalone().await,
            1..=4 => {
                self.black_out().await?;
                // New entries reuse the indexes of the lost ones, so no checkpoint may cover those.
                tokio::time::sleep(Duration::from_millis(self.chance.below(FLICKER_MAX))).await;
                self.kill_standalone().await
            }
            _ => {
                self.happen_anywhere();
                Ok(())
            }
        }
    }

    async fn kill_standalone(&mut self) -> Result<(), String> {
        Fault::Kill.count();
        self.log.note("m1 is killed, and starts again".to_owned());
        self.members[0].kill(false).await;
        self.restart_all().await
    }

    /// Switches all members off at the same moment, and on again. Power that has just come back may fail once more.
    pub async fn black_out(&mut self) -> Result<(), String> {
        let all: Vec<MemberId> = self.members.iter().map(|member| member.id).collect();
        loop {
            self.cut_power(&all).await;
            self.restart_all().await?;
            if !self.chance.one_in(3) {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(self.chance.below(FLICKER_MAX))).await;
        }
    }

    /// Switches several members off and on again, while the others keep running.
    pub async fn black_out_some(&mut self) -> Result<(), String> {
        let mut victims: Vec<MemberId> = self.members.iter().map(|member| member.id).collect();
        let mut survivors = Vec::new();
        while victims.len() > 2 && (survivors.is_empty() || self.chance.one_in(2)) {
            survivors.push(victims.remove(self.chance.below(victims.len() as u64) as usize));
        }

        Fault::PartialBlackout.count();
        self.delay_flushes(&victims);
        tokio::time::sleep(Duration::from_millis(self.chance.below(UNFLUSHED_MAX))).await;
        self.cut_power(&victims).await;

        // A survivor that can be reached usually wins the election.
        for survivor in survivors {
            if !self.chance.one_in(3) {
                self.cut_off(survivor);
            }
        }
        self.restart_all().await
    }

    /// Slows the flushes of these members, so that a power failure that follows finds unflushed entries.
    fn delay_flushes(&self, ids: &[MemberId]) {
        let delay = Duration::from_millis(2 * UNFLUSHED_MAX);
        for client in self.clients.lock().iter().filter(|client| ids.contains(&client.id)) {
            client.with_disk(|log, _| log.slow_down(delay));
            if let Some(isolated) = client.peek(Engine::isolated_engine).flatten() {
                isolated.disk().0.slow_down(delay);
            }
        }
    }

    /// Switches members off at the same moment.
    pub async fn cut_power(&mut self, ids: &[MemberId]) {
        Fault::Blackout.count();
        self.log.note(format!("the members {ids:?} lose their power"));
        let victims = self.members.iter_mut().filter(|member| ids.contains(&member.id));
        let ended: Vec<_> = victims.filter_map(|member| Some((member.switch_off(true)?, member))).collect();
        for (engine, member) in ended {
            member.close(engine).await;
        }
    }

    /// Waits until every shard has a leader, and all running replicas have what any of them has now.
    pub async fn catch_up(&mut self) -> bool {
        let begun = Instant::now();
        let mut goals = [0; SHARDS as usize];
        for (shard, group) in self.groups().await {
            goals[shard as usize] = group.last_index.max(goals[shard as usize]);
        }

        while begun.elapsed() < LIMIT {
            self.end_removed().await;
            let voters = self.clients.lock().len().min(self.cluster.replication as usize);
            let groups = self.groups().await;
            let has_caught_up = |(shard, group): &(u32, GroupView)| {
                group.leader.is_some()
                    && group.voters.len() >= voters
                    && group.applied >= goals[*shard as usize]
            };

            let replicas = |shard| groups.iter().filter(move |(number, _)| *number == shard);
            let all_have =
                (0..SHARDS).all(|shard| replicas(shard).count() >= 2 && replicas(shard).all(has_caught_up));
            if all_have && self.has_placed(voters).await {
                return true;
            }

            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        false
    }

    /// No group is between two configurations: there it may need a majority of the old voters, too.
    async fn has_placed(&self, voters: usize) -> bool {
        let Some(client) = self.clients.lock().first().cloned() else { return false };
        let ids: Vec<u64> = self.members.iter().map(|member| member.id).collect();
        let placed = client.ask(move |engine| async move {
            let is_current = engine.linearizable().await.is_ok();
            // A voter whose disk was replaced no longer counts.
            let is_full = |all: &[u64]| all.len() >= voters && all.iter().all(|id| ids.contains(id));
            is_current && engine.catalog().places().all(|(_, place)| is_full(&place.voters))
        });
        placed.await.unwrap_or(false)
    }

    /// The shards' groups as each member that runs sees its own replicas.
    async fn groups(&self) -> Vec<(u32, GroupView)> {
        let clients = self.clients.lock().clone();
        let mut groups = Vec::new();
        for client in clients {
            let status = client.ask(|engine| async move { engine.local_status() }).await;
            let shards = status.into_iter().flat_map(|status| status.shards);
            groups.extend(shards.map(|shard| (shard.shard, shard.group)));
        }
        groups.retain(|(_, group)| group.role != Role::None);
        groups
    }
}

#[test]
fn a_write_survives_a_power_failure_right_after_its_response() {
    super::scene(async || {
        for (members, is_isolated) in [(1, false), (3, false), (3, true)] {
            let mut story = open_with(members, is_isolated.then_some(ISOLATED_AFTER)).await;
            story.define_tasks().await.unwrap();
            if is_isolated {
                story.prepare().await.unwrap();
                story.isolate(1).await;
            }

            let all = Vec::from_iter(1..=members);
            story.delay_flushes(&all);
            let client = story.members[0].client().expect("it runs");
            until_async("a write", async || write(&client, 0, 0).await.ok()).await;
            story.cut_power(&all).await;

            story.cluster.net.heal();
            story.restart_all().await.unwrap();
            let client = story.members[0].client().expect("it runs");
            until_async("the acknowledged points", async || {
                (rows(&client).await.ok()?["visits"].len() == VISITORS as usize).then_some(())
            })
            .await;
            story.close().await;
        }
    });
}

/// A single server runs an entry while it is being flushed. After a power failure, new entries would reuse its index.
#[test]
fn a_single_server_publishes_no_event_before_its_entry_is_flushed() {
    super::scene(async || {
        let scene = Scene::open_with(1, None).await;
        let client = scene.client(1);
        let events =
            || client.peek(|engine| engine.catalog().topic(TOPIC).map_or(0, |topic| topic.collected()));
        client.with_disk(|log, _| log.flushes().set_hung(true));

        let critical = write_lines(&client, "critical".to_owned(), point("m", "h0", CRITICAL, 1));
        let (written, ()) = tokio::join!(critical, async {
            tokio::time::sleep(Duration::from_millis(UNFLUSHED_MAX)).await;
            assert_eq!(events(), Some(0));
            client.with_disk(|log, _| log.flushes().set_hung(false));
        });
        written.unwrap();
        scene.wait_for(&["h0"], CRITICAL).await;
        assert_eq!(events(), Some(1));
        scene.story.close().await;
    });
}
