//! The requests of routed receivers. `cluster-tests/alertmanager` compares all their fields with Alertmanager's.

use crate::common::{Receiver, Request, Rig, fast};
use crate::links::routed;
use crate::services::{config, services};
use alert_types::incident::Incident;
use alert_types::notification::{Notification, Occasion, Urgency};
use alert_types::{Delivery, DeliveryId};
use model::{Level, TagSet};
use serde_json::{Value, json};
use std::sync::Arc;
use test_support::http::Response;

const PAGERDUTY: &str = "pagerduty_configs: [{url: URL, routing_key: key}]";
const OPSGENIE: &str = "opsgenie_configs: [{api_url: URL, api_key: key}]";
const VICTOROPS: &str = "victorops_configs: [{api_url: URL, api_key: key, routing_key: ops}]";

/// The SHA-256 of `k`, the key of the group.
const HASH: &str = "8254c329a92850f6d539dd376f4816ee2764517da5e0235514af433164480d7a";

fn accepting() -> Receiver {
    Receiver::with(|_| {
        Response::new(200, &[], r#"{"ok":true,"access_token":"issued","token_type":"Bearer"}"#)
    })
}

async fn send(
    receiver: &Receiver,
    integration: &str,
    change: impl FnOnce(&mut Notification),
) -> Vec<Request> {
    let mut rig = Rig::with(fast(), services(config(receiver.address)));
    let mut delivery =
        routed(&rig, &integration.replace("URL", &format!("http://{}", receiver.address)), &["a"]);
    change(Arc::make_mut(delivery.group.as_mut().expect("a group")));
    assert!(rig.deliverer.submit(delivery));
    rig.delivered(1).await;
    receiver.requests(1).await
}

async fn body(integration: &str, change: impl FnOnce(&mut Notification)) -> Value {
    send(&accepting(), integration, change).await.pop().expect("a request").json()
}

fn labelled(name: &'static str, value: &'static str) -> impl Fn(&mut Notification) {
    move |group| group.alerts[0].1.labels = group.alerts[0].1.labels.with(name, value)
}

#[tokio::test]
async fn incidents_have_alertmanagers_key_unless_version_3_opened_them() {
    for (integration, field, old) in
        [(PAGERDUTY, "dedup_key", "k"), (OPSGENIE, "alias", "aw=="), (VICTOROPS, "entity_id", "k")]
    {
        assert_eq!(body(integration, |_| ()).await[field], HASH);
        assert_eq!(body(integration, |group| group.incident = Incident::OF_VERSION_3).await[field], old);
    }
}

#[tokio::test]
async fn the_default_urgency_is_alertmanagers_or_that_of_the_level() {
    for (integration, pointer, by_default, by_level) in [
        (PAGERDUTY, "/payload/severity", json!("error"), "warning"),
        (OPSGENIE, "/priority", Value::Null, "P3"),
        (VICTOROPS, "/message_type", json!("CRITICAL"), "WARNING"),
    ] {
        for (urgency, expected) in [(Urgency::Alertmanager, by_default), (Urgency::Level, json!(by_level))] {
            let sent = body(integration, |group| {
                group.urgency = urgency;
                group.alerts[0].1.level = Level::Warning;
            });
            assert_eq!(sent.await.pointer(pointer).unwrap_or(&Value::Null), &expected, "{integration}");
        }
    }
}

#[tokio::test]
async fn pagers_get_additional_fields_for_the_alerts_of_tasks() {
    let with_detail = OPSGENIE.replace("key}", "key, details: {a: '{{ .CommonLabels.absent }}'}}");
    for (integration, ends, pointer, of_task) in [
        (PAGERDUTY, None, "/payload/timestamp", json!("1970-01-01T00:01:00Z")),
        (OPSGENIE, None, "/entity", json!("k")),
        (OPSGENIE, Some(1), "/note", json!("[RESOLVED] cpu critical (a)")),
        (with_detail.as_str(), None, "/details/a", json!("")),
        (VICTOROPS, None, "/timestamp", json!(60)),
        (VICTOROPS, None, "/data", json!(r#"{"series":null}"#)),
    ] {
        for (is_prometheus, expected) in [(true, None), (false, Some(&of_task))] {
            let sent = body(integration, |group| {
                group.is_prometheus = is_prometheus;
                group.urgency = Urgency::Level;
                group.time = 60_000_000_000;
                group.alerts[0].1.ends = ends;
            });
            assert_eq!(sent.await.pointer(pointer), expected, "{integration} {pointer}");
        }
    }
}

#[tokio::test]
async fn the_files_settings_replace_the_additional_fields() {
    let by_level = |group: &mut Notification| group.urgency = Urgency::Level;
    assert_eq!(body(&OPSGENIE.replace("key}", "key, entity: own}"), by_level).await["entity"], "own");

    let victorops = VICTOROPS.replace("ops}", "ops, custom_fields: {data: a, timestamp: b}}");
    let sent = body(&victorops, by_level).await;
    assert_eq!([&sent["data"], &sent["timestamp"]], ["a", "b"]);
}

#[tokio::test]
async fn pagerdutys_details_can_all_be_strings() {
    let pagerduty = r#"pagerduty_configs: [{url: URL, routing_key: key, details: {
        firing: '{{ template "pagerduty.default.instances" .Alerts.Firing }}',
        resolved: '{{ template "pagerduty.default.instances" .Alerts.Resolved }}',
        num_firing: '{{ len .Alerts.Firing }}', num_resolved: '{{ len .Alerts.Resolved }}'}}]"#;
    let sent = body(pagerduty, |group| group.urgency = Urgency::Level).await;

    let details = &sent["payload"]["custom_details"];
    assert!(details["firing"].as_str().is_some_and(|text| text.contains(" - host = a\n")), "{details}");
    assert_eq!([&details["resolved"], &details["num_firing"], &details["num_resolved"]], ["", "1", "0"]);
}

