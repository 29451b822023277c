//! Secrets of the routing tree whose files change.

use crate::common::{Receiver, Rig, fast};
use crate::links::routed;
use alert_types::{Delivery, DeliveryId};
use handler::alertmanager::confirm_files;
use handler::{DeliveryReport, Peers, RemoteAttempt, RemoteResult};
use routing::{Routes, secret_files};
use serde_json::{Value, json};
use std::assert_matches;
use std::pin::Pin;
use std::sync::Arc;
use tempfile::TempDir;
use test_support::http::Response;

const WEBHOOK: &str =
    "webhook_configs: [{url: URL, http_config: {authorization: {credentials_file: secret}}}]";

/// A member whose tree was applied while the file `secret` had `old`.
struct Member {
    directory: TempDir,
    rig: Rig,
    document: Value,
    page: Delivery,
}

impl Member {
    fn new(global: &str, integration: &str, url: &str, old: &str) -> Member {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("secret"), old).unwrap();
        let text = format!(
            "global: {{{global}}}\nroute: {{receiver: ops}}\nreceivers: [{{name: ops, {integration}}}]"
        );
        let text = text.replace("URL", &format!("'{url}'"));
        let document =
            handler::alertmanager::read(&text, &directory.path().join("am.yml"), &mut Vec::new()).unwrap();

        let rig = Rig::new(fast());
        let page = routed(&rig, "webhook_configs: [{}]", &["a"]);
        rig.deliverer.set_routes(Some(&Arc::new(Routes::read(document.clone()).0)));
        Member { directory, rig, document, page }
    }

    fn with_token(receiver: &Receiver) -> Member {
        Member::new("", WEBHOOK, &receiver.url(), "old")
    }

    fn rotate(&self, secret: &str) {
        std::fs::write(self.directory.path().join("secret"), secret).unwrap();
    }

    fn remove_file(&self) {
        std::fs::remove_file(self.directory.path().join("secret")).unwrap();
    }

    fn submit(&mut self) {
        self.page.id = DeliveryId(self.page.id.0 + 1);
        assert!(self.rig.deliverer.submit(self.page.clone()));
    }

    async fn notify(&mut self) {
        self.submit();
        self.rig.delivered(1).await;
    }
}

/// Accepts only these bearer tokens.
fn accepting(tokens: &'static [&str]) -> Receiver {
    Receiver::with(|request| {
        let token = request.header("authorization").and_then(|value| value.strip_prefix("Bearer "));
        Response::status(if token.is_some_and(|token| tokens.contains(&token)) { 200 } else { 401 })
    })
}

async fn tokens(receiver: &Receiver) -> Vec<String> {
    let requests = receiver.requests(1).await;
    requests
        .iter()
        .filter_map(|request| Some(request.header("authorization")?.replace("Bearer ", "")))
        .collect()
}

#[tokio::test]
async fn a_receiver_gets_the_last_usable_content_of_the_file() {
    let inherited = ("http_config: {bearer_token_file: secret}", "webhook_configs: [{url: URL}]");
    let header =
        "webhook_configs: [{url: URL, http_config: {http_headers: {Authorization: {files: [secret]}}}}]";
    for (global, integration) in [("", WEBHOOK), inherited, ("", header)] {
        let receiver = Receiver::start(&[]);
        let mut member = Member::new(global, integration, &receiver.url(), "old");
        for content in ["old", "new\n", ""] {
            member.rotate(content);
            member.notify().await;
        }
        member.remove_file();
        member.notify().await;
        assert_eq!(tokens(&receiver).await, ["old", "new", "new", "new"], "{integration}");
    }
}

#[tokio::test]
async fn an_address_follows_its_file_unless_that_is_invalid() {
    let receiver = Receiver::start(&[]);
    let url = |path: &str| format!("http://{}/{path}", receiver.address);
    let mut member = Member::new("", "webhook_configs: [{url_file: secret}]", "", &url("old"));
    for content in [url("new"), "no URL".to_owned()] {
        member.rotate(&content);
        member.notify().await;
    }

    let requests = receiver.requests(2).await;
    assert_eq!(requests.iter().map(|request| request.target()).collect::<Vec<_>>(), ["/new", "/old"]);
}

#[tokio::test]
async fn a_member_with_a_wrong_file_uses_the_stored_secret() {
    let receiver = accepting(&["old"]);
    let mut member = Member::with_token(&receiver);
    member.rotate("older");
    member.notify().await;
    assert_eq!(tokens(&receiver).await, ["older", "old"]);
}

