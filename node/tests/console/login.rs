//! Logins and single sign-on.

use super::{Browser, Result, start_driver};
use crate::support::{ChildGuard, Server, Site, free_port, until};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};
use thirtyfour::By;

/// `tools/ci/prerequisites.sh` installs the provider and its Node.js here, below the home directory.
const PROVIDER: &str = ".cache/farad/oidc-provider-9.17.0";

#[tokio::test(flavor = "multi_thread")]
async fn an_anonymous_visitor_must_log_in_first() -> Result {
    let Some(driver) = start_driver() else { return Ok(()) };
    let site = Site::new();
    site.configure(
        "auth-enabled = true\n[auth]\nenabled = true\nadmin-password = \"secret\"\nbcrypt-cost = 4\n",
    );

    let server = site.start();
    until("the first administrator", || {
        server.request("GET", "/kapacitor/v1/ping?u=admin&p=secret", "").status == 204
    });

    let browser = Browser::start(&driver, &site).await;
    browser.open("/console/tasks").await?;
    browser.type_in("input[name=name]", "admin").await?;
    browser.type_in("input[name=password]", "wrong").await?;
    browser.click("main button", "Log in").await?;
    browser.sees("[role=alert]", "Incorrect user name or password").await;
    browser.type_in("input[name=password]", "secret").await?;
    browser.click("main button", "Log in").await?;
    browser.sees("h1", "Tasks").await;

    // A page that is open elsewhere says so.
    let first = browser.driver.window().await?;
    let second = browser.driver.new_tab().await?;
    browser.driver.switch_to_window(second.clone()).await?;
    browser.open("/console").await?;
    browser.click("header button", "Log out").await?;
    browser.sees("h1", "Log in").await;
    browser.driver.switch_to_window(first).await?;
    browser.sees("#banner", "You are logged out").await;
    browser.driver.quit().await
}

/// `None` if the provider is not installed and this machine may do without.
fn start_provider(port: u16, console: &Site) -> Option<ChildGuard> {
    let folder = Path::new(&std::env::var_os("HOME").unwrap_or_default()).join(PROVIDER);
    let node = folder.join("node");
    if !node.exists() {
        test_support::skip("npm's oidc-provider is not installed: run tools/ci/prerequisites.sh test");
        return None;
    }

    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/console/login/provider.mjs");
    let redirect = format!("http://127.0.0.1:{}/console/login/callback", console.port());
    let mut command = Command::new(node);
    command.arg(script).arg(folder.join("node_modules/oidc-provider")).arg(port.to_string()).arg(redirect);
    let provider =
        ChildGuard(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("Node.js starts"));
    until("the provider to listen", || TcpStream::connect(("127.0.0.1", port)).is_ok());
    Some(provider)
}

fn start_cluster(sites: &[Site; 3], provider_port: u16) -> Vec<Server> {
    let gossip = [(); 3].map(|()| format!("127.0.0.1:{}", free_port()));
    let start = |(number, site): (usize, &Site)| {
        site.configure(&format!(
            "auth-enabled = true
            [auth]
            admin-password = 'secret'
            bcrypt-cost = 4
            oidc-issuer = 'http://localhost:{provider_port}'
            oidc-client-id = 'farad'
            oidc-client-secret = 'client secret/+'
            oidc-scopes = ['profile', 'groups']
            [auth.groups]
            sre = ['on_call']
            [rpc]
            bind-address = '127.0.0.1:{}'
            [cluster]
            enabled = true
            bind-address = '{}'
            peers = {gossip:?}
            bootstrap-expect = 3
            shards = 1
            shared-secret = '0f7b1c9d2e8a4536b7c8d9e0f1a2b3c4'",
            free_port(),
            gossip[number],
        ));

        // Members need identities of their own.
        std::fs::remove_dir_all(site.data()).expect("removed");
        site.start_in(&[("KAPACITOR_HOSTNAME", &format!("m{number}"))], &[])
    };
    sites.iter().enumerate().map(start).collect()
}

