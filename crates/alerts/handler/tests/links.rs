//! Links from notifications to the console.

use crate::common::{Receiver, Request, Rig, delivery, fast, spec, telegram};
use crate::services::{config, services};
use alert_types::Delivery;
use model::{Event, Identity, Level, TagSet, Value as Field};
use routing::{Notification, RoutedAlert};
use serde_json::{Value, json};
use std::sync::Arc;

pub const EXTERNAL_URL: &str = "https://f.example/ops/";
/// The page of the alert `e` that [`delivery`] makes.
pub const PAGE: &str = "https://f.example/ops/console/alert?topic=main%3At%3Aalert2&id=e";
const CONSOLE: &str = "https://f.example/ops/console";

fn rig(receiver: &Receiver, external_url: &str) -> Rig {
    let mut config = config(receiver.address);
    config.farad.external_url = external_url.into();
    config.sensu.enabled = true;
    config.sensu.addr = format!("http://{}", receiver.address);
    Rig::with(fast(), services(config))
}

fn alert(kind: &str, options: Value, change: impl FnOnce(&mut Event)) -> Delivery {
    let mut delivery = delivery(1, "e", Level::Critical, &spec("h", kind, options));
    change(Arc::make_mut(&mut delivery.event));
    delivery
}

/// The last request of a delivery.
async fn send(mut rig: Rig, receiver: &Receiver, delivery: Delivery) -> Request {
    assert!(rig.deliverer.submit(delivery));
    rig.delivered(1).await;
    receiver.requests(1).await.pop().expect("a request")
}

async fn request(external_url: &str, delivery: Delivery) -> Request {
    let receiver = Receiver::start(&[]);
    send(rig(&receiver, external_url), &receiver, delivery).await
}

/// A JSON body, or a form as an object.
fn body(request: &Request) -> Value {
    serde_json::from_slice(&request.body).unwrap_or_else(|_| {
        let url = reqwest::Url::parse(&format!("http://form/?{}", request.text())).expect("a form");
        url.query_pairs().map(|(name, value)| (name.into_owned(), value.into_owned())).collect()
    })
}

fn with_runbook(event: &mut Event) {
    event.fields.push(("annotation:runbook_url".into(), Field::Str("https://wiki/r".into())));
}

#[tokio::test]
async fn each_service_gets_the_link_only_if_it_is_configured() {
    let line = format!("\nOpen in Farad: {PAGE}");
    for (kind, options, pointer, end) in [
        ("alerta", json!({}), "/attributes/moreInfo", "alert2&amp;id=e\">Open in Farad</a>"),
        ("alertmanager", json!({}), "/0/generatorURL", PAGE),
        ("bigpanda", json!({}), "/alert_url", PAGE),
        ("discord", json!({}), "/embeds/0/description", &line),
        (
            "googlechat",
            json!({}),
            "/cardsV2/0/card/sections/0/widgets/1/buttonList/buttons/0/onClick/openLink/url",
            PAGE,
        ),
        ("incidentio", json!({}), "/source_url", PAGE),
        ("jira", json!({}), "/fields/description", &line),
        ("ntfy", json!({}), "/click", PAGE),
        ("ntfy", json!({}), "/actions/0/url", PAGE),
        ("opsgenie", json!({}), "/details/alert_url", PAGE),
        ("opsgenie2", json!({}), "/details/alert_url", PAGE),
        ("pagerduty", json!({}), "/client_url", PAGE),
        ("pagerduty2", json!({}), "/client_url", PAGE),
        ("pagerduty2", json!({}), "/links/0/href", PAGE),
        ("pushover", json!({}), "/url", PAGE),
        ("pushover", json!({ "url": "https://own" }), "/message", &line),
        ("sensu", json!({}), "/check/metadata/annotations/alert_url", PAGE),
        ("servicenow", json!({}), "/records/0/additional_info", &json!({ "alert_url": PAGE }).to_string()),
        ("slack", json!({}), "/attachments/0/title_link", PAGE),
        ("sns", json!({}), "/Message", &line),
        ("teams", json!({ "card": "adaptive" }), "/attachments/0/content/actions/0/url", PAGE),
        ("teams", json!({ "card": "message" }), "/potentialAction/0/targets/0/uri", PAGE),
        ("telegram", json!({}), "/text", &line),
        ("victorops", json!({}), "/vo_annotate.u.alert_url", PAGE),
        ("webex", json!({}), "/markdown", &line),
        ("zenoss", json!({}), "/data/0/alert_url", PAGE),
    ] {
        let linked = body(&request(EXTERNAL_URL, alert(kind, options.clone(), |_| {})).await);
        let found = linked.pointer(pointer).and_then(Value::as_str);
        assert!(found.is_some_and(|text| text.ends_with(end)), "{kind} {pointer}: {linked}");
        let plain = body(&request("", alert(kind, options, |_| {})).await).to_string();
        assert!(
            !["console", "alert_url", "Farad"].iter().any(|word| plain.contains(word)),
            "{kind}: {plain}"
        );
    }
}

