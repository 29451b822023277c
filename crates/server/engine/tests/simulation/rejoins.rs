//! What members were seen to hold once they had stopped notifying to rejoin. The oracle's excuses need it as evidence.

use super::log::Log;
use super::oracle::EventKey;
use super::points::{SINK_HANDLER, times_by_host};
use alerting::view::Writers;
use catalog::rejoin::Report;
use engine::Engine;
use model::{Level, Time};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Default)]
pub struct Rejoins {
    /// The deliveries to the sink that members had to merge into the cluster's log.
    pub merged: BTreeSet<EventKey>,
    /// The events for the sink that members had not delivered, each with the time of its host's latest point by then.
    pub undelivered: BTreeMap<EventKey, String>,
    /// A member has backfilled its points as a share.
    pub has_share: bool,
}

pub fn event_key(id: &str, time: Time, level: Level) -> EventKey {
    let time = jiff::Timestamp::from_nanosecond(time.into()).expect("a time");
    (id.to_owned(), time.to_string(), level.to_string())
}

impl Rejoins {
    pub fn of(engine: &Engine, log: &Log) -> Rejoins {
        let mut seen = Rejoins::default();
        let Some(rejoining) =
            engine.isolated_engine().filter(|isolated| !isolated.host.replicated.is_delivering())
        else {
            return seen;
        };

        let catalog = rejoining.catalog();
        seen.has_share = catalog.alerting().writers_throughout() == Writers::Shared;
        for report in catalog.alerting().reports_after(0) {
            let Report::Alert { alert, entries, .. } = report else { continue };
            let receivers = catalog.alerting().log.receivers();
            let of_sink =
                entries.iter().filter(|(key, _)| *receivers[&key.receiver].handler == *SINK_HANDLER);
            let sent = of_sink.filter_map(|(_, entry)| entry.sent);
            seen.merged.extend(sent.map(|sent| event_key(&alert.state.id, sent.time, sent.level)));
        }

        let latest_points = times_by_host(|writer| log.last_written(writer));
        for delivery in catalog.deliveries().filter(|delivery| *delivery.handler.id == *SINK_HANDLER) {
            let state = &delivery.event.state;
            if let Some(latest) = state.id.split_once('/').and_then(|(_task, host)| latest_points.get(host)) {
                seen.undelivered.insert(event_key(&state.id, state.time, state.level), latest.clone());
            }
        }
        seen
    }

    pub fn include(&mut self, other: Rejoins) {
        self.merged.extend(other.merged);
        self.undelivered.extend(other.undelivered);
        self.has_share |= other.has_share;
    }
}
