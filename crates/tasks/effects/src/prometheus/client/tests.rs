//! The credentials that a store gets, and the requests that are repeated.

use super::*;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use test_support::http::{Response, Server};

fn client(credentials: Credentials) -> StoreClient {
    StoreClient::new(ClientSettings { credentials, ..ClientSettings::default() }).expect("good settings")
}

/// Returns the status of a query.
async fn query(client: &StoreClient, store: &Server) -> Result<u16, String> {
    let url = Url::parse(&store.url()).expect("a URL");
    let response = client.post(&url, &[("Content-Type", http_client::FORM)], "query=up".into()).await?;
    Ok(response.status().as_u16())
}

fn authorizations(server: &Server) -> Vec<String> {
    let requests = server.requests();
    requests.iter().map(|request| request.header("authorization").unwrap_or_default().to_owned()).collect()
}

fn oauth(issuer: &Server) -> StoreClient {
    let secret = "s3cret".to_owned().into();
    let grant =
        Grant { setting: "oauth-token-url", url: issuer.url(), id: "me".into(), secret, ..Grant::default() };
    client(Credentials::OAuth { grant: Box::new(grant), issuer_tls: Tls::default() })
}

/// Issues the tokens `t0`, `t1` and so on.
fn issuer() -> Server {
    let count = AtomicUsize::new(0);
    Server::start(move |_| {
        Response::new(200, &[], format!(r#"{{"access_token":"t{}"}}"#, count.fetch_add(1, SeqCst)))
    })
}

#[tokio::test]
async fn a_token_and_a_password_follow_their_file() {
    let store = Server::start(|_| Response::status(200));
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "old\n").unwrap();
    let secret = Secret::from_file(file.path()).unwrap();
    let clients =
        [Credentials::Token(secret.clone()), Credentials::Basic { user: "me".into(), password: secret }]
            .map(client);

    for content in ["old\n", "new\n"] {
        std::fs::write(&file, content).unwrap();
        for client in &clients {
            assert_eq!(query(client, &store).await, Ok(200));
        }
    }
    assert_eq!(authorizations(&store), ["Bearer old", "Basic bWU6b2xk", "Bearer new", "Basic bWU6bmV3"]);
}

#[tokio::test]
async fn a_revoked_token_is_replaced_without_a_failed_query() {
    let store = Server::start(|request| {
        Response::status(if request.header("authorization") == Some("Bearer t0") { 401 } else { 200 })
    });
    let issuer = issuer();
    let client = oauth(&issuer);

    assert_eq!([query(&client, &store).await, query(&client, &store).await], [Ok(200), Ok(200)]);
    assert_eq!(authorizations(&store), ["Bearer t0", "Bearer t1", "Bearer t1"]);
}

#[tokio::test]
async fn a_store_that_refuses_all_tokens_does_not_flood_the_issuer() {
    let store = Server::start(|_| Response::status(401));
    let issuer = issuer();
    let client = oauth(&issuer);

    for _ in 0..5 {
        assert_eq!(query(&client, &store).await, Ok(401));
    }
    assert_eq!(issuer.requests().len(), 2);
}

#[tokio::test]
async fn an_issuers_refusal_names_the_key_and_hides_the_secret() {
    let store = Server::start(|_| Response::status(200));
    let issuer = Server::start(|_| Response::new(400, &[], r#"{"error":"s3cret is wrong"}"#));

    let error = query(&oauth(&issuer), &store).await.unwrap_err();
    assert!(error.contains("oauth-token-url") && error.ends_with("(hidden) is wrong"), "{error}");
    assert!(store.requests().is_empty());
}

#[tokio::test]
async fn a_request_is_signed_for_its_region_and_service() {
    let store = Server::start(|_| Response::status(200));
    let account = aws::Settings {
        region: "eu-west-1".into(),
        access_key: "AKID".into(),
        secret_key: "s3cret".into(),
        ..aws::Settings::default()
    };
    let client = client(Credentials::SigV4 { account, role: None, service: "aps".into() });
    assert_eq!(query(&client, &store).await, Ok(200));

    let request = store.requests().remove(0);
    let date = &request.header("x-amz-date").expect("a date")[..8];
    let expected = format!(
        "AWS4-HMAC-SHA256 Credential=AKID/{date}/eu-west-1/aps/aws4_request, SignedHeaders=content-type;host;x-amz-date,"
    );
    assert!(authorizations(&store)[0].starts_with(&expected), "{}", request.dump());

    let types: Vec<_> = request.headers().filter(|(name, _)| CONTENT_TYPE == *name).collect();
    assert_eq!(types, [("Content-Type", http_client::FORM)]);
}

#[tokio::test]
async fn a_query_survives_the_end_of_an_idle_connection() {
    let count = AtomicUsize::new(0);
    let store = Server::start(move |_| match count.fetch_add(1, SeqCst) {
        1 => Response::raw("").then_close(),
        _ => Response::status(200),
    });
    let client = client(Credentials::None);

    assert_eq!([query(&client, &store).await, query(&client, &store).await], [Ok(200), Ok(200)]);
    assert_eq!(store.requests().len(), 3);
}
