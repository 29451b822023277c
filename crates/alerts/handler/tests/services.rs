//! The requests that services get, judged by what their documentation demands.

use crate::common::peer::Peer;
use crate::common::{LIMIT, Receiver, Request, Rig, fast, now, spec, telegram};
use alert_types::DropReason;
use config::Config;
use config::tables as t;
use handler::{DeliveryReport, Services};
use model::Level;
use serde_json::{Map, Value, json};
use std::assert_matches;
use std::net::SocketAddr;
use std::sync::Arc;
use test_support::free_port;
use test_support::has_program;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::time::timeout;

pub fn services(config: Config) -> Services {
    Services { config: Arc::new(config), url: "http://k:9092/kapacitor/v1".into(), ..Services::default() }
}

/// Every service, enabled, with its URL at the receiver.
pub fn config(address: SocketAddr) -> Config {
    let url = format!("http://{address}/");
    let at = |path: &str| format!("{url}{path}");
    let enabled = true;
    Config {
        alerta: t::Alerta {
            enabled,
            url: at("api"),
            token: "s3cret".into(),
            environment: "Production".into(),
            ..t::Alerta::default()
        },
        alertmanager: t::Alertmanager {
            enabled,
            url: at("am"),
            token: "s3cret".into(),
            ..Default::default()
        },
        googlechat: t::Googlechat { enabled, url: at("v1/spaces/A/messages?token=s3cret") },
        incidentio: t::Incidentio { enabled, url: at("v2/alert_events/http/1"), token: "s3cret".into() },
        jira: t::Jira {
            enabled,
            url: at("jira"),
            token: "s3cret".into(),
            project: "OPS".into(),
            ..Default::default()
        },
        ntfy: t::Ntfy { enabled, url: at(""), topic: "ops".into(), token: "s3cret".into() },
        sns: t::Sns {
            enabled,
            url: at(""),
            target: "arn:aws:sns:eu-west-1:1:ops".into(),
            access_key: "AKID".into(),
            secret_key: "s3cret".into(),
            ..Default::default()
        },
        webex: t::Webex { enabled, url: at("v1/messages"), token: "s3cret".into(), room_id: "room".into() },
        bigpanda: t::Bigpanda {
            enabled,
            url: at("data/v2/alerts"),
            token: "s3cret".into(),
            app_key: "app".into(),
            ..t::Bigpanda::default()
        },
        discord: vec![t::Discord { enabled, url: at("api/webhooks/1/s3cret"), ..t::Discord::default() }],
        hipchat: t::Hipchat {
            enabled,
            url: at("v2/room"),
            token: "s3cret".into(),
            room: "4 2".into(),
            ..t::Hipchat::default()
        },
        opsgenie: t::Opsgenie {
            enabled,
            url: at("v1/json/alert"),
            recovery_url: at("v1/json/alert/note"),
            api_key: "s3cret".into(),
            ..t::Opsgenie::default()
        },
        opsgenie2: t::Opsgenie2 {
            enabled,
            url: at("v2/alerts"),
            api_key: "s3cret".into(),
            ..t::Opsgenie2::default()
        },
        pagerduty: t::Pagerduty {
            enabled,
            url: at("create_event.json"),
            service_key: "s3cret".into(),
            ..t::Pagerduty::default()
        },
        pagerduty2: t::Pagerduty2 {
            enabled,
            url: at("v2/enqueue"),
            routing_key: "s3cret".into(),
            ..t::Pagerduty2::default()
        },
        pushover: t::Pushover {
            enabled,
            url: at("1/messages.json"),
            token: "s3cret".into(),
            user_key: "user".into(),
        },
        servicenow: t::Servicenow {
            enabled,
            url: at("api/global/em/jsonv2"),
            username: "u".into(),
            password: "s3cret".into(),
            source: "Kapacitor".into(),
            ..t::Servicenow::default()
        },
        slack: vec![
            t::Slack {
                enabled,
                url: at("services/T/B/s3cret"),
                workspace: "hook".into(),
                channel: "#a".into(),
                ..t::Slack::default()
            },
            t::Slack {
                enabled,
                url: at("api/chat.postMessage"),
                workspace: "bot".into(),
                token: "s3cret".into(),
                default: false,
                ..t::Slack::default()
            },
        ],
        talk: t::Talk { enabled, url: at("s3cret"), author_name: "Kapacitor".into() },
        teams: t::Teams { enabled, channel_url: at("webhook/s3cret"), ..t::Teams::default() },
        telegram: t::Telegram {
            enabled,
            url: at("bot"),
            token: "s3cret".into(),
            chat_id: "-5".into(),
            ..t::Telegram::default()
        },
        victorops: t::Victorops {
            enabled,
            url: at("alert"),
            api_key: "s3cret".into(),
            routing_key: "ops".into(),
            ..t::Victorops::default()
        },
        zenoss: t::Zenoss {
            enabled,
            url: at("evconsole_router"),
            username: "u".into(),
            password: "s3cret".into(),
            ..t::Zenoss::default()
        },
        ..Config::default()
    }
}