#[tokio::test]
async fn an_acknowledgement_concerns_the_latest_incident_and_a_recovery_closes_all() {
    let second = Incident { follow_ups: 1, ..Incident::default() };
    let acknowledge = |group: &mut Notification| {
        group.incident = second;
        group.occasion = Occasion::Acknowledged;
    };
    let sent = body(PAGERDUTY, acknowledge).await;
    assert_eq!([&sent["event_action"], &sent["dedup_key"]], ["acknowledge", &format!("{HASH}-1")]);
    assert_eq!(body(VICTOROPS, acknowledge).await["message_type"], "ACKNOWLEDGEMENT");

    let targets = |requests: Vec<Request>| {
        requests.iter().map(|request| request.target().to_owned()).collect::<Vec<_>>()
    };
    let target = |suffix: &str| format!("/v2/alerts/{HASH}{suffix}?identifierType=alias");
    assert_eq!(targets(send(&accepting(), OPSGENIE, acknowledge).await), [target("-1/acknowledge")]);

    let resolve = |group: &mut Notification| {
        group.incident = second;
        group.alerts[0].1.ends = Some(1);
    };
    assert_eq!(targets(send(&accepting(), OPSGENIE, resolve).await), [target("/close"), target("-1/close")]);
}

#[tokio::test]
async fn the_fallback_keeps_who_is_paged_and_how_urgently() {
    for (integration, kept) in [
        (
            "pagerduty_configs: [{url: URL, routing_key: '{{ .CommonLabels.host }}', severity: info, description: own}]",
            [("/routing_key", "a"), ("/payload/severity", "info")],
        ),
        (
            "opsgenie_configs: [{api_url: URL, api_key: k, priority: P4, message: own, responders: [{type: team, name: db}]}]",
            [("/responders/0/name", "db"), ("/priority", "P4")],
        ),
        (
            "slack_configs: [{api_url: URL, channel: '#{{ .CommonLabels.host }}', color: blue, text: own}]",
            [("/channel", "#a"), ("/attachments/0/color", "blue")],
        ),
    ] {
        let picky = Receiver::with(|request| {
            Response::status(if request.text().contains("\"own\"") { 400 } else { 200 })
        });
        let requests = send(&picky, integration, |_| ()).await;
        assert!(requests.len() == 2 && requests[1].text().contains("1 firing"), "{integration}");
        for (pointer, expected) in kept {
            assert_eq!(requests[1].json().pointer(pointer), Some(&json!(expected)), "{integration}");
        }
    }
}

#[tokio::test]
async fn parts_that_fail_or_render_empty_are_left_out() {
    let absent = "'{{ .CommonLabels.absent }}'";
    let links = format!("links: [{{href: {absent}, text: a}}, {{href: b}}], images: [{{src: {absent}}}]");
    let sent = body(&PAGERDUTY.replace("key}", &format!("key, {links}}}")), |_| ()).await;
    assert_eq!((&sent["links"], &sent["images"]), (&json!([{ "href": "b", "text": "" }]), &Value::Null));

    let responders =
        format!("responders: [{{type: teams, name: 'db, web'}}, {{type: user, username: {absent}}}]");
    let failing = "note: '{{ (index .Alerts 7).Status }}', priority: P1";
    let sent = body(&OPSGENIE.replace("key}", &format!("key, {responders}, {failing}}}")), |_| ()).await;
    assert_eq!(
        sent["responders"],
        json!([{ "name": "db", "type": "team" }, { "name": "web", "type": "team" }])
    );
    assert_eq!((&sent["note"], &sent["priority"]), (&Value::Null, &json!("P1")));
}

