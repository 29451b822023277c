//! What the integrations of a receiver send.

use super::bodies;
use crate::support::{Site, until};
use serde_json::{Value, json};
use test_support::http::{Response, Server};

const TREE: &str = r##"
global: {slack_api_url: "URL/slack"}
templates: ['*.tmpl']
route: {receiver: all, group_by: [alertname], group_wait: 0s, group_interval: 100ms}
receivers:
  - name: all
    webhook_configs: [{url: "URL/webhook", http_config: {authorization: {credentials_file: token}}}]
    slack_configs:
      - {channel: '#{{ .CommonLabels.team }}', text: '{{ template "own" . }}'}
      - {api_url: "URL/failing", text: '{{ (index .Alerts 7).Status }}'}
    pagerduty_configs: [{url: "URL/pagerduty", routing_key: key, severity: '{{ .CommonLabels.severity }}'}]
    opsgenie_configs: [{api_url: "URL/opsgenie/", api_key: key, tags: 'a, {{ .CommonLabels.team }}'}]
    victorops_configs: [{api_url: "URL/victorops/", api_key: key, routing_key: ops}]
    telegram_configs: [{api_url: "URL", bot_token: key, chat_id: -5, message_thread_id: 3}]
    discord_configs: [{webhook_url: "URL/discord"}]
    msteamsv2_configs: [{webhook_url: "URL/teams"}]
    webex_configs: [{api_url: "URL/webex", room_id: room, http_config: {authorization: {credentials: key}}}]
    jira_configs: [{api_url: "URL/rest/api/2/", project: OPS, issue_type: Bug}]
"##;

#[test]
fn each_integration_gets_its_own_format() {
    let site = Site::new();
    let receiver = Server::start(|_| Response::new(200, &[], "{}"));
    let server = site.start();
    site.save("token", "s3cret\n");
    site.save("own.tmpl", r#"{{ define "own" }}<!here> {{ .CommonAnnotations.summary }}{{ end }}"#);
    site.kapacitor(&["routes", "apply", &site.save("tree.yml", &TREE.replace("URL", &receiver.url()))]);
    let labels = json!({ "alertname": "Down", "team": "db", "severity": "warning" });
    let mut alert = json!({ "labels": labels, "startsAt": "2020-01-01T00:00:00Z", "annotations": { "summary": "<@U1> is down" } });
    let post = |alert: &Value| {
        assert_eq!(server.request("POST", "/api/v2/alerts", &json!([alert]).to_string()).status, 200)
    };
    let expect = |target: &str, number: usize, pointer: &str, expected: Value| {
        let body = until(target, || bodies(&receiver, target).get(number).cloned().ok_or_else(|| site.log()));
        assert_eq!(body.pointer(pointer), Some(&expected), "{target}: {body}");
    };
    post(&alert);
    let subject = "[FIRING:1] Down (warning db)";
    for (target, pointer, expected) in [
        ("/webhook", "/alerts/0/labels", labels),
        ("/slack", "/channel", json!("#db")),
        ("/slack", "/attachments/0/title", json!(subject)),
        ("/slack", "/attachments/0/text", json!("<!here> &lt;@U1&gt; is down")),
        (
            "/failing",
            "/attachments/0/text",
            json!("1 firing, 0 resolved alertname=Down\nfiring: &lt;@U1&gt; is down"),
        ),
        ("/pagerduty", "/payload/summary", json!(subject)),
        ("/pagerduty", "/payload/severity", json!("warning")),
        ("/opsgenie/v2/alerts", "/tags", json!(["a", "db"])),
        ("/victorops/key/ops", "/message_type", json!("CRITICAL")),
        ("/botkey/sendMessage", "/message_thread_id", json!(3)),
        ("/discord", "/embeds/0/color", json!(0x99_2D22)),
        ("/teams", "/attachments/0/content/type", json!("AdaptiveCard")),
        ("/webex", "/roomId", json!("room")),
        ("/rest/api/2/issue", "/fields/summary", json!(subject)),
    ] {
        expect(target, 0, pointer, expected);
    }
    let webhook =
        receiver.requests().into_iter().find(|request| request.target() == "/webhook").expect("it came");
    assert_eq!(webhook.header("authorization"), Some("Bearer s3cret"));

    alert["endsAt"] = "2020-01-02T00:00:00Z".into();
    post(&alert);
    expect("/webhook", 1, "/status", json!("resolved"));
    expect("/pagerduty", 1, "/event_action", json!("resolve"));
    expect("/pagerduty", 1, "/dedup_key", bodies(&receiver, "/pagerduty")[0]["dedup_key"].clone());
    assert_eq!(bodies(&receiver, "/slack").len(), 1, "Slack gets no recoveries by default");
}

const PAGERS: &str = "
route: {receiver: all, group_wait: 0s, group_interval: 100ms}
receivers:
  - name: all
    webhook_configs: [{url: 'URL/webhook'}]
    pagerduty_configs: [{url: 'URL/pagerduty', routing_key: key, send_acknowledged: true}]
    opsgenie_configs: [{api_url: 'URL/opsgenie/', api_key: key}]
";

#[test]
fn ack_names_the_pagers_that_it_does_not_reach() {
    let site = Site::new();
    let receiver = Server::start(|_| Response::new(200, &[], "{}"));
    site.configure(&format!(
        "[pagerduty2]\nenabled = true\nrouting-key = 'key'\nurl = '{}'\n",
        receiver.url()
    ));
    let server = site.start();

    let script = r#"dbrp "d"."r"
stream|from()|alert().id('a').crit(lambda: TRUE).topic('t').pagerDuty2()"#;
    site.save("in/tasks/disk.tick", script);
    site.save("in/routes/tree.yml", &PAGERS.replace("URL", &receiver.url()));
    site.save("in/handlers/tree.yaml", "{id: tree, topic: t, kind: route}");
    site.save("in/handlers/idle.yaml", "{id: idle, topic: t, kind: pagerduty2, match: 'level() == INFO'}");
    site.kapacitor(&["apply", "-yes", "-f", &site.path("in").display().to_string()]);

    server.write("d", "r", "disk v=1 1\n");
    let page = || server.request("GET", "/console/alert?topic=t&id=a", "").body;
    until("four deliveries", || page().matches("Delivered.").count() == 4);

    let ran = site.try_kapacitor(&["ack", "a"]);
    assert!(ran.success && ran.stdout == "acknowledged: CRITICAL a\n", "{ran:?}");
    assert_eq!(ran.stderr.lines().count(), 2, "{ran:?}");
    for pager in ["all (opsgenie)", "pagerduty2 in task disk"] {
        let warning = format!("{pager} does not get the acknowledgement");
        assert!(ran.stderr.contains(&warning) && page().contains(&warning), "{warning}: {ran:?}");
    }

    assert_eq!(site.try_kapacitor(&["ack", "-undo", "a"]).stderr, "");
}
