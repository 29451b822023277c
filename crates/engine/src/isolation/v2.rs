//! What a member that became isolated in cluster version 2 reports in place of a journal and a notification log: one level
//! for each alert.

use crate::engine::Engine;
use alert::v2::Heard;
use catalog::Command;
use effects::outlet::EVENTS_MAX;
use member::fork;
use member::fork::Levels;
use member::host::Host;
use model::{Level, Name, Time};
use shard::clock::wall;
use std::collections::BTreeMap;

/// An alert that waits longer for its receiver is not told again.
const OLD: Time = 3600 * 1_000_000_000;

impl Engine {
    /// Tells the cluster what receivers heard from this member since `levels`.
    pub(super) async fn report_v2_levels(
        &self,
        alone: &Host,
        levels: &mut Levels,
        last_delivery: u64,
    ) -> Result<(), String> {
        let (me, now) = (self.host.replicated.me, wall());
        let mut told: Vec<(Name, Name, Heard)> = Vec::new();
        {
            let catalog = alone.replicated.catalog.read_recursive();
            let mut now_known = fork::levels(&catalog);
            // What is still on its way the cluster tells: from the start, or from what was delivered last.
            let mut waiting = BTreeMap::new();
            for delivery in catalog.deliveries() {
                let state = &delivery.event.state;
                let alert = (delivery.topic.clone(), Name::from(&*state.id));
                let agreed_level = levels.get(&alert).map_or(Level::Ok, |(_, level)| *level);
                let known = match delivery.id.0 {
                    id if id <= last_delivery => None,
                    _ if delivery.created < now - OLD => continue,
                    // Receivers have heard nothing new, or the same again. They may lack what only the others know.
                    _ if delivery.previous_level == agreed_level => None,
                    _ => Some((state.time - 1, delivery.previous_level)),
                };
                waiting.entry(alert).or_insert(known);
            }
            for (alert, known) in waiting {
                match known {
                    Some(known) => now_known.insert(alert, known),
                    None => now_known.remove(&alert),
                };
            }
            for (alert, (time, level)) in now_known {
                if levels.get(&alert) != Some(&(time, level)) {
                    let heard = Heard { member: me, level, time, until: now + catalog::REJOIN_MAX };
                    levels.insert(alert.clone(), (time, level));
                    told.push((alert.0, alert.1, heard));
                }
            }
        }
        for (topic, id, Heard { level, time, .. }) in &told {
            tracing::debug!(%topic, %id, %level, time, "receivers were notified of this by the isolated member");
        }
        for heard in told.chunks(EVENTS_MAX) {
            // A leader that is lost meanwhile must not end it: new points would overtake the older ones.
            self.membership.propose_until_applied(Command::Hear { heard: heard.to_vec() }).await?;
        }
        Ok(())
    }
}
