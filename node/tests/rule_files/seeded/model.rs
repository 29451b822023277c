//! What the receiver may get, and what it must get, given the problems of the hosts and the data of the store.

use crate::rule_files::fake_store::Millis;
use serde_json::Value;
use std::collections::BTreeMap;
use std::ops::Range;

pub const INTERVAL: Millis = 100;

/// The `for` of the rule [`PATIENT`].
pub const PENDING_PERIOD: Millis = 1000;

pub const PATIENT: &str = "Patient";

/// The alerting rules that each problem makes fire. No other rule may ever fire.
const SCRAPED_READERS: [&str; 3] = ["Direct", "Annotated", PATIENT];
const RECORDED_READERS: [&str; 2] = ["SameGroup", "OtherGroup"];

/// A set of the alerting rules.
#[derive(Clone, Copy, Debug)]
pub enum Rules {
    None,
    /// Those that read no recorded series.
    Scraped,
    All,
}

impl Rules {
    fn names(self) -> Vec<&'static str> {
        match self {
            Rules::None => Vec::new(),
            Rules::Scraped => SCRAPED_READERS.to_vec(),
            Rules::All => [&SCRAPED_READERS[..], &RECORDED_READERS].concat(),
        }
    }
}

/// The rules whose notifications must arrive while a fault lasts. Those of the others may wait for its end.
#[derive(Clone, Copy, Debug)]
pub struct Due {
    pub pages: Rules,
    pub recoveries: Rules,
}

impl Due {
    pub const ALL: Due = Due { pages: Rules::All, recoveries: Rules::All };
}

/// Each host has one problem in its life.
pub struct Problem {
    pub began: Millis,
    /// A period in which the host was healthy, and for which no evaluation had a result.
    pub interruption: Option<Range<Millis>>,
    pub has_ended: bool,
}

#[derive(Default)]
pub struct Model {
    /// By host.
    pub problems: BTreeMap<String, Problem>,
    /// The periods for which the store never had data.
    pub blanks: Vec<Range<Millis>>,
}

struct Notification {
    is_firing: bool,
    /// The slot at which the alert began to fire.
    starts_at: Millis,
}

/// The notifications of the receiver in their order, by rule and host.
pub struct Received(BTreeMap<(String, String), Vec<Notification>>);

impl Received {
    pub fn new(alerts: &[Value]) -> Received {
        let mut received: BTreeMap<(String, String), Vec<Notification>> = BTreeMap::new();
        for alert in alerts {
            let label = |name: &str| alert["labels"][name].as_str().unwrap_or_default().to_owned();
            let starts_at: jiff::Timestamp = alert["startsAt"].as_str().unwrap().parse().unwrap();
            let notification = Notification {
                is_firing: alert["status"] == "firing",
                starts_at: starts_at.as_millisecond(),
            };
            received.entry((label("alertname"), label("host"))).or_default().push(notification);
        }
        Received(received)
    }

    fn of(&self, rule: &str, host: &str) -> &[Notification] {
        self.0.get(&(rule.to_owned(), host.to_owned())).map_or(&[], Vec::as_slice)
    }

    pub fn fired_at(&self, rule: &str, host: &str) -> Option<Millis> {
        Some(self.of(rule, host).first()?.starts_at)
    }

    pub fn has_all_pages(&self, host: &str) -> bool {
        Rules::All.names().iter().all(|rule| self.fired_at(rule, host).is_some())
    }

    fn has_recovery(&self, rule: &str, host: &str) -> bool {
        self.of(rule, host).iter().any(|notification| !notification.is_firing)
    }
}

impl Model {
    /// The notifications that are due, and have not arrived.
    pub fn missing(&self, received: &Received, due: Due) -> Vec<String> {
        let mut missing = Vec::new();
        for (host, problem) in &self.problems {
            for rule in due.pages.names() {
                if received.fired_at(rule, host).is_none() {
                    missing.push(format!("the page of {rule} for {host}"));
                }
            }
            for rule in due.recoveries.names() {
                if problem.has_ended && !received.has_recovery(rule, host) {
                    missing.push(format!("the recovery of {rule} for {host}"));
                }
            }
        }
        missing
    }

    /// The notifications that no fault can excuse. A crash may repeat one.
    pub fn violations(&self, received: &Received) -> Vec<String> {
        let describe = |((rule, host), notifications): (&(String, String), &Vec<Notification>)| {
            Some(format!("{rule} for {host} {}", self.violation(rule, host, notifications)?))
        };
        received.0.iter().filter_map(describe).collect()
    }

    fn violation(&self, rule: &str, host: &str, notifications: &[Notification]) -> Option<String> {
        let Some(problem) = self.problems.get(host).filter(|_| Rules::All.names().contains(&rule)) else {
            return Some("has paged without a problem".to_owned());
        };

        if !problem.has_ended && notifications.iter().any(|notification| !notification.is_firing) {
            return Some("has resolved while its problem lasts".to_owned());
        }

        // A recovery that is shorter than `group_interval` shows only in the start of the alert.
        let fired_at = notifications[0].starts_at;
        let has_one_start = notifications.iter().all(|notification| notification.starts_at == fired_at);
        if !has_one_start || !notifications.is_sorted_by_key(|notification| !notification.is_firing) {
            return Some("has resolved and fired again".to_owned());
        }

        let confirmed = self.confirmed_time(problem, fired_at);
        if rule == PATIENT && confirmed + INTERVAL < PENDING_PERIOD {
            return Some(format!("has fired although the store confirms only {confirmed} ms of its `for`"));
        }
        None
    }

    /// For how long the store shows a problem without interruption, up to a slot.
    fn confirmed_time(&self, problem: &Problem, slot: Millis) -> Millis {
        let interruption = problem.interruption.as_ref().filter(|interruption| interruption.start <= slot);
        let since = interruption.map_or(problem.began, |interruption| interruption.end);

        // Farad sees a blank only at its slots, and so may take it for one interval shorter.
        let unconfirmed =
            |blank: &Range<Millis>| (blank.end.min(slot) - blank.start.max(since) - INTERVAL).max(0);
        slot - since - self.blanks.iter().map(unconfirmed).sum::<Millis>()
    }
}