#[tokio::test]
async fn an_unknown_workspace_is_refused_where_the_service_is_on() {
    for kind in ["slack", "discord"] {
        let named = spec("h", kind, json!({ "workspace": "nope" }));
        let check = |config: Config| Rig::with(fast(), services(config)).deliverer.check(&named);
        let error = check(config(([127, 0, 0, 1], 1).into())).expect_err("there is none");
        let expected = format!("the configuration has no [[{kind}]] with workspace = \"nope\"");
        assert!(error.to_string().contains(&expected), "{error}");
        check(Config::default()).expect("as in Kapacitor, tasks run while the service is off");
    }
}

/// A request in parts. Reading a part that is not as it must be fails the test.
struct Judge<'a> {
    request: &'a Request,
    body: Value,
    level: Level,
}

impl<'a> Judge<'a> {
    fn new(request: &'a Request, level: Level) -> Judge<'a> {
        Judge { body: serde_json::from_str(request.text()).unwrap_or_default(), request, level }
    }

    fn path(&self, expected: &str) -> &Self {
        assert_eq!(self.request.head[0], format!("POST {expected} HTTP/1.1"));
        self
    }

    fn authorized(&self, expected: &str) -> &Self {
        assert_eq!(self.request.header("authorization"), Some(expected));
        self
    }

    /// A string that is present and within a length limit.
    fn text(&self, pointer: &str, chars_max: usize) -> &str {
        assert_eq!(self.request.header("content-type"), Some("application/json"));
        let found = self.body.pointer(pointer).and_then(Value::as_str);
        let text = found.unwrap_or_else(|| panic!("{pointer} must be a text: {}", self.body));
        assert!(
            (1..=chars_max).contains(&text.chars().count()),
            "{pointer}: {} characters",
            text.chars().count()
        );
        text
    }

    fn one_of(&self, pointer: &str, by_level: [&str; 4]) -> &Self {
        assert_eq!(self.text(pointer, 100), by_level[self.level as usize], "{pointer}");
        self
    }

    fn is(&self, pointer: &str, expected: &Value) -> &Self {
        assert_eq!(self.body.pointer(pointer), Some(expected), "{pointer} in {}", self.body);
        self
    }
}

/// A kind of handler, its options, and the judgement of the service.
type Case = (&'static str, Value, fn(&Judge<'_>));

const MESSAGE: &str = "cpu:host=a is";

fn case(kind: &'static str, options: Value, judge: fn(&Judge<'_>)) -> Case {
    (kind, options, judge)
}