#[tokio::test]
async fn a_wrong_secret_that_is_refused_as_content_gives_way_to_the_stored_one() {
    let receiver = Receiver::with(|request| {
        Response::status(if request.header("authorization") == Some("Bearer old") { 200 } else { 400 })
    });
    let mut member = Member::with_token(&receiver);
    member.rotate("older");
    member.notify().await;
    assert_eq!(tokens(&receiver).await, ["older", "old"]);
}

#[tokio::test]
async fn a_wrong_client_secret_gives_way_to_the_stored_one() {
    let issuer = Receiver::with(|request| match request.header("authorization") {
        Some("Basic bWU6b2xk") => Response::new(200, &[], r#"{"access_token":"issued"}"#),
        _ => Response::status(401),
    });
    let receiver = accepting(&["issued"]);
    let oauth = format!(
        "http_config: {{oauth2: {{client_id: me, client_secret_file: secret, token_url: '{}'}}}}",
        issuer.url()
    );
    let mut member = Member::new(&oauth, "webhook_configs: [{url: URL}]", &receiver.url(), "old");
    member.rotate("older");
    member.notify().await;
    assert!(issuer.requests(3).await[1].text().ends_with("client_secret=older"));
}

#[tokio::test]
async fn a_failure_of_the_receiver_does_not_bring_back_the_stored_secret() {
    let receiver = Receiver::start(&["503 Busy\r\nContent-Length: 0\r\n\r\n"]);
    let mut member = Member::with_token(&receiver);
    member.rotate("new");
    member.notify().await;
    assert_eq!(tokens(&receiver).await, ["new", "new"]);
}

#[tokio::test]
async fn a_page_waits_for_a_missing_file() {
    let receiver = accepting(&["new"]);
    let mut member = Member::with_token(&receiver);
    member.remove_file();
    member.submit();
    assert!(member.rig.failure().await.contains("this member cannot read"));

    member.rotate("new");
    member.rig.delivered(1).await;
}

#[tokio::test]
async fn a_page_waits_for_a_missing_file_if_even_its_minimal_form_is_refused() {
    let receiver = Receiver::with(|request| {
        Response::status(if request.header("authorization") == Some("Bearer new") { 200 } else { 400 })
    });
    let mut member = Member::with_token(&receiver);
    member.remove_file();
    member.submit();
    assert!(member.rig.failure().await.contains("this member cannot read"));

    member.rotate("new");
    member.rig.delivered(1).await;
}

struct OtherMember(handler::Deliverer);

impl Peers for OtherMember {
    fn available(&self) -> Vec<u64> {
        vec![2]
    }

    fn attempt(
        self: Arc<Self>,
        _: u64,
        attempt: RemoteAttempt,
        _: std::time::Duration,
    ) -> Pin<Box<dyn Future<Output = RemoteResult> + Send>> {
        Box::pin(async move { self.0.attempt_for_peer(attempt).await })
    }

    fn announce(&self, _: handler::Pause) {}
}

#[tokio::test]
async fn the_member_that_has_the_file_delivers_for_the_others() {
    let receiver = accepting(&["new"]);
    let mut member = Member::with_token(&receiver);
    let other = Member::with_token(&receiver);
    member.rig.deliverer.set_peers(Arc::new(OtherMember(other.rig.deliverer.clone())));
    member.remove_file();
    other.rotate("new");

    member.submit();
    assert_matches!(member.rig.outcome().await, DeliveryReport::Delivered { .. });
    member.notify().await;
    assert_eq!(tokens(&receiver).await, ["old", "new", "new"]);
}

#[tokio::test]
async fn a_tree_keeps_only_the_files_whose_content_its_client_knows() {
    let member = Member::new("", WEBHOOK, "http://a", "old");
    let mut document = member.document.clone();
    let offered = secret_files::take(&mut document);
    let kept = |document: &Value, stored: &Value| confirm_files(document, offered.clone(), stored).len();
    assert_eq!(kept(&document, &Value::Null), 1);

    member.rotate("unknown");
    assert_eq!(kept(&document, &Value::Null), 0);
    assert_eq!(kept(&document, &member.document), 1, "the same tree again");

    document["receivers"][0]["webhook_configs"][0]["url"] = json!("http://b");
    assert_eq!(kept(&document, &member.document), 0);
}
