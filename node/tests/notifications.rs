//! A message from the alert node to its receivers: local times, escaping and the fallback.

use crate::support::{Site, lines, until};
use test_support::http::{Response, Server};

const SCRIPT: &str = r##"dbrp "db"."rp"
stream|from().groupBy('team', 'host')
    |alert()
        .crit(lambda: TRUE)
        .message('<!here> {{ .Time.Local.Format "15:04 MST" }} {{ slice .Tags.host 0 5 }} {{ raw .Tags.host }}')
        .details('{{ .Time.Local.Hour }}')
        .log('LOG')
        .slack().channel('#{{ .Tags.team }}')
        .post('URL/large')
"##;

#[test]
fn each_receiver_gets_the_message_in_its_own_form() {
    let receiver = Server::start(|request| {
        Response::status(if request.target() == "/large" && request.json()["details"] != "" {
            413
        } else {
            200
        })
    });
    let url = format!("http://{}", receiver.address());
    let site = Site::new();
    site.configure(&format!("[[slack]]\nenabled = true\nurl = \"{url}/slack\"\nchannel = \"#all\"\n"));
    let server = site.start_in(&[("TZ", "IST-5:30")], &[]);
    let script = site.path("t.tick");
    let log = site.path("alerts.log");
    std::fs::write(&script, SCRIPT.replace("URL", &url).replace("LOG", &log.display().to_string()))
        .expect("written");
    site.kapacitor(&["define", "t", "-tick", &script.display().to_string()]);
    site.kapacitor(&["enable", "t"]);
    // 2025-07-01T12:00:00Z
    server.write("db", "rp", "m,team=db,host=<@U1>x v=1 1751371200");

    let is_counted = |line: &str| {
        line.starts_with("farad_deliveries_fallback_total") && line.ends_with("kind=\"post\"} 1")
    };
    until("the notifications", || {
        receiver.requests().len() == 3
            && lines(&log).len() == 1
            && server.request("GET", "/metrics", "").body.lines().any(is_counted)
    });
    let logged: serde_json::Value = serde_json::from_str(&lines(&log)[0]).expect("JSON");
    assert_eq!(logged["message"], "<!here> 17:30 IST <@U1> <@U1>x");
    assert_eq!(logged["details"], "17");
    let requests = receiver.requests();
    let slack = requests.iter().find(|request| request.target() == "/slack").expect("a request").json();
    assert_eq!(slack["channel"], "#db");
    assert_eq!(slack["attachments"][0]["text"], "<!here> 17:30 IST &lt;@U1&gt; <@U1>x");
    server.terminate();
}