#[tokio::test]
async fn values_stay_text_in_urls_and_payloads() {
    let webhook = r#"webhook_configs: [{url: 'URL/{{ .CommonLabels.team }}?t={{ .CommonLabels.team }}', payload: {
        text: '{{ .CommonLabels.team }}', object: '{"team": "{{ .CommonLabels.team }}"}'}}]"#;
    let team = r#"a?b&c#", "d": "e"#;
    let request = send(&accepting(), webhook, labelled("team", team)).await.remove(0);
    let url = reqwest::Url::parse(&format!("http://a{}", request.target())).expect("a URL");
    assert_eq!(url.query_pairs().collect::<Vec<_>>(), [("t".into(), team.into())]);
    assert_eq!(request.json(), json!({ "text": team, "object": { "team": team } }));
}

#[tokio::test]
async fn a_request_takes_its_token_and_its_proxy_from_http_config() {
    let webhook = "webhook_configs: [{url: URL/hook, http_config: {proxy_url: URL, oauth2: {client_id: a, token_url: URL/token}}}]";
    let receiver = accepting();
    let requests = send(&receiver, webhook, |_| ()).await;
    let targets: Vec<&str> = requests.iter().map(Request::target).collect();
    assert_eq!(targets, ["/token", &format!("http://{}/hook", receiver.address)]);
    assert_eq!(requests[1].header("authorization"), Some("Bearer issued"));
}

#[tokio::test]
async fn incidentio_gets_as_many_alerts_as_fit() {
    let sent = body("incidentio_configs: [{url: URL, alert_source_token: a}]", |group| {
        group.alerts[0].1.annotations = TagSet::new([("description", "x".repeat(1000).as_str())]);
        group.alerts = vec![group.alerts[0].clone(); 1000];
    });
    let sent = sent.await;
    assert!(sent.to_string().len() <= 512 << 10);
    assert_eq!(
        sent["alerts"].as_array().map(|alerts| json!(1000 - alerts.len())),
        Some(sent["truncatedAlerts"].clone())
    );
}

#[tokio::test]
async fn markup_in_the_arguments_of_functions_is_the_authors() {
    let slack =
        r#"slack_configs: [{api_url: URL, text: '{{ reReplaceAll "(.+)" "<@$1>" .CommonLabels.owner }}'}]"#;
    for (owner, expected) in [("U1", "<@U1>"), ("U1> <!here", "<@U1&gt; &lt;!here>")] {
        assert_eq!(body(slack, labelled("owner", owner)).await["attachments"][0]["text"], expected);
    }
}

#[tokio::test]
async fn a_template_that_escapes_for_telegram_is_not_escaped_twice() {
    let telegram = r#"telegram_configs: [{api_url: URL, bot_token: a, chat_id: 1, parse_mode: MarkdownV2,
        message: '{{ .CommonLabels.host | reReplaceAll "([.-])" "\\$1" }}'}]"#;
    assert_eq!(body(telegram, labelled("host", "db-1.eu_west")).await["text"], r"db\-1\.eu\_west");
}

#[tokio::test]
async fn a_response_that_repeats_the_request_reveals_no_secret() {
    let echo = Receiver::with(|request| match request.target() {
        "/token" => Response::new(200, &[], r#"{"access_token":"s3cret-issued"}"#),
        target => {
            let headers = ["authorization", "proxy-authorization"].map(|name| request.header(name));
            Response::new(500, &[], format!("{target} {headers:?}"))
        }
    });

    let webhook =
        "webhook_configs: [{url: 'http://HOST/s3cret-path/{{ .Status }}?k=s3cret-query', http_config: {
        proxy_url: 'http://a:b@HOST', oauth2: {client_id: a, token_url: 'http://HOST/token'}}}]";
    let mut rig = Rig::with(fast(), services(config(echo.address)));
    assert!(rig.deliverer.submit(routed(&rig, &webhook.replace("HOST", &echo.address.to_string()), &["a"])));

    let error = rig.failure().await;
    assert!(
        error.contains("/firing") && error.contains("Basic (hidden)") && !error.contains("s3cret"),
        "{error}"
    );
}

