//! `[[static-discovery]]`: targets that are listed in the configuration.

use super::{Discoverer, Target};
use config::tables::StaticDiscovery;
use std::sync::Arc;
use std::time::Duration;

pub fn discoverer(section: &StaticDiscovery) -> Discoverer {
    Discoverer::new(Duration::from_hours(1), section.clone(), find)
}

async fn find(section: Arc<StaticDiscovery>) -> Result<Vec<Target>, String> {
    let target = |address: &String| Target { address: address.clone(), labels: section.labels.clone() };
    Ok(section.targets.iter().map(target).collect())
}
