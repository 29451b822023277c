//! Degraded hardware: slow, full and hung disks, bad sectors, slow links, members that stall, and disks that are replaced.

use super::coverage::Fault;
use super::health::can_stop;
use super::member::{Client, name};
use super::story::{ORDER_TIMEOUT, Story};
use std::time::{Duration, Instant};

/// Longest additional time for a flush or a message, in milliseconds.
const DELAY_MAX: u64 = 40;

/// Longest time for which a member does not run, in milliseconds.
const STALL_MAX: u64 = 2_000;

/// Longest time for which flushes hang, in milliseconds. A member loses its duties after 7 seconds.
const HANG_MAX: u64 = 14_000;

impl Story {
    pub fn wear_out(&mut self) {
        let chance = &self.hardware;
        let clients = self.clients.lock().clone();
        let at = chance.below(clients.len() as u64) as usize;
        let (Some(client), Some(other)) = (clients.get(at), clients.get((at + 1) % clients.len().max(1)))
        else {
            return;
        };
        let id = client.id;
        let delay = Duration::from_millis(chance.below(DELAY_MAX));

        match chance.below(12) {
            0 | 6 => {
                Fault::SlowDisk.count();
                self.log.note(format!("{} takes {delay:?} for each flush", name(id)));
                client.with_disk(|log, state| {
                    log.slow_down(delay);
                    state.simulated().slow_down(delay);
                });
            }
            1 | 7 => {
                Fault::BadSector.count();
                self.log.note(format!("{} has a bad sector", name(id)));
                client.with_disk(|log, _| log.fail_reads(1));
            }
            2 | 8 if id != other.id => {
                Fault::SlowLink.count();
                self.log.note(format!("{} reaches {} after up to {delay:?}", name(id), name(other.id)));
                self.cluster.net.slow_down(id, other.id, delay);
            }
            3 => {
                let stall = Duration::from_millis(chance.below(STALL_MAX));
                Fault::Stall.count();
                self.log.note(format!("{} stalls for {stall:?}", name(id)));
                simulator::pause_group(id, stall);
            }
            4 => {
                Fault::FullDisk.count();
                self.log.note(format!("the disk of {} is full", name(id)));
                client.set_disk_full(true);
            }
            5 | 9 => {
                self.log.note("all disks have space".to_owned());
                for client in clients.iter() {
                    client.set_disk_full(false);
                }
            }
            10 => {
                Fault::BrokenEgress.count();
                self.log.note(format!("{} cannot reach the receivers", name(id)));
                for member in self.members.iter() {
                    simulator::set_offline(member.id, member.id == id);
                }
            }
            11 => self.hang_disk(client.clone()),
            _ => {}
        }
    }

    /// Blocks a member's flushes for a while, unless a disk hangs already.
    fn hang_disk(&mut self, client: Client) {
        let now = Instant::now();
        if self.hangs.iter().any(|hang| hang.contains(&now)) {
            return;
        }

        let duration = Duration::from_millis(self.hardware.below(HANG_MAX));
        Fault::HungDisk.count();
        self.log.note(format!("the disk of {} hangs for {duration:?}", name(client.id)));
        self.hangs.push(now..now + duration);
        client.set_disk_hung(true);
        self.orders.spawn(async move {
            tokio::time::sleep(duration).await;
            client.set_disk_hung(false);
        });
    }

    /// Sometimes leaves all faults in place until the last hang is over, so that the others notice it.
    pub async fn prolong_hang(&self) {
        if let Some(hang) = self.hangs.last().filter(|_| self.hardware.one_in(3)) {
            tokio::time::sleep_until(hang.end.into()).await;
        }
    }

    /// Restarts a member with an empty disk if `can-stop` allows it. Further faults follow while it catches up.
    pub async fn replace_disk(&mut self) -> Result<(), String> {
        if self.members.len() as u64 > self.cluster.initial_members || self.removed.is_some() {
            return Ok(());
        }

        if self.chance.one_in(2) {
            self.renew_hardware();
            self.restart_all().await?;
            self.catch_up().await;
        }

        let at = self.chance.below(self.members.len() as u64) as usize;
        let Some(client) = self.client() else { return Ok(()) };
        match tokio::time::timeout(ORDER_TIMEOUT, can_stop(&client, self.members[at].id)).await {
            // `can-stop` cannot know of the isolation of a member that it does not reach.
            Ok(true) if !self.members[at].has_isolation_data() => self.wipe(at).await,
            _ => Ok(()),
        }
    }

    /// Restarts a member with a damaged checkpoint file. With two of them, neither could be repaired.
    pub async fn damage_file(&mut self) -> Result<(), String> {
        if Fault::DamagedFile.times() > 0 {
            return Ok(());
        }

        let at = self.chance.below(self.members.len() as u64) as usize;
        let member = &mut self.members[at];
        Fault::DamagedFile.count();
        self.log.note(format!("{} restarts with a damaged file", name(member.id)));
        member.kill(false).await;
        super::damage::damage(member.dir());
        member.start().await?;
        self.list_clients();
        Ok(())
    }

    /// Replaces all that is slow or broken.
    pub fn renew_hardware(&self) {
        self.cluster.net.heal();
        for member in self.members.iter() {
            simulator::set_offline(member.id, false);
        }

        for client in self.clients.lock().iter() {
            client.set_disk_full(false);
            client.set_disk_hung(false);
            client.with_disk(|log, state| {
                log.slow_down(self.cluster.flush_time);
                log.fail_reads(0);
                state.simulated().slow_down(Duration::ZERO);
            });
        }
    }
}
