//! The tasks, handlers and routes whose notifications the model checks. Durations are in its ticks.

use super::TICK;
use alert_types::HandlerSpec;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use test_engine::receivers::handler;
use test_support::chance::Chance;
use test_support::specification::Endpoint;

/// The task and the topic of each rule. All name an alert after its host.
pub const RULES: [(&str, &str); 3] = [("rule0", "pages"), ("rule1", "routed"), ("rule2", "routed")];

/// The longest `group_wait`, `group_interval` and delay of an escalation.
pub const DELAY: i64 = 4;

pub struct Rules {
    url: String,
    /// The routes of the other receivers.
    base: Value,
    group_by: Value,
    repeat: i64,
}

fn duration(ticks: i64) -> String {
    format!("{}ms", ticks * TICK.as_millis() as i64)
}

impl Rules {
    pub fn draw(url: String, base: Value, chance: &Chance) -> Rules {
        let group_by = json!([["host"], ["alertname"], ["team"], ["alertname", "host"]])
            [chance.below(4) as usize]
            .take();
        // Reminders would hide a missed page.
        let repeat = if chance.one_in(2) { 20 } else { 864_000 };
        Rules { url, base, group_by, repeat }
    }

    pub fn endpoints(&self) -> BTreeMap<String, Endpoint> {
        let repeat = Some(self.repeat);
        let routed = || Endpoint { is_routed: true, delay: DELAY, repeat, ..Endpoint::default() };
        let endpoints = [
            ("script", Endpoint::default()),
            ("reminded", Endpoint { repeat, ..Endpoint::default() }),
            ("escalated", Endpoint { delay: DELAY, ..Endpoint::default() }),
            ("first", routed()),
            ("second", routed()),
        ];
        endpoints.map(|(name, endpoint)| (name.to_owned(), endpoint)).into()
    }

    /// Thresholds, text and the number of the alert node vary. A point's level is always a tenth of its value.
    pub fn script(&self, rule: usize, chance: &Chance) -> String {
        let (task, topic) = RULES[rule];
        let margin = chance.below(10);
        let branch = if chance.one_in(2) { "data|httpOut('last')" } else { "" };
        let post = if rule == 0 { format!(".post('{}/script')", self.url) } else { String::new() };
        format!(
            "var data = stream|from().measurement('{task}').groupBy('host')\n{branch}\n\
             data|alert().id('{{{{ index .Tags \"host\" }}}}').message('margin {margin}').details('')\
             .warn(lambda: \"v\" > 1{margin}).crit(lambda: \"v\" > 2{margin}).stateChangesOnly().topic('{topic}'){post}"
        )
    }

    pub fn reminding_handler(&self, chance: &Chance) -> HandlerSpec {
        let options = json!({
            "url": format!("{}/reminded", self.url),
            "headers": {"X-Edit": chance.below(100).to_string()},
            "repeat-interval": duration(self.repeat),
        });
        handler("reminded", "post", options)
    }

    pub fn handlers(&self, chance: &Chance) -> [(&'static str, HandlerSpec); 5] {
        [
            ("pages", self.reminding_handler(chance)),
            (
                "pages",
                handler("escalate", "escalate", json!({"after": duration(DELAY), "topic": "escalations"})),
            ),
            ("pages", handler("publish", "publish", json!({"topics": ["routed"]}))),
            ("escalations", handler("escalated", "post", json!({"url": format!("{}/escalated", self.url)}))),
            ("routed", handler("route", "route", json!({}))),
        ]
    }

    /// The receiver's name, the order of its endpoints, the timers and the time intervals vary.
    pub fn tree(&self, is_muted: bool, chance: &Chance) -> Value {
        let receiver = if chance.one_in(2) { "team" } else { "ops" };
        let endpoints = if chance.one_in(2) { ["first", "second"] } else { ["second", "first"] };
        let delay = || duration(1 + chance.below(DELAY as u64) as i64);
        let (kind, interval) = match (is_muted, chance.one_in(2)) {
            (true, true) => ("mute_time_intervals", "now"),
            (true, false) => ("active_time_intervals", "night"),
            (false, true) => ("mute_time_intervals", "night"),
            (false, false) => ("active_time_intervals", "day"),
        };

        let mut tree = self.base.clone();
        tree["route"]["routes"].as_array_mut().expect("routes").push(json!({
            "matchers": ["team=pager"], "receiver": receiver, "group_by": self.group_by, kind: [interval],
            "group_wait": delay(), "group_interval": delay(), "repeat_interval": duration(self.repeat),
        }));

        let webhooks = endpoints.map(|name| json!({"url": format!("{}/{name}", self.url)}));
        tree["receivers"]
            .as_array_mut()
            .expect("receivers")
            .push(json!({"name": receiver, "webhook_configs": webhooks}));
        tree["inhibit_rules"] = json!([{"source_matchers": ["alertname=rule2"], "target_matchers": ["alertname=rule1"], "equal": ["host"]}]);

        // A simulation starts at 15:06, so members with skewed clocks disagree about `now`.
        let intervals = [("now", "14:40", "15:30"), ("day", "08:00", "22:00"), ("night", "00:00", "06:00")];
        tree["time_intervals"] = json!(intervals.map(|(name, start, end)| {
            json!({"name": name, "time_intervals": [{"times": [{"start_time": start, "end_time": end}]}]})
        }));
        tree
    }
}
