//! An alert's content must not lose its notification or change its meaning: escaping, size limits and the fallback.

use crate::common::{Receiver, Request, Rig, delivery, fast, spec, telegram};
use crate::services::{config, services};
use alert_types::{Delivery, DropReason};
use handler::{AlertTemplates, DeliveryReport};
use model::{Event, Level, TagSet, Value as Field};
use serde_json::{Value, json};
use std::assert_matches;
use std::sync::Arc;
use test_support::http::Response;

fn rig(receiver: &Receiver) -> Rig {
    Rig::with(fast(), services(config(receiver.address)))
}

fn alert(kind: &str, options: Value, change: impl FnOnce(&mut Event)) -> Delivery {
    let mut delivery = delivery(1, "e", Level::Critical, &spec("h", kind, options));
    change(Arc::make_mut(&mut delivery.event));
    delivery
}

/// Returns the requests that the delivery took, and whether it needed the fallback.
async fn deliver(mut rig: Rig, receiver: &Receiver, delivery: Delivery) -> (Vec<Request>, bool) {
    assert!(rig.deliverer.submit(delivery));
    rig.delivered(1).await;
    (receiver.requests(1).await, rig.deliverer.stats()[0].fallbacks == 1)
}

/// The only request of a delivery.
async fn request(delivery: Delivery) -> Request {
    let receiver = Receiver::start(&[]);
    let (mut requests, _) = deliver(rig(&receiver), &receiver, delivery).await;
    assert_eq!(requests.len(), 1);
    requests.remove(0)
}

fn with_message(template: &str) -> Option<AlertTemplates> {
    AlertTemplates::of(
        &crate::scripts::task(&format!("stream|from()|alert().message('{template}')")),
        "alert2",
    )
}

fn tagged(message: &str, host: &str) -> impl FnOnce(&mut Event) + use<> {
    let message = message.to_owned();
    let tags = TagSet::new([("host", host)]);
    move |event| {
        event.state.message = message;
        event.tags = tags;
    }
}

#[tokio::test]
async fn telegram_shows_values_as_text_in_every_parse_mode() {
    let host = "db_1,q=a<5*[";
    for (mode, open, close) in [("Markdown", "*", "*"), ("MarkdownV2", "*", "*"), ("HTML", "<b>", "</b>")] {
        let receiver = Receiver::with(telegram::respond);
        let rig = rig(&receiver);
        let template = format!("{open}{{{{ .Tags.host }}}}{close} {{{{ .Tags.host }}}} {{{{ .Fields.v }}}}");
        rig.deliverer.set_message_templates(move |_, _| with_message(&template));

        let delivery = alert("telegram", json!({ "parse-mode": mode, "chat-id": -100_123 }), |event| {
            tagged(&format!("{open}{host}{close} {host} -1.5"), host)(event);
            event.fields = vec![("v".into(), Field::Float(-1.5))];
        });
        let (requests, fell_back) = deliver(rig, &receiver, delivery).await;
        assert!(!fell_back, "{mode}: {}", requests[0].text());
        assert_eq!(telegram::displayed(&requests[0]), Ok(format!("{host} {host} -1.5")), "{mode}");
        assert_eq!(requests[0].json()["chat_id"], "-100123");
    }
}

#[tokio::test]
async fn telegram_gets_plain_text_when_the_markup_is_broken() {
    for (mode, message, expected) in [
        ("Markdown", "a_b", "a_b"),
        ("MarkdownV2", "Down.", "Down."),
        ("HTML", "<pre>a line", "<pre>a line"),
        ("", "", "e is CRITICAL"),
    ] {
        let receiver = Receiver::with(telegram::respond);
        let delivery = alert("telegram", json!({ "parse-mode": mode }), tagged(message, "a"));
        let (requests, fell_back) = deliver(rig(&receiver), &receiver, delivery).await;
        assert_eq!((requests.len(), fell_back), (2, true), "{mode}");
        assert!(telegram::displayed(&requests[1]).expect("accepted").starts_with(expected), "{mode}");
    }
}

#[tokio::test]
async fn a_refused_notification_is_not_sent_again_when_its_fallback_must_wait() {
    let receiver =
        Receiver::start(&["413 Big\r\ncontent-length: 0\r\n\r\n", "503 Busy\r\ncontent-length: 0\r\n\r\n"]);
    let delivery =
        alert("post", json!({ "url": receiver.url() }), |event| event.state.details = "long".into());
    let (requests, fell_back) = deliver(rig(&receiver), &receiver, delivery).await;
    let details: Vec<Value> = requests.iter().map(|request| request.json()["details"].clone()).collect();
    assert_eq!((json!(details), fell_back), (json!(["long", "", ""]), true));
}

