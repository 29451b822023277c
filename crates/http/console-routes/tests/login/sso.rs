//! Single sign-on through a proxy, and with a fake OpenID provider that issues invalid tokens on request.
//! `node/tests/console/login.rs` uses a real provider.

use crate::fixture::{Fixture, Response, guarded, read_all, send_form, signed};
use api::{Prefix, Settings, query};
use auth::{AuthSettings, Oidc, OidcSettings, TrustedProxy};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use parking_lot::Mutex;
use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};
use std::sync::Arc;
use test_support::http as fake;
use tokio::io::AsyncWriteExt;

async fn start(proxy: Option<TrustedProxy>, oidc: Option<Oidc>, external_url: &str) -> Fixture {
    let groups =
        [("sre", "on_call"), ("root", "admin")].map(|(group, name)| (group.into(), vec![name.into()]));
    let groups = auth::Groups::new(&groups.into()).expect("valid groups");
    let change = |settings: Settings| {
        let settings = guarded(settings);
        let auth = AuthSettings { proxy, oidc: oidc.map(Arc::new), groups, ..settings.auth };
        Settings { auth, prefix: Prefix::of(external_url), ..settings }
    };
    Fixture::start_as(change, None).await
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_trusted_proxy_can_name_a_user() {
    let proxy = TrustedProxy::new(&["127.0.0.1".to_owned()], "X-User", "X-Groups").expect("valid settings");
    let server = start(proxy, None, "").await;
    for (name, groups, path, status) in [
        ("ann", "sales, sre", "/console/tasks", 200),
        ("ann", "sre", "/kapacitor/v1/tasks", 200),
        ("ann", "sre", "/kapacitor/v1/users", 403),
        ("ann", "root", "/kapacitor/v1/users", 200),
        ("ann", "sales", "/console/tasks", 403),
        // The stored user of this name is someone else.
        ("admin", "", "/kapacitor/v1/tasks", 403),
        ("", "root", "/kapacitor/v1/tasks", 401),
    ] {
        let response = server.send("GET", path, &[("X-User", name), ("X-Groups", groups)], b"").await;
        assert_eq!(response.status, status, "{name} in {groups}, {path}: {}", response.text());
    }

    let ann = [("X-User", "ann"), ("X-Groups", "root")];
    for repeated in ann {
        let response = server.send("GET", "/kapacitor/v1/tasks", &[ann[0], ann[1], repeated], b"").await;
        assert!(response.status == 403 && response.text().contains("only once"), "{}", response.text());
    }

    let foreign = [ann[0], ann[1], ("Origin", "https://other.example"), ("X-Forwarded-For", "10.0.0.1")];
    assert_eq!(send_form(&server, "/kapacitor/v1/sideload/reload", &foreign, &[]).await.status, 403);
    assert!(send_form(&server, "/console/logout", &ann, &[]).await.text().contains("still logged in"));

    for path in ["/console/tasks", "/kapacitor/v1/tasks"] {
        let mut stream = server.connect_elsewhere().await;
        let headers = "X-User: ann\r\nX-Groups: root\r\nX-Forwarded-For: 127.0.0.1\r\nConnection: close";
        stream
            .write_all(format!("GET {path} HTTP/1.1\r\nHost: x\r\n{headers}\r\n\r\n").as_bytes())
            .await
            .expect("sent");

        let response = read_all(stream).await;
        assert!(
            response.status == 403 && response.text().contains("127.0.0.2 may not send"),
            "{}",
            response.text()
        );
    }
}

fn key(seed: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).expect("a key")
}

fn token(claims: &Value, key: &Ed25519KeyPair) -> String {
    let [header, claims] =
        [&json!({"alg": "EdDSA"}), claims].map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string()));
    let text = format!("{header}.{claims}");
    format!("{text}.{}", BASE64_URL_SAFE_NO_PAD.encode(key.sign(text.as_bytes())))
}

struct Setup {
    server: Fixture,
    provider: fake::Server,
    /// What the provider issues next.
    id_token: Arc<Mutex<String>>,
}