fn cases() -> Vec<Case> {
    vec![
        case("slack", json!({ "username": "me", "icon-emoji": ":fire:" }), |j| {
            j.path("/services/T/B/s3cret")
                .one_of("/attachments/0/color", ["good", "good", "warning", "danger"]);
            j.is("/channel", &json!("#a")).is("/username", &json!("me")).is("/icon_emoji", &json!(":fire:"));
            assert!(j.text("/attachments/0/text", 8000).starts_with(MESSAGE));
            assert_eq!(j.request.header("authorization"), None);
        }),
        case("slack", json!({ "workspace": "bot", "channel": "@jim" }), |j| {
            j.path("/api/chat.postMessage").authorized("Bearer s3cret").is("/channel", &json!("@jim"));
        }),
        case("telegram", json!({ "parse-mode": "Markdown", "disable-notification": true }), |j| {
            j.path("/bots3cret/sendMessage")
                .is("/chat_id", &json!("-5"))
                .is("/parse_mode", &json!("Markdown"));
            assert!(telegram::displayed(j.request).expect("valid markup").starts_with(MESSAGE));
            j.is("/disable_notification", &json!(true));
            assert_eq!(j.body.get("disable_web_page_preview"), None);
        }),
        case("telegram", json!({ "thread-id": 7 }), |j| _ = j.is("/message_thread_id", &json!(7))),
        case("googlechat", json!({}), |j| {
            j.path(
                "/v1/spaces/A/messages?token=s3cret&messageReplyOption=REPLY_MESSAGE_FALLBACK_TO_NEW_THREAD",
            );
            j.is("/thread/threadKey", &json!("cpu:host=a"));
            let text = j.text("/cardsV2/0/card/sections/0/widgets/0/textParagraph/text", 4000);
            assert!(text.starts_with(MESSAGE), "{text}");
        }),
        case("incidentio", json!({}), |j| {
            j.path("/v2/alert_events/http/1").authorized("Bearer s3cret").text("/title", 255);
            j.one_of("/status", ["resolved", "firing", "firing", "firing"]);
            j.is("/deduplication_key", &json!("cpu:host=a")).is("/metadata/host", &json!("a"));
        }),
        case("ntfy", json!({ "topic": "db" }), |j| {
            j.path("/").authorized("Bearer s3cret").is("/topic", &json!("db"));
            assert!(j.is("/priority", &json!(2 + j.level as u8)).text("/message", 4095).starts_with(MESSAGE));
        }),
        case("webex", json!({}), |j| {
            j.path("/v1/messages").authorized("Bearer s3cret").is("/roomId", &json!("room"));
            assert!(j.text("/markdown", 7439).starts_with(MESSAGE));
        }),
        case("victorops", json!({}), |j| {
            j.path("/alert/s3cret/ops");
            j.one_of("/message_type", ["RECOVERY", "INFO", "WARNING", "CRITICAL"]);
            j.is("/timestamp", &json!(1)).is("/entity_id", &json!("cpu:host=a"));
            assert!(j.text("/data", 10_000).starts_with(r#"{"series":[{"name":"m""#));
            assert!(j.text("/state_message", 20_480).starts_with(MESSAGE));
        }),
        case(
            "alerta",
            json!({ "token-prefix": "Key", "value": "{{ index .Fields \"v\" }}", "attributes": { "at": "{{ .TaskName }}", "n": 1 } }),
            |j| {
                j.path("/api/alert").authorized("Key s3cret");
                j.one_of("/severity", ["ok", "informational", "warning", "critical"]);
                j.is("/resource", &json!("m")).is("/event", &json!("cpu:host=a"));
                j.is("/environment", &json!("Production")).is("/service", &json!(["m"]));
                j.is("/timeout", &json!(86_400)).is("/tags", &json!(["host=a"]));
                j.is("/attributes", &json!({ "at": "t", "n": 1 }));
            },
        ),
        case("pagerduty", json!({}), |j| {
            j.path("/create_event.json").one_of("/event_type", ["resolve", "", "trigger", "trigger"]);
            j.is("/service_key", &json!("s3cret")).is("/incident_key", &json!("cpu:host=a"));
            j.is("/client_url", &json!("http://k:9092/kapacitor/v1"));
            j.text("/description", 1024);
        }),
        case("pagerduty2", json!({ "links": [{ "href": "http://wiki/{{ .TaskName }}" }] }), |j| {
            j.path("/v2/enqueue").one_of("/event_action", ["resolve", "trigger", "trigger", "trigger"]);
            j.one_of("/payload/severity", ["info", "info", "warning", "critical"]);
            j.is("/payload/source", &json!("a")).is("/payload/timestamp", &json!("1970-01-01T00:00:01Z"));
            j.is("/links", &json!([{ "href": "http://wiki/t", "text": "http://wiki/t" }]));
            j.is("/dedup_key", &json!("cpu:host=a")).is("/routing_key", &json!("s3cret"));
            j.text("/payload/summary", 1024);
        }),
        case("opsgenie", json!({ "teams-list": ["ops"] }), |j| {
            j.path(if j.level == Level::Ok { "/v1/json/alert/note/" } else { "/v1/json/alert/" });
            j.is("/apiKey", &json!("s3cret"))
                .is("/alias", &json!("cpu:host=a"))
                .is("/teams", &json!(["ops"]));
        }),
        case("opsgenie2", json!({ "teams-list": ["ops"], "recipients-list": ["jim"] }), |j| {
            j.authorized("GenieKey s3cret");
            if j.level == Level::Ok {
                j.path("/v2/alerts/Y3B1Omhvc3Q9YQ==/close?identifierType=alias").text("/note", 25_000);
                return;
            }
            j.path("/v2/alerts").one_of("/priority", ["", "P5", "P3", "P1"]);
            j.text("/message", 130);
            j.is("/alias", &json!("Y3B1Omhvc3Q9YQ=="));
            j.is(
                "/responders",
                &json!([{ "name": "ops", "type": "team" }, { "username": "jim", "type": "user" }]),
            );
            assert!(j.body["details"].as_object().expect("an object").values().all(Value::is_string));
        }),
        case("teams", json!({}), |j| {
            j.path("/webhook/s3cret").is("/@type", &json!("MessageCard"));
            j.one_of("/themeColor", ["34CC25", "34CC25", "FFA533", "CC4A31"]);
            j.text("/summary", 73);
            assert!(j.text("/text", 20_000).starts_with(MESSAGE));
        }),
        case("discord", json!({ "embed-title": "{{ .Level }}" }), |j| {
            j.path("/api/webhooks/1/s3cret").one_of("/embeds/0/title", ["OK", "INFO", "WARNING", "CRITICAL"]);
            assert!(j.text("/embeds/0/description", 4096).starts_with(MESSAGE));
            // Discord refuses empty strings.
            assert!(["username", "avatar_url"].iter().all(|name| j.body.get(name).is_none()));
        }),
        case("pushover", json!({ "title": "A & B", "url-title": "wiki" }), |j| {
            let priority = ["-2", "-1", "0", "1"][j.level as usize];
            j.path("/1/messages.json");
            assert_eq!(j.request.header("content-type"), Some("application/x-www-form-urlencoded"));
            let body = j.request.text();
            assert!(body.starts_with("token=s3cret&user=user&message=cpu%3Ahost%3Da+is+"), "{body}");
            assert!(body.ends_with(&format!("&priority={priority}&title=A+%26+B&url_title=wiki")), "{body}");
        }),
        case("hipchat", json!({}), |j| {
            j.path("/v2/room/4%202/notification").authorized("Bearer s3cret");
            j.one_of("/color", ["green", "green", "yellow", "red"]).text("/message", 10_000);
        }),
        case("talk", json!({}), |j| {
            j.path("/s3cret").is("/title", &json!("cpu:host=a")).is("/authorName", &json!("Kapacitor"));
        }),
        case(
            "servicenow",
            json!({ "node": "{{ index .Tags \"host\" }}", "metricname": "cpu", "additional_info": { "task": "{{ .TaskName }}", "n": 1 } }),
            |j| {
                j.path("/api/global/em/jsonv2").authorized("Basic dTpzM2NyZXQ=");
                j.one_of("/records/0/severity", ["0", "5", "4", "1"]).is("/records/0/node", &json!("a"));
                j.is("/records/0/metric_name", &json!("cpu"))
                    .is("/records/0/message_key", &json!("cpu:host=a"));
                j.is("/records/0/additional_info", &json!(r#"{"task":"t","n":"1"}"#));
                j.text("/records/0/description", 4000);
            },
        ),
        case(
            "zenoss",
            json!({ "device": "{{ index .Tags \"host\" }}", "customField": { "x": "[1,2]" } }),
            |j| {
                j.path("/evconsole_router")
                    .authorized("Basic dTpzM2NyZXQ=")
                    .is("/action", &json!("EventsRouter"));
                j.one_of("/data/0/severity", ["Clear", "Info", "Warning", "Critical"]);
                j.is("/data/0/device", &json!("a")).is("/data/0/component", &json!("")).is("/tid", &json!(1));
                j.is("/data/0/x", &json!([1, 2]))
                    .is("/data/0/evclass", &json!(""))
                    .text("/data/0/summary", 256);
            },
        ),
        case("bigpanda", json!({ "attributes": { "n": 1 } }), |j| {
            j.path("/data/v2/alerts").authorized("Bearer s3cret").is("/app_key", &json!("app"));
            j.one_of("/status", ["ok", "ok", "warning", "critical"]).is("/host", &json!("a"));
            j.is("/n", &json!("1")).is("/v", &json!("15")).is("/timestamp", &json!(1));
        }),
    ]
}

#[tokio::test]
async fn requests_are_what_the_services_demand() {
    for (kind, options, judge) in cases() {
        for level in Level::ALL {
            let receiver = Receiver::start(&[]);
            let mut rig = Rig::with(fast(), services(config(receiver.address)));
            rig.submit(1, "cpu:host=a", level, &spec("h", kind, options.clone()));
            assert_eq!(rig.delivered(1).await, [1], "{kind} {level}");
            if kind == "pagerduty" && level == Level::Info {
                assert!(receiver.requests(0).await.is_empty(), "PagerDuty 1 is not notified of INFO");
                continue;
            }
            judge(&Judge::new(&receiver.requests(1).await[0], level));
        }
    }
}

#[tokio::test]
async fn jira_has_one_issue_for_an_alert_until_it_recovers() {
    let is_open = std::sync::atomic::AtomicBool::new(false);
    let receiver = Receiver::with(move |request| {
        let is_open =
            is_open.fetch_or(request.target().ends_with("/issue"), std::sync::atomic::Ordering::SeqCst);
        let issues = Vec::from_iter(is_open.then(|| json!({ "key": "OPS-1" })));
        let transitions = json!([{ "id": "11", "name": "Start" }, { "id": "31", "name": "Done" }]);
        let body = json!({ "issues": issues, "transitions": transitions });
        test_support::http::Response::new(200, &[], body.to_string())
    });
    let mut rig = Rig::with(fast(), services(config(receiver.address)));

    for (number, level) in (1..).zip([Level::Warning, Level::Critical, Level::Ok]) {
        rig.submit(number, "e", level, &spec("h", "jira", json!({ "labels": ["on call"] })));
        assert_eq!(rig.delivered(1).await, [number]);
    }

    let requests = receiver.requests(8).await;
    let calls = requests
        .iter()
        .map(|request| format!("{} {}", request.method(), &request.target()["/jira/rest/api/2/".len()..]));
    assert_eq!(
        calls.collect::<Vec<_>>().join(", "),
        "POST search, POST issue, POST search, POST issue/OPS-1/comment, POST search, POST issue/OPS-1/comment, \
         GET issue/OPS-1/transitions, POST issue/OPS-1/transitions"
    );

    assert!(requests.iter().all(|request| request.header("authorization") == Some("Bearer s3cret")));
    let fields = &requests[1].json()["fields"];
    assert_eq!((&fields["summary"], &fields["labels"][0]), (&json!("e is WARNING <1>"), &json!("on_call")));
    assert!(requests[2].text().contains(fields["labels"][1].as_str().expect("the alert's label")));
    assert_eq!(requests[7].json(), json!({ "transition": { "id": "31" } }));
}

#[tokio::test]
async fn sns_gets_a_signed_publish_call() {
    let receiver = Receiver::start(&[]);
    let mut rig = Rig::with(fast(), services(config(receiver.address)));
    rig.submit(1, "e", Level::Critical, &spec("h", "sns", json!({})));
    assert_eq!(rig.delivered(1).await, [1]);

    let request = receiver.requests(1).await.remove(0);
    assert!(request.header("authorization").expect("a signature").contains("/eu-west-1/sns/aws4_request"));

    for part in
        ["Action=Publish", "TopicArn=arn%3Aaws%3Asns%3Aeu-west-1%3A1%3Aops", "Value.StringValue=CRITICAL"]
    {
        assert!(request.text().contains(part), "{part}: {}", request.text());
    }
}

/// An error quotes the service's response, without the secrets of the configuration.
#[tokio::test]
async fn errors_hide_secrets() {
    for (kind, options, _) in cases() {
        let body = r#"{"message":"the key s3cret is wrong"}"#;
        let response = format!("400 Bad\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        // The second one is for the fallback.
        let receiver = Receiver::start(&[&response, &response]);
        let spec = spec("h", kind, options);
        let mut rig = Rig::with(fast(), services(config(receiver.address)));
        rig.submit(1, "e", Level::Critical, &spec);
        let DeliveryReport::Dropped { reason: DropReason::Refused, error, .. } = rig.report().await else {
            panic!("{kind}: 400 is final")
        };
        assert_eq!(error, "failed to send event: the key (hidden) is wrong (code: 400)", "{kind}");

        // Nobody listens at this port, and the error of the connection could name the URL.
        let mut rig = Rig::with(fast(), services(config(([127, 0, 0, 1], free_port()).into())));
        rig.submit(1, "e", Level::Critical, &spec);
        let error = rig.failure().await;
        assert!(error.contains("127.0.0.1") && !error.contains("s3cret"), "{kind}: {error}");
    }
}

#[tokio::test]
async fn services_that_refuse_with_a_good_status() {
    for (kind, workspace, body, again) in [
        ("slack", "bot", r#"{"ok":false,"error":"ratelimited"}"#, true),
        ("slack", "bot", r#"{"ok":false,"error":"channel_not_found"}"#, false),
        ("victorops", "", r#"{"result":"failure","message":"no such key"}"#, false),
        ("zenoss", "", r#"{"result":{"success":false,"msg":"no"}}"#, false),
    ] {
        let response = format!("200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        let receiver = Receiver::start(&[&response]);
        let mut rig = Rig::with(fast(), services(config(receiver.address)));
        let options = if workspace.is_empty() { json!({}) } else { json!({ "workspace": workspace }) };
        rig.submit(1, "e", Level::Critical, &spec("h", kind, options));

        match (rig.report().await, again) {
            (DeliveryReport::Failed { .. }, true) => assert_eq!(rig.delivered(1).await, [1]),
            (DeliveryReport::Dropped { reason: DropReason::Refused, .. }, false) => {}
            (other, _) => panic!("{kind} {body}: {other:?}"),
        }
    }
}

/// Telegram and Discord put the retry delay in the body.
#[tokio::test]
async fn a_retry_delay_in_the_body_is_honored() {
    let body = r#"{"ok":false,"error_code":429,"parameters":{"retry_after":1000}}"#;
    let response = format!("429 Slow\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    let receiver = Receiver::start(&[&response]);
    let mut rig = Rig::with(fast(), services(config(receiver.address)));
    rig.submit(1, "e", Level::Critical, &spec("h", "telegram", json!({})));
    let DeliveryReport::Failed { next_at, .. } = rig.report().await else { panic!("429 is a failure") };
    assert!(next_at > now() + 900 * 1_000_000_000);
}

#[tokio::test]
async fn disabled_services() {
    let mut rig = Rig::with(fast(), Services::default());
    let known = handler::KINDS.iter().filter(|kind| !kind.section.is_empty() && kind.name != "post");
    for (number, kind) in (1..).zip(known) {
        let spec = spec(kind.name, kind.name, json!({}));
        assert_eq!(rig.deliverer.check(&spec), Ok(()), "{}: its task must run", kind.name);

        rig.submit(number, "e", Level::Critical, &spec);
        let DeliveryReport::Dropped { reason: DropReason::RefusedFinally, error, .. } = rig.report().await
        else {
            panic!("{} cannot arrive", kind.name)
        };
        let expected = format!(
            "failed to send event: service is not enabled; set enabled = true in [{}] of the configuration",
            kind.section
        );
        assert_eq!(error, expected);
    }

    let error = rig.deliverer.check(&spec("t", "telegram", json!({ "parse-mode": "BBCode" })));
    assert!(error.expect_err("unknown").to_string().starts_with("parseMode BBCode is not valid"));
}

/// Every test runs with its own options, and the service understands what it gets.
#[tokio::test]
async fn services_are_tested() {
    let receiver = Receiver::start(&[]);
    let rig = Rig::with(fast(), services(config(receiver.address)));
    let tests = rig.deliverer.service_tests();
    assert!(tests.is_sorted_by_key(|test| test.name));

    let mut count = 0;
    for test in tests {
        if test.name == "httppost" {
            // Its URL is a port of this machine, where somebody may listen.
            continue;
        }

        let result = rig.deliverer.test_service(test.name, &test.options).await.expect("it is in the list");
        if ["kafka", "mqtt", "smtp", "sensu", "snmptrap"].contains(&test.name) {
            let why = result.expect_err("it is switched off");
            let expected =
                if test.name == "kafka" { "unknown cluster \"example\"" } else { "service is not enabled" };
            assert!(why.starts_with(expected), "{}: {why}", test.name);
            continue;
        }

        // It searches for the issue first.
        count += if test.name == "jira" { 2 } else { 1 };
        assert_eq!(result, Ok(()), "{}", test.name);
        assert_eq!(receiver.requests(count).await.len(), count, "{}", test.name);
    }

    let options = json!({ "Channel": "#x", "message": "hello", "level": "warning" });
    let options: &Map<String, Value> = options.as_object().expect("an object");
    assert_eq!(rig.deliverer.test_service("slack", options).await, Some(Ok(())));

    let request = receiver.requests(count + 1).await.remove(count);
    let judge = Judge::new(&request, Level::Warning);
    judge.is("/channel", &json!("#x")).is("/attachments/0/color", &json!("warning"));
    judge.is("/attachments/0/text", &json!("hello"));
    assert_eq!(rig.deliverer.test_service("slak", options).await, None);
}

#[tokio::test]
async fn tests_and_their_errors_show_no_secrets() {
    let receiver = Receiver::start(&[]);
    let rig = Rig::with(fast(), services(config(receiver.address)));
    for test in rig.deliverer.service_tests() {
        let shown = json!(test.options).to_string();
        assert!(!shown.contains("s3cret"), "{}: {shown}", test.name);
        assert!(test.name != "bigpanda" || test.options["app_key"] == "(hidden)", "{shown}");
    }

    let options = json!({ "url": "http://me:s3cret@127.0.0.1:1/s3cret?token=s3cret" });
    let options: &Map<String, Value> = options.as_object().expect("an object");
    let result = rig.deliverer.test_service("httppost", options).await.expect("it is in the list");
    let error = result.expect_err("nobody listens there");
    assert!(error.contains("127.0.0.1") && !error.contains("s3cret"), "{error}");
}

/// The response to a check result is `ok`, and the connection may stay open.
#[tokio::test]
async fn sensu_gets_a_check_result() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let addr = listener.local_addr().expect("bound").to_string();
    let sensu = t::Sensu { enabled: true, addr, ..t::Sensu::default() };
    let mut rig = Rig::with(fast(), services(Config { sensu, ..Config::default() }));
    let options = json!({ "handlers": ["mail"], "metadata": { "ttl": 60, "name": "ignored" } });
    rig.submit(1, "cpu:host=a", Level::Warning, &spec("s", "sensu", options));

    let (stream, _) = timeout(LIMIT, listener.accept()).await.expect("in time").expect("a connection");
    let mut stream = BufReader::new(stream);
    let mut line = String::new();
    stream.read_line(&mut line).await.expect("a line");
    stream.write_all(b"ok").await.expect("it is sent");
    assert_eq!(rig.delivered(1).await, [1]);

    let result: Value = serde_json::from_str(&line).expect("JSON");
    let expected = json!({
        "name": "cpu_host_a", "source": "Kapacitor", "output": "cpu:host=a is WARNING <1>", "status": 1,
        "handlers": ["mail"], "ttl": 60,
    });
    assert_eq!(result, expected);
}

#[tokio::test]
async fn sensu_gets_a_result_once_if_it_closes_without_a_response() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let addr = listener.local_addr().expect("bound").to_string();
    let sensu = t::Sensu { enabled: true, addr, ..t::Sensu::default() };
    let mut rig = Rig::with(fast(), services(Config { sensu, ..Config::default() }));
    rig.submit(1, "e", Level::Warning, &spec("s", "sensu", json!({})));

    let (stream, _) = timeout(LIMIT, listener.accept()).await.expect("in time").expect("a connection");
    BufReader::new(stream).read_line(&mut String::new()).await.expect("a line");
    tokio::select! {
        _ = listener.accept() => panic!("the result was sent again"),
        report = rig.report() => assert_matches!(report, DeliveryReport::Dropped { reason: DropReason::Refused, .. }),
    }
}

/// Traps to a real receiver: Debian's `snmptrapd`.
#[tokio::test]
async fn traps_are_understood() {
    if !has_program("snmptrapd", "sh", &["-c", "command -v snmptrapd"]) {
        return;
    }

    let addr = format!("127.0.0.1:{}", free_port());
    // Without names for OIDs, and with the version, the community and the data of each trap.
    let arguments = "-f -Lo -C -On -m '' --disableAuthorization=yes -F '%P: %v\\n'";
    let start = format!("PATH=$PATH:/usr/sbin:/sbin; exec snmptrapd {arguments} udp:{addr}");
    let mut receiver = Peer::start("sh", &["-c", &start]);
    while !receiver.line().await.starts_with("NET-SNMP version") {}

    let snmptrap = t::Snmptrap { enabled: true, addr, community: "ops".into(), ..t::Snmptrap::default() };
    let mut rig = Rig::with(fast(), services(Config { snmptrap, ..Config::default() }));
    let data = |oid: &str, kind: &str, value: &str| json!({ "oid": oid, "type": kind, "value": value });
    let long = "x".repeat(300);

    let data = json!([
        data("1.3.6.1.4.1.8072.1", "s", "{{ .Level }}"),
        data("1.3.6.1.4.1.8072.4294967295", "i", "-70000"),
        data("1.3.6.1.4.1.8072.3", "c", "4294967295"),
        data("1.3.6.1.4.1.8072.4", "t", "100"),
        data("1.3.6.1.4.1.8072.5", "n", ""),
        data("1.3.6.1.4.1.8072.6", "s", &long),
    ]);
    let options = json!({ "trap-oid": "1.3.6.1.4.1.8072.9", "data-list": data });
    rig.submit(1, "e", Level::Critical, &spec("t", "snmptrap", options));
    assert_eq!(rig.delivered(1).await, [1]);

    let trap = receiver.line().await;
    let expected = [
        "TRAP2, SNMP v2c, community ops: .1.3.6.1.2.1.1.3.0 = Timeticks: (1000) 0:00:10.00",
        ".1.3.6.1.6.3.1.1.4.1.0 = OID: .1.3.6.1.4.1.8072.9",
        ".1.3.6.1.4.1.8072.1 = STRING: \"CRITICAL\"",
        ".1.3.6.1.4.1.8072.4294967295 = INTEGER: -70000",
        ".1.3.6.1.4.1.8072.3 = Counter64: 4294967295",
        ".1.3.6.1.4.1.8072.4 = Timeticks: (100) 0:00:01.00",
        ".1.3.6.1.4.1.8072.5 = NULL",
        &format!(".1.3.6.1.4.1.8072.6 = STRING: \"{long}\""),
    ];
    assert_eq!(trap.split('\t').collect::<Vec<_>>(), expected);
}
