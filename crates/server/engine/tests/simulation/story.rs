//! A cluster, its writers, and what happens to them.

use super::coverage::{Fault, Path};
use super::log::Log;
use super::member::{Client, Cluster, Member, name};
use super::network::Cards;
use super::pager::Pager;
use super::points::WRITERS;
use super::sink::Sink;
use super::unkeyed::{self, UnkeyedWriters};
use super::writers::{Clients, write_all};
use cluster::MemberId;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::{Duration, Instant};
use test_cluster::net::Net;
use test_engine::receivers::Receivers;
use test_support::chance::Chance;
use tokio::task::JoinSet;

/// Seconds by which a clock may be ahead or behind.
const SKEW_MAX: i64 = 3600;

/// Members trust a time that is up to a minute ahead, and a run can take 90 seconds more.
const SMALL_SKEW_MAX: Duration = Duration::from_secs(150);

/// Longest time of faults. Then all is well again, and the writers write what is left.
const FAULTS_MAX: Duration = Duration::from_secs(8);

/// Time-out of a request by an operator.
pub const ORDER_TIMEOUT: Duration = Duration::from_secs(3);

pub struct Story {
    pub log: Log,
    pub sink: Sink,
    pub receivers: Receivers,
    pub members: Vec<Member>,
    pub clients: Clients,
    pub writers: JoinSet<()>,
    pub unkeyed: UnkeyedWriters,
    /// Only in runs that are drawn from a seed.
    pub pager: Option<Pager>,
    pub cluster: Cluster,
    pub chance: Chance,
    /// Decides on the hardware.
    pub hardware: Chance,
    /// Operator commands that run in the background.
    pub orders: JoinSet<()>,
    /// The member that is to leave the cluster.
    pub removed: Option<MemberId>,
    /// The times by which clocks have been ahead.
    skews: BTreeSet<Duration>,
    /// Writers choose a member at random even if members can be isolated. Otherwise each then has a fixed member.
    pub is_scattered: bool,
    /// The times in which a disk has hung, or will.
    pub hangs: Vec<Range<Instant>>,
}

impl Story {
    /// Bootstraps a cluster of three members, or starts a single server.
    pub async fn begin(seed: u64) -> Result<Story, String> {
        let chance = Chance::new(seed);
        let hardware = Chance::new(seed ^ 0x1234);
        let is_scattered = seed % 8 == 6;
        let cluster = Cluster {
            net: Net::new(seed ^ 0xabcd, Duration::from_micros(chance.below(3000))),
            cards: Cards::default(),
            tune: |_| {},
            senders: Default::default(),
            version: catalog::version::SUPPORTED,
            flush_time: Duration::from_millis([0, 1, 20][hardware.below(3) as usize]),
            initial_members: if seed % 4 == 3 { 1 } else { 3 },
            replication: 3,
            replace_after: Duration::from_secs(if chance.one_in(2) { 2 } else { 300 }),
            checkpoint_interval: Duration::from_millis(20 + hardware.below(200)),
            isolate_after: (seed % 4 == 1 || is_scattered)
                .then(|| Duration::from_millis(300 + hardware.below(500))),
        };
        let mut story = Story::open(cluster, chance, hardware).await?;
        story.is_scattered = is_scattered;
        Ok(story)
    }

    /// Starts the initial members.
    pub async fn open(cluster: Cluster, chance: Chance, hardware: Chance) -> Result<Story, String> {
        let log = Log::new();
        log.note(format!(
            "{} members begin with checkpoints every {:?}, shards move after {:?}",
            cluster.initial_members, cluster.checkpoint_interval, cluster.replace_after
        ));

        let mut story = Story {
            log,
            sink: Sink::start(cluster.senders.clone()),
            receivers: Receivers::start(),
            members: (1..=cluster.initial_members).map(|id| Member::new(id, &cluster)).collect(),
            clients: Clients::default(),
            writers: JoinSet::new(),
            unkeyed: UnkeyedWriters::default(),
            cluster,
            chance,
            hardware,
            orders: JoinSet::new(),
            removed: None,
            skews: BTreeSet::new(),
            pager: None,
            is_scattered: false,
            hangs: Vec::new(),
        };

        for at in 0..story.members.len() {
            story.members[at].start().await?;
        }

        story.list_clients();
        Ok(story)
    }