const BACK: &str = "/console/alert?topic=a%3Ab&id=c";

impl Setup {
    async fn start() -> Setup {
        Setup::start_at("").await
    }

    async fn start_at(external_url: &str) -> Setup {
        let id_token: Arc<Mutex<String>> = Arc::default();
        let next = id_token.clone();
        let provider = fake::Server::start(move |request| {
            let url =
                format!("http://{}", request.header("host").or(request.header("Host")).expect("a host"));
            let body = match request.target() {
                "/token" => json!({"access_token": "a", "token_type": "Bearer", "id_token": *next.lock()}),
                "/keys" => json!({"keys": [
                    {"kty": "oct", "k": BASE64_URL_SAFE_NO_PAD.encode("published")},
                    {"kty": "OKP", "crv": "Ed25519", "x": BASE64_URL_SAFE_NO_PAD.encode(key(1).public_key())},
                ]}),
                "/userinfo" => json!({"sub": "someone-else", "groups": ["root"]}),
                _ => json!({
                    "issuer": url,
                    "authorization_endpoint": format!("{url}/auth"),
                    "token_endpoint": format!("{url}/token"),
                    "jwks_uri": format!("{url}/keys"),
                    "userinfo_endpoint": format!("{url}/userinfo"),
                }),
            };
            fake::Response::new(200, &[("Content-Type", "application/json")], body.to_string())
        });

        let oidc = Oidc::new(OidcSettings {
            issuer: provider.url(),
            client_id: "farad".into(),
            user_claim: "preferred_username".into(),
            groups_claim: "groups".into(),
            ..OidcSettings::default()
        });
        Setup { server: start(None, oidc.expect("valid settings"), external_url).await, provider, id_token }
    }

    /// Begins a sign-on. Returns its cookie, its callback, and valid claims.
    async fn begin(&self, back: &str) -> (String, String, Value) {
        let response = self.server.get(&console_pages::url::page(&["login", "sso"], &[("back", back)])).await;
        let (_, query) = response.header("Location").and_then(|url| url.split_once('?')).expect("a redirect");
        let param = |name| query::get(query, name).expect(name).into_owned();
        assert_eq!(param("code_challenge_method"), "S256");

        let claims = json!({
            "iss": self.provider.url(), "aud": "farad", "sub": "1", "nonce": param("nonce"),
            "exp": engine::clock::wall() / 1_000_000_000 + 600,
            "preferred_username": "admin", "groups": ["sales", "sre"],
        });

        let callback = format!("/console/login/callback?code=c&state={}", param("state"));
        (cookie(&response, "farad-sso-").expect("a cookie"), callback, claims)
    }

    async fn sign_on(&self, back: &str, issue: impl FnOnce(Value) -> String) -> Response {
        let (cookie, callback, claims) = self.begin(back).await;
        *self.id_token.lock() = issue(claims);
        self.server.send("GET", &callback, &[("Cookie", &cookie)], b"").await
    }
}

fn cookie(response: &Response, prefix: &str) -> Option<String> {
    let mut cookies =
        response.head.lines().filter_map(|line| line.strip_prefix("Set-Cookie: ")?.split(';').next());
    cookies.find(|cookie| cookie.starts_with(prefix)).map(str::to_owned)
}

