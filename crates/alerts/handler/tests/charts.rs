//! Charts in notifications: each service's upload, and notifications that must arrive without their chart.

use crate::common::{Receiver, Request, Rig, delivery, fast, spec};
use crate::links::{EXTERNAL_URL, PAGE, routed};
use crate::services::{config, services};
use alert_types::{Delivery, EventKey};
use config::Config;
use handler::Rendering;
use model::Level;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_support::http::Response;

/// Not UTF-8, and with what looks like the start of a boundary.
pub const PNG: &[u8] = b"\x89PNG\r\n\x1a\n\0\xff\r\n--";

/// The alerts whose charts were requested.
type ChartRequests = Arc<Mutex<Vec<EventKey>>>;

pub fn enable(config: &mut Config, kind: &str) {
    config.farad.external_url = EXTERNAL_URL.into();
    config.farad.chart_handlers = vec![kind.into()];
    config.farad.chart_timeout = Duration::from_secs(20);
}

pub fn provide(rig: &Rig) -> ChartRequests {
    provide_with(rig, || Box::pin(async { Some(PNG.to_vec()) }))
}

fn provide_with(rig: &Rig, render: fn() -> Rendering) -> ChartRequests {
    let requested = ChartRequests::default();
    let recorded = requested.clone();
    rig.deliverer.set_chart_source(move |alert| {
        recorded.lock().expect("not poisoned").push(alert);
        render()
    });
    requested
}

fn count(requested: &ChartRequests) -> usize {
    requested.lock().expect("not poisoned").len()
}

fn configured(receiver: &Receiver, kind: &str) -> Config {
    let mut config = config(receiver.address);
    enable(&mut config, kind);
    config
}

fn rig(receiver: &Receiver, kind: &str) -> Rig {
    Rig::with(fast(), services(configured(receiver, kind)))
}

fn alert(number: u64, kind: &str) -> Delivery {
    delivery(number, "e", Level::Critical, &spec("h", kind, json!({})))
}

/// All requests so far, once the delivery has succeeded.
async fn deliver(rig: &mut Rig, receiver: &Receiver, delivery: Delivery) -> Vec<Request> {
    assert!(rig.deliverer.submit(delivery));
    rig.delivered(1).await;
    receiver.requests(1).await
}

fn has_chart(request: &Request) -> bool {
    request.body.windows(PNG.len()).any(|bytes| bytes == PNG)
}

fn charted(requests: &[Request]) -> Vec<bool> {
    requests.iter().map(has_chart).collect()
}

/// The only request of a delivery with a chart.
async fn upload(kind: &str, options: Value) -> Request {
    let receiver = Receiver::start(&[]);
    let mut rig = rig(&receiver, kind);
    let requested = provide(&rig);
    let delivery = delivery(1, "e", Level::Critical, &spec("h", kind, options));
    let mut requests = deliver(&mut rig, &receiver, delivery).await;
    assert_eq!(*requested.lock().expect("not poisoned"), [("main:t:alert2".into(), "e".into())]);
    assert_eq!(charted(&requests), [true]);
    requests.remove(0)
}

fn field(request: &Request, name: &str) -> String {
    request.part(name).unwrap_or_else(|| panic!("no {name}: {}", request.dump())).text().to_owned()
}

fn assert_file(request: &Request, name: &str) {
    let file = request.part(name).expect("a file");
    assert_eq!((&file.body[..], file.header("content-type")), (PNG, Some("image/png")));
    assert!(file.header("content-disposition").is_some_and(|text| text.ends_with("filename=\"chart.png\"")));
}

#[tokio::test]
async fn telegram_gets_a_photo_with_a_caption() {
    let options = json!({ "chat-id": "-5", "thread-id": 3, "disable-notification": true });
    let request = upload("telegram", options).await;
    assert!(request.target().ends_with("s3cret/sendPhoto"), "{}", request.target());
    assert_file(&request, "photo");
    assert_eq!(field(&request, "caption"), format!("e is CRITICAL <1>\nOpen in Farad: {PAGE}"));
    let fields = ["chat_id", "message_thread_id", "disable_notification"].map(|name| field(&request, name));
    assert_eq!(fields, ["-5", "3", "true"]);
}

#[tokio::test]
async fn a_message_that_exceeds_a_caption_is_sent_whole() {
    let receiver = Receiver::start(&[]);
    let mut rig = rig(&receiver, "telegram");
    let mut long = alert(1, "telegram");
    provide(&rig);

    // Each is two UTF-16 code units.
    let message = "🔥".repeat(600);
    Arc::make_mut(&mut long.event).state.message.clone_from(&message);

    let requests = deliver(&mut rig, &receiver, long).await;
    assert_eq!(charted(&requests), [false]);
    assert_eq!(requests[0].json()["text"], format!("{message}\nOpen in Farad: {PAGE}"));
}

#[tokio::test]
async fn discord_shows_the_file_in_the_embed() {
    let request = upload("discord", json!({ "username": "ops" })).await;
    assert_file(&request, "files[0]");
    let payload = request.part("payload_json").expect("a payload").json();
    assert_eq!(payload["embeds"][0]["image"]["url"], "attachment://chart.png");
    assert_eq!(payload["username"], "ops");
}

#[tokio::test]
async fn pushover_and_webex_get_forms_with_a_file() {
    let request = upload("pushover", json!({})).await;
    assert_file(&request, "attachment");
    assert_eq!(["token", "priority", "url"].map(|name| field(&request, name)), ["s3cret", "1", PAGE]);

    let request = upload("webex", json!({})).await;
    assert_file(&request, "files");
    assert_eq!(request.header("authorization"), Some("Bearer s3cret"));
    assert_eq!(field(&request, "roomId"), "room");
    assert!(field(&request, "markdown").ends_with(PAGE));
}

