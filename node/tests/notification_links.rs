//! From written points to notifications with a link that opens the alert's page, and with its chart.

use crate::support::{Site, until};
use std::time::{SystemTime, UNIX_EPOCH};
use test_support::http::{Request, Response, Server};

const SCRIPT: &str = r#"dbrp "db"."rp"
stream|from().measurement('cpu').groupBy('host')
    |alert()
        .id('cpu/{{ .Tags.host }}')
        .crit(lambda: "busy" > 90.0)
        .stateChangesOnly()
        .topic('cpu')
        .telegram()
"#;

const CONFIGURATION: &str = r#"
[farad]
external-url = "https://farad.example/"
chart-timeout = "20s"
[telegram]
enabled = true
url = "URL/bot"
token = "key"
chat-id = "5"
"#;

const TREE: &str = "
route: {receiver: ops, group_wait: 0s}
receivers: [{name: ops, discord_configs: [{webhook_url: 'URL/discord'}]}]
";

fn assert_png(file: Option<Request>) {
    let png = file.expect("a file").body;
    assert!(png.starts_with(b"\x89PNG\r\n\x1a\n") && png.ends_with(b"IEND\xae\x42\x60\x82"));
    assert!(png.len() > 2000, "{} bytes are a blank image", png.len());
}

#[test]
fn a_notification_has_a_working_link_and_a_chart() {
    let site = Site::new();
    let receiver = Server::start(|_| Response::new(200, &[], "{}"));
    site.configure(&CONFIGURATION.replace("URL", &receiver.url()));
    let server = site.start_in(&[("KAPACITOR_FARAD_CHART_HANDLERS", "telegram,discord")], &[]);
    let save = |name: &str, text: &str| {
        std::fs::write(site.path(name), text).expect("written");
        site.path(name).display().to_string()
    };
    site.kapacitor(&["routes", "apply", &save("tree.yml", &TREE.replace("URL", &receiver.url()))]);
    site.kapacitor(&["define-topic-handler", &save("route.yaml", "topic: cpu\nid: tree\nkind: route\n")]);
    site.kapacitor(&["define", "t", "-tick", &save("t.tick", SCRIPT)]);
    site.kapacitor(&["enable", "t"]);
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs();
    let point = |step: u64| format!("cpu,host=db\\ 1 busy={} {}\n", 50 + 5 * step, now - 90 + 10 * step);
    server.write("db", "rp", &(0..10).map(point).collect::<String>());

    let received = |target: &str| {
        until(target, || {
            receiver
                .requests()
                .into_iter()
                .find(|request| request.target() == target)
                .ok_or_else(|| site.log())
        })
    };
    let photo = received("/botkey/sendPhoto");
    let discord = received("/discord");
    assert_png(photo.part("photo"));
    assert_png(discord.part("files[0]"));
    let caption = photo.part("caption").expect("a caption").text().to_owned();
    let payload = discord.part("payload_json").expect("a payload").json();
    for text in [&caption, payload["embeds"][0]["description"].as_str().expect("a description")] {
        let (_, path) = text.split_once("Open in Farad: https://farad.example").expect("a link");
        assert!(
            path.starts_with("/console/alert?topic=")
                && path.trim_end_matches("&task=t").ends_with("&id=cpu%2Fdb%201"),
            "{path}"
        );
        let page = server.request("GET", path, "");
        assert_eq!(page.status, 200, "{path}: {}", page.body);
        assert!(page.body.contains("cpu/db 1 is CRITICAL"), "{path}: {}", page.body);
    }
    server.terminate();
    assert_eq!(receiver.requests().len(), 2, "each notification is sent once");
}

#[test]
fn an_invalid_external_url_keeps_the_server_from_starting() {
    let ended = Site::new().fails(&["run"], &[("KAPACITOR_FARAD_EXTERNAL_URL", "farad.example")]);
    assert!(!ended.success);
    assert!(
        ended.stderr.contains("farad.external-url: must start with http:// or https://"),
        "{}",
        ended.stderr
    );
}