/// Whether a member shows a page to the holder of a session cookie, or else redirects to the login.
fn accepts(site: &Site, session: &str) -> bool {
    let mut stream = TcpStream::connect(("127.0.0.1", site.port())).expect("a connection");
    let request = format!("GET /console/tasks HTTP/1.0\r\nCookie: farad-session={session}\r\n\r\n");
    stream.write_all(request.as_bytes()).expect("sent");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("a response");
    response.contains("ann@example.com")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_notification_link_survives_single_sign_on_and_the_session_spans_the_cluster() -> Result {
    let sites = [Site::new(), Site::new(), Site::new()];
    let provider_port = free_port();
    let Some(driver) = start_driver() else { return Ok(()) };
    let Some(_provider) = start_provider(provider_port, &sites[0]) else { return Ok(()) };
    let servers = start_cluster(&sites, provider_port);
    let events = r#"{"events":[{"id":"db/1","state":{"message":"Disk full","time":"2020-01-01T00:00:00Z","level":"CRITICAL"}}]}"#;
    until("an alert", || {
        let response =
            servers[0].request("POST", "/kapacitor/v1/alerts/topics/ops/events?u=admin&p=secret", events);
        (response.status == 200).then_some(()).ok_or(response.body)
    });
    let browser = Browser::start(&driver, &sites[0]).await;
    let link = format!("{}/console/alert?topic=ops&id=db%2F1", browser.address);
    let follow_link = async || {
        browser
            .driver
            .goto(format!("data:text/html,<a href='{}'>Open</a>", link.replace('%', "%25")))
            .await?;
        browser.click("a", "Open").await
    };
    let sign_on = async |user: &str| {
        browser.click("main a", "single sign-on").await?;
        browser.sees("button", "Continue").await;
        browser.type_in("input[name=user]", user).await?;
        browser.click("button", "Continue").await
    };

    follow_link().await?;
    sign_on("bob").await?;
    browser.sees("[role=alert]", "bob@example.com is in no group").await;
    // The provider forgets bob.
    browser.driver.goto(format!("http://localhost:{provider_port}/jwks")).await?;
    browser.driver.delete_all_cookies().await?;

    follow_link().await?;
    sign_on("ann").await?;
    browser.sees("main", "Disk full").await;
    assert_eq!(browser.driver.current_url().await?.as_str(), link);
    // The next link from another site needs no login.
    follow_link().await?;
    browser.click("main button", "Acknowledge").await?;
    until("the acknowledgement", || {
        let alerts = servers[1].request("GET", "/kapacitor/v1/alerts?u=admin&p=secret", "").body;
        alerts.contains("ann@example.com").then_some(()).ok_or(alerts)
    });

    let session = browser.driver.get_named_cookie("farad-session").await?.value;
    until("all members to accept the session", || sites.iter().all(|site| accepts(site, &session)));
    browser.driver.goto(format!("http://127.0.0.1:{}/console/tasks", sites[2].port())).await?;
    browser.driver.find(By::Css("form[action='/console/logout'] button")).await?.click().await?;
    browser.sees("h1", "Log in").await;
    until("all members to refuse the session", || sites.iter().all(|site| !accepts(site, &session)));
    assert!(!sites[0].log().contains("client secret"));
    browser.driver.quit().await
}

#[test]
fn single_sign_on_that_cannot_work_prevents_the_start() {
    let site = Site::new();
    let proxy = "[auth]\nproxy-addresses = '127.0.0.1'\nproxy-user-header = 'X-User'\n";
    for (settings, error) in [
        (format!("{proxy}[auth.groups]\nsre = ['on_call']"), "needs [http] auth-enabled = true"),
        (format!("auth-enabled = true\n{proxy}"), "needs [auth.groups]"),
    ] {
        site.configure(&settings);
        let refused = site.fails(&["run"], &[]);
        assert!(!refused.success && refused.stderr.contains(error), "{refused:?}");
    }
}
