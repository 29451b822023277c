//! The audit log of a real server.

use crate::support::{Site, until};

#[test]
fn the_default_log_has_a_write_only_if_it_failed() {
    let site = Site::new();
    site.configure("");
    let server = site.start();
    assert_eq!(server.request("POST", "/write?db=accepted", "m v=1").status, 204);
    assert_eq!(server.request("POST", "/write?db=refused", "m v=").status, 400);

    until("the refusal is logged", || site.log().contains("db=refused"));
    assert!(!site.log().contains("db=accepted"), "{}", site.log());
}

#[test]
fn the_log_names_the_alert_and_the_authenticated_user_whatever_the_author() {
    let site = Site::new();
    site.configure("[auth]\nadmin-password = 'secret'\nbcrypt-cost = 4\n");
    let server = site.start_in(&[("KAPACITOR_HTTP_AUTH_ENABLED", "true")], &[]);
    let post = |path: &str, body: &str| {
        until(path, || {
            let response = server.request("POST", &format!("{path}?u=admin&p=secret"), body);
            (response.status == 200).then_some(()).ok_or(response)
        });
    };
    post("/api/v2/alerts", r#"[{"labels": {"alertname": "Disk", "host": "db1"}}]"#);

    let request = r#"{"id": "night", "matchers": ["host=db1"], "duration": "1h", "author": "bob"}"#;
    for (path, message, subject) in [
        ("acknowledge", "acknowledged alerts", "Disk"),
        ("silences", "silenced alerts", "silence=night"),
        ("resolve", "resolved alerts", "Disk"),
    ] {
        post(&format!("/kapacitor/v1/alerts/{path}"), request);
        let line =
            until(message, || site.log().lines().find(|line| line.contains(message)).map(str::to_owned));
        assert!(line.contains("service=audit user=admin") && line.contains(subject), "{line}");
    }
}
