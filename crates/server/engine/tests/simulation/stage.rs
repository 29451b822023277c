//! A cluster whose alerts reach every kind of receiver, for scenes about notifications.

use super::member::{Client, name};
use super::scenes::open_with;
use super::story::Story;
use super::writers::write_lines;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use test_engine::receivers::{TOPIC, alert_script, group_id, point};
use test_support::until_async;

/// Several election timeouts, so that a busy machine alone rarely isolates a member.
pub const ISOLATED_AFTER: Duration = Duration::from_secs(2);

pub const HOSTS: [&str; 6] = ["h0", "h1", "h2", "h3", "h4", "h5"];

/// A cluster with the task `t`, whose alerts reach every kind of receiver.
pub struct Scene {
    pub story: Story,
    /// The timestamp of the last point.
    seconds: AtomicU64,
}

impl Scene {
    pub async fn open(members: u64) -> Scene {
        Scene::open_with(members, Some(ISOLATED_AFTER)).await
    }

    pub async fn open_with(members: u64, isolated_after: Option<Duration>) -> Scene {
        Scene::of(open_with(members, isolated_after).await).await
    }

    pub async fn of(mut story: Story) -> Scene {
        story.define_routes().await.unwrap();
        let alert = format!("{}.topic('{TOPIC}')", alert_script("m", ""));
        let count = "stream|from().measurement('m')|eval(lambda: count()).as('n')|httpOut('n')";
        let script = format!("{alert}.post('{}')\n{count}", story.receivers.url("script"));
        story.define_task("t", &script).await.unwrap();
        if !story.cluster.is_standalone() {
            story.prepare().await.unwrap();
        }
        Scene { story, seconds: AtomicU64::new(1_700_000_000) }
    }

    pub fn client(&self, id: u64) -> Client {
        self.story.members[id as usize - 1].client().expect("it runs")
    }

    /// Runs `work` in a member.
    pub async fn on<T: Send + 'static, F: Future<Output = T> + Send + 'static>(
        &self,
        member: u64,
        work: impl FnOnce(std::sync::Arc<engine::Engine>) -> F,
    ) -> T {
        self.client(member).ask(work).await.expect("it runs")
    }

    pub async fn problems(&self, member: u64) -> String {
        let status = self.on(member, async |engine| engine.cluster_status().await).await;
        status.problems.into_iter().map(|problem| problem.what + "\n").collect()
    }

    /// Makes `to` the leader of a shard, or of the control group.
    pub async fn hand_over(&self, shard: Option<u32>, to: u64) {
        until_async("the transfer", async || {
            self.on(to, async move |engine| engine.hand_over(shard, Some(name(to))).await).await.is_ok()
        })
        .await;
    }

    pub async fn kill(&mut self, member: u64) {
        self.story.members[member as usize - 1].kill(false).await;
        self.story.list_clients();
    }

    pub async fn start(&mut self, member: u64) {
        self.story.members[member as usize - 1].start().await.unwrap();
        self.story.list_clients();
    }

    /// Ends all faults, and waits until no member is isolated.
    pub async fn rejoin(&mut self) {
        self.story.renew_hardware();
        self.story.restart_all().await.unwrap();
        for member in 1..=self.story.members.len() as u64 {
            until_async("the rejoin", async || !self.client(member).is_isolated().await).await;
        }
    }

    /// The owner of a topic, as a member knows it.
    pub async fn owner(&self, member: u64, topic: &'static str) -> u64 {
        let client = self.client(member);
        let owner =
            client.ask(move |engine| async move { engine.catalog().owner(catalog::Duty::Topic(topic)) });
        owner.await.flatten().expect("an owner")
    }

    /// The owner of the receiver of the routing tree.
    pub async fn owner_of_routed(&self) -> u64 {
        let owner = self.on(1, async |engine| {
            let catalog = engine.catalog();
            let mut receivers = catalog.alerting().log.receivers().values();
            let routed = receivers.find(|receiver| receiver.kind().is_routed())?;
            catalog.owner(catalog::Duty::Topic(&routed.topic))
        });
        owner.await.expect("an owner")
    }

    pub async fn write_to(&self, member: u64, measurement: &str, hosts: &[&str], level: &str) {
        let client = self.client(member);
        let seconds = self.seconds.fetch_add(1, Relaxed) + 1;
        let lines: String = hosts.iter().map(|host| point(measurement, host, level, seconds)).collect();
        until_async("a write", async || write_lines(&client, seconds.to_string(), lines.clone()).await).await;
    }

    pub async fn write(&self, member: u64, hosts: &[&str], level: &str) {
        self.write_to(member, "m", hosts, level).await;
    }

    pub async fn wait_for(&self, hosts: &[&str], level: &str) {
        for host in hosts {
            self.story.receivers.wait_for("script", host, level).await;
        }
    }

    /// Kills members 1 and 2, and waits until member 3 is isolated.
    pub async fn kill_majority(&mut self) {
        for member in &mut self.story.members[..2] {
            member.kill(false).await;
        }
        self.story.list_clients();
        self.client(3).until_isolated().await;
    }

    /// Ends all faults, and waits until the members have rejoined and have nothing more to send. Then the invariant must hold.
    pub async fn settle(&mut self) {
        self.story.renew_hardware();
        self.story.restart_all().await.unwrap();
        until_async("the receivers to have the true levels", async || self.story.check_receivers().await)
            .await;
    }

    /// Checks the changes of an alert at every kind of receiver.
    pub fn assert_changes(&self, host: &str, expected: &[&str]) {
        let receivers = &self.story.receivers;
        for receiver in ["script", "topic", "published", "escalated"] {
            assert_eq!(receivers.changes(receiver, host), expected, "{host} at `{receiver}`");
        }
        assert_eq!(receivers.changes("grouped", &group_id(host)), expected, "the group of {host}");
    }
}