    /// Has the writers write everything, from the beginning.
    pub fn write_all(&mut self) {
        for writer in 0..WRITERS {
            let chance = Chance::new(self.chance.next_u64());
            let has_home = self.cluster.isolate_after.is_some() && !self.is_scattered;
            let home = has_home.then_some(writer % self.cluster.initial_members + 1);
            self.writers.spawn(write_all((writer, home), chance, self.clients.clone(), self.log.clone()));
        }
    }

    /// Defines the tasks, and lets faults happen while the writers write.
    pub async fn unfold(&mut self) -> Result<(), String> {
        self.define_tasks().await?;
        self.define_task(unkeyed::TASK, unkeyed::SCRIPT).await?;
        let mut pager = Pager::define(self).await?;
        let checks_health = !self.cluster.is_standalone() && self.hardware.one_in(4);
        if checks_health {
            self.define_probes().await?;
        }
        if self.cluster.isolate_after.is_some() {
            self.prepare().await?;
            if self.is_scattered || self.hardware.one_in(2) {
                self.write_baseline().await?;
            }
            if self.is_scattered || self.hardware.one_in(3) {
                self.isolate(self.hardware.below(self.cluster.initial_members) + 1).await;
            }
        }

        self.write_all();
        self.unkeyed.start(&self.clients, &self.chance);
        pager.start();
        self.pager = Some(pager);

        let begun = Instant::now();
        while !self.writers.is_empty() && begun.elapsed() < FAULTS_MAX {
            if self.cluster.is_standalone() {
                self.inject_standalone_fault().await?;
            } else {
                self.happen().await?;
            }

            self.wear_out();
            self.pause().await;
            while let Some(done) = self.writers.try_join_next() {
                done.map_err(|error| error.to_string())?;
            }
        }

        self.prolong_hang().await;
        if checks_health { self.check_health().await } else { Ok(()) }
    }

