//! What a member that became isolated in cluster version 2 reports in place of a journal and a notification log: one level
//! for each alert.

use crate::engine::Engine;
use alert::v2::Heard;
use catalog::Command;
use effects::outlet::EVENTS_MAX;
use limits::Failure;
use member::fork::{self, Levels};
use member::host::Host;
use model::{Level, Name, Time};
use shard::clock::wall;
use std::collections::BTreeMap;

/// An alert whose delivery has been queued for longer than this is not sent again.
const PENDING_AGE_MAX: Time = 3600 * 1_000_000_000;

impl Engine {
    /// Reports to the cluster the levels that this member has notified receivers of since `levels`.
    pub(super) async fn report_v2_levels(
        &self,
        isolated: &Host,
        levels: &mut Levels,
        last_delivery: u64,
    ) -> Result<(), Failure> {
        let (me, now) = (self.host.replicated.me, wall());
        let mut notified: Vec<(Name, Name, Heard)> = Vec::new();
        {
            let catalog = isolated.replicated.catalog.read_recursive();
            let mut now_known = fork::levels(&catalog);
            // The cluster takes over pending deliveries, from scratch or from the last delivered level.
            let mut waiting = BTreeMap::new();
            for delivery in catalog.deliveries() {
                let state = &delivery.event.state;
                let alert = (delivery.topic.clone(), Name::from(&*state.id));
                let committed_level = levels.get(&alert).map_or(Level::Ok, |(_, level)| *level);
                let known = match delivery.id.0 {
                    id if id <= last_delivery => None,
                    _ if delivery.created < now - PENDING_AGE_MAX => continue,
                    // Receivers got nothing new, or a repeat. They may lack what only the other members know.
                    _ if delivery.previous_level == committed_level => None,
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
                    notified.push((alert.0, alert.1, heard));
                }
            }
        }
        for (topic, id, Heard { level, time, .. }) in &notified {
            tracing::debug!(%topic, %id, %level, time, "receivers were notified of this by the isolated member");
        }
        for heard in notified.chunks(EVENTS_MAX) {
            // A leader change must not abort the rejoin: new points would overtake the older ones.
            self.membership.propose_until_applied(Command::Hear { heard: heard.to_vec() }).await?;
        }
        Ok(())
    }
}
