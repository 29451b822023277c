//! What the handlers of a topic must get when rules 0 and 1 use the same IDs there. Their incidents follow the last event, so
//! the five properties apply only to the timers.

use std::collections::BTreeMap;
use test_support::specification::{AlertId, Model, Property, RETRY};

pub const REMINDED: &str = "shared-reminded";
pub const ESCALATED: &str = "shared-escalated";
pub const REPEAT: i64 = 40;
pub const DELAY: i64 = 15;

#[derive(Default)]
pub struct SharedIds {
    /// When a crash, a step of the clock or an older version last disturbed the timers.
    pub disturbed: i64,
    /// By host: the time of the last firing notification of the handler with reminders.
    reminded: BTreeMap<usize, i64>,
    /// By endpoint and host.
    last_level: BTreeMap<(String, usize), u8>,
    escalated: BTreeMap<AlertId, u8>,
    /// When the other rule last had a higher level, whose reminders then stood for both.
    outranked: BTreeMap<AlertId, i64>,
}

impl SharedIds {
    pub fn receive(&mut self, model: &mut Model, endpoint: &str, id @ (_, host): AlertId, level: u8) {
        if level > 0 && model.level(id) == 0 && model.now > self.disturbed + RETRY {
            model
                .violations
                .entry(Property::FalsePage)
                .or_insert(format!("{endpoint} at {}: {id:?}", model.now));
        }

        self.last_level.insert((endpoint.to_owned(), host), level);
        if endpoint == ESCALATED {
            self.escalated.insert(id, level);
        } else if level > 0 {
            self.reminded.insert(host, model.now);
        }
    }

    /// The other rule takes over the escalated incidents of a deleted one, unless it has its own.
    pub fn delete(&mut self, model: &Model, rule: usize) {
        for ((_, host), level) in Vec::from_iter(self.escalated.extract_if(.., |(of, _), _| *of == rule)) {
            let heir = self.escalated.entry((1 - rule, host)).or_default();
            if *heir == 0 && model.level((1 - rule, host)) > 0 {
                *heir = level;
            }
        }
    }

    pub fn check(&mut self, model: &mut Model) {
        let now = model.now;
        let is_overdue = |since: i64, delay| now > since.max(self.disturbed) + delay + 2 * RETRY;

        for (&id @ (rule, host), alert) in model.alerts.iter().filter(|((rule, _), _)| *rule < 2) {
            let mut violate = |property, what| {
                model.violations.entry(property).or_insert(format!("{what} at {now}: {id:?}"));
            };

            let other = model.alerts.get(&(1 - rule, host)).copied().unwrap_or_default();

            // The model also holds rule 1 while the tree inhibits it, but handlers still get it then.
            let is_other_inhibited =
                rule == 0 && model.alerts.get(&(2, host)).is_some_and(|source| source.level > 0);
            if other.level > alert.level && (other.since < now || is_other_inhibited) {
                self.outranked.insert(id, now);
            }

            if alert.level > 0 {
                let reminded = self
                    .reminded
                    .get(&host)
                    .max(self.outranked.get(&id))
                    .map_or(alert.since, |at| alert.since.max(*at));
                if is_overdue(reminded, REPEAT) {
                    violate(Property::MissedPage, REMINDED);
                }
                if is_overdue(alert.since, DELAY) && self.escalated.get(&id) != Some(&alert.level) {
                    violate(Property::MissedPage, ESCALATED);
                }
                continue;
            }

            let has_ended = other.level == 0 && is_overdue(alert.since.max(other.since), 0);
            for endpoint in [REMINDED, ESCALATED] {
                if has_ended && self.last_level.get(&(endpoint.to_owned(), host)) > Some(&0) {
                    violate(Property::Orphan, endpoint);
                }
            }
        }
    }
}