    /// Waits for a moment, or until the writers make progress.
    async fn pause(&self) {
        tokio::time::sleep(Duration::from_millis(10 + self.chance.below(150))).await;
        let wanted = self.log.written() + self.chance.below(40);
        let written = async {
            while self.log.written() < wanted {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        let _ = tokio::time::timeout(Duration::from_secs(1), written).await;
    }

    async fn happen(&mut self) -> Result<(), String> {
        match self.chance.below(29) {
            0 | 1 => self.kill(false).await,
            2 => self.kill(true).await,
            3 => return self.black_out_some().await,
            4 => return self.black_out().await,
            5..=8 => return self.restart().await,
            9..=11 => self.cut(),
            12..=15 => self.heal(),
            16 => self.hand_over(),
            17 => return self.join().await,
            18 => return self.remove().await,
            19 | 20 => return self.replace_disk().await,
            21 if self.cluster.isolate_after.is_none() => return self.damage_file().await,
            21 | 22 if self.cluster.isolate_after.is_some() => return self.change_members().await,
            // Few steps allow this fault, so a seed keeps trying until it has had it.
            23..=25 if Path::Isolated.times() > 0 && Fault::ReplacedDiskAfterIsolation.times() == 0 => {
                return self.replace_disk().await;
            }
            _ => self.happen_anywhere(),
        }
        Ok(())
    }

    /// The faults that also apply to a single server.
    pub fn happen_anywhere(&mut self) {
        self.free_series();
        match self.chance.below(8) {
            0 => self.checkpoint(),
            5..=7 => self.operate(),
            1 => self.jump_clock(),
            2 => {
                Fault::ReceiverError.count();
                self.log.note("the receiver of alerts responds with 500".to_owned());
                self.set_status(500);
            }
            _ => self.set_status(200),
        }
    }

    /// Sets the status with which all receivers respond.
    pub fn set_status(&self, status: u16) {
        self.sink.set_status(status);
        for pager in self.pager.iter() {
            pager.set_status(status);
        }
        self.receivers.set_down(status != 200);
    }

    pub fn note_arrivals(&self) {
        for arrival in self.sink.arrivals() {
            let side = if arrival.is_provisional() { "an isolated member" } else { "the cluster" };
            let kind = if arrival.is_correction() { "corrects" } else { "sends" };
            let previous = &arrival.event["previousLevel"];
            let at = self.log.millis(arrival.at);
            self.log.note(format!("at {at} ms, {side} {kind} {:?} after {previous}", arrival.key));
        }
    }

    /// Notes how each member sees its groups, what the catalog wants them to be, and its notification log.
    pub async fn note_groups(&self) {
        let clients = self.clients.lock().clone();
        for (at, client) in clients.into_iter().enumerate() {
            let is_first = at == 0;
            let seen = client.ask(|engine| async move {
                let status = engine.local_status();
                let catalog = engine.catalog();
                let mut lines = vec![format!("the control group: {:?}", status.control)];
                for (view, (shard, place)) in status.shards.iter().zip(catalog.places()) {
                    lines.push(format!("shard {shard}: {place:?}, {:?}", view.group));
                }

                let late: BTreeMap<_, u32> =
                    catalog.deliveries().fold(BTreeMap::new(), |mut late, delivery| {
                        *late.entry(delivery.topic.clone()).or_default() += 1;
                        late
                    });

                for (topic, count) in late {
                    let owner = catalog.owner(catalog::Duty::Topic(&topic));
                    lines.push(format!("{count} alerts of {topic} are not delivered by {owner:?}"));
                }

                for (name, topic) in catalog.topics().filter(|_| is_first) {
                    for state in topic.events(model::Level::Ok) {
                        let id = &state.id;
                        let log = &catalog.alerting().log;
                        let keys = topic
                            .handlers()
                            .iter()
                            .filter_map(|handler| log.key(name, &handler.spec.id, &id.as_str().into()));
                        let log: Vec<_> = keys.map(|key| (log.get(&key).has, log.get(&key).sent)).collect();
                        lines.push(format!("{id} in {name}: {} at {}, {log:?}", state.level, state.time));
                    }
                }

                lines.extend(engine.stats().lanes.iter().map(|lane| format!("{lane:?}")));
                lines
            });

            for line in seen.await.into_iter().flatten() {
                // Members have names here, and no UUIDs.
                let line = line.replace("00000000-0000-0000-0000-00000000000", "m");
                self.log.note(format!("{} sees {line}", name(client.id)));
            }
        }
    }

    /// Gives the writers the list of running members.
    pub fn list_clients(&self) {
        *self.clients.lock() = self.members.iter().filter_map(Member::client).collect();
    }

    /// The places of the members that run, or of those that do not.
    fn places(&self, running: bool) -> Vec<usize> {
        (0..self.members.len()).filter(|at| self.members[*at].life.is_some() == running).collect()
    }

    async fn kill(&mut self, power_off: bool) {
        let Some(at) = self.chance.pick(&self.places(true)) else { return };
        // Without a majority little happens, so that is rare.
        if !self.places(false).is_empty() && !self.chance.one_in(6) {
            return;
        }

        let (fault, how) =
            if power_off { (Fault::PowerFailure, "loses its power") } else { (Fault::Kill, "is killed") };
        fault.count();
        self.log.note(format!("{} {how}", name(self.members[at].id)));
        self.members[at].kill(power_off).await;
        self.list_clients();
    }

    /// Starts all members that are down, and restarts those that left a group because of their disk.
    pub async fn restart_all(&mut self) -> Result<(), String> {
        for member in &mut self.members {
            if member.is_broken() {
                self.log.note(format!("{} restarts because of its disk", name(member.id)));
                member.kill(false).await;
            }
            member.start().await?;
        }
        self.list_clients();
        Ok(())
    }

    async fn restart(&mut self) -> Result<(), String> {
        let Some(at) = self.chance.pick(&self.places(false)) else { return Ok(()) };
        self.log.note(format!("{} starts again", name(self.members[at].id)));
        self.members[at].start().await?;
        self.list_clients();
        Ok(())
    }

    /// Cuts one direction between two members, both directions, or all connections of a member.
    fn cut(&mut self) {
        let ids: Vec<MemberId> = self.members.iter().map(|member| member.id).collect();
        let (Some(first), Some(other)) = (self.chance.pick(&ids), self.chance.pick(&ids)) else { return };
        if first == other {
            return;
        }

        self.cluster.senders.interrupt_attempts();
        let breaking = self.chance.one_in(2);
        let how = if breaking { ", connections break" } else { "" };
        let cut = |from, to| self.cluster.net.cut(from, to, breaking);
        match self.chance.below(3) {
            0 => {
                Fault::OneWayCut.count();
                self.log.note(format!("{} does not reach {}{how}", name(first), name(other)));
                cut(first, other);
            }
            1 => {
                Fault::LinkCut.count();
                self.log.note(format!("{} and {} do not reach each other{how}", name(first), name(other)));
                cut(first, other);
                cut(other, first);
            }
            _ => {
                Fault::Partition.count();
                self.log.note(format!("{} is cut off{how}", name(first)));
                for other in ids.into_iter().filter(|other| *other != first) {
                    cut(first, other);
                    cut(other, first);
                }
            }
        }
    }

    fn heal(&self) {
        self.log.note("all members reach each other".to_owned());
        self.cluster.net.heal();
    }

    pub fn client(&self) -> Option<Client> {
        let clients = self.clients.lock();
        clients.get(self.chance.below(clients.len() as u64) as usize).cloned()
    }

    /// Transfers the leadership of a shard or of the control group.
    fn hand_over(&mut self) {
        let Some(client) = self.client() else { return };
        let shard = [None, Some(0), Some(1)][self.chance.below(3) as usize];
        Fault::LeadershipTransfer.count();
        self.log.note(format!("{} is to hand over the leadership of {shard:?}", name(client.id)));
        self.orders.spawn(async move {
            let ordered = client.ask(move |engine| async move { engine.hand_over(shard, None).await });
            // Orders may fail in a broken cluster.
            let _ = tokio::time::timeout(ORDER_TIMEOUT, ordered).await;
        });
    }

    fn checkpoint(&mut self) {
        let Some(client) = self.client() else { return };
        self.orders.spawn(async move {
            let saved = client.ask(|engine| async move { engine.checkpoint().await });
            let _ = tokio::time::timeout(ORDER_TIMEOUT, saved).await;
        });
    }

    fn jump_clock(&mut self) {
        let at = self.chance.below(self.members.len() as u64) as usize;
        let seconds = self.chance.below(2 * SKEW_MAX.cast_unsigned()).cast_signed() - SKEW_MAX;
        Fault::ClockJump.count();
        self.log.note(format!("the clock of {} is {seconds} s ahead", name(self.members[at].id)));
        self.members[at].set_clock(seconds * 1_000_000_000);
        self.skews.extend(u64::try_from(seconds).map(Duration::from_secs));
    }

    pub fn synchronise_clocks(&mut self) {
        for member in self.members.iter_mut() {
            member.set_clock(0);
        }
    }

    /// Waits for the timers from clocks that were slightly ahead. Those from clocks that were far ahead must delay nothing.
    pub async fn outlast_small_skews(&self) {
        let begun = Instant::now();
        for skew in &self.skews {
            if *skew < begun.elapsed() + SMALL_SKEW_MAX {
                tokio::time::sleep_until((begun + *skew).into()).await;
            }
        }
    }

    /// Starts a new member, which joins by itself.
    pub async fn join(&mut self) -> Result<(), String> {
        if self.members.len() as u64 > self.cluster.initial_members || self.removed.is_some() {
            return Ok(());
        }

        let mut member = Member::new(self.members.len() as MemberId + 1, &self.cluster);
        Fault::Join.count();
        Fault::JoinAfterIsolation.count_after_isolation();
        self.log.note(format!("{} joins", name(member.id)));
        member.start().await?;
        self.members.push(member);
        self.list_clients();
        Ok(())
    }

    /// Removes a member, if three others are left. In the end it must be gone.
    pub async fn remove(&mut self) -> Result<(), String> {
        if self.removed.is_some() || self.members.len() as u64 <= self.cluster.initial_members {
            return Ok(());
        }

        let at = self.chance.below(self.members.len() as u64) as usize;
        if self.cluster.isolate_after.is_some() && !self.drain(at).await? {
            return Ok(());
        }

        let Some(client) = self.client() else { return Ok(()) };
        let removed = self.members[at].id;
        self.removed = Some(removed);

        let log = self.log.clone();
        Fault::Removal.count();
        Fault::RemovalAfterIsolation.count_after_isolation();
        log.note(format!("{} is to remove {}", name(client.id), name(removed)));

        self.orders.spawn(async move {
            let done = client.remove_member(removed).await;
            log.note(format!("the removal of {} ends with {done:?}", name(removed)));
        });
        Ok(())
    }

    /// Restarts a member so that it stops without quorum, and gives its writers to the newest member. Returns false if it has
    /// points from an isolation, which its removal would lose.
    async fn drain(&mut self, at: usize) -> Result<bool, String> {
        self.log.note(format!("{} restarts before its removal", name(self.members[at].id)));
        self.members[at].kill(false).await;

        let is_drained = !self.members[at].has_isolation_data();
        if is_drained {
            self.members[at].set_isolate_after(Duration::MAX);
            let home = std::mem::take(&mut self.members[at].home);
            self.members.last_mut().expect("a member").home = home;
        }

        self.members[at].start().await?;
        self.list_clients();
        Ok(is_drained)
    }

    async fn change_members(&mut self) -> Result<(), String> {
        if self.members.len() as u64 > self.cluster.initial_members {
            self.remove().await
        } else {
            self.join().await
        }
    }
}
