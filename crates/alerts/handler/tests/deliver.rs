//! The deliverer: order, bounds, dead and slow receivers, restart and drain.

use crate::common;
use crate::common::{LIMIT, Receiver, Rig, delivery, fast, post, spec};
use alert_types::{DeliveryId, DropReason};
use handler::{DeliveryReport, LaneStats, Services, Settings};
use model::{Level, Name};
use serde_json::{Value, json};
use std::assert_matches;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;

fn lane(rig: &Rig, handler: &str) -> LaneStats {
    rig.deliverer.stats().into_iter().find(|lane| &*lane.handler == handler).expect("the lane exists")
}

fn ids(bodies: &[common::Request]) -> Vec<(String, String)> {
    let field = |body: &Value, name: &str| body[name].as_str().expect("a string").to_owned();
    bodies
        .iter()
        .map(|request| serde_json::from_str::<Value>(request.text()).expect("JSON"))
        .map(|body| (field(&body, "id"), field(&body, "level")))
        .collect()
}

#[tokio::test]
async fn no_ok_before_its_critical() {
    let oops = "500 Oops\r\ncontent-length: 0\r\n\r\n";
    let receiver = Receiver::start(&[oops, oops]);
    let mut rig = Rig::new(fast());
    let spec = post("p", &receiver.url());
    for (number, (event, level)) in
        (1..).zip([("a", Level::Critical), ("a", Level::Ok), ("b", Level::Critical), ("b", Level::Ok)])
    {
        rig.submit(number, event, level, &spec);
    }

    rig.delivered(4).await;
    let requests = ids(&receiver.requests(6).await);
    for event in ["a", "b"] {
        let mut levels: Vec<&str> =
            requests.iter().filter(|(id, _)| id == event).map(|(_, level)| level.as_str()).collect();
        levels.dedup();
        assert_eq!(levels, ["CRITICAL", "OK"], "{requests:?}");
    }

    let stats = lane(&rig, "p");
    assert_eq!((stats.delivered, stats.failed, stats.retried, stats.queued), (4, 2, 2, 0));
    assert_eq!((stats.last_error.as_str(), stats.oldest), ("", None));
}

#[tokio::test]
async fn a_delivery_that_the_outbox_still_has_is_not_made_again() {
    let receiver = Receiver::start(&[]);
    let mut rig = Rig::new(fast());
    let spec = post("p", &receiver.url());
    rig.submit(1, "a", Level::Critical, &spec);
    assert_eq!(rig.delivered(1).await, [1]);

    rig.submit(1, "a", Level::Critical, &spec);
    rig.submit(2, "a", Level::Ok, &spec);
    assert_eq!(rig.delivered(1).await, [2]);

    rig.deliverer.forget([1, 2].map(DeliveryId));
    assert_eq!(rig.deliverer.unreported(), []);
}

#[tokio::test]
async fn deliveries_arrive_in_order_without_a_backlog() {
    let receiver = Receiver::start(&[]);
    let mut rig = Rig::new(fast());
    let spec = post("p", &receiver.url());
    for number in 0..40 {
        rig.submit(number, &format!("e{number:02}"), Level::Info, &spec);
    }
    assert_eq!(rig.delivered(40).await, (0..40).collect::<Vec<u64>>());
    let requests = ids(&receiver.requests(40).await);
    assert!(requests.is_sorted(), "{requests:?}");
}

#[tokio::test]
async fn a_backlog_is_delivered_concurrently() {
    // 200 events are queued. The first response never arrives, and the others do not wait for it.
    let receiver = Receiver::start(&["never"]);
    let mut rig = Rig::new(fast());
    let spec = post("p", &receiver.url());
    for number in 0..200 {
        rig.submit(number, &format!("e{number}"), Level::Info, &spec);
    }

    // With few left, the hanging attempt blocks the rest: without a backlog, a lane sends one at a time.
    rig.delivered(100).await;
    let stats = lane(&rig, "p");
    assert!(stats.in_flight >= 1);
    assert_eq!(stats.failed, 0, "the others did not wait for the first to time out");
}

#[tokio::test]
async fn a_dead_receiver_fills_its_own_lane_only() {
    let address = format!("127.0.0.1:{}", test_support::free_port());
    let alive = Receiver::start(&[]);
    let mut rig = Rig::new(Settings { backoff_min: LIMIT, backoff_max: LIMIT, ..fast() });
    let bad = post("bad", &format!("http://{address}/"));

    let good = post("good", &alive.url());
    for number in 0..20 {
        rig.submit(number, &format!("e{number}"), Level::Critical, &bad);
        rig.submit(100 + number, &format!("e{number}"), Level::Critical, &good);
    }

    assert_eq!(rig.delivered(20).await, (100..120).collect::<Vec<u64>>());
    let stats = lane(&rig, "bad");
    assert_eq!((stats.delivered, stats.queued), (0, 20));
    assert!(stats.oldest.is_some());
    assert_eq!(lane(&rig, "good").queued, 0);
}

