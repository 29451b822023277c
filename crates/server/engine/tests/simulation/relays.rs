//! Members reach each other through several relays, and a loop of routes ends.

use super::stage::{HOSTS, Scene};
use bytes::Bytes;
use cluster::raft::Groups;
use cluster::relay::Relay;
use cluster::{Carrier, Topic};
use std::sync::Arc;
use std::time::Duration;
use test_cluster::net::Net;
use test_engine::receivers::{CRITICAL, OK};
use test_support::{LIMIT, until_async};

#[test]
fn members_in_a_line_work_as_one_cluster() {
    super::scene(async || {
        let scene = Scene::open_with(5, None).await;
        for from in 1..=5 {
            for to in from + 2..=5 {
                scene.story.cluster.net.cut(from, to, true);
                scene.story.cluster.net.cut(to, from, true);
            }
        }

        for (end, level) in [(1, CRITICAL), (5, OK)] {
            until_async("a route around each of the six broken links", async || {
                scene.problems(end).await.matches("relays their traffic").count() == 6
            })
            .await;

            scene.write(end, &HOSTS, level).await;
            scene.wait_for(&HOSTS, level).await;
        }

        scene.story.cluster.net.heal();
        until_async("the direct links", async || !scene.problems(1).await.contains("relays")).await;
        scene.story.close().await;
    });
}

#[test]
fn a_request_in_a_loop_of_routes_is_refused() {
    super::scene(async || {
        let net = Net::new(0, Duration::from_millis(1));
        let [origin, first, second, _target] = [1, 2, 3, 4].map(|id| {
            let relay = Relay::new(id, net.carrier(id));
            net.join(id, relay.serve(Arc::new(Groups::default()), |_| true));
            relay
        });
        let ping = || origin.call(4, Topic::PING, Bytes::new(), LIMIT);

        origin.set_route(4, Some(2));
        first.set_route(4, Some(3));
        ping().await.unwrap();

        for back_to in [1, 2] {
            second.set_route(4, Some(back_to));
            let error = ping().await.unwrap_err().to_string();
            assert!(error.contains("loop"), "{error}");
        }
    });
}
