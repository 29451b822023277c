//! Alerts that reach every kind of receiver, and the invariant: each receiver's last notification has the alert's level.

use crate::holding::handle;
use cluster_tests::points::DATABASE;
use cluster_tests::random::Random;
use cluster_tests::receiver::Receiver;
use cluster_tests::run::Run;
use cluster_tests::{Outcome, catalogs, oracle, wait};
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;

/// Longest wait for a write or for notifications, which may be queued behind a storm of alerts.
const LIMIT: Duration = Duration::from_mins(3);

const HOSTS: usize = 12;

/// Hosts in each data center.
const GROUP_SIZE: usize = 2;

const LEVELS: [&str; 3] = ["OK", "WARNING", "CRITICAL"];

pub struct Receivers {
    receiver: Receiver,
    /// The last value of each host: an index into [`LEVELS`].
    values: [usize; HOSTS],
    writes: u64,
}

impl Receivers {
    /// Defines a task with a handler in its script, and `post`, `publish`, `aggregate` and `escalate` handlers on its topic.
    pub fn start(run: &Run) -> Outcome<Receivers> {
        let receiver = Receiver::start(run.cluster.processes())?;
        let url = receiver.url();
        let script = format!(
            "stream|from().measurement('routed').groupBy('host')|alert().id('{{{{ index .Tags \"host\" }}}}')\
             .warn(lambda: \"v\" == 1).crit(lambda: \"v\" == 2).stateChangesOnly().topic('routed').post('{url}/script')"
        );
        let dbrps = json!([{"db": DATABASE, "rp": "autogen"}]);
        let task =
            json!({"id": "routed", "type": "stream", "dbrps": dbrps, "script": script, "status": "enabled"});
        oracle::define_one(&run.cluster, &task)?;

        for (kind, options) in [
            ("publish", json!({"topics": ["published"]})),
            ("aggregate", json!({"by": ["dc"], "wait": "1s", "interval": "2s", "topic": "grouped"})),
            ("escalate", json!({"after": "2s", "topic": "escalated"})),
        ] {
            handle(run, "routed", &json!({"id": kind, "kind": kind, "options": options}))?;
        }

        for topic in ["routed", "published", "grouped", "escalated"] {
            handle(
                run,
                topic,
                &json!({"id": "post", "kind": "post", "options": {"url": format!("{url}/{topic}")}}),
            )?;
        }

        catalogs::equal_tasks(&run.cluster)?;
        Ok(Receivers { receiver, values: [0; HOSTS], writes: 0 })
    }

    /// Gives each host a random level, through a random member.
    pub fn change(&mut self, run: &Run, random: &mut Random) -> Outcome {
        self.writes += 1;
        let mut lines = String::new();
        let time = self.writes * 1_000_000_000;
        for (host, value) in self.values.iter_mut().enumerate() {
            *value = random.below(LEVELS.len() as u64) as usize;
            lines += &format!("routed,dc=d{},host=h{host} v={value}i {time}\n", host / GROUP_SIZE);
        }

        let members: Vec<_> = run.cluster.running_members().collect();
        let to = members[random.below(members.len() as u64) as usize].api();
        wait::until("a write of new levels", LIMIT, || run.write_to(to, &format!("routed-{time}"), &lines))
    }

    /// Waits until the last notification of every alert, at every receiver, has the level of the last point.
    pub fn check(&self) -> Outcome {
        let mut expected = Vec::new();
        for receiver in ["script", "routed", "published", "escalated"] {
            let hosts = self.values.iter().enumerate();
            expected.extend(hosts.map(|(host, value)| (receiver, format!("h{host}"), LEVELS[*value])));
        }

        for (dc, values) in self.values.chunks(GROUP_SIZE).enumerate() {
            let worst = values.iter().copied().fold(0, usize::max);
            expected.push(("grouped", format!("routed dc=d{dc}"), LEVELS[worst]));
        }

        wait::until("every receiver to have the true levels", LIMIT, || {
            let deliveries = self.receiver.deliveries();
            let last: BTreeMap<_, _> = deliveries
                .iter()
                .map(|delivery| {
                    (
                        (delivery.task.as_str(), delivery.event["id"].as_str()),
                        delivery.event["level"].as_str(),
                    )
                })
                .collect();

            expected.iter().try_for_each(|(receiver, id, level)| {
                match last.get(&(*receiver, Some(id.as_str()))).copied().flatten().unwrap_or("OK") {
                    got if got == *level => Ok(()),
                    got => Err(format!("{id} is {level}, but the receiver `{receiver}` has {got}")),
                }
            })
        })
    }
}
