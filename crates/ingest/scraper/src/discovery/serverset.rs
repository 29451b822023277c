//! `[[serverset]]`: targets that Twitter's ServerSets (Finagle, Aurora) announce in ZooKeeper.

use super::nerve::Endpoint;
use super::{Discoverer, address, zookeeper};
use config::tables::Serverset;
use serde::Deserialize;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Member {
    service_endpoint: Endpoint,
}

pub fn discoverer(section: &Serverset) -> Result<Discoverer, String> {
    zookeeper::discoverer(&section.servers, &section.paths, section.timeout, |data| {
        let Member { service_endpoint } = serde_json::from_slice(data).ok()?;
        Some(address(&service_endpoint.host, service_endpoint.port))
    })
}
