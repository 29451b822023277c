//! Adding, testing, editing and deleting receivers, and the state of their queues.

use super::{Form, call, fire, shows, text};
use crate::fixture::Fixture;
use serde_json::json;
use test_support::http::{Response, Server};
use test_support::until_async;

const SECRET: &str = "s3cret";

#[tokio::test(flavor = "multi_thread")]
async fn a_handler_is_added_tested_and_deleted() {
    let server = Fixture::start(0).await;
    let receiver = Server::start(|_| Response::status(200));
    shows(&server.get("/console/receivers").await, &["There are no receivers"]);
    let url = format!("{}/hook?token={SECRET}", receiver.url());
    let secrets = [("option-url", &*url), ("option-headers", "Authorization: Bearer s3cret")];
    let form = Form::open(&server, "/console/receivers/new-handler?kind=post").await;
    let form = form.with(&secrets).with(&[("topic", "disk/x"), ("id", "hook"), ("option-timeout", "5s")]);

    let refused = form.submit(&server).await;
    shows(&refused, &["Not added: "]);
    let added = Form::of(&refused).with(&[("topic", "disk")]).save(&server).await;
    shows(&added, &["Added.", "topic disk", "5s", "(hidden)"]);

    let address = "/console/receivers/handler?topic=disk&id=hook";
    let tested = Form::new(address, &[("do", "test")]).submit(&server).await;
    shows(&tested, &["The test notification was delivered."]);
    let [request] = &receiver.requests()[..] else { panic!("one request") };
    assert_eq!(
        (request.target(), request.header("Authorization")),
        ("/hook?token=s3cret", Some("Bearer s3cret"))
    );
    assert_eq!(request.json()["id"], "farad-test");
    for page in [added, tested, server.get("/console/receivers").await] {
        assert!(!page.text().contains(SECRET), "{}", page.text());
    }

    shows(
        &Form::new(address, &[("do", "delete")]).save(&server).await,
        &["Deleted.", "There are no receivers"],
    );
    assert_eq!(Form::new(address, &[("do", "delete")]).submit(&server).await.status, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_receiver_shows_its_queue_and_error() {
    let server = Fixture::start(0).await;
    let receiver = Server::start(|_| Response::status(503));
    let url = format!("{}/?token={SECRET}", receiver.url());
    let handler = json!({"id": "pager", "kind": "post", "options": {"url": url}});
    call(&server, "POST", "alerts/topics/disk/handlers", handler).await;
    fire(&server).await;

    let list = until_async("the failure", async || {
        let list = server.get("/console/receivers").await;
        if text(&list).contains("1 failing") { Ok(list) } else { Err(text(&list)) }
    })
    .await;
    shows(&list, &["4 queued since", "503"]);

    let address = "/console/receivers/handler?topic=disk&id=pager";
    let tested = Form::new(address, &[("do", "test")]).submit(&server).await;
    shows(&tested, &["The test failed: "]);
    assert!(!list.text().contains(SECRET) && !tested.text().contains(SECRET));

    shows(&server.get("/console/receivers?q=other").await, &["No receiver matches the filter."]);
    shows(&Form::new(address, &[("do", "delete")]).save(&server).await, &["It was deleted.", "4 queued"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_is_added_tested_and_deleted() {
    let server = Fixture::start(0).await;
    let receiver = Server::start(|_| Response::new(200, &[], "ok"));
    let new_handler = "/console/receivers/new-handler?kind=slack";
    shows(&server.get(new_handler).await, &["This service is not enabled"]);

    let url = format!("{}/{SECRET}", receiver.url());
    for (kind, name, settings) in [
        ("slack", "", &[("option-url", &*url), ("option-channel", "#ops")][..]),
        ("teams", "", &[("option-channel-url", &*url)]),
    ] {
        let form =
            Form::open(&server, &format!("/console/receivers/new-service?kind={kind}")).await.with(settings);
        let added = form.save(&server).await;
        shows(&added, &["Added.", "idle"]);
        shows(&form.submit(&server).await, &["already configured"]);
        assert_eq!(text(&server.get(new_handler).await).contains("not enabled"), kind != "slack");

        let address = format!("/console/receivers/service?kind={kind}&name={name}");
        let before = receiver.requests();
        let tested = Form::new(&address, &[("do", "test")]).submit(&server).await;
        shows(&tested, &["was delivered"]);
        assert_eq!(receiver.requests().len(), before.len() + 1, "{kind}");
        for page in [added, tested, server.get("/console/receivers").await] {
            assert!(!page.text().contains(SECRET), "{}", page.text());
        }
        shows(&Form::new(&address, &[("do", "delete")]).save(&server).await, &["There are no receivers"]);
        assert!(!server.engine.catalog().config_overrides().json.contains(SECRET), "{kind}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_kind_has_its_forms() {
    let server = Fixture::start(0).await;
    for kind in handler::KINDS {
        let form = Form::open(&server, &format!("/console/receivers/new-handler?kind={}", kind.name)).await;
        assert!(form.fields.len() >= 3 + kind.options.len(), "{}", kind.name);
        if config::Config::default().shown().contains_key(kind.section) {
            let form =
                Form::open(&server, &format!("/console/receivers/new-service?kind={}", kind.name)).await;
            assert!(!form.fields.is_empty(), "{}", kind.name);
        }
    }

    for kind in ["log", "jira"] {
        assert_eq!(server.get(&format!("/console/receivers/new-service?kind={kind}")).await.status, 404);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_receiver_of_the_routing_tree_is_tested() {
    let server = Fixture::start(0).await;
    let receiver = Server::start(|_| Response::status(200));
    let webhook = json!({"url": format!("{}/{SECRET}", receiver.url())});
    let receivers = json!([{"name": "ops/eu", "webhook_configs": [webhook]}, {"name": "blackhole"}]);
    let config = json!({"route": {"receiver": "ops/eu"}, "receivers": receivers});
    call(&server, "PUT", "alerts/routes", json!({ "config": config })).await;
    let list = server.get("/console/receivers").await;
    shows(&list, &["2 receivers", "ops/euwebhookrouting tree", "It has no integrations"]);
    shows(&server.get("/console/receivers?receiver=blackhole").await, &["1 receiver"]);

    let address = console_pages::url::page(
        &["receivers", "handler"],
        &[("topic", "receiver ops/eu"), ("id", "webhook0")],
    );
    let tested = Form::new(&address, &[("do", "test")]).submit(&server).await;
    shows(&tested, &["was delivered"]);
    let body = receiver.requests()[0].json();
    assert_eq!(
        (&body["receiver"], &body["commonLabels"]["alertname"]),
        (&json!("ops/eu"), &json!("farad-test"))
    );
    assert!(!list.text().contains(SECRET) && !tested.text().contains(SECRET));
    shows(&Form::new(&address, &[("do", "delete")]).submit(&server).await, &["Not deleted: "]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_workspace_is_added() {
    let server = Fixture::start(0).await;
    for workspace in ["", "second"] {
        let form = Form::open(&server, "/console/receivers/new-service?kind=slack").await;
        let settings = [("option-url", "http://127.0.0.1:1/"), ("option-workspace", workspace)];
        shows(&form.with(&settings).save(&server).await, &["Added."]);
    }
    shows(&server.get("/console/receivers").await, &["2 receivers", "slack second"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_keeps_the_secrets_that_it_does_not_replace() {
    let server = Fixture::start(0).await;
    let receiver = Server::start(|_| Response::new(200, &[], "ok"));
    let options =
        json!({"url": format!("{}/?token={SECRET}", receiver.url()), "headers": {"Authorization": SECRET}});
    call(
        &server,
        "POST",
        "alerts/topics/disk/handlers",
        json!({"id": "hook", "kind": "post", "options": options}),
    )
    .await;
    let slack =
        json!({"set": {"enabled": true, "url": format!("{}/{SECRET}", receiver.url()), "channel": "#old"}});
    call(&server, "POST", "config/slack/", slack).await;
    let handler = "/console/receivers/handler?topic=disk&id=hook";
    let service = "/console/receivers/service?kind=slack";
    let open = async |address: &str| {
        let page = server.get(&format!("{address}&edit=yes")).await;
        assert!(!page.text().contains(SECRET), "{}", page.text());
        let mut form = Form::of(&page);
        form.fields.push(("do".to_owned(), "save".to_owned()));
        form
    };

    let form = open(handler).await;
    let longer = format!("{}/other", form.get("option-url"));
    let refused = form.clone().with(&[("option-url", &longer)]).submit(&server).await;
    shows(&refused, &["enter all of url again"]);
    let refused = form.clone().with(&[("option-url", "http://127.0.0.1:1/")]).submit(&server).await;
    shows(&refused, &["enter all of headers again"]);
    let retyped =
        form.clone().with(&[("option-headers", "Authorization: other"), ("option-timeout", "soon")]);
    assert_eq!(Form::of(&retyped.submit(&server).await).get("option-headers"), "Authorization: other");
    let headers = format!("{}\r\nX-Team: db", form.get("option-headers"));
    let changes = [("option-headers", &*headers), ("match", "level() == CRITICAL")];
    shows(&form.clone().with(&changes).save(&server).await, &["Saved.", "level() == CRITICAL"]);
    shows(&form.submit(&server).await, &["Someone has changed this receiver"]);
    shows(&open(service).await.with(&[("option-channel", "#new")]).save(&server).await, &["Saved."]);

    for address in [handler, service] {
        shows(&Form::new(address, &[("do", "test")]).submit(&server).await, &["was delivered"]);
    }
    let [hook, chat] = &receiver.requests()[..] else { panic!("two requests") };
    assert_eq!(
        (hook.target(), hook.header("Authorization"), hook.header("X-Team")),
        ("/?token=s3cret", Some(SECRET), Some("db"))
    );
    assert_eq!((chat.target(), &chat.json()["channel"]), ("/s3cret", &json!("#new")));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_edit_keeps_what_was_typed() {
    let server = Fixture::start(0).await;
    let [old, new] = [(); 2].map(|()| Server::start(|_| Response::status(200)));
    let options = json!({"url": format!("{}/{SECRET}", old.url()), "headers": {"X-Key": SECRET}});
    let mut endpoint = options.clone();
    endpoint["endpoint"] = "e".into();
    let handler = json!({"id": "hook", "kind": "post", "options": options});
    call(&server, "POST", "alerts/topics/disk/handlers", handler).await;
    call(&server, "POST", "config/httppost", json!({ "add": endpoint })).await;

    let url = format!("{}/typed", new.url());
    for address in
        ["/console/receivers/handler?topic=disk&id=hook", "/console/receivers/service?kind=post&name=e"]
    {
        let save = |mut form: Form| {
            form.fields.push(("do".to_owned(), "save".to_owned()));
            form
        };
        let form = save(Form::of(&server.get(&format!("{address}&edit=yes")).await));
        let refused = form.with(&[("option-url", &url)]).submit(&server).await;
        shows(&refused, &["Not saved: ", "headers again"]);
        assert_eq!(refused.header("Cache-Control"), Some("no-store"));
        assert!(!refused.text().contains(SECRET), "{}", refused.text());

        let form = save(Form::of(&refused)).with(&[("option-headers", "X-Key: new")]);
        shows(&form.save(&server).await, &["Saved."]);
    }

    let address = "/console/receivers/handler?topic=disk&id=hook";
    shows(&Form::new(address, &[("do", "test")]).submit(&server).await, &["was delivered"]);
    let [request] = &new.requests()[..] else { panic!("one request") };
    assert_eq!((request.target(), request.header("X-Key")), ("/typed", Some("new")));
    assert!(old.requests().is_empty());
    let config = server.engine.overridden_config().expect("overrides are enabled");
    assert!(config.httppost.iter().any(|endpoint| endpoint.url == url));
}