#[tokio::test]
async fn ntfy_gets_the_file_as_the_body() {
    let request = upload("ntfy", json!({})).await;
    assert_eq!((&request.body[..], request.header("authorization")), (PNG, Some("Bearer s3cret")));

    let url = reqwest::Url::parse(&format!("http://ntfy{}", request.target())).expect("a URL");
    assert_eq!(url.path(), "/ops");

    let actions = json!([{ "action": "view", "label": "Open in Farad", "url": PAGE }]).to_string();
    let expected = [
        ("actions", actions.as_str()),
        ("click", PAGE),
        ("filename", "chart.png"),
        ("message", "e is CRITICAL <1>"),
        ("priority", "5"),
        ("tags", "rotating_light"),
        ("title", "CRITICAL: e"),
    ];
    let expected = BTreeMap::from(expected.map(|(name, value)| (name.to_owned(), value.to_owned())));
    assert_eq!(url.query_pairs().into_owned().collect::<BTreeMap<_, _>>(), expected);
}

#[tokio::test]
async fn only_listed_handlers_request_charts_also_after_an_override() {
    let receiver = Receiver::start(&[]);
    let mut rig = rig(&receiver, "smtp");
    let requested = provide(&rig);
    deliver(&mut rig, &receiver, alert(1, "discord")).await;
    assert_eq!(count(&requested), 0);
    rig.deliverer.replace_services(services(configured(&receiver, "discord")));
    assert_eq!(charted(&deliver(&mut rig, &receiver, alert(2, "discord")).await), [false, true]);
}

#[tokio::test]
async fn after_a_failed_upload_the_full_notification_is_sent_once() {
    for (status, failed_attempts) in [(400, 0), (403, 0), (413, 0), (429, 1), (500, 1)] {
        let receiver =
            Receiver::with(move |request| Response::status(if has_chart(request) { status } else { 200 }));
        let mut rig = rig(&receiver, "ntfy");
        let requested = provide(&rig);
        let requests = deliver(&mut rig, &receiver, alert(1, "ntfy")).await;
        assert_eq!((charted(&requests), count(&requested)), (vec![true, false], 1), "{status}");
        assert_eq!(requests[1].json()["click"], PAGE, "{status}");
        let stats = &rig.deliverer.stats()[0];
        assert_eq!((stats.failed, stats.fallbacks), (failed_attempts, 0), "{status}");
    }
}

#[tokio::test]
async fn an_alert_without_a_chart_is_sent() {
    let receiver = Receiver::start(&[]);
    let mut rig = rig(&receiver, "discord");
    let requested = provide_with(&rig, || Box::pin(async { None }));
    let requests = deliver(&mut rig, &receiver, alert(1, "discord")).await;
    assert_eq!((requests.len(), count(&requested)), (1, 1));
    assert!(requests[0].json()["embeds"][0].get("image").is_none());
}

#[tokio::test]
async fn a_source_that_hangs_delays_only_one_notification() {
    let receiver = Receiver::start(&[]);
    let mut config = configured(&receiver, "discord");
    config.farad.chart_timeout = Duration::from_millis(1);

    let mut rig = Rig::with(fast(), services(config));
    let requested = provide_with(&rig, || Box::pin(std::future::pending()));
    for number in 1..=3 {
        let never_late = Delivery { created: i64::MAX, ..alert(number, "discord") };
        deliver(&mut rig, &receiver, never_late).await;
    }

    assert_eq!((charted(&receiver.requests(3).await), count(&requested)), (vec![false; 3], 1));
}

#[tokio::test]
async fn a_backlog_gets_no_charts() {
    let receiver = Receiver::start(&[]);
    let mut rig = rig(&receiver, "discord");
    let requested = provide(&rig);
    let mut old = alert(1, "discord");
    old.created -= 60_000_000_000;
    assert_eq!((charted(&deliver(&mut rig, &receiver, old).await), count(&requested)), (vec![false], 0));
}

#[tokio::test]
async fn a_storm_renders_few_charts_and_loses_nothing() {
    const ALERTS: u64 = 1000;

    let receiver = Receiver::start(&[]);
    let mut rig = rig(&receiver, "discord");
    let requested = provide(&rig);

    let handler = spec("h", "discord", json!({}));
    for number in 1..=ALERTS {
        rig.submit(number, &format!("e{number}"), Level::Critical, &handler);
    }

    let delivered = rig.delivered(1000).await.len();
    let requests = receiver.requests(delivered).await;
    assert_eq!(requests.len(), delivered);

    // The allowance refills until the deliveries count as a backlog.
    assert!((1..=32).contains(&count(&requested)), "{}", count(&requested));
    assert_eq!(requests.iter().filter(|request| has_chart(request)).count(), count(&requested));
}

#[tokio::test]
async fn a_routed_notification_of_one_alert_has_its_chart() {
    for (hosts, expected) in [(&["a"][..], vec![("t".into(), "a".into())]), (&["a", "b"], vec![])] {
        let receiver = Receiver::start(&[]);
        let mut rig = rig(&receiver, "discord");
        let requested = provide(&rig);
        let discord = format!("discord_configs: [{{webhook_url: '{}', title: own}}]", receiver.url());
        let delivery = routed(&rig, &discord, hosts);
        let requests = deliver(&mut rig, &receiver, delivery).await;

        assert_eq!(*requested.lock().expect("not poisoned"), expected);
        assert_eq!(charted(&requests), [hosts.len() == 1]);

        let payload = requests[0].part("payload_json").unwrap_or_else(|| requests[0].clone()).json();
        assert_eq!(payload["embeds"][0]["title"], "own");
    }
}
