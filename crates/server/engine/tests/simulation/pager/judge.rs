//! Gives each notification to the model, and collects the violations.

use super::TICK;
use super::pending::{Levels, Pending};
use crate::simulation::coverage::{Excuse, Fault, Path};
use crate::simulation::log::Log;
use crate::simulation::rejoins::Rejoins;
use model::{Level, Time};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;
use test_support::http::{Request, Response};
use test_support::specification::{AlertId, Model, Notification, Property};

/// Unix seconds of the first point.
const START: i64 = 1_700_000_000;

/// Ticks in which all members must show a level, so that no notification from before it is still on its way.
const OBSERVATIONS: u32 = 3;

/// One member's view of the cluster's state.
pub struct View {
    pub member: u64,
    pub is_isolated: bool,
    pub has_full_view: bool,
    pub is_delivering: bool,
    /// Level and time.
    pub alerts: BTreeMap<AlertId, (u8, Time)>,
    /// The alerts that the log has for both routed endpoints.
    pub logged: BTreeSet<AlertId>,
    pub pending: Pending,
    pub rejoin: Rejoins,
}

/// Changes whenever a sender may have failed.
fn failures() -> usize {
    Path::ProcessEnded.times() + Path::StatusChanged.times() + Fault::FullDisk.times()
}

pub struct Judge {
    model: Model,
    log: Log,
    begun: Instant,
    /// The tick of each write. Its timestamp is [`START`] plus its index.
    writes: Vec<i64>,
    /// The first timestamp of each level that is replicating, and how often all members have shown it.
    replicating: BTreeMap<AlertId, (Time, u32)>,
    /// The faults are over, and the cluster has recovered.
    pub is_calm: bool,
    pub is_muted: bool,
    /// The isolated members that have had a full view since the last tick.
    pub full_views: BTreeSet<u64>,
    /// The routed alerts that have arrived and are in no log yet, each with the count of [`failures`] at its arrival.
    unlogged: BTreeMap<AlertId, usize>,
    /// By member. See [`Pending`].
    pending: BTreeMap<u64, Levels>,
    /// The queue and the time of each notification.
    queues: BTreeMap<String, (String, Instant)>,
    pub rejoins: Rejoins,
    pub status: u16,
    pub wrong: Vec<String>,
}

impl Judge {
    pub fn new(log: Log) -> Judge {
        let mut model = Model::default();
        model.inhibit_rules = vec![(2, 1)];
        Judge {
            model,
            log,
            begun: Instant::now(),
            writes: Vec::new(),
            replicating: BTreeMap::new(),
            is_calm: false,
            is_muted: false,
            full_views: BTreeSet::new(),
            unlogged: BTreeMap::new(),
            pending: BTreeMap::new(),
            queues: BTreeMap::new(),
            rejoins: Rejoins::default(),
            status: 200,
            wrong: Vec::new(),
        }
    }

    /// The model at the current time. During faults no deadline runs, and duplicates are allowed.
    pub fn model(&mut self) -> &mut Model {
        self.model.now = self.begun.elapsed().div_duration_f64(TICK) as i64;
        for endpoint in self.model.endpoints.values_mut() {
            endpoint.is_failing = !self.is_calm || (self.is_muted && endpoint.is_routed);
            endpoint.is_in_doubt |= !self.is_calm;
        }

        self.excuse_unlogged();
        self.model.check();
        for (property, why) in std::mem::take(&mut self.model.violations) {
            self.wrong.push(format!("{property:?}: {why}"));
        }
        &mut self.model
    }

    /// Excuses the alerts that are held after their sender has failed without recording them.
    fn excuse_unlogged(&mut self) {
        let is_lost = |id: &AlertId, before: &mut usize| {
            failures() > *before && (self.is_muted || self.model.is_held(*id))
        };
        for (id, _) in Vec::from_iter(self.unlogged.extract_if(.., is_lost)) {
            let routed = self.model.endpoints.values_mut().filter(|endpoint| endpoint.is_routed);
            for incident in routed.flat_map(|endpoint| endpoint.incidents.values_mut()) {
                if incident.open.contains_key(&id) {
                    incident.excused.insert(id);
                    Excuse::HeldBeforeRecorded.count();
                }
            }
        }
    }

    /// The timestamp for the next write, in seconds.
    pub fn timestamp(&mut self) -> i64 {
        self.writes.push(self.model.now);
        START + self.writes.len() as i64 - 1
    }

    /// The next write has this level.
    pub fn set_level(&mut self, id: AlertId, level: u8) {
        self.model().set_level(id, level);
        self.model.alerts.entry(id).or_default().is_replicating = true;
        self.replicating.insert(id, ((START + self.writes.len() as i64) * 1_000_000_000, 0));
    }

    pub fn replicating(&self) -> Vec<AlertId> {
        self.replicating.keys().copied().collect()
    }

    /// Takes the views of all members that run.
    pub fn observe(&mut self, mut views: Vec<View>) {
        self.full_views = views.iter().filter(|view| view.has_full_view).map(|view| view.member).collect();
        if views.iter().any(|view| view.is_isolated && !view.has_full_view) {
            Path::PartialView.count();
        }

        for view in &mut views {
            self.rejoins.include(std::mem::take(&mut view.rejoin));
            view.pending.update(self.pending.entry(view.member).or_default(), &self.model);
        }

        let is_open = |id: &AlertId| !self.is_calm && !views.iter().any(|view| view.logged.contains(id));
        self.unlogged.retain(|id, _| is_open(id));

        views.retain(|view| view.is_delivering || !view.is_isolated);

        self.replicating.retain(|id, (first, observed)| {
            let alert = self.model.alerts.entry(*id).or_default();
            let has_level = |view: &View| view.alerts[id].0 == alert.level && view.alerts[id].1 >= *first;
            *observed = if !views.is_empty() && views.iter().all(has_level) { *observed + 1 } else { 0 };
            alert.is_replicating = *observed < OBSERVATIONS;
            alert.is_replicating
        });
    }