#[tokio::test]
async fn a_recovered_receiver_gets_its_backlog_immediately() {
    let address = format!("127.0.0.1:{}", test_support::free_port());
    // After the first failures each delivery would wait much longer than this test may take.
    let settings = Settings { backoff_min: LIMIT * 4, backoff_max: LIMIT * 4, ..fast() };
    let mut rig = Rig::new(settings);
    let spec = post("p", &format!("http://{address}/"));
    for number in 0..10 {
        rig.submit(number, &format!("e{number}"), Level::Critical, &spec);
    }

    for _ in 0..10 {
        let error = rig.failure().await;
        assert!(error.starts_with("failed to POST alert data: "), "{error}");
    }

    assert!(lane(&rig, "p").last_error.contains("onnection refused"));
    let receiver = Receiver::on(std::net::TcpListener::bind(address).expect("the same port"), &[]);
    rig.submit(10, "new", Level::Critical, &spec);
    rig.delivered(11).await;
    assert_eq!(receiver.requests(11).await.len(), 11);
}

#[tokio::test]
async fn the_first_success_releases_a_backlog_from_before_a_restart() {
    let receiver = Receiver::start(&[]);
    let mut rig = Rig::new(fast());
    let spec = post("p", &receiver.url());
    let mut restored = delivery(1, "old", Level::Critical, &spec);
    restored.attempts = 8;
    restored.next_at = i64::MAX;
    assert!(rig.deliverer.submit(restored));
    rig.submit(2, "new", Level::Critical, &spec);
    assert_eq!(rig.delivered(2).await, [2, 1]);
}

#[tokio::test]
async fn a_full_lane_drops_the_oldest_and_reports_it() {
    let receiver = Receiver::start(&["never"]);
    let spec = post("p", &receiver.url());
    let bytes = delivery(0, "e0", Level::Info, &spec).bytes();
    for settings in [Settings { entries_max: 3, ..fast() }, Settings { bytes_max: bytes * 3, ..fast() }] {
        let receiver = Receiver::start(&["never"]);
        let spec = post("p", &receiver.url());
        let mut rig = Rig::new(settings);
        rig.submit(0, "e0", Level::Info, &spec);
        receiver.requests(1).await;

        for number in 1..=4 {
            rig.submit(number, &format!("e{number}"), Level::Info, &spec);
        }

        for id in [1, 2] {
            let report = rig.report().await;
            assert_eq!(
                report,
                DeliveryReport::Dropped {
                    id: DeliveryId(id),
                    reason: DropReason::Overflow,
                    error: String::new()
                }
            );
        }

        let stats = lane(&rig, "p");
        assert_eq!((stats.dropped, stats.queued, stats.queued_bytes, stats.in_flight), (2, 3, bytes * 3, 1));
    }
}

#[tokio::test]
async fn old_deliveries_are_dropped() {
    let oops = "500 Oops\r\ncontent-length: 0\r\n\r\n";
    let receiver = Receiver::start(&[oops, oops]);
    let mut rig = Rig::new(Settings { age_max: Duration::from_hours(1), ..fast() });
    let mut old = delivery(1, "e", Level::Info, &post("p", &receiver.url()));
    old.created -= 3601 * 1_000_000_000;
    rig.deliverer.submit(old);
    assert_matches!(rig.report().await, DeliveryReport::Dropped { reason: DropReason::Age, .. });
}

#[tokio::test]
async fn attempts_and_waits_survive_a_restart() {
    let receiver = Receiver::start(&["500 Oops\r\ncontent-length: 0\r\n\r\n"]);
    let mut rig = Rig::new(fast());
    let spec = post("p", &receiver.url());
    let mut later = delivery(1, "e", Level::Critical, &spec);
    later.attempts = 4;
    later.next_at = common::now() + 3600 * 1_000_000_000;
    rig.deliverer.submit(later);
    rig.submit(2, "e", Level::Ok, &spec);

    let mut due = delivery(3, "other", Level::Critical, &spec);
    due.attempts = 4;
    due.next_at = common::now() - 1;
    rig.deliverer.submit(due);

    let DeliveryReport::Failed { id, attempts, .. } = rig.report().await else {
        panic!("the first response is 500")
    };
    assert_eq!((id, attempts), (DeliveryId(3), 5));
    assert_eq!(rig.delivered(1).await, [3]);
    assert_eq!(lane(&rig, "p").queued, 2, "the OK waits for its CRITICAL, which waits for its time");
}

