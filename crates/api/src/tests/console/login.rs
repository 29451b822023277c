//! Logins and permissions.

use super::send_form;
use crate::tests::fixture::Fixture;
use crate::tests::users;
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn pages_need_a_login_and_the_permissions_of_the_api() {
    let server = users::start().await;
    let away = server.get("/console/tasks?q=a").await;
    assert_eq!(away.header("Location"), Some("/console/login?back=%2Fconsole%2Ftasks%3Fq%3Da"));
    let linked = server.send("GET", "/console", &[("Sec-Fetch-Site", "cross-site")], b"").await;
    assert!(linked.status == 200 && linked.text().contains("http-equiv=\"refresh\""), "{}", linked.text());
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
    let asked = server.send("GET", "/console/tasks", &[old], b"").await;
    assert_eq!(asked.header("Location"), Some("/console/login?back=%2Fconsole%2Ftasks"));
    let sent = send_form(&server, "/console/tasks/t", &[], &[("do", "save")]).await;
    assert!(sent.status == 403 && sent.text().contains("You are logged out"), "{}", sent.text());
    assert_eq!(server.post("/console/check", "stream").await.status, 303, "the editor follows it");
    // An open page that is led there gets no events, and so finds out.
    let login = server.send("GET", "/console/login", &[("Accept", "text/event-stream")], b"").await;
    assert!(login.text().starts_with("<!DOCTYPE html>"), "{}", login.text());
    // Who has copied the cookie is logged out, too. Another session of the same user goes on.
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