#[tokio::test]
async fn event_json_has_no_link() {
    let receiver = Receiver::start(&[]);
    let delivery = alert("post", json!({ "url": receiver.url() }), |_| {});
    let request = send(rig(&receiver, EXTERNAL_URL), &receiver, delivery).await;
    assert_eq!(request.text().trim_end(), crate::common::payload(1, "e", Level::Critical));
}

#[tokio::test]
async fn the_runbook_stays_beside_the_link() {
    for kind in ["discord", "googlechat", "incidentio", "ntfy", "pagerduty2", "pushover", "sns", "teams"] {
        let sent = body(&request(EXTERNAL_URL, alert(kind, json!({}), with_runbook)).await).to_string();
        assert!(sent.contains(PAGE) && sent.contains("https://wiki/r"), "{kind}: {sent}");
    }
}

#[tokio::test]
async fn a_long_message_is_cut_before_the_link() {
    for (kind, pointer, chars_max) in [
        ("discord", "/embeds/0/description", 4096),
        ("pushover", "/message", 1024),
        ("telegram", "/text", 4096),
        ("webex", "/markdown", 7439),
    ] {
        let long = |event: &mut Event| {
            event.state.message = "x".repeat(10_000);
            with_runbook(event);
        };
        let sent = body(&request(EXTERNAL_URL, alert(kind, json!({}), long)).await);
        let text = sent.pointer(pointer).and_then(Value::as_str).expect("a message");
        assert!(text.ends_with(PAGE) && text.chars().count() <= chars_max, "{kind}: {text}");
    }
}

#[tokio::test]
async fn any_id_gives_a_link_that_survives_markup() {
    let id = "cpu_high/a b&c=<é>+*x*.";
    for mode in ["", "Markdown", "MarkdownV2", "HTML"] {
        let delivery = alert("telegram", json!({ "parse-mode": mode }), |event| {
            event.state.id = id.into();
            event.state.message = "down".into();
        });
        let shown = telegram::displayed(&request(EXTERNAL_URL, delivery).await).expect("valid markup");
        let link = shown.strip_prefix("down\nOpen in Farad: ").expect("the last line");
        assert!(link.ends_with("&id=cpu_high%2Fa%20b%26c%3D%3C%C3%A9%3E%2B%2Ax%2A%2E"), "{mode}: {link}");
    }

    let long = alert("ntfy", json!({}), |event| event.state.id = "x".repeat(600));
    assert_eq!(request(EXTERNAL_URL, long).await.json()["click"], CONSOLE);
}

/// The matchers in the link to a list.
fn query(link: &Value) -> String {
    let url = reqwest::Url::parse(link.as_str().expect("a link")).expect("a URL");
    assert_eq!(url.path(), "/ops/console");
    url.query_pairs().find(|(name, _)| name == "q").expect("a query").1.into_owned()
}