#[tokio::test]
async fn slack_escapes_values_and_keeps_the_authors_markup() {
    let message = "<!here> <!channel> <!channel> on other-member";
    for (template, expected) in [
        (
            Some("<!here> {{ .Tags.host }} {{ raw .Tags.host }} on {{ .ServerInfo.Hostname }}"),
            "<!here> &lt;!channel&gt; <!channel> on other-member",
        ),
        (Some("a template that has changed"), "<!here> &lt;!channel&gt; &lt;!channel&gt; on other-member"),
        (None, "<!here> &lt;!channel&gt; &lt;!channel&gt; on other-member"),
    ] {
        let receiver = Receiver::start(&[]);
        let rig = rig(&receiver);
        rig.deliverer.set_message_templates(move |_, _| template.and_then(with_message));
        let (requests, _) =
            deliver(rig, &receiver, alert("slack", json!({}), tagged(message, "<!channel>"))).await;
        let attachment = &requests[0].json()["attachments"][0];
        assert_eq!((&attachment["text"], &attachment["fallback"]), (&json!(expected), &json!(expected)));
    }

    let summary = alert("slack", json!({}), |event| {
        event.state.message = "<!here> 2 firing (<!channel>, b)".into();
        event.via = vec!["cpu/group".into()];
    });
    assert_eq!(
        request(summary).await.json()["attachments"][0]["text"],
        "<!here> 2 firing (&lt;!channel&gt;, b)"
    );

    let embed = alert("discord", json!({ "embed-title": "*{{ .Tags.host }}*" }), tagged("**a_b**", "a_b"));
    let embed = &request(embed).await.json()["embeds"][0];
    assert_eq!((&embed["title"], &embed["description"]), (&json!(r"*a\_b*"), &json!(r"**a\_b**")));
}

#[tokio::test]
async fn a_slack_channel_comes_from_a_tag() {
    for (host, expected) in [("db", &["#db"][..]), ("", &["#a"]), ("gone", &["#gone", "#a"])] {
        let receiver = Receiver::with(|request| match request.json()["channel"].as_str() {
            Some("#gone") => Response::new(404, &[], "channel_not_found"),
            _ => Response::status(200),
        });
        let delivery = alert("slack", json!({ "channel": "#{{ index .Tags \"host\" }}" }), tagged("m", host));
        let (requests, _) = deliver(rig(&receiver), &receiver, delivery).await;
        let channels: Vec<Value> = requests.iter().map(|request| request.json()["channel"].clone()).collect();
        assert_eq!(channels, expected);
    }
}

#[tokio::test]
async fn a_tag_cannot_redirect_a_post() {
    let receiver = Receiver::start(&[]);
    let url = format!("http://{}/hosts/{{{{ .Tags.host }}}}/alerts", receiver.address);
    let delivery = alert("post", json!({ "url": url }), tagged("m", "../../admin/drop?x=1#"));
    let (requests, _) = deliver(rig(&receiver), &receiver, delivery).await;
    assert_eq!(requests[0].target(), "/hosts/__/__/admin/drop%3Fx=1%23/alerts");
}

fn large(event: &mut Event) {
    let row = &mut event.data[0];
    row.values = vec![row.values[0].clone(); 30_000];
    row.tags = TagSet::new([("a", "x".repeat(9000).as_str()), ("host", "a")]);
}

#[tokio::test]
async fn pagerduty_gets_large_and_empty_events() {
    for level in [Level::Critical, Level::Ok] {
        let receiver = Receiver::with(|request| {
            let has_summary =
                request.json()["payload"]["summary"].as_str().is_some_and(|text| !text.is_empty());
            Response::status(if has_summary && request.body.len() <= 512_000 { 202 } else { 400 })
        });

        let delivery = alert("pagerduty2", json!({}), |event| {
            large(event);
            event.state.message = String::new();
            event.state.level = level;
        });
        let (requests, fell_back) = deliver(rig(&receiver), &receiver, delivery).await;
        let payload = &requests[0].json()["payload"];
        assert_eq!((&payload["summary"], fell_back), (&json!(format!("e is {level}")), false));

        let truncated = if level == Level::Ok { Value::Null } else { json!(true) };
        assert_eq!(payload["custom_details"]["truncated"], truncated);
    }
}

#[tokio::test]
async fn opsgenie_gets_strings_within_its_limits_and_a_rising_priority() {
    let body = request(alert("opsgenie2", json!({}), large)).await.json();
    assert_eq!(body["description"].as_str().expect("a string").chars().count(), 15_000);
    assert!(body["details"].to_string().len() <= 8000 && body["details"]["host"] == "a");

    // A key that may only create alerts is no reason to report the notification as lost.
    for status in [202, 403] {
        let receiver = Receiver::with(move |request| {
            Response::status(if request.method() == "PUT" { status } else { 202 })
        });
        let rising = Delivery { previous_level: Level::Warning, ..alert("opsgenie2", json!({}), |_| {}) };
        let (requests, _) = deliver(rig(&receiver), &receiver, rising).await;
        assert_eq!(requests[1].head[0], "PUT /v2/alerts/ZQ==/priority?identifierType=alias HTTP/1.1");
        assert_eq!(requests[1].json(), json!({ "priority": "P1" }));
        assert_eq!(requests[1].header("authorization"), Some("GenieKey s3cret"));
    }
}

