//! The routed notifications that were pending in each member when it was cut off. With a full view it sends them, although
//! their alerts may have recovered on the other side.

use super::rules::RULES;
use super::team::host_name;
use super::{ROUTED_ENDPOINTS, alert_ids, listings};
use catalog::Catalog;
use engine::Engine;
use std::collections::BTreeSet;
use test_support::specification::{AlertId, Model};

pub type Levels = BTreeSet<(AlertId, u8)>;

/// The unsent levels of a member at one tick.
pub enum Pending {
    /// In the cluster, or in an isolation that has stopped its deliveries to rejoin. The member may be cut off next.
    Current(Levels),
    /// The member is isolated and delivers. Only levels from before the isolation count.
    Remaining(Levels),
    /// The member has restarted, and has not opened the data of its isolation yet.
    Unknown,
}

impl Pending {
    pub fn of(engine: &Engine) -> Pending {
        match engine.isolated_engine() {
            Some(isolated) if isolated.host.replicated.is_delivering() => {
                Pending::Remaining(unsent(&isolated.catalog()))
            }
            Some(rejoining) => Pending::Current(unsent(&rejoining.catalog())),
            None if engine.host.is_isolated() => Pending::Unknown,
            None => Pending::Current(unsent(&engine.catalog())),
        }
    }

    /// A level that has been held since it began has no notification, and thus is not pending.
    pub fn update(&self, levels: &mut Levels, model: &Model) {
        match self {
            Pending::Current(current) => {
                levels.retain(|level| current.contains(level));
                levels.extend(current.iter().filter(|(id, _)| !model.is_held(*id)));
            }
            Pending::Remaining(remaining) => levels.retain(|level| remaining.contains(level)),
            Pending::Unknown => {}
        }
    }
}

/// The levels that fire, and that are not known to have reached all routed endpoints.
fn unsent(catalog: &Catalog) -> Levels {
    let unsent_level = |id @ (rule, host): AlertId| {
        let (task, topic) = RULES[rule];
        let alert = catalog.alerting().topics.alert(topic, &host_name(host), task)?;
        let sent = listings(catalog, id).filter(|listed| {
            listed.is_confirmed
                && listed.alert.level == alert.level()
                && listed.alert.starts >= alert.starts()
        });
        (alert.is_firing() && sent.count() < ROUTED_ENDPOINTS).then_some((id, alert.level() as u8))
    };
    alert_ids().filter_map(unsent_level).collect()
}