    pub fn receive(&mut self, request: &Request) -> Response {
        if self.status == 200 {
            self.accept(
                &request.target()[1..],
                request.header("idempotency-key").expect("a key"),
                &request.json(),
            );
        }
        Response::status(self.status)
    }

    fn accept(&mut self, endpoint: &str, key: &str, body: &Value) {
        let got = self.read(key, body);
        let is_provisional = body["provisional"] == true;
        let mark = if is_provisional { " (provisional)" } else { "" };
        self.log.note(format!("{endpoint} gets {:?}, resolved {:?}{mark}: {key}", got.firing, got.resolved));

        let is_routed = body["alerts"].is_array();
        let excuses = self.excuses(endpoint, &got, is_provisional);
        for (id, _) in got.firing.iter().filter(|_| is_routed) {
            self.unlogged.insert(*id, failures());
        }

        let model = self.model();
        if body["status"] == "firing" && got.firing.is_empty() && is_provisional {
            // The incident stays as it is, but the receiver has seen the key.
            model.endpoints.get_mut(endpoint).expect("an endpoint").keys.insert(got.key);
            return;
        }

        let is_repeat = excuses.iter().any(|(_, excuse)| matches!(excuse, Excuse::RepeatAfterRename));
        let name = got.incident.clone();
        let first_at = model.endpoints[endpoint].incidents.get(&name).map(|incident| incident.at);
        model.receive(endpoint, got);

        if let Some(at) = first_at.filter(|_| is_repeat) {
            // Like a repeat with the same key, it does not postpone the reminder.
            let incidents = &mut model.endpoints.get_mut(endpoint).expect("an endpoint").incidents;
            incidents.entry(name).and_modify(|incident| incident.at = at);
        }

        for (property, excuse) in excuses {
            if model.violations.remove(&property).is_some() {
                excuse.count();
            }
        }
        self.model();
    }

    /// The properties that a notification may violate.
    fn excuses(
        &mut self,
        endpoint: &str,
        got: &Notification,
        is_provisional: bool,
    ) -> Vec<(Property, Excuse)> {
        let firing = got.firing.iter().map(|(id, level)| (*id, *level));
        let recovered: Levels = firing.filter(|(id, _)| self.model.alerts[id].level == 0).collect();
        let mut in_full_views = self.full_views.iter().filter_map(|member| self.pending.get(member));
        let was_pending = self.model.endpoints[endpoint].is_routed
            && in_full_views.any(|pending| pending.is_superset(&recovered));

        let excuses = [
            (is_provisional && was_pending, Property::FalsePage, Excuse::OutOfOrder),
            (
                self.repeats_under_another_name(endpoint, &got.key),
                Property::Duplicate,
                Excuse::RepeatAfterRename,
            ),
        ];

        excuses
            .into_iter()
            .filter_map(|(applies, property, excuse)| applies.then_some((property, excuse)))
            .collect()
    }

    /// Whether an endpoint has just got this notification from a queue with another name.
    fn repeats_under_another_name(&mut self, endpoint: &str, key: &str) -> bool {
        let (queue, content) = key.rsplit_once('/').expect("a queue");
        let before = self.queues.insert(format!("{endpoint}/{content}"), (queue.to_owned(), Instant::now()));
        before.is_some_and(|(other, at)| other != queue && at.elapsed() < 2 * TICK)
    }

    fn read(&self, key: &str, body: &Value) -> Notification {
        let text = |value: &Value| value.as_str().expect("a string").to_owned();
        let number =
            |name: &Value| text(name).trim_start_matches(char::is_alphabetic).parse().expect("a number");
        let level = |name: &Value| Level::parse(&text(name)).expect("a level") as u8;

        let routed = |alert: &Value| {
            let labels = &alert["labels"];
            let level = if alert["status"] == "firing" { level(&labels["severity"]) } else { 0 };
            ((number(&labels["alertname"]), number(&labels["host"])), level)
        };

        let (incident, alerts, time): (_, Vec<(AlertId, u8)>, _) = match body["alerts"].as_array() {
            Some(alerts) => (&body["groupKey"], alerts.iter().map(routed).collect(), 0),
            None => {
                let time: jiff::Timestamp = text(&body["time"]).parse().expect("a timestamp");
                let written = self.writes.get((time.as_second() - START) as usize).copied();
                (&body["id"], vec![((0, number(&body["id"])), level(&body["level"]))], written.unwrap_or(0))
            }
        };

        Notification {
            key: key.to_owned(),
            incident: text(incident),
            firing: alerts.iter().copied().filter(|(_, level)| *level > 0).collect(),
            resolved: alerts.iter().filter(|(_, level)| *level == 0).map(|(id, _)| *id).collect(),
            time,
            is_unreported: false,
            is_reminder: body["level"].is_string() && body["previousLevel"] == body["level"],
            is_replaced: false,
        }
    }
}
