//! Credentials beside those of `cases/users.md`: bearer tokens, and the first administrator.

use super::fixture::{Fixture, guarded, read_one, signed};
use api::{LogLine, Settings};
use auth::AuthSettings;
use std::sync::Arc;
use test_support::LIMIT;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

#[tokio::test(flavor = "multi_thread")]
async fn bearer_tokens_name_a_user() {
    let server = Fixture::start_guarded().await;
    let now = engine::clock::wall() / 1_000_000_000;
    for (name, secret, end, status) in [
        ("admin", "shared", now + 60, 200),
        ("admin", "shared", now - 60, 401),
        ("admin", "other", now + 60, 401),
        ("bob", "shared", now + 60, 401),
    ] {
        let claims = format!("{{\"username\":{name:?},\"exp\":{end}}}");
        let token = format!("Bearer {}", signed(r#"{"alg":"HS256"}"#, &claims, secret));
        let response = server.send("GET", "/kapacitor/v1/users", &[("Authorization", &token)], b"").await;
        assert_eq!(response.status, status, "{name} {secret} {end}: {}", response.text());
        let asks = response.header("Www-Authenticate");
        assert_eq!(asks, (status == 401).then_some("Basic realm=\"Kapacitor\""));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_password_of_the_first_administrator_can_be_changed() {
    let server = Fixture::start_guarded().await;
    let patch = br#"{"password":"changed"}"#;
    let path = "/kapacitor/v1/users/admin?u=admin&p=secret";
    assert_eq!(server.send("PATCH", path, &[], patch).await.status, 200);
    for (password, status) in [("secret", 401), ("changed", 200)] {
        let path = format!("/kapacitor/v1/tasks?u=admin&p={password}");
        assert_eq!(server.get(&path).await.status, status, "{password}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_users_there_are_no_routes_for_them() {
    let server = Fixture::start(0).await;
    for (method, path) in [
        ("GET", "/users"),
        ("POST", "/users"),
        ("GET", "/users/a"),
        ("PATCH", "/users/a"),
        ("DELETE", "/users/a"),
    ] {
        let body = br#"{"name":"a","password":"a","type":"admin"}"#;
        let response = server.send(method, &format!("/kapacitor/v1{path}"), &[], body).await;
        assert_eq!(response.status, 404, "{method} {path}");
    }

    assert_eq!(server.engine.catalog().users().count(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn profiles_may_be_open_to_all() {
    let server = Fixture::start_guarded().await;
    assert_eq!(server.get("/kapacitor/v1/debug/pprof/").await.status, 200);
    assert_eq!(server.get("/kapacitor/v1/debug/vars").await.status, 401);

    let closed = |settings: Settings| {
        let settings = guarded(settings);
        let auth = AuthSettings { pprof_is_open: false, ..settings.auth };
        Settings { auth, ..settings }
    };
    let server = Fixture::start_as(closed, None).await;
    assert_eq!(server.get("/kapacitor/v1/debug/pprof/").await.status, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_who_may_no_longer_read_the_log_is_cut_off() {
    let server = Fixture::start_guarded().await;
    let admin = "u=admin&p=secret";
    for (method, change) in [
        ("PATCH", r#"{"permissions":["write_points"]}"#),
        ("PATCH", r#"{"password":"other"}"#),
        ("DELETE", ""),
    ] {
        let user = r#"{"name":"ann","password":"a","permissions":["read_api"]}"#;
        let created = server.post(&format!("/kapacitor/v1/users?{admin}"), user).await;
        assert_eq!(created.status, 200, "{}", created.text());

        let mut streams = Vec::new();
        for credentials in ["u=ann&p=a", admin] {
            let mut stream = server.connect().await;
            let request = format!("GET /kapacitor/v1preview/logs?{credentials} HTTP/1.1\r\nHost: x\r\n\r\n");
            stream.write_all(request.as_bytes()).await.expect("sent");
            assert_eq!(read_one(&mut stream).await.status, 200);
            streams.push(stream);
        }

        let path = format!("/kapacitor/v1/users/ann?{admin}");
        assert!(server.send(method, &path, &[], change.as_bytes()).await.status < 300, "{change}");

        let cut = tokio::time::timeout(LIMIT, streams[0].read_to_end(&mut Vec::new())).await;
        cut.expect("it is cut off").ok();
        server.log.streams.publish(LogLine::new(tracing::Level::INFO, "later", ""));

        let mut line = [0; 9];
        streams[1].read_exact(&mut line).await.expect("others go on reading");
        server.send("DELETE", &path, &[], b"").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn guesses_with_new_names_do_not_delay_others() {
    let server = Arc::new(Fixture::start_guarded().await);
    assert_eq!(server.get("/kapacitor/v1/tasks?u=admin&p=secret").await.status, 200);

    let (done, mut responses) = tokio::sync::mpsc::unbounded_channel();
    let guesses: Vec<_> = (0..64)
        .map(|name| {
            let server = server.clone();
            let done = done.clone();
            tokio::spawn(async move {
                let _ = done.send(server.get(&format!("/kapacitor/v1/tasks?u=u{name}&p=x")).await.status);
            })
        })
        .collect();

    let mut refused = 0;
    while refused < 32 {
        let status = tokio::time::timeout(LIMIT, responses.recv()).await;
        refused += u32::from(status.expect("too many wait") == Some(429));
    }

    let lines: String = (0..20_000).map(|number| format!("m,host=h{number} v=1\n")).collect();
    assert_eq!(server.post("/write?db=d&u=admin&p=secret", &lines).await.status, 204);

    for guess in guesses.iter() {
        guess.abort();
    }
}
