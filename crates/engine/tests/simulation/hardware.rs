//! Hardware that gets worse: slow disks, bad sectors, slow connections. They hold up checkpoints on their way, and make
//! replicas miss one.

use super::member::name;
use super::story::Story;
use std::time::Duration;

/// Longest additional time for a flush or a message, in milliseconds.
const DELAY_MAX: u64 = 40;

impl Story {
    pub fn wear_out(&mut self) {
        let chance = &self.hardware;
        let clients = self.clients.lock().clone();
        let at = chance.below(clients.len() as u64) as usize;
        let (Some(client), Some(other)) = (clients.get(at), clients.get((at + 1) % clients.len().max(1)))
        else {
            return;
        };
        let (id, delay) = (client.id, Duration::from_millis(chance.below(DELAY_MAX)));
        self.is_late = true;
        match chance.below(6) {
            0 => {
                self.log.note(format!("{} takes {delay:?} for each flush", name(id)));
                client.with_disk(|log, state| {
                    log.slow_down(delay);
                    state.simulated().slow_down(delay);
                });
            }
            1 => {
                self.log.note(format!("{} has a bad sector", name(id)));
                client.with_disk(|log, _| log.fail_reads(1));
            }
            2 if id != other.id => {
                self.log.note(format!("{} reaches {} after up to {delay:?}", name(id), name(other.id)));
                self.cluster.net.slow_down(id, other.id, delay);
            }
            _ => {}
        }
    }

    /// Replaces all that is slow or broken.
    pub fn renew_hardware(&self) {
        self.cluster.net.heal();
        for client in self.clients.lock().iter() {
            client.with_disk(|log, state| {
                log.slow_down(Duration::ZERO);
                log.fail_reads(0);
                state.simulated().slow_down(Duration::ZERO);
            });
        }
    }
}
