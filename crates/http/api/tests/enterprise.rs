//! Users of InfluxDB Enterprise, from a fake meta node.

use super::fixture::{Fixture, log_in};
use api::Settings;
use auth::{AuthSettings, Enterprise};
use influx::{Credentials, MetaNode, Tls};
use parking_lot::Mutex;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use test_support::http::{Response, Server};

/// Requests of the server, and the users that it may ask for.
#[derive(Default)]
struct Meta {
    requests: Mutex<Vec<String>>,
    users: Mutex<serde_json::Value>,
    /// The password of users without a hash.
    directory: Mutex<String>,
}

impl Meta {
    /// Redirects clients to the leader.
    fn follower(leader: String) -> String {
        let server = Server::start(move |request| {
            Response::new(307, &[("Location", &format!("http://{leader}{}", request.target()))], "")
        });
        server.leak().address().to_string()
    }

    fn start(self: Arc<Meta>) -> String {
        let server = Server::start(move |request| {
            self.requests.lock().push(request.dump());
            let (status, body) = self.response(request.target());
            Response::new(status, &[], body)
        });
        server.leak().address().to_string()
    }

    fn response(&self, target: &str) -> (u16, String) {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let value = |key| api::query::get(query, key).unwrap_or_default().into_owned();
        if path == "/authorized" {
            let is_right = value("password") == *self.directory.lock();
            return if is_right { (200, String::new()) } else { (401, r#"{"error":"no"}"#.to_owned()) };
        }

        let users = self.users.lock();
        let found: Vec<_> =
            users.as_array().into_iter().flatten().filter(|u| u["name"] == value("name")).collect();
        (200, json!({ "users": found }).to_string())
    }

    fn request_count(&self) -> usize {
        self.requests.lock().len()
    }
}

async fn start(address: &str) -> Fixture {
    start_remembering(address, Duration::from_mins(10)).await
}

async fn start_remembering(address: &str, expiration: Duration) -> Fixture {
    let credentials = Credentials::SharedSecret { username: String::new(), secret: "internal".into() };
    let node = MetaNode::new(address, false, &Tls::default(), credentials).expect("a meta node");
    let enterprise = Some(Arc::new(Enterprise::new(node, expiration)));
    let auth =
        AuthSettings { required: true, users: true, bcrypt_cost: 4, enterprise, ..AuthSettings::default() };
    let auth = AuthSettings { cache_expiration: Duration::from_mins(10), ..auth };
    Fixture::start_as(|settings| Settings { auth, ..settings }, None).await
}

fn hash(password: &str) -> String {
    bcrypt::hash(password, 4).expect("a hash")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_meta_node_knows_the_users() {
    let meta = Arc::new(Meta::default());
    *meta.users.lock() = json!([
        {"name": "ann", "hash": hash("a"), "permissions": {"": ["KapacitorAPI", "KapacitorConfigAPI"]}},
        {"name": "bob", "hash": hash("b"), "permissions": {"": ["KapacitorAPI", "ReadData", "Monitor"]}},
        {"name": "cpu", "hash": hash("c"), "permissions": {"telegraf": ["WriteData"], "other": ["ReadData"]}},
        {"name": "all", "hash": hash("d"), "permissions": {"": ["WriteData"]}},
        {"name": "nil", "hash": hash("e")},
    ]);

    let server = start(&Meta::follower(meta.clone().start())).await;
    for (user, method, path, status) in [
        ("u=ann&p=a", "GET", "/kapacitor/v1/users", 200),
        ("u=ann&p=a", "GET", "/kapacitor/v1/config", 200),
        ("u=ann&p=a", "POST", "/write?db=telegraf", 401),
        ("u=bob&p=b", "GET", "/kapacitor/v1/tasks", 200),
        ("u=bob&p=b", "GET", "/kapacitor/v1/config", 403),
        ("u=bob&p=wrong", "GET", "/kapacitor/v1/tasks", 401),
        ("u=cpu&p=c", "POST", "/write?db=telegraf", 204),
        ("u=cpu&p=c", "POST", "/api/v2/write?bucket=telegraf/a", 204),
        ("u=cpu&p=c", "POST", "/api/v2/write?db=telegraf&bucket=other/a", 401),
        ("u=cpu&p=c", "POST", "/api/v3/write_lp?db=telegraf/a", 204),
        ("u=cpu&p=c", "POST", "/api/v3/write_lp?db=other/telegraf", 401),
        ("u=cpu&p=c", "POST", "/write?db=other", 401),
        ("u=cpu&p=c", "GET", "/kapacitor/v1/tasks", 403),
        ("u=all&p=d", "POST", "/write?db=other", 204),
        ("u=nil&p=e", "GET", "/kapacitor/v1/tasks", 403),
        ("u=eve&p=e", "GET", "/kapacitor/v1/tasks", 401),
    ] {
        let path = format!("{path}{}{user}", if path.contains('?') { '&' } else { '?' });
        let response = server.send(method, &path, &[], b"m v=1 1").await;
        assert_eq!(response.status, status, "{method} {path}: {}", response.text());
    }

    assert!(server.engine.catalog().users().next().is_none(), "this server makes none of its own");
    let request_count = meta.request_count();
    server.get("/kapacitor/v1/tasks?u=bob&p=b").await;
    assert_eq!(meta.request_count(), request_count, "users are remembered");

    let first = meta.requests.lock()[0].to_lowercase();
    assert!(
        first.starts_with("get /user?name=ann ") && first.contains("\r\nauthorization: bearer "),
        "{first}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn passwords_may_change_or_be_in_another_directory() {
    let meta = Arc::new(Meta::default());
    let users = |hash: &str| json!([{"name": "bob", "hash": hash, "permissions": {"": ["KapacitorAPI"]}}]);
    *meta.users.lock() = users(&hash("old"));

    let server = start(&meta.clone().start()).await;
    let login =
        async |password: &str| server.get(&format!("/kapacitor/v1/tasks?u=bob&p={password}")).await.status;
    assert_eq!([login("old").await, login("new").await], [200, 401]);

    *meta.users.lock() = users(&hash("new"));
    assert_eq!([login("new").await, login("old").await], [200, 401]);

    *meta.users.lock() = users("");
    *meta.directory.lock() = "ldap".into();
    assert_eq!([login("x").await, login("ldap").await], [401, 200]);

    let request_count = meta.request_count();
    assert_eq!((login("ldap").await, meta.request_count()), (200, request_count), "it is remembered");
}

#[tokio::test(flavor = "multi_thread")]
async fn enterprise_users_can_log_in_to_the_console() {
    let meta = Arc::new(Meta::default());
    let permissions = json!({"": ["KapacitorAPI"]});
    let users = |ann: &str| {
        json!([
            {"name": "ann", "hash": ann, "permissions": permissions},
            {"name": "bob", "hash": "", "permissions": permissions},
        ])
    };
    *meta.users.lock() = users(&hash("a"));
    *meta.directory.lock() = "ldap".into();

    // Nothing is remembered, as on a member that did not see the login.
    let server = start_remembering(&meta.clone().start(), Duration::ZERO).await;
    assert_eq!(log_in(&server, "ann", "ldap").await, None);

    let ann = log_in(&server, "ann", "a").await.expect("a session");
    let bob = log_in(&server, "bob", "ldap").await.expect("a session");
    let status =
        async |cookie: &str| server.send("GET", "/console/tasks", &[("Cookie", cookie)], b"").await.status;
    assert_eq!([status(&ann).await, status(&bob).await], [200, 200]);

    *meta.users.lock() = users(&hash("new"));
    assert_eq!([status(&ann).await, status(&bob).await], [303, 200], "a new password ends the session");
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_meta_node_clients_get_a_retriable_error() {
    let server = start("127.0.0.1:1").await;
    let response = server.get("/kapacitor/v1/tasks?u=bob&p=b").await;
    assert_eq!((response.status, response.header("Retry-After")), (503, Some("1")));
    assert!(response.text().contains("the meta node 127.0.0.1:1"), "{}", response.text());
}