#[tokio::test]
async fn a_summary_links_to_the_list_of_its_alerts() {
    let summary = alert("ntfy", json!({}), |event| {
        event.task = "".into();
        event.node = "".into();
        event.via = vec!["cpu/by-dc".into()];
        event.tags = TagSet::new([("dc", "eu \"1\""), ("level", "3"), ("odd name", "x")]);
    });
    let link = &request(EXTERNAL_URL, summary).await.json()["click"];
    assert_eq!(query(link), r#"topic="cpu" dc="eu \"1\"" tag:level="3""#);
}

#[tokio::test]
async fn a_service_test_links_to_the_console() {
    let receiver = Receiver::start(&[]);
    let tested = rig(&receiver, EXTERNAL_URL).deliverer.test_service("ntfy", &Default::default()).await;
    assert_eq!(tested, Some(Ok(())));
    assert_eq!(receiver.requests(1).await[0].json()["click"], CONSOLE);
}

/// Gives the rig a tree whose receiver has `integration`, and returns its delivery of the alerts of `hosts`. The alert of
/// the host `remote` has its own generator URL.
pub fn routed(rig: &Rig, integration: &str, hosts: &[&str]) -> Delivery {
    let tree = format!("route: {{receiver: ops}}\nreceivers:\n  - name: ops\n    {integration}\n");
    let routes = Arc::new(handler::alertmanager::parse(&tree).expect("a valid tree"));
    rig.deliverer.set_routes(Some(&routes));

    let alerts = hosts.iter().map(|&host| {
        let labels = TagSet::new([("alertname", "cpu"), ("host", host), ("severity", "critical")]);
        let annotations = TagSet::new((host == "remote").then_some(("generatorURL", "http://prometheus")));
        (
            ("t".into(), host.into()),
            RoutedAlert { labels, annotations, level: Level::Critical, starts: 0, ends: None },
        )
    });

    let labels = TagSet::new([("alertname", "cpu"), ("severity", "critical")]);
    let group = Notification {
        receiver: "ops".into(),
        key: "k".into(),
        labels,
        alerts: alerts.collect(),
        time: 1,
        ..Notification::default()
    };

    let id = &routes.receivers["ops"][0].id;
    let handler = spec(id, alert_types::RECEIVER, json!({ "receiver": "ops", "integration": &**id }));
    let event = Arc::new(group.summary(Identity::default(), Level::Ok));
    Delivery {
        event,
        topic: group.topic(),
        group: Some(group.into()),
        ..delivery(1, "", Level::Critical, &handler)
    }
}

async fn routed_body(external_url: &str, integration: &str, hosts: &[&str]) -> Value {
    let receiver = Receiver::start(&[]);
    let rig = rig(&receiver, external_url);
    let delivery = routed(&rig, &integration.replace("URL", &format!("'{}'", receiver.url())), hosts);
    send(rig, &receiver, delivery).await.json()
}

#[tokio::test]
async fn routed_webhooks_have_external_and_generator_urls() {
    let webhook = "webhook_configs: [{url: URL}]";
    let sent = routed_body(EXTERNAL_URL, webhook, &["a", "remote"]).await;
    assert_eq!(sent["externalURL"], "https://f.example/ops");
    assert_eq!(sent["alerts"][0]["generatorURL"], format!("{CONSOLE}/alert?topic=t&id=a&task=cpu"));
    assert_eq!(sent["alerts"][0]["annotations"], json!({}));
    assert_eq!(sent["alerts"][1]["generatorURL"], "http://prometheus");

    let sent = routed_body("", webhook, &["a"]).await;
    assert_eq!(
        (&sent["externalURL"], &sent["alerts"][0]["generatorURL"]),
        (&json!("http://k:9092"), &json!(""))
    );
}

#[tokio::test]
async fn default_templates_link_to_the_alert_or_the_group() {
    let slack = "slack_configs: [{api_url: URL}]";
    let page = format!("{CONSOLE}/alert?topic=t&id=a&task=cpu");
    let title_link = |sent: Value| sent["attachments"][0]["title_link"].clone();
    assert_eq!(title_link(routed_body(EXTERNAL_URL, slack, &["a"]).await), page);
    assert_eq!(
        query(&title_link(routed_body(EXTERNAL_URL, slack, &["a", "b"]).await)),
        r#"alertname="cpu" severity="critical""#
    );
    assert_eq!(title_link(routed_body("", slack, &["a"]).await), "http://k:9092/console");

    let description = async |external_url, options: &str| {
        let discord = format!("discord_configs: [{{webhook_url: URL, {options}}}]");
        let sent = routed_body(external_url, &discord, &["a"]).await;
        sent["embeds"][0]["description"].as_str().expect("a description").to_owned()
    };
    assert_eq!(
        description(EXTERNAL_URL, "").await,
        format!("{}Open in Farad: {page}", description("", "").await)
    );
    assert_eq!(description(EXTERNAL_URL, "message: own").await, "own");
    let failed = description(EXTERNAL_URL, "message: '{{ (index .Alerts 7).Status }}'").await;
    assert!(failed.starts_with("1 firing") && failed.ends_with(&page), "{failed}");
}