#[tokio::test]
async fn a_page_is_not_dropped_if_its_receiver_is_renamed_as_the_attempt_starts() {
    let receiver = accepting();
    let mut rig = Rig::with(fast(), services(config(receiver.address)));
    let webhook = format!("webhook_configs: [{{url: '{}'}}]", receiver.url());
    let page = routed(&rig, &webhook, &["a"]);

    let renamed = format!("route: {{receiver: team}}\nreceivers:\n  - name: team\n    {webhook}\n");
    rig.deliverer.set_routes(Some(&Arc::new(handler::alertmanager::parse(&renamed).unwrap())));
    assert!(rig.deliverer.submit(page));

    assert!(rig.failure().await.contains("the routing tree no longer has it"));
}

#[tokio::test]
async fn only_a_services_confirmation_counts_as_delivered() {
    const TELEGRAM: &str = "telegram_configs: [{api_url: URL, bot_token: '1:k', chat_id: 1}]";
    const JIRA: &str = "jira_configs: [{api_url: URL, project: OPS, issue_type: Bug}]";
    const SLACK: &str = "slack_configs: [{api_url: URL}]";
    const LOGIN: &str = "<!DOCTYPE html><html><body>Sign in</body></html>";

    for (integration, response, error) in [
        (SLACK, LOGIN, Some("web page")),
        (PAGERDUTY, LOGIN, Some("web page")),
        (JIRA, LOGIN, Some("web page")),
        (TELEGRAM, r#"{"ok":false,"error_code":502,"description":"Bad Gateway"}"#, Some("Bad Gateway")),
        (SLACK, "ok", None),
        (SLACK, "", None),
        (SLACK, r#"{"success":true}"#, None),
        ("webhook_configs: [{url: URL}]", LOGIN, None),
    ] {
        let receiver = Receiver::with(move |_| Response::new(200, &[], response));
        let mut rig = Rig::with(fast(), services(config(receiver.address)));
        let delivery = routed(&rig, &integration.replace("URL", &receiver.url()), &["a"]);
        assert!(rig.deliverer.submit(delivery));

        match error {
            Some(expected) => {
                let failure = rig.failure().await;
                assert!(failure.contains(expected), "{integration}: {failure}");
            }
            None => drop(rig.delivered(1).await),
        }
    }
}

#[tokio::test]
async fn a_webhooks_fallback_has_the_most_severe_alert_and_every_recovery() {
    let alerts = |request: &Request| request.json()["alerts"].as_array().expect("alerts").clone();
    let receiver =
        Receiver::with(move |request| Response::status(if alerts(request).len() > 2 { 413 } else { 200 }));
    let mut rig = Rig::with(fast(), services(config(receiver.address)));
    let integration = format!("webhook_configs: [{{url: '{}'}}]", receiver.url());

    let mut delivery = routed(&rig, &integration, &["a", "b", "c", "d", "e"]);
    let group = Arc::make_mut(delivery.group.as_mut().expect("a group"));
    group.alerts[0].1.level = Level::Warning;
    group.alerts[1].1.level = Level::Critical;
    for (_, alert) in &mut group.alerts[2..] {
        (alert.level, alert.ends) = (Level::Ok, Some(1));
    }
    assert!(rig.deliverer.submit(delivery));
    rig.delivered(1).await;

    let requests = receiver.requests(4).await;
    let sent: Vec<Value> = requests[2..].iter().flat_map(alerts).collect();
    let states: Vec<String> =
        sent.iter().map(|alert| format!("{} {}", alert["labels"]["host"], alert["status"])).collect();
    assert_eq!(states.join(", ").replace('"', ""), "b firing, c resolved, d resolved, e resolved");

    let full = alerts(&requests[0]);
    assert!(sent.iter().all(|alert| full.iter().any(|real| real["fingerprint"] == alert["fingerprint"])));
    assert_eq!(requests[2].json()["truncatedAlerts"], 3);
}

/// The request of an integration in a file that begins with `top`, for an alert whose host is `<a>`.
async fn request_in_file(top: &str, integration: &str) -> Request {
    let receiver = accepting();
    let mut rig = Rig::with(fast(), services(config(receiver.address)));
    let with_url = |text: &str| text.replace("URL", &format!("http://{}", receiver.address));
    let delivery = routed(&rig, &with_url(integration), &["<a>"]);

    let file = with_url(&format!("{top}\nreceivers:\n  - name: ops\n    {integration}\n"));
    rig.deliverer.set_routes(Some(&Arc::new(handler::alertmanager::parse(&file).expect("a valid tree"))));
    assert!(rig.deliverer.submit(delivery));
    rig.delivered(1).await;
    receiver.requests(1).await.remove(0)
}

#[tokio::test]
async fn route_labels_reach_payloads_and_templates_and_only_their_values_are_escaped() {
    let route = "route: {receiver: ops, labels: {who: '<!here> {{ .CommonLabels.host }}'}}";
    let webhook = request_in_file(route, "webhook_configs: [{url: URL}]").await;
    assert_eq!(webhook.json()["routeLabels"], json!({ "who": "<!here> <a>" }));

    for template in ["{{ routeLabels `who` }}", "{{ .RouteLabels.who }}"] {
        let slack =
            request_in_file(route, &format!("slack_configs: [{{api_url: URL, text: '{template}'}}]")).await;
        assert_eq!(slack.json()["attachments"][0]["text"], "<!here> &lt;a&gt;", "{template}");
    }
}

#[tokio::test]
async fn teams_keeps_the_global_proxy_beside_its_own_http_config() {
    let top = "global: {http_config: {proxy_url: URL}}\nroute: {receiver: ops}";
    let teams = "msteamsv2_configs: [{webhook_url: URL/hook, http_config: {follow_redirects: false}}]";
    let request = request_in_file(top, teams).await;
    assert!(request.target().starts_with("http://"), "{}", request.target());
}

#[tokio::test]
async fn rocketchat_gets_its_message_text_and_incidentio_its_metadata() {
    let rocketchat =
        "rocketchat_configs: [{api_url: URL, token: t, token_id: i, message_text: '{{ .Status }}'}]";
    assert_eq!(body(rocketchat, |_| ()).await["text"], "firing");

    let incidentio =
        "incidentio_configs: [{url: URL, metadata: {host: '{{ .CommonLabels.host }}', tier: 1}}]";
    assert_eq!(body(incidentio, |_| ()).await["metadata"], json!({ "host": "a", "tier": "1" }));
}

#[tokio::test]
async fn only_visible_text_counts_toward_telegrams_limit() {
    let link = format!(r#"<a href="https://example.com/{}">graph</a>"#, "x".repeat(5000));
    for (message, is_whole) in [(link, true), (format!("<b>{}</b>", "x".repeat(5000)), false)] {
        let telegram =
            format!("telegram_configs: [{{api_url: URL, bot_token: a, chat_id: 1, message: '{message}'}}]");
        assert_eq!(body(&telegram, |_| ()).await["text"] == message, is_whole);
    }
}

#[tokio::test]
async fn later_notifications_edit_slacks_first_message_or_reply_to_it() {
    const NEW: &str = "/chat.postMessage ops  ";
    const EDIT: &str = "/chat.update C1 first ";
    const REPLY: &str = "/chat.postMessage C1  first";

    for (keys, follow_up) in [
        ("update_message: true", &[EDIT][..]),
        ("post_updates_to_thread: true", &[REPLY]),
        ("update_message: true, post_updates_to_thread: true", &[EDIT, REPLY]),
    ] {
        let slack = Receiver::with(|request| {
            let ts = if request.json()["thread_ts"].is_null() { "first" } else { "reply" };
            Response::new(200, &[], json!({ "ok": true, "channel": "C1", "ts": ts }).to_string())
        });
        let mut rig = Rig::with(fast(), services(config(slack.address)));
        let url = format!("http://{}/chat.postMessage", slack.address);
        let integration =
            format!("slack_configs: [{{api_url: '{url}', channel: ops, send_resolved: true, {keys}}}]");
        let first = routed(&rig, &integration, &["a"]);

        let occasions = [Occasion::First, Occasion::Reminder, Occasion::AllResolved, Occasion::First];
        for (id, occasion) in (1..).zip(occasions) {
            let mut delivery = Delivery { id: DeliveryId(id), ..first.clone() };
            let group = Arc::make_mut(delivery.group.as_mut().expect("a group"));
            group.occasion = occasion;
            group.alerts[0].1.ends = (occasion == Occasion::AllResolved).then_some(1);
            assert!(rig.deliverer.submit(delivery));
            rig.delivered(1).await;
        }

        let expected = [&[NEW], follow_up, follow_up, &[NEW]].concat();
        let describe = |request: &Request| {
            let body = request.json();
            let [channel, ts, thread] =
                ["channel", "ts", "thread_ts"].map(|key| body[key].as_str().unwrap_or_default());
            format!("{} {channel} {ts} {thread}", request.target())
        };
        assert_eq!(slack.requests(expected.len()).await.iter().map(describe).collect::<Vec<_>>(), expected);
    }
}
