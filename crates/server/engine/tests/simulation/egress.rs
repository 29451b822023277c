//! Receivers that one member, or every member, cannot reach.

use super::stage::{HOSTS, Scene};
use serde_json::json;
use std::time::{Duration, Instant};
use test_engine::receivers::{CRITICAL, OK, TOPIC, WARNING, group_id, handler};
use test_support::http::{Response, Server};
use test_support::{until, until_async};
use tokio::time::sleep;

#[test]
fn the_only_member_with_egress_delivers_everything_once_and_in_order() {
    super::scene(async || {
        let scene = Scene::open(3).await;
        for online in 1..=3 {
            for member in 1..=3 {
                simulator::set_offline(member, member != online);
            }

            let host = HOSTS[online as usize];
            let started = Instant::now();
            for level in [CRITICAL, OK, WARNING] {
                scene.write(1, &[host], level).await;
            }

            scene.wait_for(&[host], WARNING).await;
            until_async("all receivers", async || scene.story.check_receivers().await).await;
            assert!(started.elapsed() < Duration::from_secs(15), "virtual time");

            for receiver in ["script", "topic", "published"] {
                assert_eq!(scene.story.receivers.levels(receiver, host), [CRITICAL, OK, WARNING]);
            }
        }

        scene.story.close().await;
    });
}

#[test]
fn the_status_names_the_member_and_the_receiver_until_it_can_connect_again() {
    super::scene(async || {
        let scene = Scene::open(3).await;
        let owner = scene.owner(1, TOPIC).await;
        simulator::set_offline(owner, true);
        scene.write(1, &["a"], CRITICAL).await;

        until_async("the warning", async || {
            let problems = scene.problems(owner % 3 + 1).await;
            problems.contains(&format!("m{owner} cannot connect to 127.0.0.1:"))
                && problems.contains("cpu/topic")
        })
        .await;

        simulator::set_offline(owner, false);
        until_async("its end", async || !scene.problems(1).await.contains("cannot connect")).await;
        scene.story.close().await;
    });
}

#[test]
fn a_receiver_that_fails_for_everyone_gets_no_more_attempts_than_from_one_server() {
    super::scene(async || {
        let mut attempts = Vec::new();
        for members in [1, 3] {
            let scene = Scene::open_with(members, None).await;
            let server = Server::start(|_| Response::raw("").then_close());
            scene
                .story
                .define_handler(TOPIC, handler("dead", "post", json!({"url": server.url()})))
                .await
                .unwrap();

            scene.write(1, &["a"], CRITICAL).await;
            until("the first attempt", || !server.requests().is_empty()).await;
            sleep(Duration::from_secs(10)).await;
            attempts.push(server.requests().len());
            assert!(!scene.problems(1).await.contains("cannot connect"));
            scene.story.close().await;
        }

        assert!(attempts[0] > 10 && attempts[1] <= attempts[0], "{attempts:?}");
    });
}

#[test]
fn retry_after_holds_for_the_next_owner_and_after_a_restart() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        let server = Server::start(|_| Response::new(429, &[("Retry-After", "20")], ""));
        scene
            .story
            .define_handler(TOPIC, handler("busy", "post", json!({"url": server.url()})))
            .await
            .unwrap();

        let owner = scene.owner(1, TOPIC).await;
        let started = Instant::now();
        simulator::set_offline(owner, true);
        scene.write(1, &["a"], CRITICAL).await;
        until("the first attempt", || server.requests().len() == 1).await;
        sleep(Duration::from_secs(1)).await;
        scene.kill(owner).await;
        scene.write(owner % 3 + 1, &["b"], CRITICAL).await;
        sleep(Duration::from_secs(2)).await;
        scene.start(owner).await;
        scene.write(owner, &["c"], CRITICAL).await;
        until("the second attempt", || server.requests().len() > 1).await;
        assert!(started.elapsed() >= Duration::from_secs(20), "virtual time");
        scene.story.close().await;
    });
}

#[test]
fn an_event_is_not_dropped_because_the_receiver_refuses_the_substitutes() {
    super::scene(async || {
        let scene = Scene::open(3).await;
        let responses = parking_lot::Mutex::new(vec![
            Response::status(403),
            Response::status(403),
            Response::raw("").then_close(),
        ]);
        let server = Server::start(move |_| responses.lock().pop().unwrap_or(Response::status(200)));

        scene
            .story
            .define_handler(TOPIC, handler("picky", "post", json!({"url": server.url()})))
            .await
            .unwrap();

        for level in [CRITICAL, OK] {
            scene.write(1, &["a"], level).await;
        }

        until("five requests", || server.requests().len() == 5).await;
        let levels = Vec::from_iter(server.requests().iter().map(|request| request.json()["level"].clone()));
        assert_eq!(levels, [CRITICAL, CRITICAL, CRITICAL, CRITICAL, OK]);
        scene.story.close().await;
    });
}

#[test]
fn a_routed_receiver_that_returns_gets_the_urgent_page_and_no_backlog() {
    super::scene(async || {
        let scene = Scene::open(1).await;
        let receivers = &scene.story.receivers;
        receivers.set_down(true);
        for level in [CRITICAL, OK, CRITICAL, OK] {
            scene.write(1, &HOSTS, level).await;
            sleep(Duration::from_secs(1)).await;
        }

        scene.write(1, &["urgent"], CRITICAL).await;
        receivers.set_delay(Duration::from_secs(1));
        receivers.set_down(false);

        let returned = Instant::now();
        receivers.wait_for("routed", &group_id("urgent"), CRITICAL).await;
        assert!(returned.elapsed() < Duration::from_secs(2), "virtual time");

        sleep(Duration::from_secs(10)).await;
        assert_eq!(
            receivers.accepted("routed").iter().filter(|notification| notification.level != OK).count(),
            1
        );
        scene.story.close().await;
    });
}
