//! Power failures. With `sync = interval` the disk of a member then lacks points that were confirmed. The others have
//! them, so nothing is lost if they stay until the member has caught up. If there are no others, or several fail at the same
//! moment, the writers write everything again. What is still there must not count twice.

use super::coverage::Fault;
use super::hardware::STALL_MAX;
use super::health::can_stop;
use super::member::{SHARDS, name};
use super::story::Story;
use cluster::MemberId;
use engine::status::{GroupView, Role};
use std::time::{Duration, Instant};
use test_support::LIMIT;

/// Longest time from the return of the power to the next failure that belongs to it, in milliseconds.
const FLICKER_MAX: u64 = 60;

/// Longest time for which flushes are held back before a power failure, in milliseconds.
const UNFLUSHED_MAX: u64 = 400;

/// Time after which a member of a healthy cluster no longer holds a write.
const WRITE_TIME_MAX: Duration = Duration::from_secs(3);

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
            self.restore_power().await?;
            if !self.chance.one_in(3) {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(self.chance.below(FLICKER_MAX))).await;
        }
    }

    /// Switches several members off and on again, while the others keep running with what those have lost.
    pub async fn black_out_some(&mut self) -> Result<(), String> {
        self.recover().await?;
        let mut victims: Vec<MemberId> = self.members.iter().map(|member| member.id).collect();
        let mut survivors = Vec::new();
        while victims.len() > 2 && (survivors.is_empty() || self.chance.one_in(2)) {
            survivors.push(victims.remove(self.chance.below(victims.len() as u64) as usize));
        }

        // A write that a survivor still held would overtake the lost ones when those are repeated.
        self.writers.shutdown().await;
        tokio::time::sleep(WRITE_TIME_MAX).await;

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
        self.restore_power().await
    }

    /// Keeps what these members log from now on off their disks, for a power failure that follows.
    pub fn delay_flushes(&self, ids: &[MemberId]) {
        for client in self.clients.lock().iter().filter(|client| ids.contains(&client.id)) {
            client.with_disk(|log, _| log.slow_down(Duration::from_millis(2 * UNFLUSHED_MAX)));
        }
    }

    /// Switches members off at the same moment.
    pub async fn cut_power(&mut self, ids: &[MemberId]) {
        let clients = self.clients.lock().clone();
        for client in clients.iter().filter(|_| self.cluster.sync != store::Sync::Always) {
            self.is_reordered |= client.is_isolated().await;
        }

        Fault::Blackout.count();
        self.log.note(format!("the members {ids:?} lose their power"));
        let victims = self.members.iter_mut().filter(|member| ids.contains(&member.id));
        let ended: Vec<_> = victims.filter_map(|member| Some((member.switch_off(true)?, member))).collect();
        if let store::Sync::Interval(interval) = self.cluster.sync {
            if !self.cluster.is_standalone() {
                Fault::ClusterBlackoutWithUnflushedWrites.count();
            }
            // A member does not flush while it stalls or its disk hangs.
            let unflushed = interval + Duration::from_millis(STALL_MAX);
            let now = Instant::now();
            let hang = self.hangs.iter().find(|hang| hang.end + unflushed > now);
            let flushed_until = hang.map_or(now, |hang| hang.start) - unflushed;
            self.unkeyed.note_blackout(now - flushed_until);
            self.unflushed.push(flushed_until..now);
        }

        for (engine, member) in ended {
            member.close(engine).await;
        }
    }

    async fn restore_power(&mut self) -> Result<(), String> {
        if self.cluster.sync != store::Sync::Always {
            self.writers.shutdown().await;
            self.write_all();
        }
        self.restart_all().await
    }

    /// Ends all faults, and waits for the replicas to catch up.
    async fn recover(&mut self) -> Result<(), String> {
        self.renew_hardware();
        self.restart_all().await?;
        if !self.catch_up().await {
            return Err("the replicas do not catch up although all members run".to_owned());
        }
        Ok(())
    }

    /// Switches a member off, and on again when the others have new leaders.
    pub async fn fail_power(&mut self) -> Result<(), String> {
        self.recover().await?;

        let at = self.chance.below(self.members.len() as u64) as usize;
        let id = self.members[at].id;

        // The control group may be changing its voters, and then needs a majority of the old ones, too.
        if !can_stop(&self.members[at].client().ok_or("it does not run")?, id).await {
            return Ok(());
        }

        Fault::PowerFailureWithUnflushedWrites.count();
        self.log.note(format!("{} loses its power, and what was not flushed", name(id)));
        self.members[at].kill(true).await;
        self.list_clients();

        if !self.catch_up().await {
            return Err(format!("the others do not continue without {}", name(id)));
        }

        self.log.note(format!("{} starts again", name(id)));
        self.members[at].start().await?;
        self.list_clients();
        if !self.catch_up().await {
            return Err(format!("{} does not catch up after its power failure", name(id)));
        }
        Ok(())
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
