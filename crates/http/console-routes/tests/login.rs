//! Logins and permissions.

mod sso;

use crate::fixture::{Fixture, guarded, log_in, send_form};
use auth::SessionLimits;
use serde_json::json;
use std::time::Duration;
use test_support::{until, until_async};

#[tokio::test(flavor = "multi_thread")]
async fn a_login_ends_when_it_is_idle_and_after_its_lifetime() {
    let short = Duration::from_secs(3);
    let long = Duration::from_hours(1);
    for (sessions, renews) in [
        (SessionLimits { idle: short, lifetime: long }, false),
        (SessionLimits { idle: long, lifetime: short }, true),
    ] {
        let limit = |settings| {
            let mut settings = guarded(settings);
            settings.auth.sessions = sessions;
            settings
        };
        let server = Fixture::start_as(limit, None).await;
        until("the first administrator", || server.engine.catalog().user("admin").is_some()).await;

        let mut cookie = log_in(&server, "admin", "secret").await.expect("a session");
        let mut pages = 0;
        until_async("the end of the session", async || {
            let page = server.send("GET", "/console/tasks", &[("Cookie", &cookie)], b"").await;
            if let Some(renewed) = page.header("Set-Cookie").filter(|_| renews) {
                cookie = renewed.split(';').next().expect("a value").to_owned();
            }
            pages += usize::from(page.status == 200);
            page.status == 303
        })
        .await;
        assert!(pages > 0, "{sessions:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_need_a_login_and_the_permissions_of_the_api() {
    let server = Fixture::start_guarded().await;
    let away = server.get("/console/tasks?q=a").await;
    assert_eq!(away.header("Location"), Some("/console/login?back=%2Fconsole%2Ftasks%3Fq%3Da"));
    assert_eq!(log_in(&server, "admin", "wrong").await, None);

    let admin = log_in(&server, "admin", "secret").await.expect("a session");
    let admin = [("Cookie", &*admin)];
    assert_eq!(server.send("GET", "/console/tasks", &admin, b"").await.status, 200);
    assert_eq!(
        server.send("GET", "/kapacitor/v1/tasks", &admin, b"").await.status,
        401,
        "the API takes no cookies"
    );

    for (name, permission) in [("reader", "read_api"), ("writer", "write_points")] {
        let user = format!(
            "{{\"name\":{name:?},\"password\":\"x\",\"type\":\"normal\",\"permissions\":[{permission:?}]}}"
        );
        let made = server.send("POST", "/kapacitor/v1/users?u=admin&p=secret", &[], user.as_bytes()).await;
        assert_eq!(made.status, 200, "{}", made.text());
    }

    let reader = log_in(&server, "reader", "x").await.expect("a session");
    let reader = [("Cookie", &*reader)];
    assert_eq!(server.send("GET", "/console/tasks", &reader, b"").await.status, 200);

    let task = [("id", "t"), ("dbrp", "db.rp"), ("script", "stream|from()"), ("do", "create")];
    let refused = send_form(&server, "/console/edit", &reader, &task).await;
    assert!(refused.text().contains("does not have &quot;write&quot; privilege"), "{}", refused.text());
    assert!(server.engine.catalog().task("t").is_none());

    for (cookie, may_write) in [(reader[0], false), (admin[0], true)] {
        let start = server.send("GET", "/console/start", &[cookie], b"").await;
        assert_eq!(!start.text().contains("Your user may not write points"), may_write, "{}", start.text());
        for (path, offer) in [("tasks", "New task</a>"), ("edit", "Save and enable"), ("edit", ">Try<")] {
            let page = server.send("GET", &format!("/console/{path}"), &[cookie], b"").await;
            assert_eq!(page.text().contains(offer), may_write, "{offer}: {}", page.text());
        }
    }

    let writer = log_in(&server, "writer", "x").await.expect("a session");
    let refused = server.send("GET", "/console", &[("Cookie", &writer)], b"").await;
    assert!(refused.status == 403 && refused.text().contains("Log out"), "{}", refused.text());

    // Other sites may not send forms. The name under which this one was loaded does not matter, because the cookie belongs to it.
    for (origin, status) in [("http://evil.example", 403), ("http://x", 303)] {
        let headers = [admin[0], ("Origin", origin)];
        assert_eq!(send_form(&server, "/console/edit", &headers, &task).await.status, status, "{origin}");
    }

    // A browser that has once asked for a password sends it with all pages, also when it is an old one.
    let old = ("Authorization", "Basic YWRtaW46b2xk");
    assert_eq!(server.send("GET", "/console/tasks", &[old, admin[0]], b"").await.status, 200);

    let redirect = server.send("GET", "/console/tasks", &[old], b"").await;
    assert_eq!(redirect.header("Location"), Some("/console/login?back=%2Fconsole%2Ftasks"));

    let sent = send_form(&server, "/console/tasks/t", &[], &[("do", "save")]).await;
    assert!(sent.status == 403 && sent.text().contains("You are logged out"), "{}", sent.text());
    assert_eq!(server.post("/console/check", "stream").await.status, 303, "the editor follows it");

    // A live page that is redirected there gets no events, which is how it notices.
    let login = server.send("GET", "/console/login", &[("Accept", "text/event-stream")], b"").await;
    assert!(login.text().starts_with("<!DOCTYPE html>"), "{}", login.text());

    // A copy of the cookie is invalid too. Another session of the same user continues.
    let other = log_in(&server, "reader", "x").await.expect("a session");
    let out = send_form(&server, "/console/logout", &reader, &[]).await;
    assert_eq!(out.header("Location"), Some("/console/login"), "{}", out.text());
    assert!(out.header("Set-Cookie").is_some_and(|cookie| cookie.ends_with("Max-Age=0")));

    for (cookie, status) in [(reader[0].1, 303), (&*other, 200)] {
        assert_eq!(server.send("GET", "/console/tasks", &[("Cookie", cookie)], b"").await.status, status);
    }

    let patch = br#"{"password":"changed"}"#;
    assert_eq!(
        server.send("PATCH", "/kapacitor/v1/users/admin?u=admin&p=secret", &[], patch).await.status,
        200
    );

    assert_eq!(
        server.send("GET", "/console/tasks", &admin, b"").await.status,
        303,
        "a new password ends the session"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_login_keeps_the_name_but_not_the_password() {
    let server = Fixture::start_guarded().await;
    let sent = [("name", "a\"nn"), ("password", "mistyped"), ("back", "/console/tasks")];
    let response = send_form(&server, "/console/login", &[], &sent).await;
    let page = response.text();
    assert!(page.contains("value=\"a&quot;nn\"") && page.contains("value=\"/console/tasks\""), "{page}");
    assert!(!page.contains("mistyped") && !page.contains("single sign-on"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn on_call_handles_the_alerts_that_write_alerts_posts() {
    let server = Fixture::start_guarded().await;
    for permission in ["on_call", "write_alerts"] {
        let user = json!({"name": permission, "password": "x", "permissions": [permission]});
        let created = server.post("/kapacitor/v1/users?u=admin&p=secret", &user.to_string()).await;
        assert!(
            created.status == 200 && created.text().matches(permission).count() == 3,
            "{}",
            created.text()
        );
    }

    let alerts = json!([{"labels": {"alertname": "Down"}}]);
    let silence = json!({
        "matchers": [{"name": "alertname", "value": "Down", "isRegex": false}],
        "startsAt": "2020-01-01T00:00:00Z", "endsAt": "2100-01-01T00:00:00Z", "createdBy": "ann", "comment": "known",
    });

    let handler = json!({"id": "h", "kind": "exec", "options": {"prog": "true"}});
    for (path, body, allowed) in [
        ("/api/v2/alerts", alerts, "write_alerts"),
        ("/api/v2/silences", silence, "on_call"),
        ("/kapacitor/v1/alerts/topics/alertmanager/handlers", handler, ""),
    ] {
        for user in ["on_call", "write_alerts"] {
            let response = server.post(&format!("{path}?u={user}&p=x"), &body.to_string()).await;
            assert_eq!(
                response.status,
                if user == allowed { 200 } else { 403 },
                "{user} {path}: {}",
                response.text()
            );
        }
    }

    for (user, status) in [("on_call", 200), ("write_alerts", 403)] {
        let cookie = log_in(&server, user, "x").await.expect("a session");
        assert_eq!(
            server.send("GET", "/console", &[("Cookie", &cookie)], b"").await.status,
            status,
            "{user}"
        );
    }
}
