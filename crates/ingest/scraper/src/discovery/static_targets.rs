//! `[[static-discovery]]`: targets that stand in the configuration.

use super::{Discoverer, Target};
use config::tables::StaticDiscovery;
use std::sync::Arc;
use std::time::Duration;

pub fn discoverer(table: &StaticDiscovery) -> Discoverer {
    Discoverer::new(Duration::from_secs(3600), table.clone(), find)
}

async fn find(table: Arc<StaticDiscovery>) -> Result<Vec<Target>, String> {
    let target = |address: &String| Target { address: address.clone(), labels: table.labels.clone() };
    Ok(table.targets.iter().map(target).collect())
}
