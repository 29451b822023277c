//! The requests of `httpPost` nodes while shards change their leaders.

use super::member::SHARDS;
use super::scenes::cluster;
use super::stage::{HOSTS, Scene};
use super::story::Story;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use test_engine::receivers::OK;
use test_support::chance::Chance;
use test_support::http::{Response, Server};
use test_support::{until, until_async};
use tokio::time::sleep;

/// Enough for requests to time out, and for leaders to return to their preferred members.
const QUIET_PERIOD: Duration = Duration::from_secs(15);

#[derive(Default)]
struct Receiver {
    is_stalled: AtomicBool,
    /// The number of requests with each idempotency key.
    requests: Mutex<BTreeMap<String, usize>>,
}

/// Three members that post points, without the simulation's forced checkpoints.
struct Posts {
    scene: Scene,
    receiver: Arc<Receiver>,
    points: usize,
    _server: Server,
}

impl Posts {
    async fn open() -> Posts {
        let receiver = Arc::new(Receiver::default());
        let served = receiver.clone();
        let server = Server::start(move |request| {
            let key = request.header("idempotency-key").unwrap().to_owned();
            *served.requests.lock().entry(key).or_default() += 1;
            if served.is_stalled.load(Relaxed) { Response::never() } else { Response::status(200) }
        });

        let mut cluster = cluster(3, None);
        cluster.checkpoint_interval = Duration::from_hours(1);
        let scene = Scene::of(Story::open(cluster, Chance::new(1), Chance::new(0)).await.unwrap()).await;
        let source = "stream|from().measurement('posted').groupBy('host')";
        let script = format!("{source}|httpPost('{}').timeout(10s)", server.url());
        scene.story.define_task("posts", &script).await.unwrap();
        Posts { scene, receiver, points: 0, _server: server }
    }

    async fn write(&mut self, member: u64) {
        self.scene.write_to(member, "posted", &HOSTS, OK).await;
        self.points += HOSTS.len();
    }

    async fn wait_for_requests(&self, count: usize) {
        until(&format!("{count} requests"), || self.receiver.requests.lock().len() == count).await;
    }

    /// Queues posts behind a request that gets no response.
    async fn write_backlog(&mut self) {
        self.receiver.is_stalled.store(true, Relaxed);
        for _ in 0..3 {
            self.write(1).await;
        }
        self.wait_for_requests(1).await;
        self.receiver.is_stalled.store(false, Relaxed);
    }

    async fn transfer_all(&self) {
        for shard in 0..SHARDS {
            let transfer = async || {
                self.scene.on(1, async move |engine| engine.hand_over(Some(shard), None).await).await
            };
            until_async("another leader", async || transfer().await.is_ok()).await;
        }
    }

    /// Checks that every point was posted. Returns the number of repetitions.
    async fn finish(self) -> usize {
        sleep(QUIET_PERIOD).await;
        self.scene.story.close().await;
        let requests = self.receiver.requests.lock();
        assert_eq!(requests.len(), self.points);
        requests.values().sum::<usize>() - self.points
    }
}

#[test]
fn planned_changes_of_leaders_repeat_no_post() {
    super::scene(async || {
        let mut posts = Posts::open().await;
        for member in 1..=3 {
            posts.write(member).await;
            posts.scene.story.members[member as usize - 1].stop().await;
            posts.write(member % 3 + 1).await;
            posts.scene.start(member).await;
            sleep(QUIET_PERIOD).await;
        }

        posts.write(1).await;
        posts.wait_for_requests(posts.points).await;
        posts.transfer_all().await;
        assert_eq!(posts.finish().await, 0);
    });
}

#[test]
fn a_former_leader_sends_only_the_posts_that_were_queued_at_its_checkpoint() {
    super::scene(async || {
        let mut posts = Posts::open().await;
        posts.write_backlog().await;
        for member in 1..=3 {
            posts.scene.on(member, async |engine| engine.checkpoint().await).await;
        }
        posts.write(1).await;
        posts.transfer_all().await;
        assert_eq!(posts.finish().await, 0);
    });
}

#[test]
fn the_next_leader_sends_the_backlog_of_a_member_that_stops() {
    super::scene(async || {
        let mut posts = Posts::open().await;
        posts.write_backlog().await;
        posts.scene.story.members[0].stop().await;
        assert_eq!(posts.finish().await, 1, "the request in flight");
    });
}
