//! A rate limit applies to the destination, across all lanes.

use crate::common::{LIMIT, Receiver, Rig, fast, now, post, spec};
use crate::services::{config, services};
use handler::DeliveryReport;
use model::Level;
use serde_json::json;
use std::sync::Mutex;
use std::time::{Duration, Instant};
use test_support::http::Response;

#[tokio::test]
async fn retry_after_pauses_every_lane_of_the_destination() {
    for wait in ["1000", "Fri, 31 Dec 2100 23:59:59 GMT"] {
        let limited = Receiver::with(move |_| Response::new(429, &[("Retry-After", wait)], ""));
        let other = Receiver::start(&[]);
        let mut rig = Rig::new(fast());
        rig.submit(0, "e", Level::Critical, &post("first", &limited.url()));
        let DeliveryReport::Failed { next_at, .. } = rig.report().await else { panic!("429 is a failure") };
        assert!(next_at > now() + 600 * 1_000_000_000, "{wait}");
        for number in 1..=20 {
            rig.submit(
                number,
                &format!("e{number}"),
                Level::Critical,
                &post(&format!("p{}", number % 5), &limited.url()),
            );
        }
        rig.submit(21, "e", Level::Critical, &post("other", &other.url()));
        assert_eq!(rig.delivered(1).await, [21]);
        let stats = rig.deliverer.stats();
        let waiting = stats.iter().find(|lane| &*lane.handler == "p0").expect("a lane");
        assert!(waiting.last_error.contains("asked for a pause"), "{waiting:?}");

        // A lane that is redirected leaves the pause behind.
        rig.deliverer.redefine(&"main:t:alert2".into(), &post("p0", &other.url()));
        assert_eq!(rig.delivered(4).await, [5, 10, 15, 20]);
        // A drain makes every attempt that is due.
        assert_eq!(rig.deliverer.drain(LIMIT).await.left, 17);
        assert_eq!(limited.requests(1).await.len(), 1);
    }
}

#[tokio::test]
async fn lanes_take_turns_after_a_pause() {
    let pause = Duration::from_millis(50);
    // Refuses every other request, and notes when each one came.
    let times: &'static Mutex<Vec<Instant>> = Box::leak(Box::default());
    let receiver = Receiver::with(|_| {
        let mut times = times.lock().expect("not poisoned");
        times.push(Instant::now());
        if times.len() % 2 == 1 {
            Response::new(429, &[("Retry-After", "0")], "")
        } else {
            Response::status(200)
        }
    });

    let mut rig = Rig::new(handler::Settings { backoff_min: pause, backoff_max: pause, ..fast() });
    rig.submit(0, "e", Level::Critical, &post("p0", &receiver.url()));
    rig.failure().await;
    for number in 1..8 {
        rig.submit(number, "e", Level::Critical, &post(&format!("p{number}"), &receiver.url()));
    }

    rig.delivered(8).await;
    let times = times.lock().expect("not poisoned");
    assert_eq!(times.len(), 16);
    assert!(times.chunks(2).all(|pair| pair[1] - pair[0] >= pause), "a request came during a pause");
}

#[tokio::test]
async fn services_with_their_own_rules() {
    for (kind, status, seconds) in
        [("pagerduty", 403, 30), ("pagerduty2", 429, 30), ("pushover", 429, 300), ("pushover", 500, 5)]
    {
        let receiver = Receiver::with(move |_| Response::status(status));
        let mut rig = Rig::with(fast(), services(config(receiver.address)));
        let before = now();
        rig.submit(1, "e", Level::Critical, &spec("h", kind, json!({})));
        let DeliveryReport::Failed { next_at, .. } = rig.report().await else {
            panic!("{kind} must retry {status}")
        };
        assert!(next_at >= before + seconds * 1_000_000_000, "{kind} {status}");
    }
}