fn assert_refused(response: &Response, why: &str) {
    assert!(response.status == 403 && response.text().contains(why), "{why}: {}", response.text());
    assert_eq!(cookie(response, "farad-session"), None, "{why}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sign_on_returns_to_its_page_with_the_permissions_of_the_groups() {
    let setup = Setup::start().await;
    let valid = |claims: Value| token(&claims, &key(1));
    let elsewhere = setup.sign_on("//other.example/console/", valid).await;
    assert_eq!(elsewhere.header("Location"), Some("/console"), "{}", elsewhere.text());

    let response = setup.sign_on(BACK, valid).await;
    assert_eq!(response.header("Location"), Some(BACK), "{}", response.text());

    let session = cookie(&response, "farad-session").expect("a session");
    let get =
        async |cookie: &str| setup.server.send("GET", "/console/tasks", &[("Cookie", cookie)], b"").await;
    let page = get(&session).await;
    assert!(page.status == 200 && !page.text().contains("New task"), "not the stored admin: {}", page.text());

    let [sre, root] = [r#"["sre"]"#, r#"["root"]"#].map(|groups| BASE64_URL_SAFE_NO_PAD.encode(groups));
    for forged in [session.replace(&sre, &root), session.replace(&format!(".{sre}"), "")] {
        assert_eq!(get(&forged).await.status, 303, "{forged}");
    }

    send_form(&setup.server, "/console/logout", &[("Cookie", &session)], &[]).await;
    assert_eq!(get(&session).await.status, 303);
}

#[tokio::test(flavor = "multi_thread")]
async fn expired_forged_and_misdirected_tokens_are_refused() {
    let setup = Setup::start().await;
    for (claim, value, why) in [
        ("exp", json!(1_700_000_000), "it has expired"),
        ("exp", Value::Null, "it lacks the claim exp"),
        ("nbf", json!(9_000_000_000_u64), "it is not valid yet"),
        ("iss", json!("https://other.example"), "it is from another issuer"),
        ("aud", json!("other"), "it is for another client"),
        ("azp", json!("other"), "it is for another client"),
        ("nonce", json!("other"), "it is for another sign-on"),
        ("groups", json!(["sales"]), "admin is in no group"),
        ("groups", Value::Null, "about another user"),
    ] {
        let issue = |mut claims: Value| {
            claims[claim] = value;
            token(&claims, &key(1))
        };
        assert_refused(&setup.sign_on(BACK, issue).await, why);
    }

    assert_refused(&setup.sign_on(BACK, |claims| token(&claims, &key(2))).await, "not signed with a key");
    for (header, why) in [(r#"{"alg":"HS256"}"#, "not signed with a key"), (r#"{"alg":"none"}"#, "unsigned")]
    {
        assert_refused(
            &setup.sign_on(BACK, |claims| signed(header, &claims.to_string(), "published")).await,
            why,
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_browser_that_began_a_sign_on_can_finish_it() {
    let setup = Setup::start().await;
    let (other, ..) = setup.begin(BACK).await;
    let (own, callback, claims) = setup.begin(BACK).await;
    *setup.id_token.lock() = token(&claims, &key(1));

    let send =
        async |path: &str, cookie: &str| setup.server.send("GET", path, &[("Cookie", cookie)], b"").await;
    for (path, cookie) in
        [(callback.clone(), ""), (callback.clone(), &*other), (format!("{callback}x"), &*own)]
    {
        assert_refused(&send(&path, cookie).await, "another browser");
    }

    assert_refused(&send(&format!("{callback}&error=access_denied"), &own).await, "reported access_denied");
    assert_eq!(send(&callback, &format!("{other}; {own}")).await.header("Location"), Some(BACK));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sign_on_stays_below_the_prefix() {
    let setup = Setup::start_at("https://ops.example/farad").await;
    let login = setup.server.get("/farad/console/login").await;
    assert!(login.text().contains("=\"/farad/console/login/sso"), "{}", login.text());
    let begun = setup.server.get("/farad/console/login/sso").await;
    let (_, query) = begun.header("Location").and_then(|url| url.split_once('?')).expect("a redirect");
    let redirect = query::get(query, "redirect_uri").expect("a callback");
    assert!(redirect.ends_with("/farad/console/login/callback"), "{redirect}");
    assert!(begun.head.contains("; Path=/farad/console/login/callback"), "{}", begun.head);

    let (attempt, callback, claims) = setup.begin(BACK).await;
    *setup.id_token.lock() = token(&claims, &key(1));
    let response = setup.server.send("GET", &format!("/farad{callback}"), &[("Cookie", &attempt)], b"").await;
    assert_eq!(response.header("Location"), Some(&*format!("/farad{BACK}")), "{}", response.text());
    let session = cookie(&response, "farad-session").expect("a session");
    let page = setup.server.send("GET", "/farad/console/tasks", &[("Cookie", &session)], b"").await;
    assert_eq!(page.status, 200);
}
