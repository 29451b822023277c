//! Places for answers that stay open for long, such as live pages. One address gets at most as many as it leaves for others.

use limits::fair_queue::network;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

/// The places that are taken, by address.
type Taken = Arc<Mutex<HashMap<IpAddr, usize>>>;

#[derive(Default)]
pub struct Places<const MAX: usize>(Taken);

/// Taken until it is dropped.
pub struct Place {
    taken: Taken,
    address: IpAddr,
}

impl<const MAX: usize> Places<MAX> {
    /// Returns `None` if there is no place for this client.
    pub fn take(&self, client: IpAddr) -> Option<Place> {
        let (mut taken, address) = (self.0.lock(), network(client));
        let free = MAX - taken.values().sum::<usize>();
        let own = taken.get(&address).copied().unwrap_or_default();
        if own >= free {
            return None;
        }
        taken.insert(address, own + 1);
        Some(Place { taken: self.0.clone(), address })
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut taken = self.taken.lock();
        if let Some(places) = taken.get_mut(&self.address) {
            *places -= 1;
        }
        taken.retain(|_, places| *places > 0);
    }
}
