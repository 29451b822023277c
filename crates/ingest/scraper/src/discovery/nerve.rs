//! `[[nerve]]`: targets that Airbnb's Nerve announces in ZooKeeper.

use super::{Discoverer, address, zookeeper};
use config::tables::Nerve;
use serde::Deserialize;

#[derive(Deserialize)]
pub struct Endpoint {
    pub host: String,
    pub port: u16,
}

pub fn discoverer(section: &Nerve) -> Result<Discoverer, String> {
    zookeeper::discoverer(&section.servers, &section.paths, section.timeout, |data| {
        let endpoint: Endpoint = serde_json::from_slice(data).ok()?;
        Some(address(&endpoint.host, endpoint.port))
    })
}