#[tokio::test]
async fn tags_and_fields_cannot_replace_bigpandas_properties() {
    let delivery = alert("bigpanda", json!({}), |event| {
        event.state.message = "x".repeat(3000);
        event.tags = TagSet::new([("status", "ok")]);
        event.fields = ["app_key", "status", "timestamp"].map(|name| (name.into(), Field::Int(5))).into();
    });
    let body = request(delivery).await.json();
    let got = ["status", "app_key", "timestamp", "tag_status", "field_status"].map(|name| &body[name]);
    assert_eq!(json!(got), json!(["critical", "app", 1, "ok", "5"]));
    assert_eq!(body["description"].as_str().expect("a string").chars().count(), 2048);
}

#[tokio::test]
async fn pushover_is_not_retried_with_an_invalid_key() {
    let receiver =
        Receiver::with(|_| Response::new(400, &[], r#"{"user":"invalid","errors":["no"],"status":0}"#));
    let mut rig = rig(&receiver);
    rig.deliverer.submit(alert("pushover", json!({}), |_| {}));
    assert_matches!(rig.report().await, DeliveryReport::Dropped { reason: DropReason::Refused, .. });
    assert_eq!(receiver.requests(1).await.len(), 1);
}

#[tokio::test]
async fn titles_keep_the_markup_of_an_id() {
    let task = crate::scripts::task("stream|from()|alert().id('**disk** {{ .Tags.host }}')");
    for (kind, options, title, expected) in [
        ("discord", json!({ "embed-title": "{{ .ID }}" }), "/embeds/0/title", r"**disk** \*a\*"),
        (
            "teams",
            json!({ "card": "adaptive" }),
            "/attachments/0/content/body/0/text",
            r"CRITICAL: [**disk** \*a\*]",
        ),
    ] {
        let receiver = Receiver::start(&[]);
        let rig = rig(&receiver);
        let templates = AlertTemplates::of(&task, "alert2");
        rig.deliverer.set_message_templates(move |_, _| templates.clone());

        let delivery = alert(kind, options, |event| {
            tagged("down", "*a*")(event);
            event.state.id = "**disk** *a*".into();
        });
        let (requests, _) = deliver(rig, &receiver, delivery).await;
        assert_eq!(requests[0].json().pointer(title), Some(&json!(expected)));
    }
}

#[tokio::test]
async fn teams_workflows_get_an_adaptive_card() {
    let receiver = Receiver::start(&[]);
    let url = format!("http://{}/powerautomate/automations/direct/workflows/1/triggers", receiver.address);
    let delivery = alert("teams", json!({ "channel-url": url }), tagged("down", "a"));
    let (requests, _) = deliver(rig(&receiver), &receiver, delivery).await;
    let attachment = &requests[0].json()["attachments"][0];
    assert_eq!(attachment["contentType"], "application/vnd.microsoft.card.adaptive");
    let blocks = &attachment["content"]["body"];
    assert_eq!((&blocks[0]["text"], &blocks[1]["text"]), (&json!("CRITICAL: [e]"), &json!("down")));
}

#[tokio::test]
async fn teams_escapes_values_and_keeps_the_authors_markup() {
    let host = "[a](http://b) <i>";
    for (card, pointer, expected) in [
        ("adaptive", "/attachments/0/content/body/0/text", r"CRITICAL: [\_e\_]"),
        ("adaptive", "/attachments/0/content/body/1/text", r"**\[a\](http://b) \<i>** is down"),
        ("message", "/title", "CRITICAL: [_e_]"),
        ("message", "/text", r"**\[a\](http://b) &lt;i&gt;** is down"),
    ] {
        let delivery = alert("teams", json!({ "card": card }), |event| {
            tagged(&format!("**{host}** is down"), host)(event);
            event.state.id = "_e_".into();
        });
        assert_eq!(request(delivery).await.json().pointer(pointer), Some(&json!(expected)), "{card}");
    }
}

#[tokio::test]
async fn sensu_go_gets_an_event_through_the_agents_api() {
    let receiver = Receiver::start(&[]);
    let addr = format!("http://{}", receiver.address);
    let sensu = config::tables::Sensu { enabled: true, addr, ..Default::default() };
    let rig = Rig::with(fast(), services(config::Config { sensu, ..Default::default() }));
    let delivery = alert("sensu", json!({ "metadata": { "ttl": 60 } }), tagged("down", "a"));
    let (requests, _) = deliver(rig, &receiver, delivery).await;
    let check = json!({
        "metadata": { "name": "e", "annotations": { "ttl": "60" } },
        "proxy_entity_name": "Kapacitor", "output": "down", "status": 2,
    });
    assert_eq!((requests[0].target(), &requests[0].json()["check"]), ("/events", &check));
}

#[tokio::test]
async fn zenoss_accepts_the_option_names_of_its_own_api() {
    let body = request(alert("zenoss", json!({ "evclass": "/App", "evclasskey": "k" }), |_| {})).await.json();
    assert_eq!((&body["data"][0]["evclass"], &body["data"][0]["evclasskey"]), (&json!("/App"), &json!("k")));
}
