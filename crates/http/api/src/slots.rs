//! Slots for long-lived responses, such as live pages. One address gets at most as many as it leaves for others.

use limits::fair_queue::network;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

/// The number of occupied slots, by address.
type Occupancy = Arc<Mutex<HashMap<IpAddr, usize>>>;

#[derive(Default)]
pub struct Slots<const MAX: usize>(Occupancy);

/// Occupied until it is dropped.
pub struct Slot {
    occupied: Occupancy,
    address: IpAddr,
}

impl<const MAX: usize> Slots<MAX> {
    /// Returns `None` if there is no slot for this client.
    pub fn take(&self, client: IpAddr) -> Option<Slot> {
        let mut occupied = self.0.lock();
        let address = network(client);
        let free = MAX - occupied.values().sum::<usize>();
        let own = occupied.get(&address).copied().unwrap_or_default();
        if own >= free {
            return None;
        }

        occupied.insert(address, own + 1);
        Some(Slot { occupied: self.0.clone(), address })
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut occupied = self.occupied.lock();
        if let Some(slots) = occupied.get_mut(&self.address) {
            *slots -= 1;
        }
        occupied.retain(|_, slots| *slots > 0);
    }
}