#[tokio::test]
async fn a_duplicate_submission_is_ignored() {
    let receiver = Receiver::start(&[]);
    let mut rig = Rig::new(Settings { backoff_min: LIMIT, ..fast() });
    let spec = post("p", &receiver.url());
    let mut waiting = delivery(1, "e", Level::Critical, &spec);
    waiting.next_at = common::now() + 3600 * 1_000_000_000;

    for _ in 0..3 {
        assert!(rig.deliverer.submit(waiting.clone()));
    }

    rig.submit(2, "other", Level::Info, &spec);
    assert_eq!(rig.delivered(1).await, [2]);
    assert_eq!(lane(&rig, "p").queued, 1);
}

#[tokio::test]
async fn cancelled_deliveries_unblock_the_next() {
    let receiver = Receiver::start(&[]);
    let mut rig = Rig::new(fast());
    let spec = post("p", &receiver.url());
    let mut waiting = delivery(1, "e", Level::Critical, &spec);
    waiting.next_at = common::now() + 3600 * 1_000_000_000;
    rig.deliverer.submit(waiting);
    rig.submit(2, "e", Level::Ok, &spec);

    let topic = Name::from("main:t:alert2");
    let handler = Name::from("p");
    rig.deliverer.cancel([(&topic, &handler, DeliveryId(1)), (&topic, &handler, DeliveryId(9))]);
    assert_eq!(rig.delivered(1).await, [2]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_recovery_overtakes_its_alert_while_a_queue_is_handed_over() {
    const ALERTS: u64 = 4000;

    let receiver = Receiver::start(&[]);
    let rig = Rig::new(fast());
    let spec = post("p", &receiver.url());
    for number in 0..ALERTS {
        let mut waiting = delivery(number, &format!("e{number}"), Level::Critical, &spec);
        waiting.next_at = common::now() + 3600 * 1_000_000_000;
        rig.deliverer.submit(waiting);
    }
    for number in 0..ALERTS {
        rig.submit(ALERTS + number, &format!("e{number}"), Level::Ok, &spec);
    }

    let topic = Name::from("main:t:alert2");
    let handler = Name::from("p");
    rig.deliverer.cancel((0..2 * ALERTS).map(|id| (&topic, &handler, DeliveryId(id))));

    let stats = lane(&rig, "p");
    assert_eq!((stats.queued, stats.in_flight, stats.delivered, stats.failed), (0, 0, 0, 0));
}

/// A member may lose a topic and get it back while an attempt runs.
#[tokio::test]
async fn a_delivery_that_comes_back_during_its_attempt_is_tried_again() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let mut rig = Rig::new(fast());
    let spec = post("p", &format!("http://{}/", listener.local_addr().expect("bound")));
    rig.submit(1, "e", Level::Critical, &spec);

    let (attempt, _) = listener.accept().await.expect("an attempt");
    rig.deliverer.cancel([(&"main:t:alert2".into(), &"p".into(), DeliveryId(1))]);
    rig.submit(1, "e", Level::Critical, &spec);
    drop(attempt);

    let listener = listener.into_std().expect("a listener");
    listener.set_nonblocking(false).expect("a blocking listener");
    let receiver = Receiver::on(listener, &[]);
    assert_eq!(rig.delivered(1).await, [1]);
    assert_eq!(receiver.requests(1).await.len(), 1);
}

#[tokio::test]
async fn a_corrected_definition_applies_to_queued_deliveries() {
    let receiver = Receiver::start(&[]);
    let mut rig = Rig::new(Settings { backoff_min: LIMIT * 4, backoff_max: LIMIT * 4, ..fast() });
    rig.submit(1, "e", Level::Critical, &post("p", "http://127.0.0.1:1/"));
    rig.failure().await;
    rig.deliverer.redefine(&"main:t:alert2".into(), &post("p", &receiver.url()));
    assert_eq!(rig.delivered(1).await, [1]);

    rig.submit(2, "e", Level::Critical, &post("p", "http://127.0.0.1:1/"));
    rig.failure().await;
    rig.deliverer.redefine(&"main:t:alert2".into(), &spec("p", "post", json!({})));
    assert!(rig.failure().await.contains("url must be specified"), "it waits for a definition that works");

    rig.deliverer.redefine(&"main:t:alert2".into(), &post("p", &receiver.url()));
    assert_eq!(rig.delivered(1).await, [2]);
}

/// The server may have started without a certificate that its configuration names.
#[tokio::test]
async fn alerts_wait_until_the_service_can_be_used() {
    let receiver = Receiver::start(&[]);
    let directory = tempfile::tempdir().expect("a directory");
    let ssl_ca = directory.path().join("ca.pem").display().to_string();
    let url = receiver.url();
    let enabled = true;
    let slack = vec![config::tables::Slack { enabled, url, ssl_ca: ssl_ca.clone(), ..Default::default() }];
    let config = Arc::new(config::Config { slack, ..Default::default() });
    let mut rig = Rig::with(fast(), Services { config, ..Services::default() });
    let slack = spec("s", "slack", json!({}));
    let page = spec("p", "post", json!({ "endpoint": "gone" }));
    let broken = rig.deliverer.broken_services();
    let (service, unusable) = broken.first().expect("the certificate is missing");
    assert_eq!((broken.len(), *service, unusable.is_off), (1, "slack", false));
    assert!(unusable.why.contains(&ssl_ca), "{}", unusable.why);
    assert_eq!(rig.deliverer.unusable(&slack).as_ref(), broken.first());
    assert_eq!(rig.deliverer.unusable(&page).map(|(service, _)| service), Some("httppost"));
    assert!(rig.deliverer.unusable(&post("p", "http://a/")).is_none());

    rig.submit(1, "e", Level::Critical, &slack);
    assert!(rig.failure().await.contains(&ssl_ca));
    let certificate = rcgen::generate_simple_self_signed(["a".to_owned()]).expect("a certificate");
    std::fs::write(&ssl_ca, certificate.cert.pem()).expect("written");
    assert_eq!(rig.delivered(1).await, [1]);
    assert!(rig.deliverer.broken_services().is_empty());
}

#[tokio::test]
async fn retired_lanes_are_removed_when_empty() {
    let receiver = Receiver::start(&[]);
    let mut rig = Rig::new(fast());
    rig.submit(1, "e", Level::Critical, &post("p", &receiver.url()));
    rig.delivered(1).await;
    rig.deliverer.retire(&"main:t:alert2".into());
    rig.deliverer.drain(LIMIT).await;
    rig.deliverer.retire(&"main:t:alert2".into());
    assert_eq!(rig.deliverer.stats(), []);
}

#[tokio::test]
async fn a_drain_sends_only_due_deliveries() {
    let receiver = Receiver::start(&[]);
    let rig = Rig::new(fast());
    let spec = post("p", &receiver.url());
    for number in 0..10 {
        rig.submit(number, &format!("e{number}"), Level::Info, &spec);
    }

    let mut waiting = delivery(10, "w", Level::Info, &spec);
    waiting.next_at = common::now() + 3600 * 1_000_000_000;
    rig.deliverer.submit(waiting);

    let drained = rig.deliverer.drain(LIMIT).await;
    assert_eq!(drained.left, 1);
    assert_eq!(receiver.requests(10).await.len(), 10);
    assert!(!rig.deliverer.submit(delivery(11, "late", Level::Info, &spec)));
}

#[tokio::test]
async fn a_drain_does_not_wait_for_a_receiver_that_keeps_failing() {
    let receiver = Receiver::start(&["503 Service Unavailable\r\ncontent-length: 0\r\n\r\n"; 100]);
    let rig = Rig::new(fast());
    let spec = post("p", &receiver.url());
    for number in 0..20 {
        rig.submit(number, &format!("e{number}"), Level::Info, &spec);
    }
    let drained = tokio::time::timeout(LIMIT, rig.deliverer.drain(10 * LIMIT)).await;
    assert_eq!(drained.expect("the drain ends by itself").left, 20);
}

#[tokio::test]
async fn a_drain_ends_in_time() {
    let receiver = Receiver::start(&["never"]);
    let rig = Rig::new(fast());
    let spec = post("p", &receiver.url());
    rig.submit(1, "a", Level::Info, &spec);
    rig.submit(2, "b", Level::Info, &spec);
    receiver.requests(1).await;
    let drained = rig.deliverer.drain(Duration::from_millis(30)).await;
    assert_eq!(drained.left, 2);
}

#[tokio::test]
async fn refused_notifications_are_retried_less_often_the_more_there_are() {
    let receiver = Receiver::start(&["404 Not Found\r\ncontent-length: 0\r\n\r\n"; 100]);
    let mut rig = Rig::new(fast());
    let spec = post("p", &receiver.url());

    let begun = common::now();
    for number in 0..100 {
        let mut refused =
            delivery(DeliveryId::FIRST_PLANNED.0 + number, &format!("e{number}"), Level::Critical, &spec);
        refused.attempts = 30;
        refused.next_at = begun;
        rig.deliverer.submit(refused);
    }

    for _ in 0..100 {
        let DeliveryReport::Failed { next_at, .. } = rig.report().await else { panic!("it is retried") };
        assert!(next_at - begun >= 40 * 1_000_000_000, "{}", next_at - begun);
    }
}
